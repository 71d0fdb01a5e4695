//! Runs that are divided among jobs which cannot reach each other: running one shard, and merging the results of all.
//! The crate `multibeam-shards` makes the decisions.

mod archive;
mod command;
mod cover;
mod find;
mod job;
mod merge;
pub(crate) mod names;
mod scratch;
mod settings;
mod write;

#[doc(hidden)]
pub use command::Recorder;
#[doc(hidden)]
pub use cover::merge_profiles;
pub use find::FAILED_MARK;
pub(crate) use job::{Job, shared_durations};
#[doc(hidden)]
pub use merge::merge_with_notes;
pub use merge::{Merge, is_merged, merge};
#[allow(deprecated)]
pub use multibeam_shards::{Division, MAX_SHARDS, MOST_SHARDS, Shard};
pub use settings::{Settings, Sharding};
