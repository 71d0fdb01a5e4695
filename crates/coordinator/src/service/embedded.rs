//! The settings of a coordinator that serves one run, inside the program of that run.

use std::sync::Arc;

use multibeam_history::History;
use multibeam_model::RunId;
use multibeam_model::run::{RunSpec, SuiteSpec};
use tokio::sync::watch;

use super::CoordinatorService;
use crate::messages::HubMessage;

impl CoordinatorService {
    /// This service, for a coordinator that need not wait for suite processes of an earlier one, because none can be
    /// alive.
    #[must_use]
    pub fn alone(self) -> Self {
        Self { has_predecessors: false, ..self }
    }

    /// This service, with additional durations that are not in its ledger.
    #[must_use]
    pub fn remembering(self, history: History) -> Self {
        Self { extra_history: Arc::new(history), ..self }
    }

    /// This service, for a coordinator of one run whose secrets are stored encrypted. Workers get these suites, one for
    /// each target, and the ledger never sees them.
    #[must_use]
    pub fn with_suites(self, suites: impl IntoIterator<Item = SuiteSpec>) -> Self {
        Self { suites: suites.into_iter().collect(), ..self }
    }

    /// Gives a stored run the suites of [`Self::with_suites`].
    pub(super) fn with_secrets(&self, mut spec: RunSpec) -> RunSpec {
        for (target, suite) in spec.targets.iter_mut().zip(self.suites.iter()) {
            target.suite.clone_from(suite);
        }
        spec
    }

    /// Kills the suite processes of a stopped run that are still cleaning up. The run stays open.
    #[doc(hidden)]
    pub async fn cut_teardown_short(&self, run: RunId) {
        if let Ok(hub) = self.hub.active() {
            // Without a hub, the processes end with their lease.
            let _ = hub.send(HubMessage::CutTeardownShort { run }).await;
        }
    }

    /// Stops all time limits whenever the ledger waits for its disk, because suite processes then wait for the ledger.
    #[doc(hidden)]
    pub async fn pause_timeouts_on_stalls(self, mut stalls: watch::Receiver<bool>) {
        while let (Ok(()), Ok(hub)) = (stalls.changed().await, self.hub.active()) {
            let is_stalled = *stalls.borrow();
            // Without a hub, nothing has a time limit.
            let _ = hub.send(HubMessage::LedgerStalled(is_stalled)).await;
        }
    }

    /// Says whether the last program of the run has ended before it had written everything. The run is then resumed
    /// even if it is complete.
    #[doc(hidden)]
    #[must_use]
    pub fn resume_complete_runs(self, is_allowed: bool) -> Self {
        Self { resumes_complete_runs: is_allowed, ..self }
    }
}
