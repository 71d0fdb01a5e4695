//! `shard.json` and `merged.json`: what a shard and a merged run say about themselves, beside `run.json`.

use std::collections::BTreeMap;

use multibeam_ginkgo::report::GoTime;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::division::Division;
use crate::shard::Shard;

/// The name of the file with a [`Record`].
pub const SHARD_JSON: &str = "shard.json";

/// The name of the file with [`MergeRecord`].
pub const MERGED_JSON: &str = "merged.json";

/// The version of both files.
pub const FORMAT: u32 = 1;

/// A shard. It is written before the shard starts, so that a job that was killed is known, too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// [`FORMAT`].
    pub format: u32,
    /// The id of its run.
    pub run: String,
    /// The name of its run.
    pub name: String,
    /// When it started.
    pub started: GoTime,
    /// Which one it is.
    pub shard: Shard,
    /// The pipeline or workflow run of its job, if the CI system says that.
    pub pipeline: Option<String>,
    /// The SHA-256 of the file of durations; `None` for the built-in ones.
    pub durations: Option<String>,
    /// Its targets, in the order of `run.json`.
    pub targets: Vec<TargetRecord>,
}

/// A target of a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetRecord {
    /// Its name.
    pub name: String,
    /// Its labels, without that of the shard.
    pub labels: BTreeMap<String, String>,
    /// Absent until its specs are known.
    pub divided: Option<DivisionRecord>,
}

/// How a shard has divided the specs of a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DivisionRecord {
    /// The SHA-256 of the suite's binary.
    pub suite: String,
    /// The version of its clusters; `None` if the suite needs none.
    pub cluster_version: Option<String>,
    /// The specs of all shards.
    pub division: Division,
}

/// A run that `merge` has made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MergeRecord {
    /// [`FORMAT`].
    pub format: u32,
    /// The ids of the runs that it was made of.
    pub runs: Vec<String>,
}

/// Why the record of a shard or of a merged run cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// It is cut, or something else.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    /// It has another format.
    #[error("expected format {FORMAT}, found {0} (hint: is it from a newer version of multibeam?)")]
    Format(u32),
}

impl Record {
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
