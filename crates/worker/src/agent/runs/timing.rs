//! Derives a worker's heartbeat interval and lease duration from the limits of all its runs. The lease is how long its
//! suite processes may run without an acknowledged heartbeat.

use std::time::Duration;

use multibeam_model::Moment;
use multibeam_model::run::Limits;

use super::ActiveRuns;
use crate::agent::lease;

/// The shortest interval between heartbeats.
const SHORTEST_HEARTBEAT: Duration = Duration::from_millis(100);

/// A run's lease duration, heartbeat interval, and grace period.
#[derive(Clone, Copy, Debug)]
pub(super) struct RunTiming {
    pub(super) lease: Duration,
    pub(super) heartbeat: Duration,
    pub(super) grace: Duration,
}

impl ActiveRuns {
    pub(super) fn renew_lease(&mut self, sent_at: Moment) {
        self.last_acked_heartbeat = self.last_acked_heartbeat.max(sent_at);
        self.publish_lease_deadline();
    }

    /// Publishes the lease's deadline to the guard processes that enforce it. The deadline can move earlier if a new
    /// run has a shorter lease.
    pub(super) fn publish_lease_deadline(&self) {
        let deadline = lease::deadline(self.last_acked_heartbeat, self.effective_timing().lease);
        self.worker_state.config.metrics.set_lease_deadline(deadline);
        self.lease_deadline
            .send_if_modified(|current| std::mem::replace(current, deadline) != deadline);
    }

    pub(super) fn effective_timing(&self) -> RunTiming {
        let default = Limits::default();
        let lease = self.timings.values().map(|timing| timing.lease).min();
        let heartbeat = self.timings.values().map(|timing| timing.heartbeat).min();
        let grace = self.timings.values().map(|timing| timing.grace).max();
        RunTiming {
            lease: lease.unwrap_or(default.lease),
            heartbeat: heartbeat.unwrap_or(default.heartbeat),
            grace: grace.unwrap_or(default.grace),
        }
    }

    /// How long a coordinator may be silent before the worker tries another one. This is a fraction of the lease, so
    /// that the worker can reconnect before the lease expires.
    pub(in crate::agent) fn coordinator_idle_timeout(&self) -> Duration {
        (self.effective_timing().lease / 4).max(self.heartbeat_interval() * 2)
    }

    /// How often this worker has to send a heartbeat.
    pub(in crate::agent) fn heartbeat_interval(&self) -> Duration {
        let RunTiming { lease, heartbeat, .. } = self.effective_timing();
        // Send at least three heartbeats per lease, even if the run file asks for fewer.
        heartbeat.min(lease / 3).max(SHORTEST_HEARTBEAT)
    }
}
