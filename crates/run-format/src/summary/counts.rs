//! Counts a run's selected specs by result.

use std::collections::BTreeMap;
use std::fmt;
use std::iter::Sum;

use multibeam_model::outcome::SpecState;

use multibeam_text::count;
use serde::Serialize;

use super::failure::{FailureEnding, FailureSubject, ListedFailure};
use super::interruption::Interruption;

/// How many selected specs have each result. Each spec is counted once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SpecResultCounts {
    /// Passed.
    pub passed: u32,
    /// Failed, panicked, aborted, or took too long.
    pub failed: u32,
    /// Interrupted by a stop or a cancel.
    pub interrupted: u32,
    /// The spec's process, worker, or cluster was lost while it ran, and no retry was left.
    pub lost: u32,
    /// Skipped themselves.
    pub skipped: u32,
    /// Marked as pending.
    pub pending: u32,
    /// Finished before the run was resumed, so that the live status lacks their result.
    #[serde(skip_serializing_if = "is_zero")]
    pub done_before: u32,
    /// Without a result so far.
    pub not_run: u32,
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

impl SpecResultCounts {
    /// Counts a target's specs. Those in Ginkgo's `interrupted` state are split three ways: `interrupted` if a stop or
    /// a cancellation ended them, `lost` if they were lost, and otherwise `failed`, as after a timeout. `done` includes
    /// the specs that `states` lacks because they finished before a resume.
    pub(super) fn new(
        states: &BTreeMap<SpecState, u32>,
        selected: u32,
        done: u32,
        failures: &[ListedFailure],
        interruption: &Interruption,
    ) -> Self {
        let count_in_state = |state| states.get(&state).copied().unwrap_or_default();
        let reported_count = saturating_sum(states.values().copied());
        let ginkgo_interrupted = count_in_state(SpecState::Interrupted);
        let count_with_ending = |ending| {
            let specs = failures.iter().filter(|failure| {
                failure.subject == FailureSubject::Spec
                    && failure.state == SpecState::Interrupted
                    && failure.ending == ending
            });
            saturating_sum(specs.map(|_| 1))
        };
        let lost = count_with_ending(FailureEnding::Lost).min(ginkgo_interrupted);
        let interrupted = if interruption.may_have_occurred() {
            (ginkgo_interrupted - lost).saturating_sub(count_with_ending(FailureEnding::Failed))
        } else {
            0
        };
        let unsuccessful = saturating_sum(
            states.iter().filter(|(state, _)| state.is_failure()).map(|(_, number)| *number),
        );
        Self {
            passed: count_in_state(SpecState::Passed),
            failed: unsuccessful.saturating_sub(interrupted + lost),
            interrupted,
            lost,
            skipped: count_in_state(SpecState::Skipped),
            pending: count_in_state(SpecState::Pending),
            done_before: done.saturating_sub(reported_count),
            not_run: selected.saturating_sub(done.max(reported_count)),
        }
    }

    /// All counts with their labels.
    pub fn labeled(self) -> [(&'static str, u32); 8] {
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

    /// The column labels for a table of these counts: `passed`, `failed`, and every other count that is not zero.
    pub fn columns(self) -> Vec<&'static str> {
        let with_required_columns = Self { passed: 1, failed: 1, ..self }.labeled().into_iter();
        with_required_columns.filter(|(_, number)| *number > 0).map(|(label, _)| label).collect()
    }

    /// The count with this column label.
    pub fn count_for_column(self, column: &str) -> u32 {
        self.labeled()
            .into_iter()
            .find(|(label, _)| *label == column)
            .map_or(0, |(_, number)| number)
    }

    /// The selected specs.
    pub fn selected(self) -> u32 {
        saturating_sum(self.labeled().map(|(_, number)| number))
    }

    /// The specs that have a result.
    pub fn finished(self) -> u32 {
        self.selected().saturating_sub(saturating_sum([self.interrupted, self.not_run]))
    }
}

/// A saturating sum, because counts read from files can be arbitrarily large.
fn saturating_sum(numbers: impl IntoIterator<Item = u32>) -> u32 {
    numbers.into_iter().fold(0, u32::saturating_add)
}

impl Sum for SpecResultCounts {
    fn sum<I: Iterator<Item = Self>>(items: I) -> Self {
        let items: Vec<_> = items.collect();
        let sum = |counts: fn(&Self) -> u32| saturating_sum(items.iter().map(counts));
        Self {
            passed: sum(|counts| counts.passed),
            failed: sum(|counts| counts.failed),
            interrupted: sum(|counts| counts.interrupted),
            lost: sum(|counts| counts.lost),
            skipped: sum(|counts| counts.skipped),
            pending: sum(|counts| counts.pending),
            done_before: sum(|counts| counts.done_before),
            not_run: sum(|counts| counts.not_run),
        }
    }
}

/// `401 of 402 specs, 399 passed, 2 failed`.
impl fmt::Display for SpecResultCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.finished(), count(self.selected() as usize, "spec"))?;
        let results = Self { not_run: 0, ..*self }.labeled().into_iter();
        results
            .filter(|(_, number)| *number > 0)
            .try_for_each(|(label, n)| write!(f, ", {n} {label}"))
    }
}
