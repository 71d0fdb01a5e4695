//! `expected.json`: what a run or a merge was meant to have. It is written before any result, so that a gate can tell
//! what is missing.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::report::GoTime;
use serde::{Deserialize, Serialize};

/// The file in the directory of a run. Reruns, and runs before version 0.6, have none.
pub const EXPECTED_JSON: &str = "expected.json";

/// The version of the file.
pub const FORMAT: u32 = 1;

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Expected {
    /// [`FORMAT`].
    pub format: u32,
    /// When the run or the merge began.
    pub created: GoTime,
    /// How much of a matrix it covers.
    pub scope: Scope,
    /// Its run file, if the user gave one.
    pub run_file: Option<Matrix>,
    /// The targets that need results, by name.
    pub targets: BTreeMap<String, ExpectedTarget>,
    /// The text of the file with known failures.
    pub notes: Option<String>,
}

/// How much of a matrix a run covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Scope {
    /// One job runs everything.
    Whole,
    /// One job runs one target.
    Target,
    /// One job runs one shard.
    Shard,
    /// The results of all jobs are merged.
    Merged,
}

/// A run file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Matrix {
    /// Its key `name`.
    pub name: String,
    /// Its file name, without the directory.
    pub file: String,
    /// All its targets, including those of other jobs.
    pub targets: BTreeSet<String>,
}

/// A target that needs results. Its report has its focus, skip, and label filter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedTarget {
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// In a merge, the ids of the runs that it consists of.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub jobs: BTreeSet<String>,
}
