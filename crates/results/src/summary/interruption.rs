//! Distinguishes specs that a stop or a cancellation interrupted from failed specs. Ginkgo's `interrupted` state is
//! also used for specs that timed out or were lost.

use std::collections::BTreeSet;

use multibeam_model::outcome::{NotRunCause, SpecState, Verdict};
use multibeam_model::spec_text::collapse_white_space;
use multibeam_model::status::TargetStatus;

use crate::compat::{is_forced_stop, mentions_stop_or_cancel};
use crate::run_json::{RunJson, TargetJson};

/// Identifies which specs of a target (one cluster configuration under test) a stop or a cancellation interrupted.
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
    #[must_use]
    pub fn from_run_json(run: &RunJson, target: &TargetJson) -> Self {
        let is_cut_short = !matches!(target.verdict, Some(Verdict::Passed | Verdict::Failed))
            && (run.is_cancelled_or_unfinished()
                || target.cause.as_deref().is_some_and(mentions_stop_or_cancel));
        let lost =
            target.lost_attempts.iter().filter(|entry| entry.last && !is_forced_stop(&entry.cause));
        let with_other_cause = target.failures.iter();
        let with_other_cause = with_other_cause
            .filter(|entry| entry.cause.as_ref().is_some_and(|cause| !is_forced_stop(cause)));
        let other_cause_specs =
            lost.flat_map(|lost| &lost.specs).chain(with_other_cause.map(|failure| &failure.spec));
        Self {
            exceptions: is_cut_short
                .then(|| other_cause_specs.map(|spec| collapse_white_space(spec)).collect()),
        }
    }

    /// Determines from a target's live status whether it was stopped or cancelled. An unfinished target counts as
    /// possibly stopped, because its events do not yet distinguish a spec's timeout from a stop.
    pub(super) fn from_live_status(target: &TargetStatus) -> Self {
        let is_cut_short = target.verdict.is_none() || target.cause == Some(NotRunCause::Cancelled);
        let lost = target.failures.iter().filter(|failure| failure.lost);
        Self {
            exceptions: is_cut_short
                .then(|| lost.map(|failure| collapse_white_space(&failure.spec)).collect()),
        }
    }

    /// Whether a spec or suite node in this state was merely interrupted, and so is not a failure.
    #[must_use]
    pub fn was_merely_interrupted(&self, name: &str, state: SpecState) -> bool {
        state == SpecState::Interrupted
            && self
                .exceptions
                .as_ref()
                .is_some_and(|exceptions| !exceptions.contains(&collapse_white_space(name)))
    }

    /// Whether the target may have been stopped or cancelled.
    #[must_use]
    pub fn may_have_occurred(&self) -> bool {
        self.exceptions.is_some()
    }
}
