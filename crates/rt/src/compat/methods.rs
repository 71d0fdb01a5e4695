//! Keeps the released names of renamed methods working.

use crate::drain::ShutdownSignal;
use crate::drain::Signals;

impl Signals {
    /// Waits for the next signal.
    pub async fn asked(&mut self) -> ShutdownSignal {
        self.recv().await
    }
}
