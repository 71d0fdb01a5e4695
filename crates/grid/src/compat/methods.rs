//! Keeps the released names of renamed methods working.

use crate::digest::{Digest, TargetDigest};
use crate::grid::Grid;
use crate::notes::KnownFailureNotes;
use crate::results::{CellOutcome, Results};
use crate::series::header::ColumnHeader;
use crate::series::{Row, Series, State};

impl Digest {
    /// Summarizes a grid.
    #[must_use]
    pub fn of(grid: &Grid<'_>) -> Self {
        Self::from_grid(grid)
    }

    /// The targets that determine the verdict. Stale targets are included only if there are no others.
    pub fn deciding(&self) -> impl Iterator<Item = &TargetDigest> {
        self.verdict_targets()
    }
}

impl KnownFailureNotes {
    /// The line numbers of the notes that match no test in these results.
    #[must_use]
    pub fn unused(&self, results: &Results) -> Vec<usize> {
        self.unmatched_lines(results)
    }
}

impl<'a> Series<'a> {
    /// How many of the recent runs are [good](crate::RunState::Good).
    #[must_use]
    pub fn good(&self) -> usize {
        self.good_run_count()
    }

    /// How many of the recent runs have finished.
    #[must_use]
    pub fn ended(&self) -> usize {
        self.ended_run_count()
    }

    /// The index of the newest finished run.
    #[must_use]
    pub fn newest(&self) -> Option<usize> {
        self.newest_finished_index()
    }
}

impl State {
    /// Whether the test fails consistently.
    #[must_use]
    pub fn is_steady(self) -> bool {
        self.fails_consistently()
    }
}

impl<'a> Row<'a> {
    /// The test's outcome in the run with this index.
    #[must_use]
    pub fn sign(&self, run: usize) -> CellOutcome {
        self.outcome_at(run)
    }

    /// All results, the newest first.
    pub fn signs(&self) -> impl Iterator<Item = CellOutcome> {
        self.outcomes()
    }

    /// The normalized failure message in a run: without the parts that vary between runs.
    #[must_use]
    pub fn kind_of_message(&self, run: usize) -> Option<&'a str> {
        self.normalized_message(run)
    }
}

impl ColumnHeader<'_> {
    /// Whether the run's results count for the tests.
    #[must_use]
    pub fn counts(&self) -> bool {
        self.is_counted()
    }
}
