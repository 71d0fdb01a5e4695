//! Builds the input of the HTML report from other tools' results, which have no `run.json`.

#[cfg(test)]
use multibeam_reader::outcomes::Target as Outcomes;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use multibeam_compare::gaps::skipped_by_reason;
use multibeam_evidence::message::condense_object_dumps;
use multibeam_ginkgo::render::MemorySource;
use multibeam_ginkgo::report::{GoTime, ReportError, SpecSummary};
use multibeam_model::outcome::Verdict;
use multibeam_model::timeline::Timeline;
use multibeam_model::{SpecState, Timestamp};
use multibeam_reader::outcomes::Outcome;
use multibeam_reader::roster::OmittedSpecs;
use multibeam_reader::{
    ReadError, ReportedRunStatus, TargetRun, TargetRunStatus, Test, Warning, read_with_observer,
};
use multibeam_run_format::run_json::SpecsJson;
use multibeam_run_format::{RunJson, TargetJson};
use serde_json::value::RawValue;

use crate::input::{Run, Target};
use crate::junit::add_failure_details;
use crate::reading::{Failure, ReportCollector, ReportedResults, read_memory};

/// Another tool's results.
#[derive(Debug)]
#[non_exhaustive]
pub struct ForeignResults {
    /// The input of the HTML report, without certification results.
    pub run: Run,
    /// For each target, the directories with its results, relative to the path that was read.
    pub directories: Vec<Vec<String>>,
    /// Warnings about input that was ignored or not understood.
    pub warnings: Vec<Warning>,
}

/// Reads the results of another tool at the time `now`.
///
/// # Errors
/// When the path has no results, or a result file cannot be read.
pub fn read(path: &Path, now: Timestamp) -> Result<ForeignResults, ReadError> {
    let mut collectors: BTreeMap<String, ReportCollector> = BTreeMap::new();
    let mut observer = |directory: &str, summary: &SpecSummary, raw: &RawValue| {
        collectors.entry(directory.to_owned()).or_default().record_spec(summary, raw);
    };
    let results = read_with_observer(path, now, Some(&mut observer))?.require_readable()?;
    let (mut reports, mut directories, mut statuses_and_versions) =
        (Vec::new(), Vec::new(), Vec::new());
    let skipped = results.targets.iter().map(|target| skipped_by_reason(&target.roster));
    let omissions: Vec<_> = skipped
        .map(|skipped| OmittedSpecs { skipped, unmatched_term_warnings: Vec::new() })
        .collect();
    for mut target in results.targets {
        let mut reported = ReportedResults::default();
        for collector in target.directories.iter().filter_map(|path| collectors.remove(path)) {
            let part = collector
                .finish()
                .map_err(|error| ReadError::File { path: path.to_owned(), source: error.into() })?;
            reported.ran.extend(part.ran);
            reported.failures.extend(part.failures);
        }
        directories.push(std::mem::take(&mut target.directories));
        statuses_and_versions.push((target.end.clone(), target.version.take()));
        reports.push(with_tests(reported, target));
    }
    let statuses = statuses_and_versions.iter().map(|(status, _)| status.clone());
    let summary =
        run_json_with_statuses(&path.to_string_lossy(), results.started, &reports, statuses);
    let targets = reports.into_iter().zip(statuses_and_versions).zip(omissions);
    let targets = targets.map(|((reported, (_, version)), omissions)| Target {
        reported,
        version,
        omissions,
        ..Target::default()
    });
    let (timeline, earlier) = (Timeline::default(), Vec::new());
    let run = Run { summary, timeline, targets: targets.collect(), earlier, commands: None };
    Ok(ForeignResults { run, directories, warnings: results.warnings })
}

/// Builds the input of the HTML report from one in-memory Ginkgo report.
pub fn run_from_memory_report(report: &MemorySource) -> Result<Run, ReportError> {
    let reported = read_memory(report)?;
    let summary = synthesize_run_json("", 0, std::slice::from_ref(&reported));
    let targets = vec![Target { reported, ..Target::default() }];
    Ok(Run { summary, timeline: Timeline::default(), targets, earlier: Vec::new(), commands: None })
}

/// Adds a target's outcomes, and any failures that are in no Ginkgo report.
fn with_tests(mut reported: ReportedResults, mut target: TargetRun) -> ReportedResults {
    let already_reported =
        BTreeSet::from_iter(reported.failures.iter().map(|failure| failure.name.clone()));
    for test in target
        .tests
        .iter_mut()
        .filter(|test| test.has_failed() && !already_reported.contains(&test.name))
    {
        let Some(mut failure) = failure_from_outcome(&test.name, &test.outcome) else { continue };
        if let Some(printed) = test.printed.take() {
            // Tools other than Ginkgo put the stack trace or the output in the failure's text.
            let has_details_in_failure_text = printed.output.text.is_empty()
                && condense_object_dumps(printed.failure.text.trim()) != failure.message;
            let log = if has_details_in_failure_text { &printed.failure } else { &printed.output };
            add_failure_details(&mut failure, &printed.failure.text, &log.text, log.left_out);
        }
        reported.failures.push(failure);
    }
    let mut suites = std::mem::take(&mut target.suites).into_iter();
    ReportedResults {
        suite: suites.next(),
        more_suites: suites.collect(),
        outcomes: target.into_outcomes(),
        ..reported
    }
}

/// Adds tests that are in no Ginkgo report, such as plugin results.
pub fn add_tests(reported: &mut ReportedResults, tests: Vec<Test>) {
    let mut target = TargetRun::default();
    target.tests = tests;
    let more = with_tests(ReportedResults::default(), target);
    reported.failures.extend(more.failures);
    reported.outcomes.specs.extend(more.outcomes.specs);
    reported.outcomes.suite_nodes.extend(more.outcomes.suite_nodes);
}

/// Builds a target's results from outcomes alone: names, states, and messages.
#[cfg(test)]
pub(crate) fn results_from_outcomes(outcomes: Outcomes) -> ReportedResults {
    let failures =
        outcomes.specs.iter().filter_map(|(name, outcome)| failure_from_outcome(name, outcome));
    ReportedResults { failures: failures.collect(), outcomes, ..ReportedResults::default() }
}

fn failure_from_outcome(name: &str, outcome: &Outcome) -> Option<Failure> {
    let Outcome::Failed { state, message } = outcome else { return None };
    let (name, state, message) =
        (name.to_owned(), state.to_string(), condense_object_dumps(message).into_owned());
    Some(Failure { name, state, message, ..Failure::default() })
}

/// Synthesizes a `run.json` for another tool's run. Its targets are named after the results.
pub(crate) fn synthesize_run_json(
    name: &str,
    started: i64,
    targets: &[ReportedResults],
) -> RunJson {
    let final_status = |target: &ReportedResults| {
        target.outcomes.final_status(ReportedRunStatus::of_suites(
            target.suite.iter().chain(&target.more_suites),
        ))
    };
    run_json_with_statuses(
        name,
        (started > 0).then_some(Timestamp(started)),
        targets,
        targets.iter().map(final_status),
    )
}

fn run_json_with_statuses(
    name: &str,
    started: Option<Timestamp>,
    targets: &[ReportedResults],
    statuses: impl Iterator<Item = TargetRunStatus>,
) -> RunJson {
    let start_time =
        |results: &ReportedResults| results.suite.as_ref().map(|suite| suite.start_time);
    let end_time = |results: &ReportedResults| results.suite.as_ref().map(|suite| suite.end_time);
    let latest = |times: Vec<GoTime>| times.into_iter().max_by(GoTime::cmp_instant);
    let earliest_start = targets.iter().filter_map(start_time).min_by(GoTime::cmp_instant);
    let recorded_start = started.map(|time| GoTime::from_unix_nanos(time.0));
    let targets_json: Vec<TargetJson> = targets
        .iter()
        .zip(statuses)
        .map(|(results, status)| TargetJson {
            name: results.outcomes.name.clone(),
            labels: results.outcomes.labels.clone(),
            clusters: vec![results.outcomes.name.clone()],
            verdict: verdict(&status),
            cause: if let TargetRunStatus::Incomplete(reason) = status {
                Some(reason.to_string())
            } else {
                None
            },
            started: start_time(results),
            ended: end_time(results),
            specs: Some(count_specs(results)),
            ..TargetJson::default()
        })
        .collect();
    RunJson {
        ended: latest(targets.iter().filter_map(end_time).collect()),
        verdict: targets_json
            .iter()
            .try_fold(Verdict::Passed, |worst, target| Some(worst.max(target.verdict?))),
        targets: targets_json,
        ..RunJson::new(name.to_owned(), earliest_start.or(recorded_start).unwrap_or_default())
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

fn count_specs(target: &ReportedResults) -> SpecsJson {
    let mut states: BTreeMap<SpecState, u32> = BTreeMap::new();
    let specs = target.outcomes.specs.iter();
    for (_, outcome) in specs.filter(|(name, _)| !target.outcomes.suite_nodes.contains(*name)) {
        let state = match outcome {
            Outcome::Passed | Outcome::Flaked => SpecState::Passed,
            Outcome::Failed { state, .. } => *state,
            Outcome::Skipped => SpecState::Skipped,
            Outcome::Interrupted => SpecState::Interrupted,
        };
        *states.entry(state).or_default() += 1;
    }
    let selected = states.values().sum();
    SpecsJson { total: selected, selected, states, ..SpecsJson::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_junit_file_is_enough_for_a_summary() {
        let mut outcomes = Outcomes { name: "old".to_owned(), ..Outcomes::default() };
        let failed = Outcome::Failed { state: SpecState::Failed, message: "no".to_owned() };
        outcomes.add("a".to_owned(), Outcome::Passed);
        outcomes.add("b".to_owned(), failed);
        outcomes.add_suite_node("[BeforeSuite]".to_owned(), Outcome::Passed);
        let reported = [results_from_outcomes(outcomes)];
        assert_eq!((reported[0].failures.len(), &*reported[0].failures[0].message), (1, "no"));
        let summary = synthesize_run_json("old.tar.gz", 1_000_000_000, &reported);
        assert_eq!((summary.verdict, summary.started.to_unix().0), (Some(Verdict::Failed), 1));
        let specs = summary.targets[0].specs.as_ref().unwrap();
        assert_eq!((specs.selected, specs.states[&SpecState::Passed]), (2, 1));
    }
}
