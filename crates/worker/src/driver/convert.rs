//! Converts between Ginkgo's types and those of the model.

use multibeam_ginkgo::spec;
use multibeam_model::SpecState;

/// Ginkgo's state in the model. The zero value comes from nodes that never ran.
pub(super) fn state_of(state: spec::SpecState) -> SpecState {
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

/// The model's state for Ginkgo.
pub(super) fn state_for(state: SpecState) -> spec::SpecState {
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

/// The part of a failure message that is sent as news. The report has all of it.
pub(super) fn first_lines(message: &str) -> String {
    // Gomega writes an expectation in four, and the suite's own words before it.
    const LINES: usize = 12;
    const BYTES: usize = 600;
    let text = multibeam_evidence::message::fold(message);
    let text = text.trim().lines().take(LINES).collect::<Vec<_>>().join("\n");
    match text.char_indices().find(|(at, _)| *at >= BYTES) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text,
    }
}

/// Whether an API server that does not answer could explain the state.
pub(super) fn may_be_the_cluster(state: SpecState) -> bool {
    matches!(state, SpecState::Failed | SpecState::Panicked | SpecState::TimedOut)
}

/// Whether a spec has failed for another reason than an interrupt.
pub(crate) fn is_own_failure(spec: &spec::SpecHeader) -> bool {
    spec.state.is_failure() && spec.state != spec::SpecState::Interrupted
}
