//! Distinguishes specs that a stop or a cancellation interrupted from failed specs. Ginkgo's `interrupted` state is
//! also used for specs that timed out or were lost.

use std::collections::BTreeSet;

use multibeam_model::outcome::{NotRunCause, SpecState, Verdict};
use multibeam_model::spec_text::collapse_white_space;
use multibeam_model::status::{RunStatus, TargetStatus};

use super::last_activity;
use crate::run_json::{RunJson, TargetJson};
use crate::stored::includes_stop;

/// Identifies which specs of a target a stop or a cancellation interrupted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interruption {
    /// The names, with whitespace collapsed, of specs that are `interrupted` because they timed out or were lost.
    /// `None` if the target was neither stopped nor cancelled.
    exceptions: Option<BTreeSet<String>>,
}

impl Interruption {
    /// Determines from `run.json` whether a target was stopped or cancelled. The target's own verdict and cause matter
    /// as well as the run's state: the target may have finished before the run was stopped, or may have been merged in
    /// from another run that was stopped.
    pub fn from_run_json(run: &RunJson, target: &TargetJson) -> Self {
        let is_cut_short = !matches!(target.verdict, Some(Verdict::Passed | Verdict::Failed))
            && (run.is_cancelled_or_unfinished()
                || target.started.is_some() && target.ended.is_none()
                || target.cause.as_ref().is_some_and(includes_stop));
        let others = target.failures.iter().filter(|failure| failure.has_own_cause());
        Self {
            exceptions: is_cut_short
                .then(|| others.map(|failure| collapse_white_space(&failure.spec)).collect()),
        }
    }

    /// Determines from a run's live status whether one of its targets was stopped or cancelled.
    pub fn from_live_status(run: &RunStatus, target: &TargetStatus) -> Self {
        let is_ending = run.cancelling || last_activity(run).is_none();
        let is_cut_short =
            target.verdict.is_none() && is_ending || target.cause == Some(NotRunCause::Cancelled);
        let lost = target.failures.iter().filter(|failure| failure.lost);
        Self {
            exceptions: is_cut_short
                .then(|| lost.map(|failure| collapse_white_space(&failure.spec)).collect()),
        }
    }

    /// Whether a spec or suite node in this state was merely interrupted, and so is not a failure.
    pub fn was_merely_interrupted(&self, name: &str, state: SpecState) -> bool {
        state == SpecState::Interrupted
            && self
                .exceptions
                .as_ref()
                .is_some_and(|exceptions| !exceptions.contains(&collapse_white_space(name)))
    }

    /// Whether the target may have been stopped or cancelled.
    pub fn may_have_occurred(&self) -> bool {
        self.exceptions.is_some()
    }
}
