//! Specs in numbers.

use std::fmt;
use std::iter::Sum;

use multibeam_model::outcome::SpecState;
use multibeam_model::status::TargetStatus;
use multibeam_text::count;
use serde::Serialize;

use super::Interruption;

/// How many selected specs have each result. Each spec is counted once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Counts {
    /// Passed.
    pub passed: u32,
    /// Failed, panicked, aborted, or took too long.
    pub failed: u32,
    /// Interrupted by a stop or a cancel.
    pub interrupted: u32,
    /// Lost with a process, worker, or cluster, with no attempt left.
    pub lost: u32,
    /// Skipped themselves.
    pub skipped: u32,
    /// Marked as pending.
    pub pending: u32,
    /// Done before a resume, if the coordinator has not said how.
    #[serde(skip_serializing_if = "is_zero")]
    pub done_before: u32,
    /// Without a result so far.
    pub not_run: u32,
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

impl Counts {
    /// The counts of a target that is watched.
    #[must_use]
    pub fn live(target: &TargetStatus) -> Self {
        Self::of(target, &Interruption::live(target))
    }

    pub(super) fn of(target: &TargetStatus, interruption: &Interruption) -> Self {
        let state = |state| target.states.get(&state).copied().unwrap_or_default();
        let states = || target.states.iter();
        let known = total(states().map(|(_, number)| *number));
        let all = state(SpecState::Interrupted);
        let listed = target.failures.iter().filter(|of| of.state == SpecState::Interrupted);
        let others = listed.filter(|of| !interruption.covers(&of.spec, of.state));
        let lost = total(others.clone().map(|of| of.lost.into())).min(all);
        let others = total(others.map(|_| 1));
        let interrupted = if interruption.is_possible() { all.saturating_sub(others) } else { 0 };
        let failures = total(states().filter(|(of, _)| of.is_failure()).map(|(_, number)| *number));
        Self {
            passed: state(SpecState::Passed),
            failed: failures.saturating_sub(interrupted + lost),
            interrupted,
            lost,
            skipped: state(SpecState::Skipped),
            pending: state(SpecState::Pending),
            done_before: target.done.saturating_sub(known),
            not_run: target.selected.saturating_sub(target.done.max(known)),
        }
    }

    /// All counts with their words.
    #[must_use]
    pub fn named(self) -> [(&'static str, u32); 8] {
        [
            ("done before", self.done_before),
            ("passed", self.passed),
            ("failed", self.failed),
            ("interrupted", self.interrupted),
            ("lost", self.lost),
            ("skipped", self.skipped),
            ("pending", self.pending),
            ("not run", self.not_run),
        ]
    }

    /// The words of the columns that a table with these totals needs.
    #[must_use]
    pub fn columns(self) -> Vec<&'static str> {
        let always = Self { passed: 1, failed: 1, ..self }.named().into_iter();
        always.filter(|(_, number)| *number > 0).map(|(word, _)| word).collect()
    }

    /// The count in one of those columns.
    #[must_use]
    pub fn get(self, column: &str) -> u32 {
        self.named().into_iter().find(|(word, _)| *word == column).map_or(0, |(_, number)| number)
    }

    /// The selected specs.
    #[must_use]
    pub fn selected(self) -> u32 {
        total(self.named().map(|(_, number)| number))
    }

    /// The specs that have a result.
    #[must_use]
    pub fn finished(self) -> u32 {
        self.selected().saturating_sub(total([self.interrupted, self.not_run]))
    }
}

/// Files can have any numbers.
fn total(numbers: impl IntoIterator<Item = u32>) -> u32 {
    numbers.into_iter().fold(0, u32::saturating_add)
}

impl Sum for Counts {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        let all = Vec::from_iter(all);
        let sum = |of: fn(&Self) -> u32| total(all.iter().map(of));
        Self {
            passed: sum(|of| of.passed),
            failed: sum(|of| of.failed),
            interrupted: sum(|of| of.interrupted),
            lost: sum(|of| of.lost),
            skipped: sum(|of| of.skipped),
            pending: sum(|of| of.pending),
            done_before: sum(|of| of.done_before),
            not_run: sum(|of| of.not_run),
        }
    }
}

/// `401 of 402 specs, 399 passed, 2 failed`.
impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.finished(), count(self.selected() as usize, "spec"))?;
        let results = Self { not_run: 0, ..*self }.named().into_iter();
        results
            .filter(|(_, number)| *number > 0)
            .try_for_each(|(word, n)| write!(f, ", {n} {word}"))
    }
}
