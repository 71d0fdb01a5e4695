//! Keeps the released names of renamed methods working.

use crate::error::ReadError;
use crate::model::Run;

impl Run {
    /// The former name of [`Self::require_readable`].
    pub fn whole(self) -> Result<Self, ReadError> {
        self.require_readable()
    }
}
