//! The clusters on which a target's suite has not come to its end, because process 1 was stopped or lost.
//!
//! After its specs, that process runs the after-suite, the `ReportAfterSuite` nodes, other Go tests, and the rest of
//! `TestMain`. Each of them can fail the suite. So such a cluster gets a last session, even if no spec is left.

use std::collections::BTreeSet;

use multibeam_model::record::RunRecord;
use multibeam_model::{ClusterId, TargetId};

#[derive(Clone, Debug, Default)]
pub(crate) struct UnfinishedSuites {
    pub(crate) clusters: BTreeSet<ClusterId>,
    /// Whether the suite has not come to its end anywhere since the last loss. Otherwise, a cluster that is gone is
    /// not waited for.
    pub(crate) needs_completion: bool,
    /// The clusters on which a closed session has come to its end.
    pub(crate) completed: BTreeSet<ClusterId>,
}

impl UnfinishedSuites {
    pub(crate) fn from_record(record: &RunRecord, target: TargetId) -> Self {
        let sessions_with_attempts: BTreeSet<_> =
            record.attempts().map(|(_, attempt)| attempt.process.session).collect();
        let (mut clusters, mut completed) = (BTreeSet::new(), BTreeSet::new());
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

    /// A process 1 is gone, and nobody knows how it would have ended.
    pub(crate) fn mark_unfinished(&mut self, cluster: ClusterId) {
        self.clusters.insert(cluster);
        self.needs_completion = true;
    }

    /// A process 1 has come to its end, or its failure is reported.
    pub(crate) fn mark_finished(&mut self, cluster: ClusterId) {
        self.clusters.remove(&cluster);
        self.needs_completion = false;
    }
}
