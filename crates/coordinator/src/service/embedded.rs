//! Options for an embedded coordinator, which serves a single run inside that run's own process.

use std::sync::Arc;

use multibeam_durations::History;
use multibeam_model::run::{RunSpec, SuiteSpec};
use multibeam_model::{RunId, Timestamp};
use tokio::sync::watch;

use super::CoordinatorService;
use crate::messages::HubMessage;

impl CoordinatorService {
    /// Declares that no suite process of an earlier coordinator can be alive, so a resume need not wait for any.
    #[must_use]
    pub fn without_predecessors(self) -> Self {
        Self { has_predecessors: false, ..self }
    }

    /// Adds timing history that is not in the ledger.
    #[must_use]
    pub fn with_timing_history(self, history: History) -> Self {
        Self { extra_history: Arc::new(history), ..self }
    }

    /// Dates a new run from `created_at` instead of its submission.
    #[must_use]
    pub fn with_run_created_at(self, created_at: Option<Timestamp>) -> Self {
        Self { run_created_at: created_at, ..self }
    }

    /// Provides each target's suite with its secrets in plain text, for a run whose secrets are stored encrypted. These
    /// suites go to the workers, never to the ledger.
    #[must_use]
    pub fn with_suites(self, suites: impl IntoIterator<Item = SuiteSpec>) -> Self {
        Self { suites_with_secrets: suites.into_iter().collect(), ..self }
    }

    /// Restores a stored run's secrets, by substituting the suites from [`Self::with_suites`].
    pub(super) fn restore_secrets(&self, mut spec: RunSpec) -> RunSpec {
        for (target, suite) in spec.targets.iter_mut().zip(self.suites_with_secrets.iter()) {
            target.suite.clone_from(suite);
        }
        spec
    }

    /// Kills the suite processes of a stopped run that are still cleaning up. The run stays open.
    pub async fn cut_teardown_short(&self, run: RunId) {
        if let Ok(hub) = self.hub.require_active() {
            // Without an active coordinator, the processes are killed when their worker's lease expires.
            let _ = hub.send(HubMessage::CutTeardownShort { run }).await;
        }
    }

    /// Pauses all timeouts while `stalls` is true, that is, while the ledger waits for its disk. Suite processes are
    /// blocked on the ledger during a stall, and must not time out because of it.
    pub async fn pause_timeouts_on_stalls(self, mut stalls: watch::Receiver<bool>) {
        while let (Ok(()), Ok(hub)) = (stalls.changed().await, self.hub.require_active()) {
            let is_stalled = *stalls.borrow();
            // If the coordinator has stopped, there are no timeouts to pause.
            let _ = hub.send(HubMessage::LedgerStalled(is_stalled)).await;
        }
    }

    /// Allows resuming a complete run, which is needed if Multibeam exited before it had written all result files.
    #[must_use]
    pub fn resume_complete_runs(self, is_allowed: bool) -> Self {
        Self { resumes_complete_runs: is_allowed, ..self }
    }
}
