//! Divides a run among independent CI jobs, and merges their results into one run.
//!
//! Every machine must divide the specs in exactly the same way, so the algorithm uses no floating point and no
//! properties of the host.
//!
//! Every job computes the same [`Division`] of the specs from the suite's spec list and the expected durations, runs
//! its own [`Shard`], and leaves a [`ShardRecord`] beside its results. [`merge`] checks that the records agree and that each
//! selected spec has exactly one result.
//!
//! The crate opens no file and reads no clock. The same jobs, in any order, give the same run.

pub mod balance;
pub mod command;
mod division;
pub mod merge;
mod record;
mod shard;

#[cfg(test)]
mod tests;

pub use division::Division;
pub use division::changing_name_locations;
pub use record::{
    DivisionRecord, FORMAT, MergeRecord, RecordError, SHARD_JSON, ShardRecord, TargetRecord,
};
pub use shard::{MAX_SHARDS, Shard, ShardError};
