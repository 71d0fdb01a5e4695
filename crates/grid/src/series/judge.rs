//! What the results of one test say about it.

use super::{Head, Row};
use crate::results::Sign;
use crate::steady::{Mark, Rules, outages};

/// What the results of a test say. Runs are named by their place in the series.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It fails steadily.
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
    /// It fails, and has not before, but not often enough to be steady.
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

/// A state, and how often the test is flaky.
pub(super) struct Judgement {
    pub(super) state: State,
    pub(super) flakes: usize,
    pub(super) results: usize,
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
    /// Whether it fails steadily.
    #[must_use]
    pub fn is_steady(self) -> bool {
        matches!(self, Self::Steady { .. })
    }
}

// === impl Judge ===

impl Judge<'_> {
    pub(super) fn judge(&self, row: &Row<'_>) -> Judgement {
        // The oldest comes first.
        let counted = self.runs.iter().enumerate().rev().filter_map(|(at, run)| {
            let mark = match row.sign(at) {
                Sign::Passed => Mark::Passed,
                Sign::Retried => Mark::Retried,
                Sign::Failed => Mark::Failed,
                Sign::Nothing | Sign::Skipped | Sign::Interrupted => return None,
            };
            (run.counts() && run.column.started >= self.since).then_some((at, mark))
        });
        let (runs, marks): (Vec<usize>, Vec<Mark>) = counted.unzip();
        let outages = outages(&marks, self.rules);
        let is_apart = |at: usize| outages.iter().all(|it| at < it.first || at >= it.end);
        let apart = || marks.iter().enumerate().filter(|(at, _)| is_apart(*at));
        let flaky = || apart().filter(|(_, mark)| **mark != Mark::Passed);
        let (flakes, results) = (flaky().count(), apart().count());
        let last_failures = marks.iter().rev().take_while(|mark| **mark == Mark::Failed).count();
        let state = match (runs.last(), outages.last()) {
            (None, _) => State::Untold,
            (Some(newest), _) if *newest >= self.recent => State::Gone,
            (_, Some(outage)) if outage.end == marks.len() => State::Steady {
                failures: marks[outage.first..].iter().filter(|it| **it == Mark::Failed).count(),
                since: runs[outage.first],
                before: outage.first.checked_sub(1).map(|at| runs[at]),
                is_new: outage.first > 0 || self.runs[runs[0] + 1..].iter().any(Head::counts),
            },
            _ if last_failures > 0 && flakes == last_failures && outages.is_empty() => {
                State::New { failures: last_failures }
            }
            _ if last_failures > 0 || flaky().any(|(at, _)| runs[at] < self.recent) => State::Flaky,
            (_, Some(outage)) if runs[outage.end] < self.recent => {
                State::Mended { since: runs[outage.end] }
            }
            _ => State::Passing,
        };
        Judgement { state, flakes, results }
    }
}
