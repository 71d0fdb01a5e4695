//! Judges a test by its results over many runs, such as whether it fails consistently or is flaky.

use multibeam_reader::trend::{Judgement, Mark, Rules, Seen, Trend, judge, marks};

use super::{Head, Row, RunState};
use crate::results::Sign;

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

pub(super) struct Judge<'a> {
    pub(super) runs: &'a [Head<'a>],
    /// How many of the newest runs are recent.
    pub(super) recent: usize,
    /// Older results do not count.
    pub(super) since: i64,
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

// === impl Judge ===

impl Judge<'_> {
    /// The state of a test, how often it is flaky, and among how many results.
    pub(super) fn judge(&self, row: &Row<'_>) -> (State, usize, usize) {
        // A report that lists all its tests would have this one if it had passed.
        let is_listed = row.cells.iter().flatten().any(|cell| cell.is_listed);
        let seen = self.runs.iter().enumerate().rev().map(|(at, run)| {
            let seen = match row.sign(at) {
                _ if !run.counts() || run.column.started < self.since => Seen::Unknown,
                Sign::Passed => Seen::Result(Mark::Passed),
                Sign::Retried => Seen::Result(Mark::Retried),
                Sign::Failed => Seen::Result(Mark::Failed),
                Sign::Skipped | Sign::Interrupted => Seen::Skipped,
                Sign::Nothing if is_listed => Seen::Skipped,
                Sign::Nothing if matches!(run.state, RunState::Good | RunState::Failed) => {
                    Seen::Absent
                }
                Sign::Nothing => Seen::Unknown,
            };
            (seen, run.passed)
        });
        // The oldest comes first.
        let counted = marks(&Vec::from_iter(seen)).into_iter();
        let (runs, marks): (Vec<usize>, Vec<Mark>) =
            counted.map(|(at, mark)| (self.runs.len() - 1 - at, mark)).unzip();
        let recent = runs.partition_point(|at| *at >= self.recent);
        let Judgement { trend, flakes, results } = judge(&marks, recent, self.rules);
        let state = match trend {
            _ if runs.is_empty() => State::Untold,
            _ if recent == runs.len() => State::Gone,
            Trend::Steady { first, failures } => State::Steady {
                failures,
                since: runs[first],
                before: first.checked_sub(1).map(|at| runs[at]),
                is_new: first > 0 || self.runs[runs[0] + 1..].iter().any(Head::counts),
            },
            Trend::New { failures } => State::New { failures },
            Trend::Flaky => State::Flaky,
            Trend::Fixed { first } => State::Mended { since: runs[first] },
            Trend::Passing => State::Passing,
        };
        (state, flakes, results)
    }
}
