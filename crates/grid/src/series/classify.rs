//! Classifies a test by its results over many runs, for example as consistently failing or flaky.

use multibeam_reader::trend::{
    CountedResult, TestObservation, Trend, TrendAssessment, TrendThresholds, classify_history,
    counted_results,
};

use super::{ColumnHeader, Row, RunState};
use crate::results::CellOutcome;

/// The classification of a test. Runs are identified by index, with 0 for the newest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It fails consistently, or for a cause that the probe has proved.
    Steady {
        /// How often the test has failed, from the run in `since` onward.
        failures: usize,
        /// The first run in which it failed.
        since: usize,
        /// The last run in which it passed before that.
        before: Option<usize>,
        /// Whether the failures started after the oldest available run.
        is_new: bool,
    },
    /// It is newly failing, but not yet often enough to count as consistent.
    New {
        /// The number of consecutive failures.
        failures: usize,
    },
    /// It fails intermittently.
    Flaky,
    /// It is fixed: it passes after a consistent failure.
    Mended {
        /// The first run in which it passed.
        since: usize,
    },
    /// It passes.
    Passing,
    /// It has no result in the recent runs.
    Gone,
    /// It has no result in any run.
    Untold,
}

pub(super) struct TestClassifier<'a> {
    pub(super) runs: &'a [ColumnHeader<'a>],
    /// How many of the newest runs are recent.
    pub(super) recent_run_count: usize,
    /// The time at which the test was fixed, according to the user's notes file. Earlier results are ignored.
    pub(super) fixed_at: i64,
    pub(super) thresholds: &'a TrendThresholds,
}

impl State {
    /// Whether the test fails consistently.
    pub(crate) fn fails_consistently(self) -> bool {
        matches!(self, Self::Steady { .. })
    }
}

impl TestClassifier<'_> {
    /// Returns the test's state, its number of flakes, and its number of results. Both numbers exclude periods of
    /// consistent failure.
    pub(super) fn classify(&self, row: &Row<'_>) -> (State, usize, usize) {
        // Some tools list only failed tests, so absence can mean a pass. That is ruled out if the test came from a
        // report that lists all tests.
        let is_listed = row.cells.iter().flatten().any(|cell| cell.is_in_full_listing);
        let is_probed = |run| {
            row.outcome_at(run) == CellOutcome::Failed
                && row.cause(run).is_some_and(|cause| cause.is_probed)
        };
        let observed = self.runs.iter().enumerate().rev().map(|(index, run)| {
            if !run.is_counted() && !is_probed(index) || run.column.started < self.fixed_at {
                return (TestObservation::Unknown, run.passed);
            }
            let observed = match row.outcome_at(index) {
                // A known failure that starts to crash or to hang is a new one.
                CellOutcome::Failed if row.known.is_none() && row.is_excused_at(index) => {
                    TestObservation::Unknown
                }
                CellOutcome::Passed => TestObservation::Result(CountedResult::Passed),
                CellOutcome::Retried => TestObservation::Result(CountedResult::Retried),
                CellOutcome::Failed => TestObservation::Result(CountedResult::Failed),
                CellOutcome::Skipped | CellOutcome::Interrupted => TestObservation::Skipped,
                CellOutcome::Nothing if is_listed => TestObservation::Skipped,
                CellOutcome::Nothing
                    if matches!(run.state, RunState::Good | RunState::Flaky | RunState::Failed) =>
                {
                    TestObservation::Absent
                }
                CellOutcome::Nothing => TestObservation::Unknown,
            };
            (observed, run.passed)
        });
        // `counted_results` works oldest first, so convert its indices back to newest-first run indices.
        let counted = counted_results(&observed.collect::<Vec<_>>()).into_iter();
        let (run_indices, history): (Vec<usize>, Vec<CountedResult>) =
            counted.map(|(index, result)| (self.runs.len() - 1 - index, result)).unzip();
        let first_recent = run_indices.partition_point(|index| *index >= self.recent_run_count);
        // A failure whose cause the probe has proved is no flake, so it need not happen again.
        let newest_first = run_indices.iter().zip(&history).rev();
        let mut streak = newest_first.take_while(|(_, result)| **result != CountedResult::Passed);
        let failures =
            if streak.any(|(run, _)| is_probed(*run)) { 1 } else { self.thresholds.failures };
        let TrendAssessment { trend, flakes, results } = classify_history(
            &history,
            first_recent,
            &TrendThresholds { failures, ..*self.thresholds },
        );
        if run_indices.is_empty() {
            return (State::Untold, flakes, results);
        }
        if first_recent == run_indices.len() {
            return (State::Gone, flakes, results);
        }
        let state = match trend {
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
