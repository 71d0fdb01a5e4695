//! Compares test results across the targets (configurations under test) of one or more runs, and finds the target
//! labels, such as `cni=cilium`, that explain the differences.
//!
//! [`compare()`] turns the outcomes of runs into a [`Comparison`], which [`show`] renders as text, Markdown, JSON, or HTML.
//! [`multibeam_reader::into_run_outcomes`] converts the reader crate's runs into such outcomes.
//!
//! This crate does not open files, and uses neither clocks nor randomness: the same outcomes give the same
//! bytes, in whatever order they come.

mod bits;
mod compare;
pub mod explain;
pub mod gaps;
pub mod history;
pub mod message;
pub mod show;

#[cfg(test)]
mod tests;

pub use compare::{
    CompareError, Comparison, FORMAT, FailingSpec, FailureGroup, PartiallyRunSpecs, TargetHistory,
    TargetSummary, UnstableSpec, compare,
};
