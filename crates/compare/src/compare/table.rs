//! The table behind a comparison of test results: each test with its outcome in each target (configuration under test).

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::SpecState;
use multibeam_model::same_tests::newest_test_names;
use multibeam_reader::order;
use multibeam_reader::trend::TestObservation;

use super::{CompareError, TargetHistory, TargetSummary};
use crate::bits::TargetSet;
use crate::history::{FailureTrend, SpecRunResult, classify_trend};
use multibeam_reader::outcomes::{Outcome, Run, Target};

/// A matrix of outcomes, with one row per test and one column per target.
pub(super) struct OutcomeTable<'a> {
    pub(super) runs: Vec<&'a Run>,
    pub(super) earlier_runs: Vec<&'a Run>,
    /// Sorted by run and name.
    targets: Vec<(&'a Run, &'a Target)>,
    pub(super) target_ids: Vec<String>,
    /// For each compared target, its occurrences in earlier runs: the run, and an index into [`Test::earlier`].
    earlier_instances: Vec<Vec<(&'a Run, usize)>>,
    /// How many tests passed in each compared target (`[0]`), and in each target of the earlier runs (`[1]`).
    passed_counts: [Vec<usize>; 2],
    /// Tests with a result in at least one target, by name.
    pub(super) tests: Vec<Test<'a>>,
}

/// A test and its outcome in each target. Its name can differ between targets.
pub(super) struct Test<'a> {
    /// The test's newest name.
    pub(super) name: &'a str,
    /// The other names that the test has in the targets.
    pub(super) other_names: BTreeSet<&'a str>,
    /// The targets where it fails.
    pub(super) failing: TargetSet,
    /// The targets where it passes.
    pub(super) passing: TargetSet,
    outcomes: Vec<Option<&'a Outcome>>,
    earlier: Vec<Option<&'a Outcome>>,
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
                let (run, target) = (run.id.clone(), duplicate.name.clone());
                return Err(CompareError::SameTarget { run, target });
            }
        }
        let (runs, earlier) = (oldest_first(runs), oldest_first(earlier));
        let targets = targets_of(&runs);
        if targets.is_empty() {
            return Err(CompareError::NoTarget);
        }
        let id = |(run, target): &(&Run, &Target)| match runs.len() {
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
        let passed = |(_, target): &(&Run, &Target)| {
            target.counted().filter(|outcome| outcome.failed() == Some(false)).count()
        };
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
    pub(super) fn history(&self, test: &Test<'_>, targets: &TargetSet) -> Vec<TargetHistory> {
        let history_of = |index: usize| {
            let earlier = self.earlier_instances[index].iter();
            let earlier = earlier.map(|(run, earlier_index)| SpecRunResult {
                run: &run.id,
                outcome: TestObservation::from(test.earlier[*earlier_index]),
                passed: self.passed_counts[1][*earlier_index],
            });
            let outcome = TestObservation::from(test.outcomes[index]);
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
            let count =
                |failed| target.counted().filter(|outcome| outcome.failed() == failed).count();
            let interrupted =
                target.counted().filter(|outcome| **outcome == Outcome::Interrupted).count();
            TargetSummary {
                id: id.clone(),
                run: run.id.clone(),
                labels: labels.clone(),
                passed: count(Some(false)),
                failed: count(Some(true)),
                skipped: count(None) - interrupted,
                interrupted,
            }
        });
        summaries.collect()
    }
}

impl Test<'_> {
    /// The states and messages of its failures.
    pub(super) fn failures(&self) -> impl Iterator<Item = (SpecState, &str)> {
        self.outcomes.iter().flatten().filter_map(|outcome| match outcome {
            Outcome::Failed { state, message } => Some((*state, message.as_str())),
            _ => None,
        })
    }
}

fn oldest_first(runs: &[Run]) -> Vec<&Run> {
    let mut runs: Vec<&Run> = runs.iter().collect();
    runs.sort_by_key(|run| order::sort_key(run.started, &run.id));
    runs
}

fn targets_of<'a>(runs: &[&'a Run]) -> Vec<(&'a Run, &'a Target)> {
    let mut targets = Vec::new();
    for run in runs {
        let mut sorted: Vec<&Target> = run.targets.iter().collect();
        sorted.sort_by_key(|target| &target.name);
        targets.extend(sorted.into_iter().map(|target| (*run, target)));
    }
    targets
}

/// Whether targets of two runs are the same configuration. Normally their names must be equal. But results from other
/// tools may have one unnamed target, which gets its run's id as its name; all such targets are considered the same.
fn is_same_target(left: &(&Run, &Target), right: &(&Run, &Target)) -> bool {
    let is_named_after_run = |(run, target): &(&Run, &Target)| run.id == target.name;
    left.1.name == right.1.name || is_named_after_run(left) && is_named_after_run(right)
}

/// The tests with a result in at least one target. A spec that was renamed between targets becomes one test, but two
/// specs within one target are never merged.
fn collect_tests<'a>(
    targets: &[(&'a Run, &'a Target)],
    earlier: &[(&'a Run, &'a Target)],
) -> Vec<Test<'a>> {
    let all_targets = earlier.iter().chain(targets);
    let names =
        newest_test_names(all_targets.map(|(_, target)| target.specs.keys().map(String::as_str)));
    let new_test = |name: &&'a str| {
        let empty = || TargetSet::empty(targets.len());
        let test = Test {
            name,
            other_names: BTreeSet::new(),
            failing: empty(),
            passing: empty(),
            outcomes: vec![None; targets.len()],
            earlier: vec![None; earlier.len()],
            is_counted: false,
        };
        (*name, test)
    };
    let mut tests: BTreeMap<&str, Test<'a>> = names.values().map(new_test).collect();
    for (index, (_, target)) in targets.iter().enumerate() {
        for (spec, outcome) in &target.specs {
            let Some(test) = tests.get_mut(names[spec.as_str()]) else { continue };
            test.outcomes[index] = Some(outcome);
            let Some(failed) = outcome.failed() else { continue };
            (if failed { &mut test.failing } else { &mut test.passing }).insert(index);
            test.is_counted |= target.counts_toward_totals(spec, outcome);
            if spec != test.name {
                test.other_names.insert(spec);
            }
        }
    }
    for (index, (_, target)) in earlier.iter().enumerate() {
        for (spec, outcome) in &target.specs {
            if let Some(test) = tests.get_mut(names[spec.as_str()]) {
                test.earlier[index] = Some(outcome);
            }
        }
    }
    tests.into_values().filter(|test| test.is_counted).collect()
}
