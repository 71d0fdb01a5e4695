//! Maps verdicts and spec states to the display states (symbol and colour) of the web UI.

use multibeam_html::State;
use multibeam_model::outcome::{SpecState, Verdict};
use multibeam_run_format::summary::RunState;

/// The display state of a verdict.
pub(crate) fn of_verdict(verdict: Verdict) -> State {
    match verdict {
        Verdict::Passed => State::Passed,
        Verdict::Failed => State::Failed,
        Verdict::Incomplete => State::Interrupted,
        Verdict::Environment => State::Lost,
    }
}

/// The display state of a spec.
pub fn of_spec(state: SpecState) -> State {
    match state {
        SpecState::Passed => State::Passed,
        SpecState::Skipped | SpecState::Pending => State::Skipped,
        SpecState::Interrupted => State::Interrupted,
        SpecState::Failed | SpecState::Panicked | SpecState::Aborted | SpecState::TimedOut => {
            State::Failed
        }
    }
}

/// The display state of a verdict or, if there is none yet, of the run's state.
pub(super) fn of_outcome(verdict: Option<Verdict>, state: RunState) -> State {
    match verdict {
        Some(verdict) => of_verdict(verdict),
        None if state == RunState::Cancelling || state.is_resumable() => State::Interrupted,
        None if state.is_under_way() => State::Running,
        None => State::Missing,
    }
}
