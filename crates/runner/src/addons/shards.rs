//! Sharding across CI jobs that cannot reach each other: runs one shard, and merges the results of all shards. The
//! logic for dividing and merging is in the crate `multibeam-shards`.

pub(crate) mod changing_names;
mod command_record;
mod compat;
mod cover_profiles;
mod find;
mod job;
mod merge;
mod scratch;
mod settings;
mod write;

#[doc(hidden)]
pub use command_record::CommandRecorder;
pub use compat::FAILED_MARK;
pub use compat::merge;
#[doc(hidden)]
#[expect(deprecated, reason = "it was released")]
pub use compat::merge_with_notes;
#[doc(hidden)]
pub use cover_profiles::merge_coverage_profiles;
pub(crate) use job::{ShardJob, env_digests, load_saved_durations};
pub use merge::{Merge, is_merged};
#[doc(hidden)]
pub use multibeam_shards::merge::PER_ATTEMPT_FLAGS;
#[allow(deprecated)]
pub use multibeam_shards::{Division, MAX_SHARDS, MOST_SHARDS, Shard};
pub use settings::{ShardSettings, Sharding};

pub use crate::compat::addons_shards_names::*;
