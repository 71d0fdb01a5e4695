//! What became of a spec. Ginkgo's reports have only a state and a message for that, so the messages must not change.

use crate::report::{FailedProcess, SpecSummary};
use crate::spec::SpecState;

/// The message of a spec that was skipped because an earlier spec in its Ordered container crashed.
pub const SKIPPED_AFTER_CRASH_MESSAGE: &str =
    "Spec skipped because an earlier spec in its group ended the process";

/// Ginkgo's message for a spec that a failure in its Ordered container has kept from running.
pub const HELD_BACK_MESSAGE: &str =
    "Spec skipped because an earlier spec in an ordered container failed";

/// The reason for the failure of a suite whose specs have all passed, but whose target has not.
pub const UNFINISHED_SUITE_REASON: &str = "the run did not finish the suite";

/// The reason for the failure of a suite that timed out, but has a result for every spec. Ginkgo's own reason, the first
/// three words, also stands for suites with specs that never started.
pub const LATE_TIMEOUT_REASON: &str = "Suite Timeout Elapsed, after every spec had started";

/// Message prefix for a spec that the run never reached.
const NOT_RUN_PREFIX: &str = "not run: ";

/// Message prefixes for a spec whose process crashed.
const CRASH_PREFIXES: [&str; 2] =
    ["its process ended before its suite", "its process cannot report"];

/// Message prefixes for a spec that was skipped after a failure in its Ordered container.
const HELD_BACK_PREFIXES: [&str; 2] =
    ["Spec skipped because an earlier spec", "Spec skipped because a BeforeAll node failed"];

/// Ginkgo's message for the spec that is running when the suite times out.
const SUITE_TIMEOUT_MESSAGE: &str = "A suite timeout occurred";

/// A spec's outcome, derived from its state and its failure message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpecDisposition {
    /// The spec is pending, or was not selected.
    Unselected,
    /// The spec passed.
    Passed,
    /// The spec skipped itself.
    Skipped,
    /// The spec ran to completion and failed.
    Failed,
    /// The spec crashed its process.
    Crashed,
    /// The spec was interrupted, aborted its suite, or hit the suite timeout.
    CutShort,
    /// A failure in the spec's Ordered container kept it from running.
    HeldBack,
    /// The run never reached the spec.
    NotRun,
}

impl SpecDisposition {
    /// Classifies a spec by its report.
    pub fn from_summary(spec: &SpecSummary) -> Self {
        if spec.is_unselected() {
            return Self::Unselected;
        }
        let message = spec.failure_message.as_deref().unwrap_or_default();
        let has_crashed = CRASH_PREFIXES.iter().any(|prefix| message.starts_with(prefix));
        match spec.state {
            SpecState::Passed => Self::Passed,
            SpecState::Skipped => Self::from_skip_message(message),
            SpecState::Failed if has_crashed => Self::Crashed,
            _ if message == SUITE_TIMEOUT_MESSAGE => Self::CutShort,
            SpecState::Failed | SpecState::Panicked | SpecState::Timedout => Self::Failed,
            SpecState::Interrupted | SpecState::Aborted => Self::CutShort,
            SpecState::Pending | SpecState::Invalid => Self::NotRun,
        }
    }

    /// Classifies a skipped spec by its message.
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

    /// Whether this outcome fails the suite.
    pub fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::Crashed | Self::CutShort)
    }
}

/// The message of a spec that is [`SpecDisposition::NotRun`].
pub fn not_run_message(reason: &str) -> String {
    format!("{NOT_RUN_PREFIX}{reason}")
}

/// Adds Ginkgo's words for a timeout to the reasons for a suite's failure, if one of `specs` was ended by it.
pub fn name_suite_timeout<'a>(
    reasons: &mut Vec<String>,
    mut specs: impl Iterator<Item = &'a SpecSummary>,
) {
    if specs.any(|spec| spec.failure_message.as_deref() == Some(SUITE_TIMEOUT_MESSAGE)) {
        // After more than one reason, Ginkgo moves the counts to another line than scripts expect.
        match reasons.first_mut() {
            Some(reason) => reason.insert_str(0, "Suite Timeout Elapsed, "),
            None => reasons.push(LATE_TIMEOUT_REASON.to_owned()),
        }
    }
}

/// Whether Multibeam, rather than Ginkgo, wrote this reason for a suite's failure. If so, the report is known to list
/// every selected spec, including those that did not run.
pub fn is_multibeam_reason(reason: &str) -> bool {
    [NOT_RUN_PREFIX, " lost for good", " failed outside of specs"]
        .iter()
        .chain(&[UNFINISHED_SUITE_REASON, LATE_TIMEOUT_REASON])
        .any(|phrase| reason.contains(phrase))
}

/// The first line of the message of a spec that is [`SpecDisposition::Crashed`]. It omits the process number, so that
/// the same crash has the same message in every run.
pub fn crash_message(process: &FailedProcess) -> String {
    format!("its process {}", FailedProcess::how(FailedProcess::NAME, &process.reason))
}

impl FailedProcess {
    /// Returns how a process failed: `message` without the leading process name and number. Returns an empty string
    /// unless `name`, the name of the report entry, is [`Self::NAME`], which identifies entries for failed processes.
    pub fn how<'a>(name: &str, message: &'a str) -> &'a str {
        if name != Self::NAME {
            return "";
        }
        let after_name = message.strip_prefix(Self::NAME);
        after_name.and_then(|rest| rest.trim_start().split_once(' ')).map_or("", |(_, cause)| cause)
    }
}
