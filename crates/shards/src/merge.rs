//! Merges the results of several CI jobs into one run.
//!
//! 1. [`sort`] groups the [`Job`]s' results into targets, and decides which count. It needs only their metadata files.
//! 2. [`join`] takes the reports of one target's shards, checks them against the division, and says which of them
//!    make up the target's report.
//! 3. [`Summary`] combines the targets into `run.json` and `timeline.json`.
//!
//! Any defect in the results is a *problem*: a message that makes its target incomplete. It is never an error, because
//! the results of the other jobs are still useful.

mod compat;
mod invocation;
mod job;
mod join;
mod sort;
mod summary;
mod validate;

pub use compat::sort;
pub use job::{Job, Part};
pub use join::{Entry, JoinedReport, join};
pub use sort::Target;
pub use summary::Summary;
pub use validate::Report;
#[doc(hidden)]
pub use {
    invocation::{Invocation, PER_ATTEMPT_FLAGS},
    sort::{drop_earlier_pipelines, group_into_targets},
};

pub use crate::compat::merge_names::*;
