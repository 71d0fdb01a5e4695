//! Facts for which Ginkgo's reports have no field, so that they are stored as messages. Stored reports have these words.

mod methods;

use crate::report::{FailedProcess, SpecSummary};
use crate::spec::SpecState;

/// The message of a spec after one of its group that has crashed.
pub const SKIPPED_AFTER_CRASH_MESSAGE: &str =
    "Spec skipped because an earlier spec in its group ended the process";

/// How the message of a spec begins that its run did not get to.
const NOT_RUN_PREFIX: &str = "not run: ";

/// How the message of a spec begins whose process has crashed.
const CRASH_PREFIXES: [&str; 2] =
    ["its process ended before its suite", "its process cannot report"];

/// How the messages begin of the specs that a failure in their Ordered container has kept from running.
const HELD_BACK_PREFIXES: [&str; 2] =
    ["Spec skipped because an earlier spec", "Spec skipped because a BeforeAll node failed"];

/// Ginkgo's message for the spec that runs when the time of the whole suite is up.
const SUITE_TIMEOUT_MESSAGE: &str = "A suite timeout occurred";

/// What became of a spec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpecDisposition {
    /// It is pending, or was not selected.
    Unselected,
    /// It passed.
    Passed,
    /// It skipped itself.
    Skipped,
    /// It ran to its end, and failed.
    Failed,
    /// It ended its process.
    Crashed,
    /// It was interrupted, aborted its suite, or met the suite's time limit.
    CutShort,
    /// A failure in its Ordered container kept it from running.
    HeldBack,
    /// Its run did not get to it.
    NotRun,
}

impl SpecDisposition {
    /// Reads the report of a spec.
    pub fn from_summary(spec: &SpecSummary) -> Self {
        let message = spec.failure_message.as_deref().unwrap_or_default();
        let has_crashed = CRASH_PREFIXES.iter().any(|prefix| message.starts_with(prefix));
        match spec.state {
            _ if spec.is_unselected() => Self::Unselected,
            SpecState::Passed => Self::Passed,
            SpecState::Skipped => Self::from_skip_message(message),
            SpecState::Failed if has_crashed => Self::Crashed,
            _ if message == SUITE_TIMEOUT_MESSAGE => Self::CutShort,
            SpecState::Failed | SpecState::Panicked | SpecState::Timedout => Self::Failed,
            SpecState::Interrupted | SpecState::Aborted => Self::CutShort,
            SpecState::Pending | SpecState::Invalid => Self::NotRun,
        }
    }

    /// Reads the message of a skipped spec.
    pub fn from_skip_message(message: &str) -> Self {
        if HELD_BACK_PREFIXES.iter().any(|prefix| message.starts_with(prefix)) {
            Self::HeldBack
        } else if message.starts_with(NOT_RUN_PREFIX) {
            Self::NotRun
        } else {
            Self::Skipped
        }
    }

    /// Whether the spec was selected, but kept from running.
    pub fn lacks_result(self) -> bool {
        matches!(self, Self::HeldBack | Self::NotRun)
    }

    /// Whether it makes a suite fail.
    pub fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::Crashed | Self::CutShort)
    }
}

/// The message of a spec that is [`SpecDisposition::NotRun`].
pub fn not_run_message(reason: &str) -> String {
    format!("{NOT_RUN_PREFIX}{reason}")
}

/// Whether Multibeam has written this reason for the failure of a suite. Its reports name each selected spec, also
/// those that did not run.
pub fn is_multibeam_reason(reason: &str) -> bool {
    [NOT_RUN_PREFIX, " lost for good", " failed outside of specs"]
        .iter()
        .any(|phrase| reason.contains(phrase))
}

/// The first line of the message of a spec that is [`SpecDisposition::Crashed`]. It lacks the number of the process, so that
/// the same crash has the same message in every run.
pub fn crash_message(process: &FailedProcess) -> String {
    format!("its process {}", FailedProcess::how(FailedProcess::NAME, &process.reason))
}

impl FailedProcess {
    /// The part of the message that distinguishes two such failures: all of it except the process. Empty
    /// for other reports.
    #[must_use]
    pub fn how<'a>(name: &str, message: &'a str) -> &'a str {
        let after_name = message.strip_prefix(Self::NAME).filter(|_| name == Self::NAME);
        after_name.and_then(|rest| rest.trim_start().split_once(' ')).map_or("", |(_, cause)| cause)
    }
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod catalog_names {
    pub use crate::catalog::CatalogInputs as Discovered;
}

pub(crate) mod dryrun_names {
    pub use crate::dryrun::report_from_probe as made_of;
}

pub(crate) mod order_names {
    pub use crate::order::OrderInferenceError as Gap;
}

pub(crate) mod priority_names {
    pub use crate::priority::priority_tiers as turns;
}

pub(crate) mod protocol_names {
    pub use crate::protocol::ReceivedBody as Received;
}

pub(crate) mod report_cut_names {
    pub use crate::report::cut::TruncationError as Uncuttable;
}

pub(crate) mod serial_names {
    pub use crate::serial::StablePairSearch as Lasting;
}
