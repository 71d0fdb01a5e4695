//! The history of tests: which of them fail consistently, which are flaky, and what is new in the last runs.
//!
//! [`load`] puts the runs that the reader finds into [`Results`]. [`Grid::new`] makes a table of tests × runs of it for
//! each target, and judges every test by the [`Rules`]. [`Digest::of`] says what has changed. [`show`] writes
//! both for people and programs. [`stored`] keeps results that have been read once.
//!
//! Only [`load`] looks at files, and nothing reads a clock: the current time is an argument. The same results give the same
//! grid, in whatever order they come.

mod archived;
mod compat;
mod digest;
mod gate;
mod gate_report;
mod grid;
mod history;
mod load;
mod notes;
mod renames;
mod results;
mod series;
pub mod show;
pub mod stored;
#[cfg(test)]
mod tests;

pub use digest::{Cause, Change, Digest, Kind, TargetDigest, TestDigest, Verdict};
pub use grid::{Grid, GridQuery};
pub use load::{LoadedResults, load};
pub use multibeam_reader::trend::Rules;
pub use notes::{Note, Notes, NotesError};
pub use results::{CellOutcome, Column, End, Import, Results};
pub use series::{ColumnHeader, Row, RunState, Series, State, Status};
#[doc(hidden)]
pub use {gate::GateBlocker, gate_report::GateReport};

pub use crate::compat::root_names::*;
