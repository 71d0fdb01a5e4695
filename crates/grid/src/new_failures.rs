//! Groups the failures in each target's newest run that are new, or whose cause is known.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use multibeam_compare::show::words::describe_explanation;
use multibeam_compare::{FailingSpec, FailureGroup, compare};
use multibeam_model::outcome::SpecState;
use multibeam_reader::message::Likeness;
use multibeam_reader::{Outcome, Run, TargetRun, Test, TestRole};
use multibeam_run_format::cause::Cause;
use serde::Serialize;

use crate::digest::{TargetDigest, TestClassification, TestDigest};
use crate::grid::Grid;
use crate::results::CellOutcome;
use crate::series::Series;

/// Tests that fail together in the newest runs: for a known cause, or without having failed before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NewFailureGroup {
    /// The known cause. It says more than the `explanation`.
    pub cause: Option<Cause>,
    /// What the failing targets have in common; `None` if there is only one target.
    pub explanation: Option<String>,
    /// The counts that support the explanation.
    pub support: Option<String>,
    /// Whether tests fail consistently by now.
    pub steady: bool,
    /// How often in a row the tests have failed, if that is the same for all of them and they passed before.
    pub failures: Option<usize>,
    /// The tests' names.
    pub tests: Vec<String>,
    /// The targets where the tests fail.
    pub targets: Vec<String>,
    /// The message of one of the failures.
    pub message: String,
    /// How the messages differ.
    pub likeness: Likeness,
    /// The tests, with their numbers and other messages.
    #[serde(skip)]
    pub(crate) specs: Vec<FailingSpec>,
}

/// The digests of the tests that have started failing, by target and test.
type NewFailures<'a> = BTreeMap<(&'a str, (&'a str, u32)), &'a TestDigest>;

/// The groups, each with the target labels that explain it. `targets` are the digests of the grid's series.
pub(crate) fn group_new_failures(
    grid: &Grid<'_>,
    targets: &[TargetDigest],
) -> Vec<NewFailureGroup> {
    let tests = targets
        .iter()
        .flat_map(|target| target.tests.iter().map(move |test| ((&*target.name, test.id()), test)));
    let new: NewFailures<'_> =
        tests.filter(|(_, test)| test.kind <= TestClassification::New).collect();
    let newest = grid.series.iter().filter(|series| !series.is_stale);
    let newest: Vec<_> =
        newest.filter_map(|series| Some((series, series.newest_finished_index()?))).collect();
    let mut shown = BTreeSet::new();
    for (series, run) in &newest {
        let failed = series.tests.iter().filter(|row| row.outcome_at(*run) == CellOutcome::Failed);
        let with_news = failed.filter(|row| {
            row.cause(*run).is_some() && row.known.is_none()
                || new.contains_key(&(&*series.name, row.id()))
        });
        shown.extend(with_news.map(|row| row.id()));
    }
    let mut run = Run::default();
    run.targets = newest.iter().map(|(series, run)| as_target(series, *run, &shown)).collect();
    let Ok(comparison) = compare(std::slice::from_ref(&run), &[], None) else { return Vec::new() };
    let has_several_targets = comparison.targets.len() > 1;
    let mut groups = Vec::new();
    for group in &comparison.groups {
        let digests = |spec: &FailingSpec| {
            group
                .failing
                .iter()
                .filter_map(|target| new.get(&(&**target, (&*spec.spec, spec.occurrence))).copied())
                .collect::<Vec<_>>()
        };
        // Tests with the same message may have been failing for different numbers of runs. A cause keeps them together.
        let mut parts: BTreeMap<_, Vec<FailingSpec>> = BTreeMap::new();
        for spec in &group.specs {
            if group.cause.is_some() {
                parts.entry(None).or_default().push(spec.clone());
            } else if let Some(kind) = digests(spec).iter().map(|test| test.kind).min() {
                parts.entry(Some(kind)).or_default().push(spec.clone());
            }
        }
        for specs in parts.into_values() {
            let digests: Vec<_> = specs.iter().flat_map(digests).collect();
            groups.push(new_group(group, specs, &digests, has_several_targets));
        }
    }
    groups.sort_by_key(|group| (group.cause.is_none(), !group.steady));
    groups
}

fn new_group(
    group: &FailureGroup,
    specs: Vec<FailingSpec>,
    digests: &[&TestDigest],
    has_several_targets: bool,
) -> NewFailureGroup {
    let sentences = describe_explanation(group);
    let streaks: BTreeSet<_> = digests.iter().map(|test| test.failures).collect();
    let has_one_streak = streaks.len() == 1 && digests.len() >= specs.len();
    NewFailureGroup {
        cause: group.cause.clone(),
        explanation: has_several_targets.then_some(sentences.headline),
        support: has_several_targets.then_some(sentences.support),
        steady: digests.iter().any(|test| test.kind == TestClassification::Failing),
        failures: if has_one_streak { streaks.first().copied() } else { None },
        tests: specs.iter().map(|spec| spec.spec.clone()).collect(),
        targets: group.failing.clone(),
        message: group.message.clone(),
        likeness: group.likeness.clone(),
        specs,
    }
}

/// The results of `tests` in one run. Of a broken run, only the failures with a cause say something.
fn as_target(series: &Series<'_>, run: usize, tests: &BTreeSet<(&str, u32)>) -> TargetRun {
    let rows = tests.iter().filter_map(|id| Some(series.row(*id)?.1));
    let tests = rows
        .filter(|row| series.runs[run].is_counted() || row.cause(run).is_some())
        .filter_map(|row| {
            let outcome = match row.outcome_at(run) {
                CellOutcome::Nothing | CellOutcome::Skipped | CellOutcome::Interrupted => {
                    return None;
                }
                CellOutcome::Passed | CellOutcome::Retried => Outcome::Passed,
                CellOutcome::Failed => Outcome::failure(SpecState::Failed),
            };
            let mut test = Test::new(row.name.to_owned(), TestRole::Test, outcome);
            test.occurrence = row.occurrence;
            Some(test.with_failure(
                row.message(run).unwrap_or_default(),
                row.cause(run).cloned().map(Arc::new),
            ))
        });
    let mut target = TargetRun::default();
    target.name = series.name.clone();
    target.labels = series.labels.clone();
    target.tests = tests.collect();
    target
}
