//! Groups failures by their cause, or else by their message, and skipped specs by their reason.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::attempt::Attempt;
use crate::cause::merge;
use crate::message::{Likeness, mask_variable_parts};
use crate::model::{Run, TargetRun};
use crate::outcome::{FailureKind, NoResultCause, Outcome};
use crate::test::Test;
use multibeam_run_format::cause::{Cause, RecordedCause};

/// A failure of a test in a target.
#[derive(Clone, Copy, Debug)]
pub struct Failure<'a> {
    /// The index of the target.
    pub target: usize,
    /// The test.
    pub test: &'a Test,
    /// The attempt that decided its outcome.
    pub attempt: &'a Attempt,
}

/// What the failures of a group have in common. Groups are shown in this order. Timeouts, losses, and interruptions
/// are kept apart, because they say little about the product under test.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupKey<'a> {
    /// The title of their cause.
    Cause(&'a str),
    /// What ended them, and their masked message.
    Message(FailureKind, String),
    /// The run was stopped or cancelled while they ran.
    Interrupted,
}

/// Failures that belong together.
#[derive(Clone, Debug)]
pub struct FailureGroup<'a> {
    /// What they have in common.
    pub key: GroupKey<'a>,
    /// Their cause, with the proof of all of them.
    pub cause: Option<Cause>,
    /// How their messages differ.
    pub likeness: Likeness,
    /// The failures, sorted by test and target. There is at least one.
    pub failures: Vec<Failure<'a>>,
}

/// Specs that skipped themselves for the same reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SkippedSpecs {
    /// Their message.
    pub reason: String,
    /// The specs, by name.
    pub specs: Vec<String>,
}

impl<'a> Failure<'a> {
    /// The key of its group.
    pub fn key(&self) -> GroupKey<'a> {
        match (&self.attempt.cause, &self.attempt.outcome) {
            (Some(cause), _) => GroupKey::Cause(&cause.title),
            (None, Outcome::Failed { kind, .. }) => {
                GroupKey::Message(*kind, mask_variable_parts(&self.attempt.message()))
            }
            (None, _) => GroupKey::Interrupted,
        }
    }
}

/// Counts failures as every output does: a spec or suite node once in each target, and each suite process.
#[derive(Debug, Default)]
pub struct FailureCounter<'a>(BTreeSet<(usize, (&'a str, u32))>);

impl<'a> FailureCounter<'a> {
    /// How many of `failures` this counter has not counted before.
    pub fn count_new(&mut self, failures: impl IntoIterator<Item = Failure<'a>>) -> usize {
        let is_new = |failure: &Failure<'a>| {
            failure.test.is_suite_process() || self.0.insert((failure.target, failure.test.id()))
        };
        failures.into_iter().filter(is_new).count()
    }
}

impl<'a> FailureGroup<'a> {
    /// The group of `failures`, which must not be empty, and of which the first decides the key.
    pub fn new(mut failures: Vec<Failure<'a>>) -> Self {
        let key = failures[0].key();
        failures.sort_by_key(|failure| (failure.test.id(), failure.target));
        let mut causes = failures.iter().filter_map(|failure| failure.attempt.cause.as_deref());
        let mut cause = causes.next().cloned();
        causes.for_each(|other| cause.iter_mut().for_each(|cause| merge(cause, other)));
        let likeness = Likeness::of(failures.iter().map(|failure| failure.attempt.message()));
        Self { key, cause, likeness, failures }
    }

    /// The failures of each test.
    pub fn by_test(&self) -> impl Iterator<Item = &[Failure<'a>]> {
        self.failures.chunk_by(|a, b| a.test.id() == b.test.id())
    }
}

impl Run {
    /// The tests that failed or were interrupted, in groups. Among groups of a kind, the largest comes first. A suite
    /// node, which runs in each process, is in the group of each of its failures.
    pub fn failure_groups(&self) -> Vec<FailureGroup<'_>> {
        let mut by_key: BTreeMap<GroupKey<'_>, Vec<Failure<'_>>> = BTreeMap::new();
        for (target, results) in self.targets.iter().enumerate() {
            for test in results
                .tests
                .iter()
                .filter(|test| test.has_failed() || test.outcome == Outcome::Interrupted)
            {
                for failure in
                    test.deciding_attempts().map(|attempt| Failure { target, test, attempt })
                {
                    by_key.entry(failure.key()).or_default().push(failure);
                }
            }
        }
        let mut groups: Vec<_> = by_key.into_values().map(FailureGroup::new).collect();
        groups.sort_by_key(|group| {
            let rank = match group.key {
                GroupKey::Cause(_) => (0, None),
                GroupKey::Message(kind, _) => (1, Some(kind)),
                GroupKey::Interrupted => (2, None),
            };
            (rank, Reverse(group.failures.len()), group.failures[0].test.id())
        });
        groups
    }

    /// The tests that passed only after a failed attempt, each with the index of its target.
    pub fn flakes(&self) -> impl Iterator<Item = (usize, &Test)> {
        let targets = self.targets.iter().enumerate();
        let specs =
            targets.flat_map(|(index, target)| target.specs().map(move |test| (index, test)));
        specs.filter(|(_, test)| test.outcome == Outcome::Flaked)
    }

    /// The known causes of its failures, as `run.json` records them.
    pub fn causes_to_record(&self) -> Vec<RecordedCause> {
        let record = |group: FailureGroup<'_>| {
            let specs = group.by_test().map(|failures| failures[0].test.name.clone()).collect();
            let mut targets: BTreeMap<String, Vec<String>> = BTreeMap::new();
            for Failure { target, test, .. } in &group.failures {
                targets
                    .entry(self.targets[*target].name.clone())
                    .or_default()
                    .push(test.name.clone());
            }
            Some(RecordedCause { cause: group.cause?, specs, targets })
        };
        self.failure_groups().into_iter().filter_map(record).collect()
    }
}

impl TargetRun {
    /// The specs that skipped themselves, by reason.
    pub fn skipped_by_reason(&self) -> Vec<SkippedSpecs> {
        group_by_reason(self.specs().filter_map(|test| match &test.outcome {
            Outcome::Skipped(NoResultCause::Skipped(reason)) if test.is_listed => {
                Some((&*test.name, &**reason))
            }
            _ => None,
        }))
    }
}

/// Groups specs whose reasons differ at most in numbers and generated names. The largest group comes first.
pub fn group_by_reason<'a>(specs: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<SkippedSpecs> {
    let mut similar: BTreeMap<String, Vec<(&str, &str)>> = BTreeMap::new();
    for (name, reason) in specs {
        similar.entry(mask_variable_parts(reason)).or_default().push((name, reason));
    }
    let mut groups: Vec<_> = similar
        .into_values()
        .map(|specs| SkippedSpecs {
            reason: representative_reason(specs.iter().map(|(_, reason)| *reason)),
            specs: specs.iter().map(|(name, _)| (*name).to_owned()).collect(),
        })
        .collect();
    groups.sort_by_key(|group| Reverse(group.specs.len()));
    groups
}

/// One text that represents several similar reasons.
pub fn representative_reason<'a>(mut reasons: impl Iterator<Item = &'a str>) -> String {
    let first = reasons.next().unwrap_or_default();
    if reasons.all(|reason| reason == first) {
        first.to_owned()
    } else {
        format!("{first} (or similar)")
    }
}
