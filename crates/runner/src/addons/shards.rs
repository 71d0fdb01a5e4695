//! Sharding across CI jobs that cannot reach each other: runs one shard, and merges the results of all shards. The
//! logic for dividing and merging is in the crate `multibeam-shards`.

pub(crate) mod changing_names;
mod command_record;
mod cover_profiles;
mod find;
mod job;
mod merge;
mod scratch;
mod settings;
mod stored;
mod write;

pub use command_record::CommandRecorder;
pub use cover_profiles::merge_coverage_profiles;
pub(crate) use job::{ShardJob, env_digests, load_saved_durations};
pub use merge::Merge;
pub use multibeam_shards::merge::PER_ATTEMPT_FLAGS;
pub use multibeam_shards::{Division, MAX_SHARDS, Shard};
pub use settings::{ShardSettings, Sharding};
