//! Keeps the released names of renamed methods working.

use crate::results::CellOutcome;
use crate::series::Row;
use crate::series::Series;
use crate::series::header::ColumnHeader;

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

impl<'a> Series<'a> {
    /// How many of the recent runs are [good](RunState::Good).
    #[must_use]
    pub fn good(&self) -> usize {
        self.good_run_count()
    }

    /// How many of the recent runs have finished.
    #[must_use]
    pub fn ended(&self) -> usize {
        self.ended_run_count()
    }
}
