//! Tracks the clusters on which a target's suite did not complete, because process 1 was stopped or lost.
//!
//! After its specs, Ginkgo's process 1 runs the after-suite, the `ReportAfterSuite` nodes, other Go tests, and the rest
//! of `TestMain`. Each of them can fail the suite. So such a cluster gets one more session (Ginkgo run), even if no
//! spec is left.

use std::collections::BTreeSet;

use multibeam_model::record::RunRecord;
use multibeam_model::{ClusterId, TargetId};

#[derive(Clone, Debug, Default)]
pub(crate) struct UnfinishedSuites {
    pub(crate) clusters: BTreeSet<ClusterId>,
    /// Set when a process 1 is lost, and cleared when the suite completes on any cluster. While it is set, the target
    /// cannot finish. Afterwards, the target does not wait for unfinished clusters that are unavailable.
    pub(crate) needs_completion: bool,
    /// The clusters on which a closed session completed the suite.
    pub(crate) completed: BTreeSet<ClusterId>,
}

impl UnfinishedSuites {
    pub(crate) fn from_record(record: &RunRecord, target: TargetId) -> Self {
        let sessions_with_attempts: BTreeSet<_> =
            record.attempts().map(|(_, attempt)| attempt.process.session).collect();
        let mut clusters = BTreeSet::new();
        let mut completed = BTreeSet::new();
        for (id, session) in record.sessions.iter().filter(|(_, session)| session.target == target)
        {
            if session.has_completed_suite() {
                completed.extend(session.closed.map(|_| session.cluster));
                clusters.remove(&session.cluster);
            } else if sessions_with_attempts.contains(id) {
                clusters.insert(session.cluster);
            }
        }
        Self { needs_completion: !clusters.is_empty(), clusters, completed }
    }

    /// Records that a process 1 was lost, so that its suite's outcome is unknown.
    pub(crate) fn mark_unfinished(&mut self, cluster: ClusterId) {
        self.clusters.insert(cluster);
        self.needs_completion = true;
    }

    /// Records that a process 1 completed, or that its failure was reported.
    pub(crate) fn mark_finished(&mut self, cluster: ClusterId) {
        self.clusters.remove(&cluster);
        self.needs_completion = false;
    }
}
