//! Makes one run of the results of several jobs.
//!
//! 1. [`sort`] puts the [`Job`]s' results into targets, and decides which count. It only needs their small files.
//! 2. [`join`] takes the reports of one target's shards, checks them against the division, and says which of them
//!    make up the target's report.
//! 3. [`Summary`] adds the targets up to `run.json` and `timeline.json`.
//!
//! Whatever is wrong with the results is a *problem*: a sentence that names it, and makes its target incomplete. It is
//! never an error, because the results of the other jobs are still wanted.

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
