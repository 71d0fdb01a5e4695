//! Finds out what differs between the targets of one or several runs, and which labels explain it.
//!
//! [`compare()`] turns plain [`input`] into a [`Comparison`], which [`show`] writes as text, Markdown,
//! JSON, or an HTML page. [`multibeam_reader::comparable`] makes the input from the runs that the reader
//! gives.
//!
//! This crate does not open files, and uses neither clocks nor randomness: the same outcomes give the same
//! bytes, in whatever order they come.

mod bits;
mod compare;
mod compat;
pub mod explain;
#[doc(hidden)]
pub mod gaps;
pub mod history;
pub mod message;
pub mod show;

#[cfg(test)]
mod tests;

pub use multibeam_reader::formats::ginkgo as report;
pub use multibeam_reader::outcomes as input;

pub use compare::{
    CompareError, Comparison, FORMAT, FailingSpec, Group, PartiallyRunSpecs, TargetHistory,
    TargetSummary, UnstableSpec, compare,
};

pub use crate::compat::root_names::*;
