//! Builds a [`Run`] from Multibeam's `run.json` summary and Ginkgo reports, which may come from files or from the
//! ledger (a run's on-disk event log).

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

use multibeam_model::outcome::Verdict;
use multibeam_run_format::context::SHARD_LABEL;
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_run_format::{RunJson, TargetJson};

use crate::cases::{FileResults, merge_tests};
use crate::end::{IncompleteReason, ReportedRunStatus, TargetRunStatus};
use crate::error::ReadError;
use crate::formats::ginkgo;
use crate::model::{Run, TargetRun, Test, TestRole};
use crate::outcomes::mark_interrupted;
use crate::roster::SpecRoster;

/// How many hex digits of the suite binary's digest are kept: enough to tell two binaries apart.
const DIGEST_DIGITS: usize = 12;

/// The tests in a JSON report of Ginkgo. `path` is its name in errors.
///
/// # Errors
/// When it cannot be read, or is not a report.
pub fn tests_from_report(report: impl Read, path: &Path) -> Result<Vec<Test>, ReadError> {
    Ok(tests_with_roster(report, path)?.0)
}

/// The tests in a Ginkgo JSON report, and its roster: the list of all specs, including those that did not run.
///
/// # Errors
/// As [`tests_from_report`].
pub fn tests_with_roster(
    report: impl Read,
    path: &Path,
) -> Result<(Vec<Test>, SpecRoster), ReadError> {
    let mut content = FileResults::default();
    ginkgo::collect_results(report, &mut content).map_err(|error| ReadError::file(path, error))?;
    Ok((merge_tests(Vec::new(), content.take_tests()), content.roster))
}

/// Builds a run from its summary, and from the tests of each target in the summary's order.
pub fn run_from_summary(
    summary: &RunJson,
    tests: impl IntoIterator<Item = Result<Vec<Test>, ReadError>>,
) -> Run {
    let read = tests.into_iter().map(|tests| Ok((tests?, SpecRoster::default())));
    run_with_rosters(summary, read)
}

/// Builds a run from its summary, and from the tests and roster of each target in the summary's order.
pub fn run_with_rosters(
    summary: &RunJson,
    tests: impl IntoIterator<Item = Result<(Vec<Test>, SpecRoster), ReadError>>,
) -> Run {
    let mut run = Run {
        id: summary.run.clone(),
        name: summary.run.clone(),
        given_name: Some(summary.name.clone()).filter(|name| !name.is_empty()),
        started: Some(timestamp_from_go(&summary.started)),
        is_rerun: summary.is_rerun_or_repeat(),
        ..Run::default()
    };
    for (target, read_result) in summary.targets.iter().zip(tests) {
        let (status, (mut tests, mut roster)) = match read_result {
            Ok(tests) => (reported_status(summary, target), tests),
            Err(error) => {
                let (id, target) = (summary.run.clone(), target.name.clone());
                run.errors.push(ReadError::Target { run: id, target, source: Box::new(error) });
                (ReportedRunStatus::Incomplete(IncompleteReason::Unreadable), Default::default())
            }
        };
        mark_interrupted(
            summary,
            target,
            tests.iter_mut().map(|test| (&test.name, &mut test.outcome)),
        );
        roster.is_partial |= target.labels.contains_key(SHARD_LABEL);
        let started = target.started.unwrap_or(summary.started);
        let nanos = target.ended.and_then(|ended| u64::try_from(ended.since(&started)).ok());
        run.targets.push(TargetRun {
            name: target.name.clone(),
            labels: target.labels.clone(),
            started: Some(timestamp_from_go(&started)),
            took: nanos.map(std::time::Duration::from_nanos),
            end: TargetRunStatus::from_outcomes(
                status,
                tests.iter().map(|test| (&test.outcome, test.role == TestRole::Test)),
            ),
            tests,
            version: target.suite.as_ref().and_then(|suite| suite.version.clone()),
            facts: environment_facts(summary, target),
            directories: vec![target.dir.clone()],
            suites: Vec::new(),
            may_hide_specs: false,
            roster,
            recorded: None,
        });
    }
    run
}

fn reported_status(run: &RunJson, target: &TargetJson) -> ReportedRunStatus {
    let incomplete = |reason| ReportedRunStatus::Incomplete(IncompleteReason::NotAllRan(reason));
    match target.verdict {
        None if run.ended.is_none() => ReportedRunStatus::Running,
        None => incomplete("it has no verdict".to_owned()),
        Some(Verdict::Passed) => ReportedRunStatus::Passed,
        Some(Verdict::Failed) => ReportedRunStatus::Failed,
        Some(other) => incomplete(target.cause.clone().unwrap_or_else(|| other.to_string())),
    }
}

/// The parts of a target's setup whose change between runs could explain a new failure, as label and value.
fn environment_facts(run: &RunJson, target: &TargetJson) -> BTreeMap<String, String> {
    let mut facts =
        vec![("clusters", target.clusters.join(", ")), ("multibeam", run.multibeam.clone())];
    if let Some(suite) = &target.suite {
        facts.push((
            "suite binary",
            suite.digest.get(..DIGEST_DIGITS).unwrap_or(&suite.digest).to_owned(),
        ));
        facts.push(("suite arguments", format_arguments(&suite.arguments)));
    }
    let non_empty = facts.into_iter().filter(|(_, value)| !value.is_empty());
    non_empty.map(|(key, value)| (key.to_owned(), value)).collect()
}

/// One line per flag and its value. The seed is omitted, because it differs in every run.
fn format_arguments(args: &[String]) -> String {
    let flags = args.chunk_by(|_, next| !next.starts_with('-')).map(|flag| flag.join(" "));
    let is_seed = |flag: &str| flag.trim_start_matches('-').starts_with("ginkgo.seed");
    Vec::from_iter(flags.filter(|flag| !is_seed(flag))).join("\n")
}
