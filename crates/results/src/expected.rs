//! `expected.json`: what a run or a merge was meant to have. It is written before any result, so that a gate can tell
//! what is missing.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::report::GoTime;
use multibeam_model::outcome::Verdict;
use serde::{Deserialize, Serialize};

use crate::run_json::{RunJson, TargetJson};

/// The file in the directory of a run. Reruns, and runs before version 0.6, have none.
pub const EXPECTED_JSON: &str = "expected.json";

/// The version of the file.
pub const EXPECTED_JSON_FORMAT: u32 = 1;

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ExpectedResults {
    /// [`EXPECTED_JSON_FORMAT`].
    pub format: u32,
    /// When the run or the merge began.
    pub created: GoTime,
    /// How much of a matrix it covers.
    pub scope: MatrixScope,
    /// Its run file, if the user gave one.
    pub run_file: Option<RunFileOutline>,
    /// The targets that need results, by name.
    pub targets: BTreeMap<String, ExpectedTarget>,
    /// The text of the file with known failures.
    pub notes: Option<String>,
    /// The name of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The SHA-256 of the filters of its targets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selection: Option<String>,
    /// The pipeline or workflow run of its job, if the CI system says that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pipeline: Option<String>,
    /// Why the run did not start. It then has no other file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_started: Option<String>,
}

impl ExpectedResults {
    /// Whether another run was meant to have the same specs in the same targets. Version 0.6 recorded no selection.
    #[must_use]
    pub fn has_same_selection(&self, other: &Self) -> bool {
        let selections = self.selection.as_ref().zip(other.selection.as_ref());
        (self.scope == MatrixScope::Merged) == (other.scope == MatrixScope::Merged)
            && self.targets == other.targets
            && selections.is_none_or(|(ours, theirs)| ours == theirs)
    }

    /// What stands for the summary of a run that has none: all its targets are incomplete for this cause, and have no
    /// directory.
    #[must_use]
    pub fn placeholder_summary(&self, run: String, cause: &str) -> RunJson {
        let verdict = Some(Verdict::Incomplete);
        let targets = self.targets.iter().map(|(name, target)| TargetJson {
            name: name.clone(),
            labels: target.labels.clone(),
            verdict,
            cause: Some(cause.to_owned()),
            ..TargetJson::default()
        });
        let name = self.name.as_ref().or(self.run_file.as_ref().map(|file| &file.name));
        let (name, targets) = (name.cloned().unwrap_or_default(), targets.collect());
        RunJson { name, verdict, targets, ..RunJson::new(run, self.created) }
    }
}

/// How much of a matrix a run covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MatrixScope {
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
pub struct RunFileOutline {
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
