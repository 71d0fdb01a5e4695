//! Converts spec states between Ginkgo's types and Multibeam's, and classifies and shortens failures.

use multibeam_ginkgo::protocol::SpecReport;
use multibeam_ginkgo::spec;
use multibeam_model::SpecState;
use multibeam_text::message::{excerpt, without_middle};

/// Converts a Ginkgo state. `Invalid`, Go's zero value, comes from nodes that never ran.
pub(super) fn from_ginkgo_state(state: spec::SpecState) -> SpecState {
    match state {
        spec::SpecState::Invalid | spec::SpecState::Skipped => SpecState::Skipped,
        spec::SpecState::Pending => SpecState::Pending,
        spec::SpecState::Passed => SpecState::Passed,
        spec::SpecState::Failed => SpecState::Failed,
        spec::SpecState::Aborted => SpecState::Aborted,
        spec::SpecState::Panicked => SpecState::Panicked,
        spec::SpecState::Interrupted => SpecState::Interrupted,
        spec::SpecState::Timedout => SpecState::TimedOut,
    }
}

pub(super) fn to_ginkgo_state(state: SpecState) -> spec::SpecState {
    match state {
        SpecState::Skipped => spec::SpecState::Skipped,
        SpecState::Pending => spec::SpecState::Pending,
        SpecState::Passed => spec::SpecState::Passed,
        SpecState::Failed => spec::SpecState::Failed,
        SpecState::Aborted => spec::SpecState::Aborted,
        SpecState::Panicked => spec::SpecState::Panicked,
        SpecState::Interrupted => spec::SpecState::Interrupted,
        SpecState::TimedOut => spec::SpecState::Timedout,
    }
}

/// The message of a report, for events. A failure has the text that the reports will show, with the value of a panic
/// and with the failures that followed.
pub(super) fn event_message(report: &SpecReport) -> String {
    if report.header.state.is_failure()
        && let Ok(parsed) = multibeam_ginkgo::report::SpecReport::parse(&report.raw)
    {
        return shorten_failure_message(&parsed.full_message());
    }
    shorten_failure_message(report.header.failure_message().unwrap_or_default())
}

/// An excerpt of a failure message, for events. The report has the full message.
pub(crate) fn shorten_failure_message(message: &str) -> String {
    // A Gomega expectation takes four lines, after the suite's own description.
    const MAX_LINES: usize = 12;
    const MAX_BYTES: usize = 600;
    let text = multibeam_evidence::message::condense_object_dumps(message);
    without_middle(&excerpt(text.trim(), MAX_LINES, MAX_BYTES / 3), MAX_BYTES).into_owned()
}

/// Whether an API server that does not answer could explain the state.
pub(super) fn outage_could_explain(state: SpecState) -> bool {
    matches!(state, SpecState::Failed | SpecState::Panicked | SpecState::TimedOut)
}

/// Whether a spec has failed for another reason than an interrupt.
pub(crate) fn is_non_interrupt_failure(spec: &spec::SpecHeader) -> bool {
    spec.state.is_failure() && spec.state != spec::SpecState::Interrupted
}
