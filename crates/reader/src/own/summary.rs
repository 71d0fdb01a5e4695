//! Builds a [`Run`] from Multibeam's `run.json` summary and Ginkgo reports, which may come from files or from the
//! ledger (a run's on-disk event log).

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::path::Path;

use multibeam_model::outcome::{SpecState, Verdict};
use multibeam_model::spec_text::collapse_white_space;
use multibeam_run_format::context::SHARD_LABEL;
use multibeam_run_format::layout::REPORT_JSON;
use multibeam_run_format::run_json::{RunJson, TargetJson, timestamp_from_go};
use multibeam_run_format::summary::Interruption;

use crate::cases::{FileResults, merge_tests};
use crate::context::add_contexts_from_dir;
use crate::end::{IncompleteReason, ReportedRunStatus};
use crate::error::ReadError;
use crate::evidence::TargetEvidence;
use crate::formats::ginkgo;
use crate::model::{Run, TargetRun};
use crate::outcome::{FailureKind, Outcome};
use crate::test::Test;
use crate::{cause, plugins};

/// How many hex digits of the suite binary's digest are kept: enough to tell two binaries apart.
const DIGEST_DIGITS: usize = 12;

/// The content of a target's report.
#[derive(Debug, Default)]
pub struct TargetReport(pub(crate) FileResults);

impl TargetReport {
    /// Reads the `report.json` of a target.
    ///
    /// # Errors
    /// When it cannot be read, or is not a report.
    pub fn read(report: impl Read, target: &TargetJson) -> Result<Self, ReadError> {
        let mut content = FileResults::default();
        ginkgo::read(report, &target.sessions, &mut content, &mut |_, _| {})
            .map_err(|error| ReadError::file(Path::new(REPORT_JSON), error))?;
        Ok(Self(content))
    }

    /// Whether an attempt has failed, so that the run's evidence matters.
    pub fn has_failure(&self) -> bool {
        self.0.has_failure()
    }
}

/// Builds a run from its summary, and from the report of each target in the summary's order. The run's `directory`
/// adds what it has of plugins and contexts. The targets' evidence is read below `evidence`.
pub fn assemble(
    summary: &RunJson,
    reports: impl IntoIterator<Item = Result<TargetReport, ReadError>>,
    directory: &Path,
    evidence: &Path,
) -> Run {
    let mut run = Run {
        id: summary.run.clone(),
        name: summary.run.clone(),
        given_name: Some(summary.name.clone()).filter(|name| !name.is_empty()),
        started: Some(timestamp_from_go(&summary.started)),
        is_rerun: summary.is_rerun_or_repeat(),
        rerun_of: summary.rerun_of.clone(),
        ..Run::default()
    };
    for (json, report) in summary.targets.iter().zip(reports) {
        let target_dir = directory.join(&json.dir);
        let content = report
            .and_then(|report| Ok((report, plugins::read_tests_and_status(summary, &target_dir)?)));
        let (TargetReport(mut content), (plugin_tests, plugin_status)) =
            content.unwrap_or_else(|error| {
                let id = summary.run.clone();
                let target = json.name.clone();
                run.errors.push(ReadError::Target { run: id, target, source: Box::new(error) });
                (
                    TargetReport::default(),
                    (Vec::new(), ReportedRunStatus::Incomplete(IncompleteReason::Unreadable)),
                )
            });
        let mut tests = merge_tests(content.take_tests(), Vec::new());
        tests.extend(plugin_tests);
        tests.sort_by(|a, b| a.id().cmp(&b.id()));
        explain_interruptions(summary, json, &mut tests);
        content.roster.is_partial |= json.labels.contains_key(SHARD_LABEL);
        let started = json.started.unwrap_or(summary.started);
        let nanos = json.ended.and_then(|ended| u64::try_from(ended.since(&started)).ok());
        let mut target = TargetRun {
            name: json.name.clone(),
            labels: json.labels.clone(),
            started: Some(timestamp_from_go(&started)),
            took: nanos.map(std::time::Duration::from_nanos),
            tests,
            version: json.suite.as_ref().and_then(|suite| suite.version.clone()),
            facts: environment_facts(summary, json),
            directories: vec![json.dir.clone()],
            evidence: TargetEvidence::read(&evidence.join(&json.dir)),
            suites: content.suites,
            may_fail_in_test_main: json.may_fail_in_test_main(),
            has_lost_processes: !summary.resumed.is_empty() || !json.lost_attempts.is_empty(),
            roster: content.roster,
            ..TargetRun::default()
        };
        target.end = target.status_with(match plugin_status {
            ReportedRunStatus::Nothing => reported_status(summary, json),
            status => status,
        });
        add_contexts_from_dir(&mut target, &target_dir);
        cause::diagnose(&mut target);
        run.targets.push(target);
    }
    cause::add_recorded(&mut run, &summary.causes);
    run
}

/// Ginkgo says `interrupted` for a stop, a cancel, a time limit, and a lost process. The summary tells them apart.
fn explain_interruptions(run: &RunJson, target: &TargetJson, tests: &mut [Test]) {
    let interruption = Interruption::from_run_json(run, target);
    let lost: BTreeSet<_> =
        target.lost_specs().map(|(spec, _)| collapse_white_space(spec)).collect();
    let with_cause = target.failures.iter().filter(|failure| failure.cause.is_some());
    let with_cause: BTreeSet<_> =
        with_cause.map(|failure| collapse_white_space(&failure.spec)).collect();
    let state = SpecState::Interrupted;
    for Test { name, outcome, attempts, .. } in tests {
        let outcomes = attempts.iter_mut().map(|attempt| &mut attempt.outcome).chain([outcome]);
        for outcome in outcomes.filter(|outcome| **outcome == Outcome::failure(state)) {
            let name = collapse_white_space(name);
            if interruption.was_merely_interrupted(&name, state) {
                *outcome = Outcome::Interrupted;
            } else if lost.contains(&name) {
                *outcome = Outcome::Failed { state, kind: FailureKind::Lost };
            } else if with_cause.contains(&name) {
                *outcome = Outcome::Failed { state, kind: FailureKind::OverTime };
            }
        }
    }
}

fn reported_status(run: &RunJson, target: &TargetJson) -> ReportedRunStatus {
    let incomplete = |reason| ReportedRunStatus::Incomplete(IncompleteReason::NotAllRan(reason));
    match target.verdict {
        None if run.ended.is_none() => ReportedRunStatus::Running,
        None => incomplete("it has no verdict".to_owned()),
        Some(Verdict::Passed) => ReportedRunStatus::Passed,
        Some(Verdict::Failed) => ReportedRunStatus::Failed,
        Some(_) => incomplete(
            target
                .cause
                .as_ref()
                .map_or("specs were lost or not run".to_owned(), ToString::to_string),
        ),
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
    flags.filter(|flag| !is_seed(flag)).collect::<Vec<_>>().join("\n")
}
