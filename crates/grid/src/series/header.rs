//! The column headers of the test history: the state and counts of each run as a whole.

use multibeam_compare::gaps::heuristics;

use super::{GridContext, Row};
use crate::results::{CellOutcome, Column, ColumnResults, End};

/// A run is broken if more than one in this many tests failed, which points to the cluster rather than the tests. Known
/// failures do not count.
const BROKEN_RUN_DIVISOR: usize = 2;

/// An unfinished run older than this is considered abandoned.
const MAX_RUNNING_NANOS: i64 = 24 * 3_600_000_000_000;

/// With fewer results than this, failures never make a run broken.
const MIN_RESULTS_FOR_BROKEN: usize = 10;

/// The summary of one run in a series (one target's table of tests × runs).
#[derive(Clone, Debug)]
pub struct ColumnHeader<'a> {
    /// The run's metadata. If the run has several targets in the series, that of the first.
    pub column: &'a Column,
    /// The run's overall state.
    pub state: RunState,
    /// How many tests passed.
    pub passed: usize,
    /// How many tests failed, including suite nodes.
    pub failed: usize,
}

/// The overall state of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RunState {
    /// It has not ended.
    Running,
    /// Nothing failed, except for known failures, and nothing is missing.
    Good,
    /// Tests failed, or passed only after failed attempts.
    Failed,
    /// Results are missing, or the run failed outside its tests. The existing results still count. A run that ended as
    /// failed is shown as failed, with this reason.
    Incomplete(String),
    /// The run's failures say nothing about individual tests, and are not counted against them.
    Broken(String),
}

// === impl ColumnHeader ===

impl ColumnHeader<'_> {
    /// Whether the run's results count for the tests.
    #[must_use]
    #[doc(hidden)]
    pub fn is_counted(&self) -> bool {
        !matches!(self.state, RunState::Broken(_))
    }

    /// Whether the run ended with failed tests. Such a run is shown as failed even if it is also incomplete.
    pub(crate) fn ended_failed(&self) -> bool {
        self.column.end == End::Failed && self.failed > 0
    }
}

// === impl RunState ===

impl RunState {
    /// Why the run is incomplete or broken, if it is.
    #[must_use]
    pub fn reason(&self) -> Option<&str> {
        match self {
            Self::Incomplete(reason) | Self::Broken(reason) => Some(reason),
            Self::Running | Self::Good | Self::Failed => None,
        }
    }
}

/// Classifies each of `runs`, which are sorted newest first.
pub(super) fn column_headers<'a>(
    runs: &[Vec<&'a ColumnResults>],
    rows: &[Row<'a>],
    context: &GridContext<'a>,
) -> Vec<ColumnHeader<'a>> {
    let size = |index| {
        rows.iter()
            .filter(|row| !row.is_node && row.outcome_at(index) >= CellOutcome::Passed)
            .count()
    };
    let sizes: Vec<usize> = (0..runs.len()).map(size).collect();
    let headers = runs.iter().enumerate().filter_map(|(index, run)| {
        let lacks_record = run.iter().any(|entry| entry.recorded.is_none());
        let usual_size =
            heuristics::usual_size_if_truncated(sizes[index], &sizes[index + 1..], &context.rules)
                .filter(|_| lacks_record);
        column_header(run, rows, index, (sizes[index], usual_size), context.now)
    });
    headers.collect()
}

/// Classifies one run. `tests` is the number of tests with a result. `usual_size` is the typical number in earlier
/// runs, and is set only if this run has far fewer.
fn column_header<'a>(
    run: &[&'a ColumnResults],
    rows: &[Row<'a>],
    index: usize,
    (tests, usual_size): (usize, Option<usize>),
    now: i64,
) -> Option<ColumnHeader<'a>> {
    let column = &run.first()?.column;
    let rows_with = |outcome| rows.iter().filter(move |row| row.outcome_at(index) == outcome);
    let [passed, retried, failed] =
        [CellOutcome::Passed, CellOutcome::Retried, CellOutcome::Failed]
            .map(|outcome| rows_with(outcome).count());
    let [known_failures, failed_tests] = [true, false].map(|is_known| {
        rows_with(CellOutcome::Failed)
            .filter(|row| !row.is_node && row.known.is_some() == is_known)
            .count()
    });
    let other_tests = tests - known_failures;
    let failed_node = rows_with(CellOutcome::Failed).find(|row| row.is_node && row.known.is_none());
    let ends = || run.iter().map(|entry| &entry.column.end);
    let reason = ends().find_map(|end| match end {
        End::Incomplete(reason) => Some(reason.clone()),
        _ => None,
    });
    let is_running = ends().any(|end| *end == End::Running);
    let reason = reason.or_else(|| is_running.then(|| "it has not ended".to_owned()));
    let state = if is_running && now.saturating_sub(column.started) < MAX_RUNNING_NANOS {
        RunState::Running
    } else if tests == 0 {
        let node_reason = failed_node
            .map(|failed_node| format!("{} failed, and no test has a result", failed_node.name));
        RunState::Broken(
            reason.or(node_reason).unwrap_or_else(|| "no test has a result".to_owned()),
        )
    } else if other_tests >= MIN_RESULTS_FOR_BROKEN
        && failed_tests * BROKEN_RUN_DIVISOR > other_tests
        || tests >= MIN_RESULTS_FOR_BROKEN && failed_tests * BROKEN_RUN_DIVISOR > tests
    {
        RunState::Broken(format!("{} of {tests} tests failed", failed_tests + known_failures))
    } else if let Some(reason) = reason {
        RunState::Incomplete(reason)
    } else if let Some(failed_node) = failed_node {
        RunState::Incomplete(format!("it failed outside of its tests, in {}", failed_node.name))
    } else if failed + retried == 0 && ends().any(|end| *end == End::Failed) {
        RunState::Incomplete("it failed outside of its tests".to_owned())
    } else if let Some(usual_size) = usual_size
        && !ends().all(|end| *end == End::Passed)
    {
        RunState::Incomplete(format!("it has only {tests} of {usual_size} tests"))
    } else if rows
        .iter()
        .any(|row| row.known.is_none() && row.outcome_at(index) > CellOutcome::Passed)
    {
        RunState::Failed
    } else {
        RunState::Good
    };
    Some(ColumnHeader { column, state, passed: passed + retried, failed })
}
