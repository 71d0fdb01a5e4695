//! The column headers of the test history: the state and counts of each run as a whole.

use multibeam_compare::gaps::heuristics;
use multibeam_reader::trend::is_broken;

use super::{GridContext, Row};
use crate::results::{CellOutcome, Column, ColumnResults, ColumnStatus};

/// An unfinished run older than this is considered abandoned.
const MAX_RUNNING_NANOS: i64 = 24 * 3_600_000_000_000;

/// The summary of one run in a series (one target's table of tests × runs).
#[derive(Clone, Debug)]
pub struct ColumnHeader<'a> {
    /// The run's metadata. If the series merges several targets by label, this is the metadata of the first target.
    pub column: &'a Column,
    /// The columns of all its targets.
    pub(crate) entries: Vec<&'a ColumnResults>,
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
    /// Tests passed only after failed attempts, and none failed.
    Flaky,
    /// Tests failed.
    Failed,
    /// Results are missing, or the run failed outside its tests; the string says which. The results that exist still
    /// count.
    Incomplete(String),
    /// Most tests failed, or none has a result; the string gives details. This points to the environment, so the
    /// failures are not counted against the tests.
    Broken(String),
}

impl ColumnHeader<'_> {
    /// Whether the run's results are used to classify tests. Those of a broken run are not.
    pub fn is_counted(&self) -> bool {
        !matches!(self.state, RunState::Broken(_))
    }

    /// Whether the run ended with failed tests. Such a run is shown as failed even if it is also incomplete.
    pub(crate) fn ended_failed(&self) -> bool {
        self.column.end == ColumnStatus::Failed && self.failed > 0
    }
}

impl RunState {
    /// Why the run is incomplete or broken, if it is.
    pub fn reason(&self) -> Option<&str> {
        match self {
            Self::Incomplete(reason) | Self::Broken(reason) => Some(reason),
            Self::Running | Self::Good | Self::Flaky | Self::Failed => None,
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
            .filter(|row| !row.is_suite_node && row.outcome_at(index) >= CellOutcome::Passed)
            .count()
    };
    let sizes: Vec<usize> = (0..runs.len()).map(size).collect();
    let headers = runs.iter().enumerate().filter_map(|(index, run)| {
        let lacks_metadata = run.iter().any(|entry| entry.metadata.is_none());
        let usual_size = if lacks_metadata {
            heuristics::usual_size_if_truncated(
                sizes[index],
                &sizes[index + 1..],
                &context.thresholds,
            )
        } else {
            None
        };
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
    let [passed, retried] = [CellOutcome::Passed, CellOutcome::Retried]
        .map(|outcome| rows_with(outcome).filter(|row| !row.is_suite_node).count());
    let failed = rows_with(CellOutcome::Failed).count();
    let [known_failures, unexpected_failures] = [true, false].map(|is_known| {
        rows_with(CellOutcome::Failed)
            .filter(|row| !row.is_suite_node && row.is_excused_at(index) == is_known)
            .count()
    });
    let tests_without_known_failures = tests - known_failures;
    let failed_node =
        rows_with(CellOutcome::Failed).find(|row| row.is_suite_node && !row.is_excused_at(index));
    let statuses = || run.iter().map(|entry| &entry.column.end);
    let reason = statuses().find_map(|status| match status {
        ColumnStatus::Incomplete(reason) => Some(reason.clone()),
        _ => None,
    });
    let is_running = statuses().any(|status| *status == ColumnStatus::Running);
    let reason = reason.or_else(|| is_running.then(|| "it has not ended".to_owned()));
    let state = if is_running && now.saturating_sub(column.started) < MAX_RUNNING_NANOS {
        RunState::Running
    } else if tests == 0 {
        let node_reason = failed_node
            .map(|failed_node| format!("{} failed, and no test has a result", failed_node.name));
        RunState::Broken(
            reason.or(node_reason).unwrap_or_else(|| "no test has a result".to_owned()),
        )
    } else if is_broken(unexpected_failures, tests_without_known_failures)
        || is_broken(unexpected_failures, tests)
    {
        RunState::Broken(format!(
            "{} of {tests} tests failed",
            unexpected_failures + known_failures
        ))
    } else if let Some(reason) = reason {
        RunState::Incomplete(reason)
    } else if let Some(failed_node) = failed_node {
        RunState::Incomplete(format!("it failed outside of its tests, in {}", failed_node.name))
    } else if failed + retried == 0 && statuses().any(|status| *status == ColumnStatus::Failed) {
        RunState::Incomplete("it failed outside of its tests".to_owned())
    } else if let Some(usual_size) = usual_size
        && !statuses().all(|status| *status == ColumnStatus::Passed)
    {
        RunState::Incomplete(format!("it has only {tests} of {usual_size} tests"))
    } else if unexpected_failures > 0 {
        RunState::Failed
    } else if run.iter().flat_map(|entry| &entry.metadata).any(|metadata| metadata.hides_test_main)
    {
        RunState::Incomplete(
            "a known failure hides the exit status of TestMain, which only a local run with the known failures checks".to_owned(),
        )
    } else if rows_with(CellOutcome::Retried).any(|row| !row.is_excused_at(index)) {
        RunState::Flaky
    } else {
        RunState::Good
    };
    Some(ColumnHeader { column, entries: run.to_vec(), state, passed: passed + retried, failed })
}
