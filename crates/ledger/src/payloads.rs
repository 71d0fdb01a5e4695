//! Lists the log entries whose payloads the ledger still refers to, so that compaction keeps them.

use std::ops::{Bound, RangeBounds};

use multibeam_model::record::RunRecord;

use crate::Ledger;

impl Ledger {
    /// The indices in `range` of entries that carry payloads the state refers to, in order.
    pub fn payload_log_indexes(&self, range: impl RangeBounds<u64>) -> Vec<u64> {
        let from_start = (range.start_bound().cloned(), Bound::Unbounded);
        let is_in_range = |index: &u64| range.contains(index);
        let mut indexes: Vec<_> = self
            .runs
            .values()
            .flat_map(|run| self.referenced_log_indexes(run))
            .filter(is_in_range)
            .collect();
        for (id, run) in &self.packed_runs {
            indexes.extend(self.all_attachment_log_indexes(id).filter(is_in_range));
            if from_start.contains(&run.last_payload) {
                indexes.extend(payload_indexes(&run.unpack()).filter(is_in_range));
            }
        }
        indexes.sort_unstable();
        indexes.dedup();
        indexes
    }

    /// The log indexes of a run's payloads and attachments, unordered.
    pub(crate) fn referenced_log_indexes(&self, run: &RunRecord) -> impl Iterator<Item = u64> {
        payload_indexes(run).chain(self.all_attachment_log_indexes(&run.run))
    }
}

/// The log indexes of a run's catalogs, reports, and report parts, unordered.
pub(crate) fn payload_indexes(run: &RunRecord) -> impl Iterator<Item = u64> + '_ {
    let catalogs = run.targets.values().filter_map(|target| target.catalog.as_ref());
    let catalogs = catalogs.map(|catalog| catalog.payload);
    // Reports that arrived after their attempt was lost do not affect results, but `run.json` may need them.
    let reports = run.attempts().flat_map(|(_, attempt)| {
        attempt.received.values().chain(attempt.late.values()).map(|report| report.payload)
    });
    let sessions = run.sessions.values();
    let nodes = sessions.flat_map(|session| session.nodes.values().flat_map(|n| n.values()));
    let nodes = nodes.map(|node| node.payload);
    let parts = run.parts.open.values().chain(run.parts.joined.values()).flatten().copied();
    catalogs.chain(reports).chain(nodes).map(|payload| payload.index).chain(parts)
}
