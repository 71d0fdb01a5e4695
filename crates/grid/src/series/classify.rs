//! Judges a test by its results over many runs, such as whether it fails consistently or is flaky.

use multibeam_reader::trend::{Judgement, Mark, Rules, TestObservation, Trend, judge, marks};

use super::{ColumnHeader, Row, RunState};
use crate::results::CellOutcome;

/// What the results of a test say. Runs are named by their place in the series.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It fails consistently.
    Steady {
        /// How often it has failed since then.
        failures: usize,
        /// The first run in which it failed.
        since: usize,
        /// The last run in which it passed before that.
        before: Option<usize>,
        /// Whether it began to fail after the first run that there is.
        is_new: bool,
    },
    /// It fails, and has not before, but not often enough to be consistent.
    New {
        /// How often in a row.
        failures: usize,
    },
    /// It fails now and then.
    Flaky,
    /// It passes after a steady failure.
    Mended {
        /// The first run in which it passed.
        since: usize,
    },
    /// It passes.
    Passing,
    /// The newest runs do not have it.
    Gone,
    /// It has no result.
    Untold,
}

pub(super) struct TestClassifier<'a> {
    pub(super) runs: &'a [ColumnHeader<'a>],
    /// How many of the newest runs are recent.
    pub(super) recent_run_count: usize,
    /// Older results do not count.
    pub(super) fixed_at: i64,
    pub(super) rules: &'a Rules,
}

// === impl State ===

impl State {
    /// Whether the test fails consistently.
    #[must_use]
    pub fn is_steady(self) -> bool {
        matches!(self, Self::Steady { .. })
    }
}

// === impl TestClassifier ===

impl TestClassifier<'_> {
    /// The state of a test, how often it is flaky, and among how many results.
    pub(super) fn classify(&self, row: &Row<'_>) -> (State, usize, usize) {
        // A report that lists all its tests would have this one if it had passed.
        let is_listed = row.cells.iter().flatten().any(|cell| cell.is_listed);
        let observed = self.runs.iter().enumerate().rev().map(|(index, run)| {
            let observed = match row.outcome_at(index) {
                _ if !run.is_counted() || run.column.started < self.fixed_at => {
                    TestObservation::Unknown
                }
                CellOutcome::Passed => TestObservation::Result(Mark::Passed),
                CellOutcome::Retried => TestObservation::Result(Mark::Retried),
                CellOutcome::Failed => TestObservation::Result(Mark::Failed),
                CellOutcome::Skipped | CellOutcome::Interrupted => TestObservation::Skipped,
                CellOutcome::Nothing if is_listed => TestObservation::Skipped,
                CellOutcome::Nothing if matches!(run.state, RunState::Good | RunState::Failed) => {
                    TestObservation::Absent
                }
                CellOutcome::Nothing => TestObservation::Unknown,
            };
            (observed, run.passed)
        });
        // The oldest comes first.
        let counted = marks(&Vec::from_iter(observed)).into_iter();
        let (run_indices, marks): (Vec<usize>, Vec<Mark>) =
            counted.map(|(index, mark)| (self.runs.len() - 1 - index, mark)).unzip();
        let first_recent = run_indices.partition_point(|index| *index >= self.recent_run_count);
        let Judgement { trend, flakes, results } = judge(&marks, first_recent, self.rules);
        let state = match trend {
            _ if run_indices.is_empty() => State::Untold,
            _ if first_recent == run_indices.len() => State::Gone,
            Trend::Steady { first, failures } => State::Steady {
                failures,
                since: run_indices[first],
                before: first.checked_sub(1).map(|index| run_indices[index]),
                is_new: first > 0
                    || self.runs[run_indices[0] + 1..].iter().any(ColumnHeader::is_counted),
            },
            Trend::New { failures } => State::New { failures },
            Trend::Flaky => State::Flaky,
            Trend::Fixed { first } => State::Mended { since: run_indices[first] },
            Trend::Passing => State::Passing,
        };
        (state, flakes, results)
    }
}
