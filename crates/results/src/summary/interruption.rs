//! Distinguishes specs that a stop or a cancellation interrupted from failed specs. Ginkgo's `interrupted` state is
//! also used for specs that timed out or were lost.

use std::collections::BTreeSet;

use multibeam_model::outcome::{Cause, SpecState, Verdict};
use multibeam_model::spec_text::squeeze;
use multibeam_model::status::TargetStatus;

use crate::compat::{is_forced_stop, names_stop_or_cancel};
use crate::run_json::{RunJson, TargetJson};

/// Identifies which specs of a target (one cluster configuration under test) a stop or a cancellation interrupted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interruption {
    /// Specs interrupted for another reason, with whitespace collapsed. `None` if the target was not stopped or
    /// cancelled.
    exceptions: Option<BTreeSet<String>>,
}

impl Interruption {
    /// Reads a target's entry in `run.json`. The run's state is not enough: the target may have finished before the run
    /// was stopped, or may have been merged from another run that was stopped.
    #[must_use]
    pub fn from_run_json(run: &RunJson, target: &TargetJson) -> Self {
        let is_cut_short = !matches!(target.verdict, Some(Verdict::Passed | Verdict::Failed))
            && (run.is_cut_short() || target.cause.as_deref().is_some_and(names_stop_or_cancel));
        let lost =
            target.lost_attempts.iter().filter(|entry| entry.last && !is_forced_stop(&entry.cause));
        let with_other_cause = target.failures.iter();
        let with_other_cause = with_other_cause
            .filter(|entry| entry.cause.as_ref().is_some_and(|cause| !is_forced_stop(cause)));
        let other_cause_specs =
            lost.flat_map(|lost| &lost.specs).chain(with_other_cause.map(|failure| &failure.spec));
        Self {
            exceptions: is_cut_short.then(|| other_cause_specs.map(|spec| squeeze(spec)).collect()),
        }
    }

    /// Reads a target's live status. Until the target ends, events do not distinguish a timeout from a stop.
    pub(super) fn live(target: &TargetStatus) -> Self {
        let is_cut_short = target.verdict.is_none() || target.cause == Some(Cause::Cancelled);
        let lost = target.failures.iter().filter(|failure| failure.lost);
        Self {
            exceptions: is_cut_short.then(|| lost.map(|failure| squeeze(&failure.spec)).collect()),
        }
    }

    /// Whether a spec or suite node in this state was merely interrupted, and so is not a failure.
    #[must_use]
    pub fn was_merely_interrupted(&self, name: &str, state: SpecState) -> bool {
        state == SpecState::Interrupted
            && self
                .exceptions
                .as_ref()
                .is_some_and(|exceptions| !exceptions.contains(&squeeze(name)))
    }

    /// Whether the target may have been stopped or cancelled.
    #[must_use]
    pub fn may_have_occurred(&self) -> bool {
        self.exceptions.is_some()
    }
}
