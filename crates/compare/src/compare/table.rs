//! The table behind a comparison of test results: each test with its outcome in each target.

use multibeam_reader::groups::Failure;
use multibeam_reader::{Run, TargetRun, TargetRunStatus, Test, TestRole};
use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::same_tests::newest_test_names;
use multibeam_reader::order;
use multibeam_reader::trend::TestObservation;

use super::{CompareError, TargetHistory, TargetSummary};
use crate::bits::TargetSet;
use crate::history::{FailureTrend, SpecRunResult, classify_trend};

/// A matrix of outcomes, with one row per test and one column per target.
pub(super) struct OutcomeTable<'a> {
    pub(super) runs: Vec<&'a Run>,
    pub(super) earlier_runs: Vec<&'a Run>,
    /// Sorted by run and name.
    targets: Vec<(&'a Run, &'a TargetRun)>,
    pub(super) target_ids: Vec<String>,
    /// For each compared target, its occurrences in earlier runs: the run, and an index into [`Row::earlier`].
    earlier_instances: Vec<Vec<(&'a Run, usize)>>,
    /// How many tests passed in each compared target (`[0]`), and in each target of the earlier runs (`[1]`).
    passed_counts: [Vec<usize>; 2],
    /// Tests with a result in at least one target, by name.
    pub(super) tests: Vec<Row<'a>>,
}

/// A test and its outcome in each target. Its name can differ between targets.
pub(super) struct Row<'a> {
    /// The test's newest name.
    pub(super) name: &'a str,
    /// Its number among the tests of this name.
    pub(super) occurrence: u32,
    /// The other names that the test has in the targets.
    pub(super) other_names: BTreeSet<&'a str>,
    /// The targets where it fails.
    pub(super) failing: TargetSet,
    /// The targets where it passes.
    pub(super) passing: TargetSet,
    /// The test in each target.
    pub(super) tests: Vec<Option<&'a Test>>,
    earlier: Vec<TestObservation>,
    /// Whether the test belongs in the table: a spec that passed or failed, or a suite node that failed.
    is_counted: bool,
}

impl<'a> OutcomeTable<'a> {
    pub(super) fn new(runs: &'a [Run], earlier: &'a [Run]) -> Result<Self, CompareError> {
        let mut seen = BTreeSet::new();
        for run in runs.iter().chain(earlier) {
            if !seen.insert(&run.id) {
                return Err(CompareError::SameRun { run: run.id.clone() });
            }
            let mut names = BTreeSet::new();
            if let Some(duplicate) = run.targets.iter().find(|target| !names.insert(&target.name)) {
                let run = run.id.clone();
                let target = duplicate.name.clone();
                return Err(CompareError::SameTarget { run, target });
            }
        }
        let runs = oldest_first(runs);
        let earlier = oldest_first(earlier);
        let targets = targets_of(&runs);
        if targets.is_empty() {
            return Err(CompareError::NoTarget);
        }
        let id = |(run, target): &(&Run, &TargetRun)| match runs.len() {
            1 => target.name.clone(),
            _ => format!("{}/{}", run.id, target.name),
        };
        let ids = targets.iter().map(id).collect();
        let earlier_targets = targets_of(&earlier);
        let earlier_instances = targets.iter().map(|current| {
            let same = earlier_targets
                .iter()
                .enumerate()
                .filter(|(_, earlier)| is_same_target(current, earlier));
            same.map(|(index, (run, _))| (*run, index)).collect()
        });
        let earlier_instances = earlier_instances.collect();
        let tests = collect_tests(&targets, &earlier_targets);
        let passed = |(_, target): &(&Run, &TargetRun)| target.counts().passed as usize;
        let passed = [&targets, &earlier_targets]
            .map(|target_list| target_list.iter().map(passed).collect());
        Ok(Self {
            runs,
            earlier_runs: earlier,
            targets,
            target_ids: ids,
            earlier_instances,
            passed_counts: passed,
            tests,
        })
    }

    pub(super) fn target_count(&self) -> usize {
        self.targets.len()
    }

    /// The labels of each target. With several runs, `run` is added, unless the target has such a label
    /// itself.
    pub(super) fn labels(&self) -> Vec<BTreeMap<String, String>> {
        let per_target = self.targets.iter().map(|(run, target)| {
            let mut labels = target.labels.clone();
            if self.runs.len() > 1 {
                labels.entry("run".to_owned()).or_insert_with(|| run.id.clone());
            }
            labels
        });
        per_target.collect()
    }

    pub(super) fn ids_of_targets(&self, targets: &TargetSet) -> Vec<String> {
        targets.members().into_iter().map(|index| self.target_ids[index].clone()).collect()
    }

    /// How the outcomes of a test in these targets compare with earlier runs.
    pub(super) fn history(&self, test: &Row<'_>, targets: &TargetSet) -> Vec<TargetHistory> {
        let history_of = |index: usize| {
            let earlier = self.earlier_instances[index].iter();
            let earlier = earlier.map(|(run, earlier_index)| SpecRunResult {
                run: &run.id,
                outcome: test.earlier[*earlier_index],
                passed: self.passed_counts[1][*earlier_index],
            });
            let outcome = TestObservation::from(test.tests[index].map(|test| &test.outcome));
            let current = SpecRunResult {
                run: &self.targets[index].0.id,
                outcome,
                passed: self.passed_counts[0][index],
            };
            let results: Vec<SpecRunResult<'_>> = earlier.chain([current]).collect();
            let trend: FailureTrend = classify_trend(&results)?;
            Some(TargetHistory { target: self.target_ids[index].clone(), steadiness: trend })
        };
        targets.members().into_iter().filter_map(history_of).collect()
    }

    pub(super) fn summaries(&self, labels: &[BTreeMap<String, String>]) -> Vec<TargetSummary> {
        let labelled_targets = self.targets.iter().zip(&self.target_ids).zip(labels);
        let summaries = labelled_targets.map(|(((run, target), id), labels)| {
            let nodes =
                target.tests.iter().filter(|test| test.role != TestRole::Test && test.has_failed());
            let mut counts = target.counts();
            let failed_suite_nodes = nodes.count() as u32;
            counts.failed += counts.lost + failed_suite_nodes;
            let incomplete = match &target.end {
                TargetRunStatus::Running => Some("it has not ended".to_owned()),
                TargetRunStatus::Incomplete(reason) => Some(reason.to_string()),
                TargetRunStatus::Passed | TargetRunStatus::NoFailure | TargetRunStatus::Failed => {
                    None
                }
            };
            TargetSummary {
                id: id.clone(),
                run: run.id.clone(),
                labels: labels.clone(),
                counts,
                failed_suite_nodes,
                incomplete,
            }
        });
        summaries.collect()
    }
}

impl<'a> Row<'a> {
    /// Its failures in all targets.
    pub(super) fn failures(&self) -> impl Iterator<Item = Failure<'a>> {
        let failed = self
            .failing
            .members()
            .into_iter()
            .filter_map(|target| Some((target, self.tests[target]?)));
        failed.flat_map(|(target, test)| {
            test.deciding_attempts().map(move |attempt| Failure { target, test, attempt })
        })
    }
}

fn oldest_first(runs: &[Run]) -> Vec<&Run> {
    let mut runs: Vec<&Run> = runs.iter().collect();
    runs.sort_by_key(|run| order::sort_key(run.started.unwrap_or_default().0, &run.id));
    runs
}

fn targets_of<'a>(runs: &[&'a Run]) -> Vec<(&'a Run, &'a TargetRun)> {
    let mut targets = Vec::new();
    for run in runs {
        let mut sorted: Vec<&TargetRun> = run.targets.iter().collect();
        sorted.sort_by_key(|target| &target.name);
        targets.extend(sorted.into_iter().map(|target| (*run, target)));
    }
    targets
}

/// Whether targets of two runs are the same configuration. Normally their names must be equal. But results from other
/// tools may have one unnamed target, which gets its run's id as its name; all such targets are considered the same.
fn is_same_target(left: &(&Run, &TargetRun), right: &(&Run, &TargetRun)) -> bool {
    let is_named_after_run = |(run, target): &(&Run, &TargetRun)| run.id == target.name;
    left.1.name == right.1.name || is_named_after_run(left) && is_named_after_run(right)
}

/// The tests with a result in at least one target. A spec that was renamed between targets becomes one test, but two
/// specs within one target are never merged.
fn collect_tests<'a>(
    targets: &[(&'a Run, &'a TargetRun)],
    earlier: &[(&'a Run, &'a TargetRun)],
) -> Vec<Row<'a>> {
    let all_targets = earlier.iter().chain(targets);
    let names = newest_test_names(all_targets.map(|(_, target)| {
        compared(target).map(|test| test.name.as_str()).collect::<BTreeSet<_>>()
    }));
    let id = |test: &'a Test| {
        (names.get(test.name.as_str()).copied().unwrap_or(&test.name), test.occurrence)
    };
    let mut rows: BTreeMap<(&str, u32), Row<'a>> = BTreeMap::new();
    for (index, (_, target)) in targets.iter().enumerate() {
        for test in compared(target) {
            let (name, occurrence) = id(test);
            let unlisted = |(_, target): &(&Run, &TargetRun)| {
                // Otherwise its absence could count as a pass, since some tools list only failures.
                if target.roster.contains(name) {
                    TestObservation::Skipped
                } else {
                    TestObservation::Absent
                }
            };
            let row = rows.entry((name, occurrence)).or_insert_with(|| Row {
                name,
                occurrence,
                other_names: BTreeSet::new(),
                failing: TargetSet::empty(targets.len()),
                passing: TargetSet::empty(targets.len()),
                tests: vec![None; targets.len()],
                earlier: earlier.iter().map(unlisted).collect(),
                is_counted: false,
            });
            row.tests[index] = Some(test);
            let Some(failed) = test.outcome.failed() else { continue };
            (if failed { &mut row.failing } else { &mut row.passing }).insert(index);
            row.is_counted |= test.is_counted();
            if test.name != name {
                row.other_names.insert(test.name.as_str());
            }
        }
    }
    for (index, (_, target)) in earlier.iter().enumerate() {
        for test in compared(target) {
            if let Some(row) = rows.get_mut(&id(test)) {
                row.earlier[index] = Some(&test.outcome).into();
            }
        }
    }
    rows.into_values().filter(|row| row.is_counted).collect()
}

/// The tests of a target, except those that only repeat another's failure.
fn compared(target: &TargetRun) -> impl Iterator<Item = &Test> {
    target.tests.iter().filter(|test| test.role != TestRole::Repeat)
}
