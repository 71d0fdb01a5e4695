//! How often a worker sends heartbeats and how long its lease lasts, from the limits of all its runs.

use std::time::Duration;

use multibeam_model::Moment;
use multibeam_model::run::Limits;

use super::Runs;
use crate::agent::lease;

/// The shortest interval between heartbeats.
const SHORTEST_HEARTBEAT: Duration = Duration::from_millis(100);

/// How often a run needs heartbeats, and how long it waits for them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pace {
    pub(super) lease: Duration,
    pub(super) heartbeat: Duration,
    pub(super) grace: Duration,
}

impl Runs {
    pub(super) fn renew(&mut self, sent_at: Moment) {
        self.heard = self.heard.max(sent_at);
        self.set_lease();
    }

    /// Tells the guards when the lease ends. That can become earlier if a new run has a shorter lease.
    pub(super) fn set_lease(&self) {
        let deadline = lease::deadline(self.heard, self.pace().lease);
        self.shared.config.metrics.lease_until(deadline);
        self.lease.send_if_modified(|current| std::mem::replace(current, deadline) != deadline);
    }

    pub(super) fn pace(&self) -> Pace {
        let default = Limits::default();
        let lease = self.paces.values().map(|pace| pace.lease).min();
        let heartbeat = self.paces.values().map(|pace| pace.heartbeat).min();
        let grace = self.paces.values().map(|pace| pace.grace).max();
        Pace {
            lease: lease.unwrap_or(default.lease),
            heartbeat: heartbeat.unwrap_or(default.heartbeat),
            grace: grace.unwrap_or(default.grace),
        }
    }

    /// How long a coordinator may be silent before the worker looks for another one. It has to find that one
    /// before the lease is over.
    pub(in crate::agent) fn silence(&self) -> Duration {
        (self.pace().lease / 4).max(self.heartbeat() * 2)
    }

    /// How often this worker has to send a heartbeat.
    pub(in crate::agent) fn heartbeat(&self) -> Duration {
        let Pace { lease, heartbeat, .. } = self.pace();
        // There are always at least three within a lease, even if the run file asks for fewer.
        heartbeat.min(lease / 3).max(SHORTEST_HEARTBEAT)
    }
}
