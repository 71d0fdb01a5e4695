//! Makes a run of Multibeam's summary and reports, which may come from files or from a ledger.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

use multibeam_model::outcome::Verdict;
use multibeam_results::context::SHARD_LABEL;
use multibeam_results::run_json::timestamp;
use multibeam_results::{RunJson, TargetJson};

use crate::cases::{Content, join};
use crate::end::{End, Reason, Stated};
use crate::error::ReadError;
use crate::formats::ginkgo;
use crate::model::{Role, Run, TargetRun, Test};
use crate::outcomes::set_cancelled_apart;
use crate::roster::Roster;

/// How many digits of a digest are kept: enough to tell two suites apart.
const DIGEST: usize = 12;

/// The tests in a JSON report of Ginkgo. `path` is its name in errors.
///
/// # Errors
/// When it cannot be read, or is not a report.
pub fn tests(report: impl Read, path: &Path) -> Result<Vec<Test>, ReadError> {
    Ok(tests_with_roster(report, path)?.0)
}

/// Like [`tests`], with the specs that did not run.
///
/// # Errors
/// As [`tests`].
#[doc(hidden)]
pub fn tests_with_roster(report: impl Read, path: &Path) -> Result<(Vec<Test>, Roster), ReadError> {
    let mut content = Content::default();
    ginkgo::collect(report, &mut content).map_err(|error| ReadError::file(path, error))?;
    Ok((join(Vec::new(), content.take_tests()), content.roster))
}

/// The run with this summary, and with these tests in each of its targets. They may come from a ledger.
pub fn run(
    summary: &RunJson,
    tests: impl IntoIterator<Item = Result<Vec<Test>, ReadError>>,
) -> Run {
    let read = tests.into_iter().map(|tests| Ok((tests?, Roster::default())));
    run_with_rosters(summary, read)
}

/// Like [`run`], with the specs that did not run.
#[doc(hidden)]
pub fn run_with_rosters(
    summary: &RunJson,
    tests: impl IntoIterator<Item = Result<(Vec<Test>, Roster), ReadError>>,
) -> Run {
    let mut run = Run {
        id: summary.run.clone(),
        name: summary.run.clone(),
        started: Some(timestamp(&summary.started)),
        is_rerun: summary.is_extra(),
        ..Run::default()
    };
    for (target, read) in summary.targets.iter().zip(tests) {
        let (stated, (mut tests, mut roster)) = match read {
            Ok(tests) => (stated(summary, target), tests),
            Err(error) => {
                let (id, target) = (summary.run.clone(), target.name.clone());
                run.errors.push(ReadError::Target { run: id, target, source: Box::new(error) });
                (Stated::Incomplete(Reason::Unreadable), Default::default())
            }
        };
        set_cancelled_apart(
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
            started: Some(timestamp(&started)),
            took: nanos.map(std::time::Duration::from_nanos),
            end: End::of(stated, tests.iter().map(|test| (&test.outcome, test.role == Role::Test))),
            tests,
            version: target.suite.as_ref().and_then(|suite| suite.version.clone()),
            facts: facts(summary, target),
            directories: vec![target.dir.clone()],
            suites: Vec::new(),
            may_hide_specs: false,
            roster,
            recorded: None,
        });
    }
    run
}

fn stated(run: &RunJson, target: &TargetJson) -> Stated {
    let incomplete = |why| Stated::Incomplete(Reason::NotAllRan(why));
    match target.verdict {
        None if run.ended.is_none() => Stated::Running,
        None => incomplete("it has no verdict".to_owned()),
        Some(Verdict::Passed) => Stated::Passed,
        Some(Verdict::Failed) => Stated::Failed,
        Some(other) => incomplete(target.cause.clone().unwrap_or_else(|| other.to_string())),
    }
}

fn facts(run: &RunJson, target: &TargetJson) -> BTreeMap<String, String> {
    let mut facts =
        vec![("clusters", target.clusters.join(", ")), ("multibeam", run.multibeam.clone())];
    if let Some(suite) = &target.suite {
        facts
            .push(("suite binary", suite.digest.get(..DIGEST).unwrap_or(&suite.digest).to_owned()));
        facts.push(("suite arguments", arguments(&suite.arguments)));
    }
    let known = facts.into_iter().filter(|(_, value)| !value.is_empty());
    known.map(|(what, value)| (what.to_owned(), value)).collect()
}

/// Each flag with its value in a line, except for the seed, which is another one in every run.
fn arguments(all: &[String]) -> String {
    let flags = all.chunk_by(|_, next| !next.starts_with('-')).map(|flag| flag.join(" "));
    let is_seed = |flag: &str| flag.trim_start_matches('-').starts_with("ginkgo.seed");
    Vec::from_iter(flags.filter(|flag| !is_seed(flag))).join("\n")
}
