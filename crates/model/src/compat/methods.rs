//! Keeps the released names of renamed methods working.

use std::time::Duration;

use crate::ids::{AttemptId, ProcessId, RunId};
use crate::inventory::ProcessInventory;
use crate::plan::GroupPlan;
use crate::process::ProcessEvent;
use crate::record::{
    AttemptRecord, GroupRecord, LedgerRunEntry, NodeRecord, RunRecord, SessionRecord,
};
use crate::run::Limits;
use crate::status::RunStatus;
use crate::time::Moment;

impl ProcessInventory {
    /// Updates a process with one of its events.
    pub fn note_news(
        &mut self,
        run: &RunId,
        process: ProcessId,
        event: &ProcessEvent,
        now: Moment,
    ) {
        self.note_event(run, process, event, now)
    }
}

impl GroupPlan {
    /// Whether the group needs exclusive use of its cluster, because it is serial or disruptive.
    #[must_use]
    pub fn takes_cluster(&self) -> bool {
        self.needs_exclusive_cluster()
    }
}

impl RunRecord {
    /// The run's entry in the list of runs.
    #[must_use]
    pub fn line(&self) -> LedgerRunEntry {
        self.list_entry()
    }

    /// All live attempts. A new coordinator has to find out how they end.
    pub fn live(&self) -> impl Iterator<Item = (AttemptId, &AttemptRecord)> {
        self.live_attempts()
    }
}

impl SessionRecord {
    /// The suite-node reports that count toward the verdict, each with its process and ordinal. Provisional reports,
    /// which result from a worker's shutdown, never count. In a lost session, only the reports of failed processes
    /// (`SuiteNode::END`) count.
    pub fn counting_nodes(&self) -> impl Iterator<Item = (ProcessId, u32, &NodeRecord)> {
        self.suite_nodes_for_verdict()
    }
}

impl GroupRecord {
    /// The newest attempt that may have started. Returned attempts are ignored.
    #[must_use]
    pub fn last_begun(&self) -> Option<&AttemptRecord> {
        self.last_started_attempt()
    }

    /// The same as [`Self::last_begun`].
    #[must_use]
    #[doc(hidden)]
    pub fn last_started_attempt(&self) -> Option<&AttemptRecord> {
        self.attempts
            .iter()
            .rev()
            .find(|attempt| attempt.state != crate::record::AttemptState::Returned)
    }
}

impl RunStatus {
    /// Describes what a process's spec is waiting for; empty if unknown.
    #[must_use]
    pub fn note_of(&self, process: ProcessId) -> &str {
        self.wait_reason(process)
    }
}

impl Limits {
    /// How long a worker can be unresponsive before its running specs count as lost. This is the lease plus a margin,
    /// so that the lease expires on the worker first. The margin is a tenth of the lease for clock drift, plus one
    /// heartbeat interval for messages in transit.
    #[must_use]
    pub fn patience(&self) -> Duration {
        self.worker_loss_timeout()
    }
}
