//! Reads a Multibeam run for `multibeam grid --gate`, which decides from the test history whether a CI job passes.
//!
//! The results are checked against what the run recorded: its expected targets, its lifecycle phase, and its
//! *conclusion* (pass or fail, after allowing for known failures).

use std::collections::BTreeSet;

use multibeam_model::Timestamp;
use multibeam_model::outcome::Verdict;
use multibeam_run_dir::{Activity, FinishingStep, Phase, is_liveness_observable, observe_phase};
use multibeam_run_format::RunJson;
use multibeam_run_format::conclusion::all_problems;
use multibeam_run_format::expected::ExpectedResults;
pub use multibeam_run_format::expected::{MatrixScope, RunFileOutline};
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::problem::{Problem, ProblemKind};
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_run_format::triage::Triage;

use crate::end::{IncompleteReason, TargetRunStatus};
use crate::error::ReadError;
use crate::location::{RunLocation, RunLocationKind, sanitize_times};
pub use crate::metadata::TargetRunMetadata;
use crate::model::{Run, TargetRun};
use crate::own::{OwnRun, no_results_reason, read_expected_results};
use crate::plugins::is_plugin_test;

/// Like [`RunLocation::read`], but also includes the targets that the run planned and has no results for. Those are
/// incomplete, as are all targets of a run that died before reaching its conclusion.
///
/// # Errors
/// As [`RunLocation::read`], and if the run's `expected.json` or `triage.json` is damaged.
pub fn read_with_metadata(location: &RunLocation, now: Timestamp) -> Result<Run, ReadError> {
    let path = &location.path;
    let expected =
        if location.kind == RunLocationKind::Own { read_expected_results(path)? } else { None };
    let Some(expected) = expected else { return location.read(now) };
    let directory = RunDirectory::at(path);
    let phase = observe_phase(&directory);
    let own = OwnRun::find(path)?;
    let has_summary = own.is_some();
    let mut run = Run { id: directory.name(), name: directory.name(), ..Run::default() };
    if let Some(own) = own {
        run = sanitize_times(own.files.read(), path, now);
        apply_metadata(&mut run, &expected, &own.record, &own.triage);
    } else {
        run.started = Some(timestamp_from_go(&expected.created).min(now));
        add_expected_targets(&mut run, &expected);
    }
    let status = if expected.scope == MatrixScope::Merged {
        None
    } else {
        match phase {
            // The conclusion is final before failed specs are retried in isolation, so a run that is in this step, or
            // died in it, counts as finished.
            Phase::Active(Activity::Finishing(FinishingStep::Retries))
            | Phase::Died(Activity::Finishing(FinishingStep::Retries)) => None,
            Phase::Prepared | Phase::Active(_) => Some(TargetRunStatus::Running),
            Phase::Stopped | Phase::Cancelled { .. } | Phase::Ended if has_summary => None,
            Phase::Died(_) | Phase::Stopped | Phase::Cancelled { .. } | Phase::Ended => {
                let reason = no_results_reason(&directory).map(|reason| reason.to_string());
                let reason = reason.as_deref().unwrap_or(if is_liveness_observable(&directory) {
                    "was killed or has crashed"
                } else {
                    "was killed, or is still running elsewhere"
                });
                Some(incomplete(format!("run {} {reason}", run.name)))
            }
        }
    };
    if let Some(status) = status {
        run.targets.iter_mut().for_each(|target| target.end = status.clone());
    }
    Ok(run)
}

/// Applies the recorded metadata to a run that has a summary. `triage` lists the problems that can fail the run's CI
/// job. A problem that may hide results, such as a failure masked by a known failure or by a stop, makes its target
/// incomplete. A problem that no failed test shows becomes the target's `job_failure_reason`.
pub fn apply_metadata(
    run: &mut Run,
    expected: &ExpectedResults,
    summary: &RunJson,
    triage: &Triage,
) {
    add_expected_targets(run, expected);
    for (target, json) in run.targets.iter_mut().zip(&summary.targets) {
        let is_checked = expected.known_failures_text.is_some()
            && !triage.test_main_unchecked.contains(&json.name);
        if let Some(metadata) = &mut target.recorded {
            metadata.hides_test_main =
                json.may_fail_in_test_main() && !json.failures.is_empty() && !is_checked;
        }
    }
    let is_unfinished = |target: &TargetRun| {
        matches!(target.end, TargetRunStatus::Running | TargetRunStatus::Incomplete(_))
    };
    let is_run_incomplete_but_no_target =
        summary.verdict > Some(Verdict::Failed) && !run.targets.iter().any(is_unfinished);
    let problems = all_problems(summary, triage);
    for target in run.targets.iter_mut().filter(|target| !is_unfinished(target)) {
        if is_run_incomplete_but_no_target {
            target.end = incomplete(format!("run {} is incomplete", summary.run));
        }

        for problem in problems
            .iter()
            .filter(|problem| problem.target.is_empty() || problem.target == target.name)
        {
            let text = Problem { target: String::new(), ..problem.clone() }.to_string();
            match problem.kind {
                ProblemKind::Incomplete
                | ProblemKind::TriageUnfinished
                | ProblemKind::JobError
                | ProblemKind::MaskedByKnownFailure
                | ProblemKind::MaskedByStop
                | ProblemKind::TestMainUnchecked
                | ProblemKind::Inseparable => {
                    target.end = incomplete(text);
                }
                // The gate judges these from the history of their tests.
                ProblemKind::Failure | ProblemKind::HeldBack => {}
                ProblemKind::Crash | ProblemKind::CutShort | ProblemKind::Plugin
                    if inexcusable_tests(target).next().is_some() => {}
                ProblemKind::SuiteNode
                | ProblemKind::Process
                | ProblemKind::Suite
                | ProblemKind::NoResult
                | ProblemKind::Crash
                | ProblemKind::CutShort
                | ProblemKind::Plugin => {
                    if let Some(metadata) = &mut target.recorded {
                        metadata.job_failure_reason.get_or_insert(text);
                    }
                }
                // Only reruns and earlier Multibeam releases record these problems.
                ProblemKind::RerunSpecMissing
                | ProblemKind::AllSkipped
                | ProblemKind::FromOriginalRun
                | ProblemKind::LegacyMessage => {}
            }
        }
    }
}

/// The failed tests that a job never excuses. They are not taken from its problems, because only a job with known
/// failures lists them, and the gate may get a file of its own.
fn inexcusable_tests(target: &TargetRun) -> impl Iterator<Item = &String> {
    let failed = target.tests.iter().filter(|test| test.has_failed());
    failed.filter(|test| test.is_cut_short || is_plugin_test(&test.name)).map(|test| &test.name)
}

/// Adds an incomplete entry for each planned target that has no results, and attaches the run's metadata to all
/// targets.
fn add_expected_targets(run: &mut Run, expected: &ExpectedResults) {
    run.given_name = expected.run_name().cloned().or(run.given_name.take());
    let started = run.targets.iter().filter_map(|target| target.started).max();
    for (name, target) in &expected.targets {
        if run.targets.iter().all(|existing| existing.name != *name) {
            let status = incomplete(format!("run {} has no results for this target", run.name));
            run.targets.push(TargetRun {
                name: name.clone(),
                labels: target.labels.clone(),
                started,
                end: status,
                ..TargetRun::default()
            });
        }
    }
    let this_job = (expected.scope != MatrixScope::Merged).then_some(&run.id);
    let all_jobs: BTreeSet<_> = expected
        .targets
        .values()
        .flat_map(|target| &target.merged_run_ids)
        .chain(this_job)
        .cloned()
        .collect();
    for target in &mut run.targets {
        let jobs = expected
            .targets
            .get(&target.name)
            .into_iter()
            .flat_map(|target| &target.merged_run_ids);
        target.recorded = Some(TargetRunMetadata {
            created: timestamp_from_go(&expected.created),
            scope: expected.scope,
            run_file: expected.run_file.clone(),
            known_failures_text: expected.known_failures_text.clone(),
            jobs: jobs.chain(this_job).cloned().collect(),
            all_jobs: all_jobs.clone(),
            job_failure_reason: None,
            hides_test_main: false,
            inexcusable_tests: inexcusable_tests(target).cloned().collect(),
        });
    }
}

fn incomplete(reason: String) -> TargetRunStatus {
    TargetRunStatus::Incomplete(IncompleteReason::NotAllRan(reason))
}
