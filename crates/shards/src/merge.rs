//! Merges the results of several CI jobs into one run.
//!
//! 1. `grouping` groups the results of all [`Job`]s into targets, and selects the results to merge. It needs only their
//!    metadata files.
//! 2. [`join_reports`] checks that each shard of a target ran its assigned specs, and selects the entries for the
//!    target's merged report.
//! 3. [`MergedSummary`] combines the targets into `run.json` and `timeline.json`.
//!
//! Any defect in the results is a *problem*: a message that makes its target incomplete. It is never an error, because
//! the results of the other jobs are still useful.

mod grouping;
mod invocation;
mod job;
mod join;
mod summary;
mod validate;

pub use grouping::MergedTarget;
pub use job::{Job, Part};
pub use join::{JoinedReport, MergedEntry, join_reports};
pub use summary::MergedSummary;
pub use validate::Report;
pub use {
    grouping::{drop_earlier_pipelines, group_into_targets},
    invocation::{Invocation, PER_ATTEMPT_FLAGS},
};
