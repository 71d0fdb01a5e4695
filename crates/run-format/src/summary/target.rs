//! A target's state, counts, and failures, as every output displays them.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use multibeam_model::outcome::{NotRunCause, Verdict};
use multibeam_model::status::{RunStatus, TargetStatus};
use multibeam_text::count;

use super::counts::SpecResultCounts;
use super::failure::{self, FailureEnding, FailureSubject, ListedFailure};
use super::interruption::Interruption;
use super::state::RunState;
use super::{duration_between, last_activity};
use crate::run_json::{RunJson, STOPPED_CAUSE, TargetJson, timestamp_from_go};

/// A snapshot of a target, for display.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TargetSummary {
    /// The target's name.
    pub name: String,
    /// How it ended, if it has.
    pub verdict: Option<Verdict>,
    /// Whether its suite's specs are known.
    pub is_prepared: bool,
    /// Whether it has run to an end. A stopped target has a verdict, but no end.
    pub has_ended: bool,
    /// The target's spec counts.
    pub counts: SpecResultCounts,
    /// What did not succeed. A suite node can be here once for each process; see [`Self::real_failures`].
    pub failures: Vec<ListedFailure>,
    /// How many attempts ended without a result.
    pub lost_attempts: u32,
    /// Why specs were not run, if any were not.
    pub cause: Option<HaltCause>,
    /// The workers that cannot serve it.
    pub refusals: Vec<Refusal>,
    /// How long the target has run; `None` if it has not started, or the time of its last activity is unknown.
    pub elapsed: Option<Duration>,
    /// The estimated and the actual duration of the suite. `None` before its end, after a resume, and if the estimate is
    /// a guess.
    pub estimated_and_actual: Option<(Duration, Duration)>,
}

/// A worker that cannot serve a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The worker's id.
    pub worker: String,
    /// The reason, and how to fix it.
    pub reason: String,
}

/// Why a target did not run all of its specs.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HaltCause {
    /// The run was stopped. Events and statuses report this as [`NotRunCause::Cancelled`].
    Stopped,
    /// Any other cause.
    #[serde(untagged)]
    Other(NotRunCause),
}

impl HaltCause {
    /// A cause that only people read.
    pub fn described(text: impl Into<String>) -> Self {
        Self::Other(NotRunCause::Refused(text.into()))
    }

    /// Adds a further cause in words. A lost cluster stays one, because its run can be resumed.
    #[must_use]
    pub fn and(self, further: &str) -> Self {
        match self {
            Self::Other(NotRunCause::NoCluster(text)) => {
                Self::Other(NotRunCause::NoCluster(format!("{text}; {further}")))
            }
            cause => Self::described(format!("{cause}; {further}")),
        }
    }

    /// The cause as events and statuses have it.
    pub(crate) fn into_reported(self) -> NotRunCause {
        match self {
            Self::Stopped => NotRunCause::Cancelled,
            Self::Other(cause) => cause,
        }
    }

    fn new(cause: NotRunCause, is_cancelled: bool, state: RunState) -> Self {
        if cause == NotRunCause::Cancelled && !is_cancelled && state != RunState::Ended {
            Self::Stopped
        } else {
            Self::Other(cause)
        }
    }
}

impl fmt::Display for HaltCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stopped => f.write_str(STOPPED_CAUSE),
            Self::Other(cause) => cause.fmt(f),
        }
    }
}

impl TargetSummary {
    /// The summary of one of the targets of a live run.
    pub fn from_live_status(run: &RunStatus, target: &TargetStatus) -> Self {
        let interruption = Interruption::from_live_status(run, target);
        let failures = failure::from_live_status(target, &interruption);
        let since_start = |until| duration_between(target.prepared_at, until);
        let until = if target.prepared { target.ended.or(last_activity(run)) } else { None };
        let estimate = target.planned.filter(|plan| !plan.is_guess()).map(|plan| plan.expected);
        let state = RunState::from_status(run);
        let refusals = target.refused.iter().map(|refused| Refusal {
            worker: refused.worker.clone(),
            reason: refused.reason.clone(),
        });
        Self {
            name: target.name.clone(),
            verdict: target.verdict,
            is_prepared: target.prepared,
            has_ended: target.ended.is_some(),
            counts: SpecResultCounts::new(
                &target.states,
                target.selected,
                target.done,
                &failures,
                &interruption,
            ),
            failures,
            lost_attempts: target.lost_attempts,
            cause: target.cause.clone().map(|cause| HaltCause::new(cause, run.cancelling, state)),
            refusals: refusals.collect(),
            elapsed: until.map(since_start),
            estimated_and_actual: estimate.zip(target.ended.map(since_start)),
        }
    }

    /// The summary of one of the targets in a `run.json`.
    pub fn from_run_json(run: &RunJson, target: &TargetJson, state: RunState) -> Self {
        let interruption = Interruption::from_run_json(run, target);
        let failures = failure::from_run_json(target, &interruption);
        let specs = target.specs.clone().unwrap_or_default();
        let resumed = run.resume_during(target);
        let started =
            resumed.or(target.started).map(|time| timestamp_from_go(&time)).unwrap_or_default();
        let since_start = |until| duration_between(started, timestamp_from_go(&until));
        let until = if target.suite.is_some() { target.ended.or(run.ended) } else { None };
        let duration = |seconds| Duration::try_from_secs_f64(seconds).ok();
        // The forecast covers the whole run, so it does not apply after a resume.
        let plan = target.planned.filter(|plan| !plan.is_guess() && resumed.is_none());
        let estimate = plan.and_then(|plan| duration(plan.expected_seconds));
        // A target's time includes its plugins, which the estimate does not cover.
        let suite_time = plan.and_then(|plan| duration(plan.actual_seconds?));
        let actual = target.ended.map(|ended| suite_time.unwrap_or(since_start(ended)));
        let cause = target.cause.clone().map(HaltCause::into_reported);
        let refusals = target.refused_workers.iter().map(|refused| Refusal {
            worker: refused.worker.clone(),
            reason: refused.reason.clone(),
        });
        Self {
            name: target.name.clone(),
            verdict: target.verdict,
            is_prepared: target.suite.is_some(),
            has_ended: target.ended.is_some(),
            counts: SpecResultCounts::new(
                &specs.states,
                specs.selected,
                0,
                &failures,
                &interruption,
            ),
            failures,
            lost_attempts: u32::try_from(target.lost_attempts.len()).unwrap_or(u32::MAX),
            cause: cause.map(|cause| HaltCause::new(cause, run.cancelled_by.is_some(), state)),
            refusals: refusals.collect(),
            elapsed: until.map(since_start),
            estimated_and_actual: estimate.zip(actual),
        }
    }

    /// What has failed or was lost. A suite node counts once, in however many processes it has failed.
    pub fn real_failures(&self) -> impl Iterator<Item = &ListedFailure> {
        let mut nodes = BTreeSet::new();
        let failures =
            self.failures.iter().filter(|failure| failure.ending != FailureEnding::Interrupted);
        failures.filter(move |failure| match &failure.subject {
            FailureSubject::SuiteNode(text) => nodes.insert((&failure.name, text)),
            FailureSubject::Spec | FailureSubject::Process => true,
        })
    }

    /// How many of the [`real_failures`](Self::real_failures) are not those of specs, so that the counts lack them.
    pub fn failures_outside_of_specs(&self) -> usize {
        self.real_failures().filter(|failure| failure.subject != FailureSubject::Spec).count()
    }

    /// The counts, and what has failed besides specs: `1 of 1 spec, 1 passed, 1 suite node failed`.
    pub fn describe_counts(&self) -> String {
        format!("{}{}", self.counts, describe_failures_outside_of_specs([self]))
    }

    /// Whether the text of the target's `cause` contains `message`.
    pub fn is_caused_by(&self, message: &str) -> bool {
        self.cause.as_ref().is_some_and(|cause| cause.to_string().contains(message))
    }
}

/// What follows the counts of specs if something else has failed, such as `, 1 suite node failed`.
pub fn describe_failures_outside_of_specs<'a>(
    targets: impl IntoIterator<Item = &'a TargetSummary>,
) -> String {
    let mut nodes = 0;
    let mut processes = 0;
    for failure in targets.into_iter().flat_map(TargetSummary::real_failures) {
        match failure.subject {
            FailureSubject::Spec => {}
            FailureSubject::SuiteNode(_) => nodes += 1,
            FailureSubject::Process => processes += 1,
        }
    }
    let mut text = String::new();
    for (number, noun) in [(nodes, "suite node"), (processes, "suite process")] {
        if number > 0 {
            text += &format!(", {} failed", count(number, noun));
        }
    }
    text
}
