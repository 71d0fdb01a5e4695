//! A run's state, spec counts, and result, as every output displays them.
//!
//! The *verdict* is the raw result of the tests. The *conclusion* also considers known failures, and decides whether
//! the job (the `multibeam` invocation) passes.

mod counts;
mod failure;
mod interruption;
mod state;
mod target;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::Timestamp;
use multibeam_model::outcome::{NotRunCause, Verdict};
use multibeam_model::status::RunStatus;
use multibeam_text::count;

pub use self::counts::SpecResultCounts;
pub use self::failure::{FailureEnding, FailureSubject, ListedFailure};
pub use self::interruption::Interruption;
pub use self::state::RunState;
pub use self::target::{HaltCause, Refusal, TargetSummary, describe_failures_outside_of_specs};
use crate::conclusion::Conclusion;
use crate::run_json::{RunJson, STOPPED_CAUSE, timestamp_from_go};

/// A snapshot of a run, for display. The default is a run of which nothing is known.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Summary<'a> {
    /// The run's id.
    pub run: String,
    /// The run's name.
    pub name: String,
    /// The run's lifecycle state.
    pub state: RunState,
    /// The verdict to display; `None` while the run is under way. If the tests passed but the job does not,
    /// [`Self::with_conclusion`] downgrades it.
    pub verdict: Option<Verdict>,
    /// Whether all tests have ended or were given up. Final steps may remain.
    pub have_tests_ended: bool,
    /// Whether the job passes, if that is known.
    pub conclusion: Option<Conclusion>,
    /// Whether the results can be certified. While the run is under way: whether it asks for that.
    pub is_certified: bool,
    /// Whether somebody has cancelled the run.
    pub is_cancelled: bool,
    /// When the run was created or last resumed; zero if that is unknown.
    pub started: Timestamp,
    /// Whether the run was resumed.
    pub is_resumed: bool,
    /// The time of the run's last activity. Files that were written before its end do not tell.
    pub last_active: Option<Timestamp>,
    /// The targets.
    pub targets: Vec<TargetSummary>,
    /// The warnings among the run's events.
    pub warnings: Vec<String>,
    /// The inherited variables whose secrets were redacted from a suite's output.
    pub redacted_variables: BTreeSet<String>,
    /// The command that resumes the run, if there is one.
    pub resume_command: Option<String>,
    /// The clusters, sessions, and running specs, if the run's coordinator has told them.
    pub live: Option<Cow<'a, RunStatus>>,
    /// The run's `run.json`, if the summary was made from it.
    pub record: Option<RunJson>,
}

impl<'a> Summary<'a> {
    /// The summary of a run from its live status.
    pub fn from_live_status(status: Cow<'a, RunStatus>) -> Self {
        let targets =
            status.targets.iter().map(|target| TargetSummary::from_live_status(&status, target));
        Self {
            run: status.run.clone(),
            name: status.name.clone(),
            state: RunState::from_status(&status),
            verdict: status.verdict,
            have_tests_ended: status.verdict.is_some(),
            is_certified: status.certified,
            is_cancelled: status.cancelling,
            started: status.started,
            is_resumed: status.resumed,
            last_active: last_activity(&status),
            targets: targets.collect(),
            warnings: status.warnings.clone(),
            redacted_variables: status.redacted_variables.clone(),
            live: Some(status),
            ..Self::default()
        }
    }

    /// The summary of a run from its `run.json`.
    pub fn from_run_json(run: RunJson, state: RunState) -> Self {
        let targets =
            run.targets.iter().map(|target| TargetSummary::from_run_json(&run, target, state));
        Self {
            run: run.run.clone(),
            name: run.name.clone(),
            state,
            verdict: if state.is_under_way() { None } else { run.verdict },
            have_tests_ended: run.verdict.is_some(),
            is_certified: run.not_certifiable.is_empty(),
            is_cancelled: run.cancelled_by.is_some(),
            started: timestamp_from_go(run.resumed.last().unwrap_or(&run.started)),
            is_resumed: !run.resumed.is_empty(),
            last_active: run.ended.as_ref().map(timestamp_from_go),
            targets: targets.collect(),
            record: Some(run),
            ..Self::default()
        }
    }

    /// Adds what only somebody who has watched the run knows: its warnings, and the messages of its failures.
    #[must_use]
    pub fn with_events(mut self, watched: &RunStatus) -> Self {
        self.warnings.clone_from(&watched.warnings);
        self.redacted_variables.clone_from(&watched.redacted_variables);
        for (target, watched) in self.targets.iter_mut().zip(&watched.targets) {
            let messages: BTreeMap<&String, &String> =
                watched.failures.iter().map(|failure| (&failure.spec, &failure.message)).collect();
            for failure in target.failures.iter_mut().filter(|failure| failure.message.is_empty()) {
                failure.message = messages.get(&failure.name).copied().cloned().unwrap_or_default();
            }
        }
        self
    }

    /// Counts the times up to `now`, for files that a run has just written while it goes on.
    #[must_use]
    pub fn as_of(mut self, now: Timestamp) -> Self {
        self.last_active = Some(now);
        let recorded = self.record.iter().flat_map(|run| &run.targets);
        for (target, recorded) in self.targets.iter_mut().zip(recorded) {
            if !target.has_ended
                && let Some(started) = recorded.started
            {
                target.elapsed =
                    Some(duration_between(timestamp_from_go(&started).max(self.started), now));
            }
        }
        self
    }

    /// Attaches the conclusion, provided that the tests have ended. Downgrades a `passed` verdict if the job does not
    /// pass.
    #[must_use]
    pub fn with_conclusion(mut self, conclusion: Conclusion) -> Self {
        if self.verdict == Some(Verdict::Passed) && !conclusion.has_passed() {
            self.verdict =
                Some(if conclusion.is_complete() { Verdict::Failed } else { Verdict::Incomplete });
        }
        if self.have_tests_ended {
            self.conclusion = Some(conclusion);
        }
        self
    }

    /// Whether specs or plugins may still run.
    pub fn is_testing(&self) -> bool {
        self.state.is_under_way() && !self.have_tests_ended
    }

    /// How many specs, suite nodes, and suite processes have failed or were lost, in all targets together.
    pub fn failure_count(&self) -> usize {
        self.targets.iter().flat_map(TargetSummary::real_failures).count()
    }

    /// Spec counts over all targets.
    pub fn counts(&self) -> SpecResultCounts {
        self.targets.iter().map(|target| target.counts).sum()
    }

    /// How long the run has taken since its start or its last resume, if that is known.
    pub fn elapsed(&self) -> Option<Duration> {
        self.last_active.map(|until| duration_between(self.started, until))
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
        let verdict = self.targets[target].verdict;
        verdict.map_or_else(|| self.state.to_string(), |verdict| verdict.to_string())
    }

    /// A suffix for the verdict, if the verdict alone would mislead.
    pub fn verdict_caveat(&self) -> String {
        let mut caveat = String::new();
        if self.verdict.is_none() {
            return caveat;
        }
        let Some(conclusion) = self.conclusion.as_ref() else {
            return caveat;
        };
        if conclusion.has_only_known_failures() {
            caveat += ", but only with known failures";
        }
        if let Some(left_out) = conclusion.triage().not_rerun {
            let verb = if left_out.get() == 1 { "was" } else { "were" };
            caveat += &format!("; {} {verb} not run again", count(left_out.get(), "other failure"));
        }
        caveat
    }

    /// Whether the run ended early because a target had no usable cluster.
    pub fn has_lost_cluster(&self) -> bool {
        let has_no_cluster = |target: &TargetSummary| {
            matches!(target.cause, Some(HaltCause::Other(NotRunCause::NoCluster(_))))
        };
        self.state == RunState::Ended && self.targets.iter().any(has_no_cluster)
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
        if self.is_cancelled { "the cancellation" } else { "the stop" }
    }
}

/// The time of the last event, if there was one.
fn last_activity(status: &RunStatus) -> Option<Timestamp> {
    Some(status.updated).filter(|time| *time != Timestamp::default())
}

/// The suffix for the elapsed time of a resumed run. That time counts from the resume, so that it excludes the pause.
pub fn resumed_suffix(is_resumed: bool) -> &'static str {
    if is_resumed { " since it was resumed" } else { "" }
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
