//! Compares a run of Multibeam with what it has recorded: the targets that it was meant to have, its phase, and its
//! conclusion. A gate starts from these facts.

use std::collections::BTreeSet;

use multibeam_model::Timestamp;
use multibeam_model::outcome::Verdict;
use multibeam_results::expected::Expected;
pub use multibeam_results::expected::{Matrix, Scope};
use multibeam_results::layout::RunDirectory;
use multibeam_results::problem::{Kind, Problem};
use multibeam_results::run_json::timestamp;
use multibeam_results::triage::{TRIAGE_JSON, Triage};
use multibeam_results::{Conclusion, RunJson};
use multibeam_state::{Activity, Phase, Step, is_observable, observe};
use serde::{Deserialize, Serialize};

use crate::checksums::{ERROR_MARK, read_json};
use crate::end::{End, Reason};
use crate::error::ReadError;
use crate::model::{Run, TargetRun};
use crate::own::{RunResults, absence, expected, has_results};
use crate::place::{Place, PlaceKind};
pub use crate::search::find_with_unfinished as find;

/// What a run has recorded about one of its targets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recorded {
    /// When the run or the merge began.
    pub created: Timestamp,
    /// How much of a matrix the run covers.
    pub scope: Scope,
    /// Its run file.
    pub run_file: Option<Matrix>,
    /// The text of its known failures.
    pub notes: Option<String>,
    /// The jobs whose results the target has. None if a merge has found nothing for it.
    pub jobs: BTreeSet<String>,
    /// The jobs of all targets of the run.
    pub all_jobs: BTreeSet<String>,
    /// Why its job fails, whichever specs are flaky or known.
    pub objection: Option<String>,
}

/// Like [`Place::read`], but each expected target is there, and is incomplete unless its job has come to a conclusion.
///
/// # Errors
/// As [`Place::read`], and when a record is damaged.
pub fn read(place: &Place, now: Timestamp) -> Result<Run, ReadError> {
    let path = &place.path;
    let expected = if place.kind == PlaceKind::Own { expected(path)? } else { None };
    let Some(expected) = expected else { return place.read(now) };
    let directory = RunDirectory::at(path);
    let phase = observe(&directory);
    let has_summary = has_results(path);
    let mut run = Run { id: directory.name(), name: directory.name(), ..Run::default() };
    if has_summary {
        let mut triage: Triage = read_json(path, TRIAGE_JSON)?.unwrap_or_default();
        triage
            .problems
            .extend(path.join(ERROR_MARK).exists().then(|| Problem::new(Kind::JobError)));
        run = place.read(now)?;
        add(
            &mut run,
            &expected,
            &RunResults::in_directory(path.clone())?.with_plugins().summary,
            triage,
        );
    } else {
        run.started = Some(timestamp(&expected.created).min(now));
        add_targets(&mut run, &expected);
    }
    let end = match phase {
        _ if expected.scope == Scope::Merged => None,
        // Further attempts of failed specs never change the conclusion.
        Phase::Active(Activity::Finishing(Step::Tries))
        | Phase::Died(Activity::Finishing(Step::Tries)) => None,
        Phase::Prepared | Phase::Active(_) => Some(End::Running),
        Phase::Stopped | Phase::Cancelled { .. } | Phase::Ended if has_summary => None,
        Phase::Died(_) | Phase::Stopped | Phase::Cancelled { .. } | Phase::Ended => {
            let why = absence(&directory).map(|why| why.to_string());
            let why = why.as_deref().unwrap_or(if is_observable(&directory) {
                "was killed or has crashed"
            } else {
                "was killed, or is still running elsewhere"
            });
            Some(incomplete(format!("run {} {why}", run.name)))
        }
    };
    if let Some(end) = end {
        run.targets.iter_mut().for_each(|target| target.end = end.clone());
    }
    Ok(run)
}

/// Adds the records of a run that has a summary.
pub fn add(run: &mut Run, expected: &Expected, summary: &RunJson, triage: Triage) {
    add_targets(run, expected);
    let is_open = |target: &TargetRun| matches!(target.end, End::Running | End::Incomplete(_));
    let lacks_unnamed = summary.verdict > Some(Verdict::Failed) && !run.targets.iter().any(is_open);
    // The conclusion of an incomplete run says nothing about its complete targets.
    let conclusion =
        Conclusion::new(&RunJson { verdict: Some(Verdict::Failed), ..summary.clone() }, triage);
    for target in run.targets.iter_mut().filter(|target| !is_open(target)) {
        if lacks_unnamed {
            target.end = incomplete(format!("run {} is incomplete", summary.run));
        }
        let problems = conclusion.triage().problems.iter();
        for problem in
            problems.filter(|problem| problem.target.is_empty() || problem.target == target.name)
        {
            let text = Problem { target: String::new(), ..problem.clone() }.to_string();
            match problem.kind {
                Kind::Incomplete
                | Kind::Unexamined
                | Kind::JobError
                | Kind::Masked
                | Kind::MaskedByStop
                | Kind::Inseparable => {
                    target.end = incomplete(text);
                }
                Kind::SuiteNode | Kind::Process | Kind::Suite | Kind::NoResult => {
                    if let Some(recorded) = &mut target.recorded {
                        recorded.objection.get_or_insert(text);
                    }
                }
                // The history of these tests decides.
                Kind::Failure | Kind::Crash | Kind::CutShort | Kind::HeldBack | Kind::Plugin => {}
                // Only reruns and earlier releases have these.
                Kind::Missing | Kind::AllSkipped | Kind::Inherited | Kind::Stated => {}
            }
        }
    }
}

fn add_targets(run: &mut Run, expected: &Expected) {
    let started = run.targets.iter().filter_map(|target| target.started).max();
    for (name, target) in &expected.targets {
        if run.targets.iter().all(|found| found.name != *name) {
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
    let own = (expected.scope != Scope::Merged).then_some(&run.id);
    let all_jobs = BTreeSet::from_iter(
        expected.targets.values().flat_map(|target| &target.jobs).chain(own).cloned(),
    );
    for target in &mut run.targets {
        let jobs = expected.targets.get(&target.name).into_iter().flat_map(|target| &target.jobs);
        target.recorded = Some(Recorded {
            created: timestamp(&expected.created),
            scope: expected.scope,
            run_file: expected.run_file.clone(),
            notes: expected.notes.clone(),
            jobs: jobs.chain(own).cloned().collect(),
            all_jobs: all_jobs.clone(),
            objection: None,
        });
    }
}

fn incomplete(why: String) -> End {
    End::Incomplete(Reason::NotAllRan(why))
}
