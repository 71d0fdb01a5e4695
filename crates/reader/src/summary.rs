//! The summary of results that have no `run.json`, such as those of other tools.

use multibeam_ginkgo::report::GoTime;
use multibeam_model::Timestamp;
use multibeam_model::outcome::Verdict;
use multibeam_run_format::plugins::worst_verdict;
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_run_format::summary::{HaltCause, RunState, Summary, TargetSummary};

use crate::end::TargetRunStatus;
use crate::model::{Run, TargetRun};

impl Run {
    /// The state and the counts that its tests show. The summary calls the run `name`, and does not list its failures.
    pub fn summary(&self, name: &str) -> Summary<'static> {
        let targets: Vec<TargetSummary> = self.targets.iter().map(target_summary).collect();
        let verdict = worst_verdict(targets.iter().map(|target| target.verdict));
        let suites = || self.targets.iter().flat_map(|target| &target.suites);
        let started =
            suites().filter_map(|suite| known_time(&suite.start_time)).min().or(self.started);
        let ended = suites().filter_map(|suite| known_time(&suite.end_time)).max();
        Summary {
            run: name.to_owned(),
            state: if verdict.is_some() { RunState::Ended } else { RunState::Unknown },
            verdict,
            have_tests_ended: verdict.is_some(),
            started: started.unwrap_or_default(),
            last_active: started.and(ended),
            targets,
            ..Summary::default()
        }
    }
}

fn known_time(time: &GoTime) -> Option<Timestamp> {
    if time.is_zero() { None } else { Some(timestamp_from_go(time)) }
}

fn target_summary(target: &TargetRun) -> TargetSummary {
    let counts = target.counts();
    let mut cause = None;
    let verdict = match &target.end {
        TargetRunStatus::Running => None,
        TargetRunStatus::Passed | TargetRunStatus::NoFailure if counts.not_run > 0 => {
            Some(Verdict::Incomplete)
        }
        TargetRunStatus::Passed | TargetRunStatus::NoFailure => Some(Verdict::Passed),
        TargetRunStatus::Failed => Some(Verdict::Failed),
        TargetRunStatus::Incomplete(reason) => {
            cause = Some(HaltCause::described(reason.to_string()));
            Some(Verdict::Incomplete)
        }
    };
    TargetSummary {
        name: target.name.clone(),
        verdict,
        is_prepared: true,
        has_ended: verdict.is_some(),
        counts,
        cause,
        ..TargetSummary::default()
    }
}
