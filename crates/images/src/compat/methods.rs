//! Keeps the released names of renamed methods working.

use crate::error::ImageError;

impl ImageError {
    /// Whether the user's input is at fault. If not, the network, the registry, or the disk failed, and a retry may
    /// succeed.
    #[must_use]
    pub fn is_input(&self) -> bool {
        self.is_input_error()
    }
}
