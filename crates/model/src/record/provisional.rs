//! Provisional reports: those of specs and suite nodes that were interrupted because their worker was shutting down.
//! They are shown until the spec or the suite runs again, and never count as results.
//!
//! The stored types cannot get another field, so these reports use combinations of values that no other report has.

use super::{AttemptRecord, AttemptState, GroupRecord, NodeRecord, ReportRecord};
use crate::command::{Report, SuiteNode};
use crate::ids::{AttemptId, ProcessId, SpecIndex};
use crate::outcome::SpecState;

impl Report {
    /// The provisional report of a spec.
    #[doc(hidden)]
    #[must_use]
    pub fn provisional(
        attempt: AttemptId,
        ordinal: u32,
        spec: SpecIndex,
        payload: Vec<u8>,
    ) -> Self {
        let state = SpecState::Interrupted;
        Self { attempt, ordinal, spec, state, explained: true, cluster_lost: true, payload }
    }
}

impl ReportRecord {
    /// Whether this report was created by [`Report::provisional`].
    #[doc(hidden)]
    #[must_use]
    pub fn is_provisional(&self) -> bool {
        self.cluster_lost && self.state == SpecState::Interrupted
    }
}

impl SuiteNode {
    /// The provisional report of a suite node.
    #[doc(hidden)]
    #[must_use]
    pub fn provisional(process: ProcessId, ordinal: u32, payload: Vec<u8>) -> Self {
        Self { process, ordinal, state: SpecState::Pending, payload }
    }
}

impl NodeRecord {
    /// Whether this report was created by [`SuiteNode::provisional`].
    #[doc(hidden)]
    #[must_use]
    pub fn is_provisional(&self) -> bool {
        self.state == SpecState::Pending
    }
}

impl GroupRecord {
    /// The group's most recently started attempt, if that attempt has a provisional report.
    #[doc(hidden)]
    #[must_use]
    pub fn provisional_attempt(&self) -> Option<&AttemptRecord> {
        let has_provisional_report =
            |attempt: &&AttemptRecord| attempt.received.values().any(ReportRecord::is_provisional);
        self.attempts
            .iter()
            .rfind(|attempt| {
                attempt.state != AttemptState::Returned || has_provisional_report(attempt)
            })
            .filter(has_provisional_report)
    }
}
