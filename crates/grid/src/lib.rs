//! Test history across runs: which tests fail consistently, which are flaky, and what changed in the latest runs.
//!
//! [`load()`] collects the runs that the reader crate finds into [`Results`]. [`Grid::new`] builds a table of tests ×
//! runs for each target, and classifies every test by the [`TrendThresholds`]. `Digest::from_grid` summarizes what
//! has changed. [`show`] renders grids and digests. [`stored`] saves parsed results for reuse.
//!
//! Only [`load()`] accesses files, and nothing reads a clock: the current time is an argument. The same results give the
//! same grid, in whatever order they come.

mod archived;
mod digest;
mod gate;
mod gate_report;
mod grid;
mod history;
mod load;
mod new_failures;
mod notes;
mod query;
mod renames;
mod results;
mod series;
pub mod show;
pub mod stored;
#[cfg(test)]
mod tests;

pub use digest::{Change, Digest, RerunDigest, TargetDigest, TestClassification, TestDigest};
pub use grid::Grid;
pub use load::{LoadedResults, load};
pub use multibeam_reader::trend::TrendThresholds;
pub use new_failures::NewFailureGroup;
pub use notes::{KnownFailureNotes, Note, NotesError};
pub use query::GridQuery;
pub use results::{CellOutcome, Column, ColumnCopier, ColumnStatus, Results};
pub use series::{ColumnHeader, Row, RunState, Series, State, Status};
pub use {gate::GateBlocker, gate_report::GateReport};
