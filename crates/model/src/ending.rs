//! How a spec has ended. The worker decides it, the ledger stores it, and the reports show it.
//!
//! The stored types cannot get another field, so a report's ending is encoded in combinations of values that no other
//! report has.

use std::time::Duration;

use crate::command::Report;
use crate::outcome::SpecState;
use crate::record::ReportRecord;

/// How a spec has ended. The steps of an `Ordered` container each have their own ending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpecEnding {
    /// The spec has passed, failed, or was skipped.
    Finished,
    /// The spec was interrupted before it had failed.
    Interrupted(InterruptCause),
    /// The spec was running when its process, worker, or cluster was lost.
    Lost,
    /// The run did not get to the spec.
    NotStarted,
}

/// What has interrupted a spec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InterruptCause {
    /// Its worker shut down, as in a stop of the run. The report is *provisional*: it is shown until the spec runs
    /// again, and never counts as a result.
    Stop,
    /// The spec has reached its `specTimeout`. It has failed, whatever another attempt finds.
    SpecTimeout,
    /// A cancel, an abort in another process, or a signal from outside.
    Other,
}

impl Report {
    /// Marks a report in the state `interrupted` with its cause.
    #[must_use]
    pub fn interrupted_by(self, cause: InterruptCause) -> Self {
        Self {
            explained: cause != InterruptCause::SpecTimeout,
            cluster_lost: cause == InterruptCause::Stop,
            ..self
        }
    }
}

impl ReportRecord {
    /// Whether the spec has failed during an outage of its cluster, and so may run again.
    pub fn is_excused_failure(&self) -> bool {
        self.cluster_lost && self.ending() == SpecEnding::Finished
    }

    /// How the spec has ended in the attempt that sent this report.
    pub fn ending(&self) -> SpecEnding {
        SpecEnding::Interrupted(match self.state {
            SpecState::Interrupted if self.cluster_lost => InterruptCause::Stop,
            SpecState::Interrupted if !self.explained => InterruptCause::SpecTimeout,
            SpecState::Interrupted => InterruptCause::Other,
            _ => return SpecEnding::Finished,
        })
    }
}

/// What happened to a spec that has reached its `specTimeout`.
pub fn spec_timeout_message(limit: Option<Duration>) -> String {
    let limit = limit.map(|limit| format!(" of {} s", limit.as_secs())).unwrap_or_default();
    format!("interrupted after its limit{limit} (specTimeout)")
}
