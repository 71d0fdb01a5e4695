//! Provisional reports: those of specs and suite nodes that were interrupted because their worker was shutting down.
//! They are shown until the spec or the suite runs again, and never count as results.

use super::{NodeRecord, ReportRecord};
use crate::command::{Report, SuiteNode};
use crate::ending::{InterruptCause, SpecEnding};
use crate::ids::{AttemptId, ProcessId, SpecIndex};
use crate::outcome::SpecState;

impl Report {
    /// The provisional report of a spec.
    pub fn provisional(
        attempt: AttemptId,
        ordinal: u32,
        spec: SpecIndex,
        payload: Vec<u8>,
    ) -> Self {
        let state = SpecState::Interrupted;
        Self { attempt, ordinal, spec, state, explained: true, cluster_lost: false, payload }
            .interrupted_by(InterruptCause::Stop)
    }
}

impl ReportRecord {
    /// Whether this report was created by [`Report::provisional`].
    pub fn is_provisional(&self) -> bool {
        self.ending() == SpecEnding::Interrupted(InterruptCause::Stop)
    }
}

impl SuiteNode {
    /// The provisional report of a suite node. It has a state that no other report of a suite node has.
    pub fn provisional(process: ProcessId, ordinal: u32, payload: Vec<u8>) -> Self {
        Self { process, ordinal, state: SpecState::Pending, payload }
    }
}

impl NodeRecord {
    /// Whether this report was created by [`SuiteNode::provisional`].
    pub fn is_provisional(&self) -> bool {
        self.state == SpecState::Pending
    }
}
