//! A run's state, spec counts, and result, as every output displays them.
//!
//! The *verdict* is the raw result of the tests. The *conclusion* also considers known failures, and decides whether
//! the job (the `multibeam` invocation) passes. A *target* is one cluster configuration under test.

mod counts;
mod interruption;
mod state;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use multibeam_model::Timestamp;
use multibeam_model::outcome::{NotRunCause, Verdict};
use multibeam_model::status::{Failure, RunStatus, TargetStatus};

pub use self::counts::SpecResultCounts;
pub use self::interruption::Interruption;
pub use self::state::RunState;
use crate::conclusion::Conclusion;
use crate::run_json::{RunJson, STOPPED_CAUSE};
use crate::status::final_status;

/// A snapshot of a run, for display.
#[derive(Clone, Debug, PartialEq)]
pub struct Summary<'a> {
    /// The run's lifecycle state.
    pub state: RunState,
    /// The verdict to display; `None` while the run is under way. If the tests passed but the job does not,
    /// [`Self::with_conclusion`] downgrades it.
    pub verdict: Option<Verdict>,
    /// Whether the job passes, if that is known.
    pub conclusion: Option<Conclusion>,
    /// The targets, in the same order as in `status`.
    pub targets: Vec<TargetSummary>,
    /// The command that resumes the run, if there is one.
    pub resume_command: Option<String>,
    /// The details: names, messages, clusters, and running specs.
    pub status: Cow<'a, RunStatus>,
}

/// A snapshot of a target, for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetSummary {
    /// The target's spec counts.
    pub counts: SpecResultCounts,
    /// Why specs were not run, if any were not.
    pub cause: Option<HaltCause>,
    /// How long the target has run; `None` if it has not started, or the time of its last activity is unknown.
    pub elapsed: Option<Duration>,
    /// The estimated and the actual duration of the target's suite, once it has ended.
    estimate: Option<(Duration, Duration)>,
    interruption: Interruption,
}

/// Why a target did not run all of its specs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HaltCause {
    /// The run was stopped. Events and statuses report this as [`NotRunCause::Cancelled`].
    Stopped,
    /// Any other cause.
    Other(NotRunCause),
}

impl fmt::Display for HaltCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stopped => f.write_str(STOPPED_CAUSE),
            Self::Other(cause) => cause.fmt(f),
        }
    }
}

impl<'a> Summary<'a> {
    /// The summary of a run from its live status.
    pub fn from_live_status(status: Cow<'a, RunStatus>) -> Self {
        let interruptions = status
            .targets
            .iter()
            .map(|target| Interruption::from_live_status(&status, target))
            .collect();
        Self::new(RunState::from_status(&status), status, interruptions)
    }

    /// The summary of a run from its `run.json`. `live_status` is built from the run's events, and adds details that
    /// the file lacks.
    pub fn from_run_json(run: &RunJson, state: RunState, live_status: &RunStatus) -> Self {
        let mut status = final_status(run, live_status);
        if state.is_under_way() {
            status.updated = status.updated.max(live_status.updated);
        }
        let interruptions =
            run.targets.iter().map(|target| Interruption::from_run_json(run, target)).collect();
        let mut summary = Self::new(state, Cow::Owned(status), interruptions);
        // A target's time includes its plugins, which the estimate does not cover.
        for (target, json) in summary.targets.iter_mut().zip(&run.targets) {
            let seconds = json.planned.and_then(|planned| planned.actual_seconds);
            let actual = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
            target.estimate =
                target.estimate.map(|(expected, took)| (expected, actual.unwrap_or(took)));
        }
        summary
    }

    /// The summary of a run whose results are unavailable.
    pub fn without_results(state: RunState, status: RunStatus) -> Self {
        Self::new(state, Cow::Owned(status), Vec::new())
    }

    fn new(state: RunState, status: Cow<'a, RunStatus>, interruptions: Vec<Interruption>) -> Self {
        let last_active_at = last_activity(&status);
        let target = |(target, interruption): (&TargetStatus, Interruption)| TargetSummary {
            counts: SpecResultCounts::from_status(target, &interruption),
            cause: target.cause.clone().map(|cause| match cause {
                NotRunCause::Cancelled if !status.cancelling && state != RunState::Ended => {
                    HaltCause::Stopped
                }
                other => HaltCause::Other(other),
            }),
            elapsed: (target.ended.or(last_active_at))
                .filter(|_| target.prepared)
                .map(|until| duration_between(target.prepared_at, until)),
            estimate: (target.planned.filter(|plan| !plan.is_guess()).zip(target.ended))
                .map(|(plan, ended)| (plan.expected, duration_between(target.prepared_at, ended))),
            interruption,
        };
        Self {
            state,
            verdict: status.verdict.filter(|_| !state.is_under_way()),
            conclusion: None,
            targets: status.targets.iter().zip(interruptions).map(target).collect(),
            resume_command: None,
            status,
        }
    }

    /// Attaches the conclusion, provided that the run has a verdict. Downgrades a `passed` verdict if the job does not
    /// pass, or if `conclusion` is `None` because it could not be read.
    #[must_use]
    pub fn with_conclusion(mut self, conclusion: Option<Conclusion>) -> Self {
        let job_verdict = match conclusion.as_ref().map(Conclusion::exit_status) {
            Some(0) => Verdict::Passed,
            Some(1) => Verdict::Failed,
            _ => Verdict::Incomplete,
        };
        if self.verdict == Some(Verdict::Passed) && job_verdict != Verdict::Passed {
            (self.verdict, self.status.to_mut().verdict) = (Some(job_verdict), Some(job_verdict));
        }
        self.conclusion = conclusion.filter(|_| self.status.verdict.is_some());
        self
    }

    /// Spec counts over all targets.
    pub fn counts(&self) -> SpecResultCounts {
        self.targets.iter().map(|target| target.counts).sum()
    }

    /// How long the run has taken since its start or its last resume, if that is known.
    pub fn elapsed(&self) -> Option<Duration> {
        last_activity(&self.status).map(|until| duration_between(self.status.started, until))
    }

    /// The verdict and the state together, such as `passed`, `running`, or `incomplete (stopped)`.
    pub fn outcome_text(&self) -> String {
        match (self.verdict, self.state) {
            (None, state) => state.to_string(),
            (Some(verdict), RunState::Ended) => verdict.to_string(),
            (Some(verdict), state) => format!("{verdict} ({state})"),
        }
    }

    /// The verdict of a target, or else the state of the run.
    pub fn target_outcome_text(&self, target: usize) -> String {
        let verdict = self.status.targets[target].verdict;
        verdict.map_or_else(|| self.state.to_string(), |verdict| verdict.to_string())
    }

    /// A suffix for the verdict, if the verdict alone would mislead.
    pub fn verdict_caveat(&self) -> &'static str {
        let conclusion = self.conclusion.as_ref().filter(|_| self.verdict.is_some());
        if conclusion.is_some_and(Conclusion::has_only_known_failures) {
            ", but only with known failures"
        } else {
            ""
        }
    }

    /// Whether the run ended early because a target had no usable cluster.
    pub fn has_lost_cluster(&self) -> bool {
        let has_no_cluster =
            |target: &TargetStatus| matches!(target.cause, Some(NotRunCause::NoCluster(_)));
        self.state == RunState::Ended && self.status.targets.iter().any(has_no_cluster)
    }

    /// Explains to users why the run is unfinished, and how to resume it. `None` for states that need no explanation.
    pub fn state_explanation(&self) -> Option<String> {
        let (explanation, condition) = match self.state {
            RunState::Stopped => (STOPPED_CAUSE, ""),
            RunState::Died => ("the run died: its process has exited unexpectedly", ""),
            RunState::Unknown => (
                "cannot tell whether the run is alive: these files were written before it finished",
                "if it is not, ",
            ),
            _ if self.has_lost_cluster() && self.resume_command.is_some() => {
                ("a target had no usable cluster", "once it has one, ")
            }
            _ => return None,
        };
        let resume = self
            .resume_command
            .as_ref()
            .map(|resume| format!("; {condition}continue with `{resume}`"));
        Some(format!("{explanation}{}", resume.unwrap_or_default()))
    }

    /// Names the event that interrupted specs, for messages.
    pub fn interruption_cause(&self) -> &'static str {
        if self.status.cancelling { "the cancellation" } else { "the stop" }
    }

    /// Whether an entry in a target's failures was merely interrupted, and so is not a real failure.
    pub fn is_interrupted(&self, target: usize, failure: &Failure) -> bool {
        self.targets[target].interruption.was_merely_interrupted(&failure.spec, failure.state)
    }

    /// The specs, suite nodes, and suite processes of a target that have failed or were lost.
    pub fn failures(&self, target: usize) -> impl Iterator<Item = &Failure> {
        let failures = self.status.targets[target].failures.iter();
        failures.filter(move |failure| !self.is_interrupted(target, failure))
    }
}

impl TargetSummary {
    /// The estimated and the actual duration of the suite. `None` before its end, after a resume, and if the estimate is
    /// a guess.
    pub fn estimated_and_actual(&self) -> Option<(Duration, Duration)> {
        self.estimate
    }

    /// Whether the text of the target's `cause` contains `message`.
    pub fn is_caused_by(&self, message: &str) -> bool {
        self.cause.as_ref().is_some_and(|cause| cause.to_string().contains(message))
    }
}

/// The time of the run's last activity. `None` for a status built from the files of an unfinished run.
fn last_activity(status: &RunStatus) -> Option<Timestamp> {
    Some(status.updated).filter(|time| *time != Timestamp::default())
}

/// The suffix for the elapsed time of a resumed run. That time counts from the resume, so that it excludes the pause.
pub fn resumed_suffix(status: &RunStatus) -> &'static str {
    if status.resumed { " since it was resumed" } else { "" }
}

/// The time from `from` to `to`; zero if `to` is earlier, because the clock was set back.
pub fn duration_between(from: Timestamp, to: Timestamp) -> Duration {
    Duration::from_nanos(to.0.saturating_sub(from.0).try_into().unwrap_or_default())
}

impl Summary<'_> {
    /// The `state` value in the output of `multibeam runs --json`. Scripts resume runs whose state is `left` (left
    /// unfinished), so every run that has a resume command gets that value, even if its directory is only a copy of the
    /// results.
    pub fn state_for_runs_json(&self) -> &'static str {
        match self.state {
            RunState::Starting | RunState::Finishing => RunState::Running.as_str(),
            RunState::Cancelled | RunState::NotStarted => RunState::Ended.as_str(),
            state if state.is_resumable() || self.resume_command.is_some() => "left",
            state => state.as_str(),
        }
    }
}
