//! Keeps the released names of renamed methods working.

use std::time::Duration;

use crate::run::Limits;

impl Limits {
    /// How long a worker can be silent before its attempts are lost. This is the lease plus a margin, so that
    /// the worker's own lease ends first: a tenth of it for clocks that run at different speeds, and a
    /// heartbeat for messages on their way.
    #[must_use]
    pub fn patience(&self) -> Duration {
        self.worker_loss_timeout()
    }
}
