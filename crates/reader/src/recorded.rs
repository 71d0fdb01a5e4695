//! Reads a Multibeam run for `multibeam grid --gate`, which decides from the test history whether a CI job passes.
//!
//! The results are checked against what the run recorded: its expected targets, its lifecycle phase, and its
//! *conclusion* (pass or fail, after allowing for known failures).

use std::collections::BTreeSet;

use multibeam_model::Timestamp;
use multibeam_model::outcome::Verdict;
use multibeam_results::expected::ExpectedResults;
pub use multibeam_results::expected::{MatrixScope, RunFileOutline};
use multibeam_results::layout::RunDirectory;
use multibeam_results::problem::{Problem, ProblemKind};
use multibeam_results::run_json::timestamp;
use multibeam_results::triage::{TRIAGE_JSON, Triage};
use multibeam_results::{Conclusion, RunJson};
use multibeam_state::{Activity, Phase, Step, is_liveness_observable, observe_phase};

use crate::checksums::{ERROR_MARKER_FILE, read_verified_json};
use crate::end::{End, Reason};
use crate::error::ReadError;
use crate::location::{RunLocation, RunLocationKind};
pub use crate::metadata::TargetRunMetadata;
use crate::model::{Run, TargetRun};
use crate::own::{RunResults, has_results, no_results_reason, read_expected_results};
pub use crate::search::find_with_unfinished as find;

/// Like [`RunLocation::read`], but includes every expected target. A target is incomplete unless its job reached a
/// conclusion.
///
/// # Errors
/// As [`RunLocation::read`], and when a record is damaged.
pub fn read_with_metadata(location: &RunLocation, now: Timestamp) -> Result<Run, ReadError> {
    let path = &location.path;
    let expected =
        if location.kind == RunLocationKind::Own { read_expected_results(path)? } else { None };
    let Some(expected) = expected else { return location.read(now) };
    let directory = RunDirectory::at(path);
    let phase = observe_phase(&directory);
    let has_summary = has_results(path);
    let mut run = Run { id: directory.name(), name: directory.name(), ..Run::default() };
    if has_summary {
        let mut triage: Triage = read_verified_json(path, TRIAGE_JSON)?.unwrap_or_default();
        triage.problems.extend(
            path.join(ERROR_MARKER_FILE).exists().then(|| Problem::new(ProblemKind::JobError)),
        );
        run = location.read(now)?;
        apply_metadata(
            &mut run,
            &expected,
            &RunResults::in_directory(path.clone())?.with_plugins().summary,
            triage,
        );
    } else {
        run.started = Some(timestamp(&expected.created).min(now));
        add_expected_targets(&mut run, &expected);
    }
    let end = match phase {
        _ if expected.scope == MatrixScope::Merged => None,
        // Further attempts of failed specs never change the conclusion.
        Phase::Active(Activity::Finishing(Step::Tries))
        | Phase::Died(Activity::Finishing(Step::Tries)) => None,
        Phase::Prepared | Phase::Active(_) => Some(End::Running),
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
    };
    if let Some(end) = end {
        run.targets.iter_mut().for_each(|target| target.end = end.clone());
    }
    Ok(run)
}

/// Applies the recorded metadata to a run that has a summary. `triage` lists the problems that can fail the run's CI
/// job.
pub fn apply_metadata(
    run: &mut Run,
    expected: &ExpectedResults,
    summary: &RunJson,
    triage: Triage,
) {
    add_expected_targets(run, expected);
    let is_unfinished =
        |target: &TargetRun| matches!(target.end, End::Running | End::Incomplete(_));
    let is_incomplete_elsewhere =
        summary.verdict > Some(Verdict::Failed) && !run.targets.iter().any(is_unfinished);
    // The conclusion of an incomplete run says nothing about its complete targets.
    let conclusion =
        Conclusion::new(&RunJson { verdict: Some(Verdict::Failed), ..summary.clone() }, triage);
    for target in run.targets.iter_mut().filter(|target| !is_unfinished(target)) {
        if is_incomplete_elsewhere {
            target.end = incomplete(format!("run {} is incomplete", summary.run));
        }
        let problems = conclusion.triage().problems.iter();
        for problem in
            problems.filter(|problem| problem.target.is_empty() || problem.target == target.name)
        {
            let text = Problem { target: String::new(), ..problem.clone() }.to_string();
            match problem.kind {
                ProblemKind::Incomplete
                | ProblemKind::Unexamined
                | ProblemKind::JobError
                | ProblemKind::Masked
                | ProblemKind::MaskedByStop
                | ProblemKind::Inseparable => {
                    target.end = incomplete(text);
                }
                ProblemKind::SuiteNode
                | ProblemKind::Process
                | ProblemKind::Suite
                | ProblemKind::NoResult => {
                    if let Some(recorded) = &mut target.recorded {
                        recorded.objection.get_or_insert(text);
                    }
                }
                // The gate judges these problems from the history of the affected tests.
                ProblemKind::Failure
                | ProblemKind::Crash
                | ProblemKind::CutShort
                | ProblemKind::HeldBack
                | ProblemKind::Plugin => {}
                // Only reruns and earlier Multibeam releases record these problems.
                ProblemKind::Missing
                | ProblemKind::AllSkipped
                | ProblemKind::Inherited
                | ProblemKind::Stated => {}
            }
        }
    }
}

fn add_expected_targets(run: &mut Run, expected: &ExpectedResults) {
    let started = run.targets.iter().filter_map(|target| target.started).max();
    for (name, target) in &expected.targets {
        if run.targets.iter().all(|existing| existing.name != *name) {
            let end = incomplete(format!("run {} has no results for this target", run.name));
            run.targets.push(TargetRun {
                name: name.clone(),
                labels: target.labels.clone(),
                started,
                end,
                ..TargetRun::default()
            });
        }
    }
    let this_job = (expected.scope != MatrixScope::Merged).then_some(&run.id);
    let all_jobs = BTreeSet::from_iter(
        expected.targets.values().flat_map(|target| &target.jobs).chain(this_job).cloned(),
    );
    for target in &mut run.targets {
        let jobs = expected.targets.get(&target.name).into_iter().flat_map(|target| &target.jobs);
        target.recorded = Some(TargetRunMetadata {
            created: timestamp(&expected.created),
            scope: expected.scope,
            run_file: expected.run_file.clone(),
            notes: expected.notes.clone(),
            jobs: jobs.chain(this_job).cloned().collect(),
            all_jobs: all_jobs.clone(),
            objection: None,
        });
    }
}

fn incomplete(reason: String) -> End {
    End::Incomplete(Reason::NotAllRan(reason))
}
