//! The outcome of a test, or of one of its attempts.

use multibeam_ginkgo::disposition::SpecDisposition;
use multibeam_model::outcome::SpecState;
use multibeam_text::{truncate_to_bytes, without_colours};
use serde::{Deserialize, Serialize};

use crate::limits::MAX_SKIP_REASON_BYTES;

/// The outcome of a test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It passed.
    Passed,
    /// It passed, but only after failed attempts.
    Flaked,
    /// It failed.
    Failed {
        /// The state that fails a suite: failed, panicked, timed out, interrupted, or aborted.
        state: SpecState,
        /// What ended it.
        kind: FailureKind,
    },
    /// It skipped itself, or was not run. This counts neither as passed nor as failed.
    Skipped(NoResultCause),
    /// It was interrupted because the run was stopped or cancelled. This counts neither as passed nor as failed.
    Interrupted,
}

/// What ended a test that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FailureKind {
    /// The test itself.
    Failed,
    /// A time limit.
    OverTime,
    /// Its process, worker, or cluster was lost, and no attempt was left.
    Lost,
}

/// Why a selected test has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NoResultCause<T = String> {
    /// It skipped itself with this message, which may be empty.
    Skipped(T),
    /// A failure in its Ordered container kept it from running.
    HeldBack,
    /// The run did not reach it.
    Unknown,
}

impl Outcome {
    /// A skip without a reason.
    pub const SKIPPED: Self = Self::Skipped(NoResultCause::Skipped(String::new()));

    /// A failure in this state.
    pub fn failure(state: SpecState) -> Self {
        let is_timeout = state == SpecState::TimedOut;
        Self::Failed {
            state,
            kind: if is_timeout { FailureKind::OverTime } else { FailureKind::Failed },
        }
    }

    /// The outcome of a spec that Ginkgo reports as skipped with this message.
    pub(crate) fn from_skip_message(message: &str) -> Self {
        let plain =
            without_colours(truncate_to_bytes(message.trim_start(), 4 * MAX_SKIP_REASON_BYTES));
        let line = truncate_to_bytes(
            plain.lines().next().unwrap_or_default().trim(),
            MAX_SKIP_REASON_BYTES,
        );
        Self::Skipped(match SpecDisposition::from_skip_message(message) {
            SpecDisposition::HeldBack => NoResultCause::HeldBack,
            SpecDisposition::NotRun => NoResultCause::Unknown,
            _ => NoResultCause::Skipped(line.to_owned()),
        })
    }

    /// Whether the test failed; `None` if it neither failed nor passed.
    pub fn failed(&self) -> Option<bool> {
        match self {
            Self::Passed | Self::Flaked => Some(false),
            Self::Failed { .. } => Some(true),
            Self::Skipped(_) | Self::Interrupted => None,
        }
    }

    /// Whether the test was selected, but could not run, for example because the run was stopped.
    pub fn lacks_result(&self) -> bool {
        matches!(self, Self::Skipped(NoResultCause::HeldBack | NoResultCause::Unknown))
    }

    /// The outcome in a word, such as `timedout`.
    pub fn label(&self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Flaked => "flaky",
            Self::Failed { kind: FailureKind::Lost, .. } => "lost",
            Self::Failed { state, .. } => state.as_str(),
            Self::Skipped(_) => "skipped",
            Self::Interrupted => "interrupted",
        }
    }

    /// A number that is higher for worse outcomes.
    pub fn severity(&self) -> u8 {
        match self {
            Self::Skipped(NoResultCause::Skipped(_)) => 0,
            Self::Skipped(_) => 1,
            Self::Interrupted => 2,
            Self::Passed => 3,
            Self::Flaked => 4,
            Self::Failed { .. } => 5,
        }
    }
}

impl<T> NoResultCause<T> {
    /// Converts the skip message, if there is one.
    pub fn map<'a, U>(&'a self, convert: impl FnOnce(&'a T) -> U) -> NoResultCause<U> {
        match self {
            Self::Skipped(message) => NoResultCause::Skipped(convert(message)),
            Self::HeldBack => NoResultCause::HeldBack,
            Self::Unknown => NoResultCause::Unknown,
        }
    }
}
