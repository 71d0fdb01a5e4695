//! Compares test results across the targets of one or more runs, and finds the target labels, such as `cni=cilium`,
//! that explain the differences.
//!
//! [`compare()`] turns runs into a [`Comparison`], which [`show`] turns into a document or JSON.
//!
//! This crate does not open files, and uses neither clocks nor randomness: the same outcomes give the same
//! bytes, in whatever order they come.

mod bits;
mod compare;
pub mod explain;
pub mod gaps;
pub mod history;

pub mod show;

pub use compare::{
    CompareError, Comparison, FORMAT, FailingSpec, FailureGroup, PartiallyRunSpecs, TargetHistory,
    TargetSummary, UnstableSpec, compare,
};
