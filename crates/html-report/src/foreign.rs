//! Builds the input of the HTML report from other tools' results, which have no `run.json`.

use multibeam_ginkgo::report::GoTime;
use multibeam_model::outcome::{SpecState, Verdict};
use multibeam_reader::{Run, TargetRun, TargetRunStatus};
use multibeam_run_format::run_json::{RunJson, SpecsJson, TargetJson};

use crate::input::ReportInput;

impl ReportInput {
    /// The input for results without a `run.json`. The report calls them `name`.
    pub fn without_summary(name: &str, results: Run) -> Self {
        let targets = Vec::from_iter(results.targets.iter().map(target_json));
        let started =
            targets.iter().filter_map(|target| target.started).min_by(GoTime::cmp_instant);
        let started = started.or(results.started.map(|time| GoTime::from_unix_nanos(time.0)));
        let summary = RunJson {
            ended: targets.iter().filter_map(|target| target.ended).max_by(GoTime::cmp_instant),
            verdict: targets
                .iter()
                .try_fold(Verdict::Passed, |worst, target| Some(worst.max(target.verdict?))),
            targets,
            ..RunJson::new(name.to_owned(), started.unwrap_or_default())
        };
        Self { summary, results, ..Self::default() }
    }
}

fn target_json(target: &TargetRun) -> TargetJson {
    let counts = target.counts();
    let states = [
        (SpecState::Passed, counts.passed),
        (SpecState::Failed, counts.failed),
        (SpecState::Skipped, counts.skipped),
        (SpecState::Interrupted, counts.interrupted),
    ];
    let (selected, not_run) = (counts.selected(), counts.not_run);
    let states = states.into_iter().filter(|(_, number)| *number > 0).collect();
    TargetJson {
        name: target.name.clone(),
        labels: target.labels.clone(),
        clusters: vec![target.name.clone()],
        verdict: verdict(&target.end),
        cause: if let TargetRunStatus::Incomplete(reason) = &target.end {
            Some(reason.to_string())
        } else {
            None
        },
        started: target.suites.first().map(|suite| suite.start_time),
        ended: target.suites.first().map(|suite| suite.end_time),
        specs: Some(SpecsJson {
            total: selected,
            selected,
            states,
            not_run,
            ..SpecsJson::default()
        }),
        ..TargetJson::default()
    }
}

fn verdict(status: &TargetRunStatus) -> Option<Verdict> {
    match status {
        TargetRunStatus::Running => None,
        TargetRunStatus::Passed | TargetRunStatus::NoFailure => Some(Verdict::Passed),
        TargetRunStatus::Failed => Some(Verdict::Failed),
        TargetRunStatus::Incomplete(_) => Some(Verdict::Incomplete),
    }
}
