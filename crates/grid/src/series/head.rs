//! The head of a column in the history of tests: what became of that run as a whole.

use multibeam_compare::gaps::guesses;

use super::{Common, Row};
use crate::results::{Column, End, Filled, Sign};

/// A run is broken if more than half of its tests failed: then its cluster has failed, and not the tests. Known
/// failures do not count.
const BROKEN_ONE_IN: usize = 2;

/// After how many nanoseconds a run that has not ended is given up.
const GIVEN_UP: i64 = 24 * 3_600_000_000_000;

/// With fewer results than this, failures never make a run broken.
const BROKEN_FROM: usize = 10;

/// A run in a series.
#[derive(Clone, Debug)]
pub struct Head<'a> {
    /// What the results say about it. If it has several targets of the series, this is the first one.
    pub column: &'a Column,
    /// What became of it.
    pub state: RunState,
    /// How many tests passed.
    pub passed: usize,
    /// How many tests failed, including suite nodes.
    pub failed: usize,
}

/// What became of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RunState {
    /// It has not ended.
    Running,
    /// Nothing failed, except for known failures, and nothing is missing.
    Good,
    /// Tests failed, or passed only after failed attempts.
    Failed,
    /// Something is missing, or it failed outside of its tests. The results that it has count. If it ended as
    /// failed, it is shown as that, with this reason.
    Incomplete(String),
    /// Its failures say nothing about single tests, and do not count for them.
    Broken(String),
}

// === impl Head ===

impl Head<'_> {
    /// Whether the run's results count for the tests.
    #[must_use]
    pub fn counts(&self) -> bool {
        !matches!(self.state, RunState::Broken(_))
    }

    /// Whether the run is shown as failed, as on its own page, although it is inconclusive for a gate.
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

/// Judges runs, the newest of which comes first.
pub(super) fn heads<'a>(
    runs: &[Vec<&'a Filled>],
    rows: &[Row<'a>],
    common: &Common<'a>,
) -> Vec<Head<'a>> {
    let size = |at| rows.iter().filter(|row| !row.is_node && row.sign(at) >= Sign::Passed).count();
    let sizes: Vec<usize> = (0..runs.len()).map(size).collect();
    let heads = runs.iter().enumerate().filter_map(|(at, run)| {
        let is_guessed = run.iter().any(|filled| filled.recorded.is_none());
        let usual =
            guesses::cut_short(sizes[at], &sizes[at + 1..], &common.rules).filter(|_| is_guessed);
        head(run, rows, at, (sizes[at], usual), common.now)
    });
    heads.collect()
}

/// Counts the results of a run. `tests` of its tests have one, and `usual` in the runs before it if that is far more.
fn head<'a>(
    run: &[&'a Filled],
    rows: &[Row<'a>],
    at: usize,
    (tests, usual): (usize, Option<usize>),
    now: i64,
) -> Option<Head<'a>> {
    let column = &run.first()?.column;
    let with = |sign| rows.iter().filter(move |row| row.sign(at) == sign);
    let [passed, retried, failed] =
        [Sign::Passed, Sign::Retried, Sign::Failed].map(|sign| with(sign).count());
    let [known, failed_tests] = [true, false].map(|is_known| {
        with(Sign::Failed).filter(|row| !row.is_node && row.known.is_some() == is_known).count()
    });
    let others = tests - known;
    let node = with(Sign::Failed).find(|row| row.is_node && row.known.is_none());
    let ends = || run.iter().map(|filled| &filled.column.end);
    let reason = ends().find_map(|end| match end {
        End::Incomplete(reason) => Some(reason.clone()),
        _ => None,
    });
    let goes_on = ends().any(|end| *end == End::Running);
    let reason = reason.or_else(|| goes_on.then(|| "it has not ended".to_owned()));
    let state = if goes_on && now.saturating_sub(column.started) < GIVEN_UP {
        RunState::Running
    } else if tests == 0 {
        let of_node = node.map(|node| format!("{} failed, and no test has a result", node.name));
        RunState::Broken(reason.or(of_node).unwrap_or_else(|| "no test has a result".to_owned()))
    } else if others >= BROKEN_FROM && failed_tests * BROKEN_ONE_IN > others
        || tests >= BROKEN_FROM && failed_tests * BROKEN_ONE_IN > tests
    {
        RunState::Broken(format!("{} of {tests} tests failed", failed_tests + known))
    } else if let Some(reason) = reason {
        RunState::Incomplete(reason)
    } else if let Some(node) = node {
        RunState::Incomplete(format!("it failed outside of its tests, in {}", node.name))
    } else if failed + retried == 0 && ends().any(|end| *end == End::Failed) {
        RunState::Incomplete("it failed outside of its tests".to_owned())
    } else if let Some(usual) = usual
        && !ends().all(|end| *end == End::Passed)
    {
        RunState::Incomplete(format!("it has only {tests} of {usual} tests"))
    } else if rows.iter().any(|row| row.known.is_none() && row.sign(at) > Sign::Passed) {
        RunState::Failed
    } else {
        RunState::Good
    };
    Some(Head { column, state, passed: passed + retried, failed })
}
