//! The table behind a comparison: each test with its outcome in each target.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::SpecState;
use multibeam_model::same_tests::same_tests;
use multibeam_reader::order;
use multibeam_reader::trend::Seen;

use super::{CompareError, TargetHistory, TargetSummary};
use crate::bits::Bits;
use crate::history::{Past, Steadiness, steadiness};
use crate::input::{Outcome, Run, Target};

/// Targets and tests.
pub(super) struct Table<'a> {
    pub(super) runs: Vec<&'a Run>,
    pub(super) earlier: Vec<&'a Run>,
    /// By run and name.
    targets: Vec<(&'a Run, &'a Target)>,
    pub(super) ids: Vec<String>,
    /// For each target, the same target in earlier runs, by its index in [`Test::earlier`].
    past: Vec<Vec<(&'a Run, usize)>>,
    /// How many tests passed in each target, and in each of the earlier runs.
    passed: [Vec<usize>; 2],
    /// Tests with a result in at least one target, by name.
    pub(super) tests: Vec<Test<'a>>,
}

/// A test and its outcome in each target. Its name can differ between targets.
pub(super) struct Test<'a> {
    /// Its newest name.
    pub(super) name: &'a str,
    /// Its other names in the targets.
    pub(super) other_names: BTreeSet<&'a str>,
    /// The targets where it fails.
    pub(super) failing: Bits,
    /// The targets where it passes.
    pub(super) passing: Bits,
    outcomes: Vec<Option<&'a Outcome>>,
    earlier: Vec<Option<&'a Outcome>>,
    /// Whether it is a spec, or a suite node that failed.
    counts: bool,
}

// === impl Table ===

impl<'a> Table<'a> {
    pub(super) fn new(runs: &'a [Run], earlier: &'a [Run]) -> Result<Self, CompareError> {
        let mut seen = BTreeSet::new();
        for run in runs.iter().chain(earlier) {
            if !seen.insert(&run.id) {
                return Err(CompareError::SameRun { run: run.id.clone() });
            }
            let mut names = BTreeSet::new();
            if let Some(twice) = run.targets.iter().find(|target| !names.insert(&target.name)) {
                let (run, target) = (run.id.clone(), twice.name.clone());
                return Err(CompareError::SameTarget { run, target });
            }
        }
        let (runs, earlier) = (in_order(runs), in_order(earlier));
        let targets = targets_of(&runs);
        if targets.is_empty() {
            return Err(CompareError::NoTarget);
        }
        let id = |(run, target): &(&Run, &Target)| match runs.len() {
            1 => target.name.clone(),
            _ => format!("{}/{}", run.id, target.name),
        };
        let ids = targets.iter().map(id).collect();
        let before = targets_of(&earlier);
        let past = targets.iter().map(|now| {
            let same =
                before.iter().enumerate().filter(|(_, earlier)| is_same_target(now, earlier));
            same.map(|(place, (run, _))| (*run, place)).collect()
        });
        let past = past.collect();
        let tests = tests(&targets, &before);
        let passed = |(_, target): &(&Run, &Target)| {
            target.counted().filter(|outcome| outcome.failed() == Some(false)).count()
        };
        let passed = [&targets, &before].map(|all| all.iter().map(passed).collect());
        Ok(Self { runs, earlier, targets, ids, past, passed, tests })
    }

    pub(super) fn size(&self) -> usize {
        self.targets.len()
    }

    /// The labels of each target. With several runs, `run` is added, unless the target has such a label
    /// itself.
    pub(super) fn labels(&self) -> Vec<BTreeMap<String, String>> {
        let own = self.targets.iter().map(|(run, target)| {
            let mut labels = target.labels.clone();
            if self.runs.len() > 1 {
                labels.entry("run".to_owned()).or_insert_with(|| run.id.clone());
            }
            labels
        });
        own.collect()
    }

    pub(super) fn names(&self, of: &Bits) -> Vec<String> {
        of.members().into_iter().map(|at| self.ids[at].clone()).collect()
    }

    /// How the outcomes of a test in these targets compare with earlier runs.
    pub(super) fn history(&self, test: &Test<'_>, targets: &Bits) -> Vec<TargetHistory> {
        let of = |at: usize| {
            let earlier = self.past[at].iter();
            let earlier = earlier.map(|(run, place)| Past {
                run: &run.id,
                seen: Seen::from(test.earlier[*place]),
                passed: self.passed[1][*place],
            });
            let seen = Seen::from(test.outcomes[at]);
            let now = Past { run: &self.targets[at].0.id, seen, passed: self.passed[0][at] };
            let results: Vec<Past<'_>> = earlier.chain([now]).collect();
            let steadiness: Steadiness = steadiness(&results)?;
            Some(TargetHistory { target: self.ids[at].clone(), steadiness })
        };
        targets.members().into_iter().filter_map(of).collect()
    }

    pub(super) fn summaries(&self, labels: &[BTreeMap<String, String>]) -> Vec<TargetSummary> {
        let all = self.targets.iter().zip(&self.ids).zip(labels);
        let sum = all.map(|(((run, target), id), labels)| {
            let count =
                |wanted| target.counted().filter(|outcome| outcome.failed() == wanted).count();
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
        sum.collect()
    }
}

// === impl Test ===

impl Test<'_> {
    /// The states and messages of its failures.
    pub(super) fn failures(&self) -> impl Iterator<Item = (SpecState, &str)> {
        self.outcomes.iter().flatten().filter_map(|outcome| match outcome {
            Outcome::Failed { state, message } => Some((*state, message.as_str())),
            _ => None,
        })
    }
}

fn in_order(runs: &[Run]) -> Vec<&Run> {
    let mut runs: Vec<&Run> = runs.iter().collect();
    runs.sort_by_key(|run| order::key(run.started, &run.id));
    runs
}

fn targets_of<'a>(runs: &[&'a Run]) -> Vec<(&'a Run, &'a Target)> {
    let mut targets = Vec::new();
    for run in runs {
        let mut own: Vec<&Target> = run.targets.iter().collect();
        own.sort_by_key(|target| &target.name);
        targets.extend(own.into_iter().map(|target| (*run, target)));
    }
    targets
}

/// Whether both are the same target. They have the same name, or both are the only target of another tool's
/// results, which is named after its run.
fn is_same_target(one: &(&Run, &Target), other: &(&Run, &Target)) -> bool {
    let is_run = |(run, target): &(&Run, &Target)| run.id == target.name;
    one.1.name == other.1.name || is_run(one) && is_run(other)
}

/// The tests with a result in at least one target. Two specs of the same target are always two tests.
fn tests<'a>(
    targets: &[(&'a Run, &'a Target)],
    earlier: &[(&'a Run, &'a Target)],
) -> Vec<Test<'a>> {
    let all = earlier.iter().chain(targets);
    let names = same_tests(all.map(|(_, target)| target.specs.keys().map(String::as_str)));
    let new = |name: &&'a str| {
        let none = || Bits::none(targets.len());
        let test = Test {
            name,
            other_names: BTreeSet::new(),
            failing: none(),
            passing: none(),
            outcomes: vec![None; targets.len()],
            earlier: vec![None; earlier.len()],
            counts: false,
        };
        (*name, test)
    };
    let mut tests: BTreeMap<&str, Test<'a>> = names.values().map(new).collect();
    for (at, (_, target)) in targets.iter().enumerate() {
        for (spec, outcome) in &target.specs {
            let Some(test) = tests.get_mut(names[spec.as_str()]) else { continue };
            test.outcomes[at] = Some(outcome);
            let Some(failed) = outcome.failed() else { continue };
            (if failed { &mut test.failing } else { &mut test.passing }).insert(at);
            test.counts |= target.counts(spec, outcome);
            if spec != test.name {
                test.other_names.insert(spec);
            }
        }
    }
    for (at, (_, target)) in earlier.iter().enumerate() {
        for (spec, outcome) in &target.specs {
            if let Some(test) = tests.get_mut(names[spec.as_str()]) {
                test.earlier[at] = Some(outcome);
            }
        }
    }
    tests.into_values().filter(|test| test.counts).collect()
}
