//! Keeps the released names of renamed methods working.

use std::time::Duration;

use crate::run::Limits;

impl Limits {
    /// How long a worker can be unresponsive before its running specs count as lost. This is the lease plus a margin,
    /// so that the lease expires on the worker first. The margin is a tenth of the lease for clock drift, plus one
    /// heartbeat interval for messages in transit.
    #[must_use]
    pub fn patience(&self) -> Duration {
        self.worker_loss_timeout()
    }
}
