//! `shard.json` and `merged.json`: the metadata of a shard and of a merged run, stored next to `run.json`.

use std::collections::BTreeMap;

use multibeam_ginkgo::report::GoTime;
use multibeam_text::Hinted;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::division::Division;
use crate::shard::Shard;

/// The name of the file with a [`ShardRecord`].
pub const SHARD_JSON: &str = "shard.json";

/// The version of both files.
pub const FORMAT: u32 = 1;

/// The content of `shard.json`. It is written before the shard starts, so that even a killed job is identified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ShardRecord {
    /// [`FORMAT`].
    pub format: u32,
    /// The id of the shard's run.
    pub run: String,
    /// The name of the shard's run.
    pub name: String,
    /// When it started.
    pub started: GoTime,
    /// The shard's number, and the number of shards.
    pub shard: Shard,
    /// The id of the job's pipeline or workflow run, if the CI system provides one.
    pub pipeline: Option<String>,
    /// The SHA-256 of the spec durations file that was used to balance the shards; `None` if the built-in durations
    /// were used.
    pub durations: Option<String>,
    /// The shard's targets, in the order of `run.json`.
    pub targets: Vec<TargetRecord>,
}

/// A target of a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetRecord {
    /// The target's name.
    pub name: String,
    /// The target's labels, without the shard label.
    pub labels: BTreeMap<String, String>,
    /// How the target's specs were divided among the shards; absent until the job has listed the suite's specs.
    pub divided: Option<DivisionRecord>,
}

/// How a shard has divided the specs of a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Divided", rename_all = "camelCase")]
pub struct DivisionRecord {
    /// The SHA-256 of the suite's binary.
    pub suite: String,
    /// The version of the target's clusters; `None` if the suite needs no cluster.
    pub cluster_version: Option<String>,
    /// The specs of all shards.
    pub division: Division,
}

/// The content of `merged.json`, which marks a run that `merge` created.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MergeRecord {
    /// [`FORMAT`].
    pub format: u32,
    /// The ids of the runs that were merged.
    pub runs: Vec<String>,
}

/// Why the record of a shard or of a merged run cannot be used.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum RecordError {
    /// The file is truncated, or is not a record.
    #[error(transparent)]
    #[message("{_0}")]
    Json(#[from] serde_json::Error),
    /// The file has an unsupported format version.
    #[message("expected format {FORMAT}, found {_0}")]
    #[hint("is it from a newer version of multibeam?")]
    Format(u32),
}

impl ShardRecord {
    /// Reads the file.
    ///
    /// # Errors
    /// When it is damaged, or has another format.
    pub fn read(bytes: &[u8]) -> Result<Self, RecordError> {
        read(bytes)
    }
}

impl MergeRecord {
    /// Reads the file.
    ///
    /// # Errors
    /// When it is damaged, or has another format.
    pub fn read(bytes: &[u8]) -> Result<Self, RecordError> {
        read(bytes)
    }
}

fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, RecordError> {
    #[derive(Deserialize)]
    struct FormatHeader {
        format: u32,
    }
    match serde_json::from_slice(bytes)? {
        FormatHeader { format: FORMAT } => Ok(serde_json::from_slice(bytes)?),
        FormatHeader { format } => Err(RecordError::Format(format)),
    }
}
