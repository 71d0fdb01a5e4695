//! `expected.json`: the targets for which a run, or a merge of runs, should produce results. The file is written before
//! any result, so that the CI check `multibeam grid --gate` can detect missing results.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::report::GoTime;
use multibeam_model::outcome::Verdict;
use multibeam_text::version::ClusterVersion;
use serde::{Deserialize, Serialize};

use crate::context::SHARD_LABEL;
use crate::run_json::{RunJson, TargetJson};
use crate::summary::HaltCause;

/// The file's name in a run's directory. Reruns, and runs before Multibeam 0.6, do not have the file.
pub const EXPECTED_JSON: &str = "expected.json";

/// The version of the file.
pub const EXPECTED_JSON_FORMAT: u32 = 1;

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ExpectedResults {
    /// The format version; see [`EXPECTED_JSON_FORMAT`].
    pub format: u32,
    /// When the run or the merge started.
    pub created: GoTime,
    /// How much of a matrix the run covers.
    pub scope: MatrixScope,
    /// The run file, if the user gave one.
    pub run_file: Option<RunFileOutline>,
    /// The targets that need results, by name.
    pub targets: BTreeMap<String, ExpectedTarget>,
    /// The text of the file with known failures.
    #[serde(rename = "notes")]
    pub known_failures_text: Option<String>,
    /// The name of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The SHA-256 of the targets' filters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "selection")]
    pub filters_digest: Option<String>,
    /// The job's pipeline or workflow run, if the CI system provides it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pipeline: Option<String>,
    /// Why the run did not start. Such a run has no other result file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "notStarted")]
    pub not_started_reason: Option<String>,
}

impl ExpectedResults {
    /// Whether another run was meant to have the same specs in the same targets. Filters are compared only if both
    /// files have a `filters_digest`, which Multibeam 0.6 did not write.
    pub fn has_same_selection(&self, other: &Self) -> bool {
        let digests = self.filters_digest.as_ref().zip(other.filters_digest.as_ref());
        (self.scope == MatrixScope::Merged) == (other.scope == MatrixScope::Merged)
            && self.targets == other.targets
            && digests.is_none_or(|(ours, theirs)| ours == theirs)
    }

    /// Whether another run may be of the same job: it has the same name and filters, and the same part of a matrix.
    /// Labels and versions do not count, because they change from night to night.
    pub fn may_be_same_job(&self, other: &Self) -> bool {
        (&self.name, &self.filters_digest, self.scope, self.part_of_matrix())
            == (&other.name, &other.filters_digest, other.scope, other.part_of_matrix())
    }

    /// The run's shard, and the targets that its command has chosen: from a run file, or by naming a suite.
    fn part_of_matrix(&self) -> (Option<&String>, Vec<&String>) {
        let shard = self.targets.values().find_map(|target| target.labels.get(SHARD_LABEL));
        let is_chosen = |name: &&String| match &self.run_file {
            Some(file) => file.targets.len() > self.targets.len(),
            None => ClusterVersion::parse(name).api_release().is_none(),
        };
        (shard, self.targets.keys().filter(is_chosen).collect())
    }

    /// Completes the record of a merge from those of its jobs. It takes the run file and the known failures that all
    /// jobs share, so that the gate judges the merge as it would judge the jobs. With `expects_all_targets`, every target
    /// of a job's run file needs results.
    pub fn adopt(&mut self, jobs: &[&Self], expects_all_targets: bool) {
        let files = || jobs.iter().filter_map(|job| job.run_file.as_ref());
        if expects_all_targets {
            for name in files().flat_map(|file| &file.targets) {
                self.targets.entry(name.clone()).or_default();
            }
        }
        let Some((first, others)) = jobs.split_first() else { return };
        if self.run_file.is_none() && others.iter().all(|job| job.run_file == first.run_file) {
            self.run_file.clone_from(&first.run_file);
        }
        if self.known_failures_text.is_none()
            && others.iter().all(|job| job.known_failures_text == first.known_failures_text)
        {
            self.known_failures_text.clone_from(&first.known_failures_text);
        }
    }

    /// The run's name, or else that of its run file.
    pub fn run_name(&self) -> Option<&String> {
        self.name.as_ref().or(self.run_file.as_ref().map(|file| &file.name))
    }

    /// What a job without a `run.json` adds to a merge: all targets are incomplete with this cause, and have no directory.
    pub fn placeholder_summary(&self, run: String, cause: &str) -> RunJson {
        let verdict = Some(Verdict::Incomplete);
        let targets = self.targets.iter().map(|(name, target)| TargetJson {
            name: name.clone(),
            labels: target.labels.clone(),
            verdict,
            cause: Some(HaltCause::described(cause)),
            ..TargetJson::default()
        });
        let name = self.run_name().cloned().unwrap_or_default();
        RunJson { name, verdict, targets: targets.collect(), ..RunJson::new(run, self.created) }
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

/// The name and targets of a run file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunFileOutline {
    /// The run file's `name` key.
    pub name: String,
    /// The file name, without the directory.
    pub file: String,
    /// All targets in the file, including those of other jobs.
    pub targets: BTreeSet<String>,
}

/// A target that needs results. Its focus, skip, and label filter are not stored here, but in its Ginkgo report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedTarget {
    /// The target's labels.
    pub labels: BTreeMap<String, String>,
    /// In a merge, the IDs of the runs that make up the target.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[serde(rename = "jobs")]
    pub merged_run_ids: BTreeSet<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_stays_the_same_when_its_cluster_is_upgraded() {
        let run = |target: &str| -> ExpectedResults {
            let created = "2026-01-01T00:00:00Z";
            let targets = BTreeMap::from([(target, ExpectedTarget::default())]);
            let json = serde_json::json!({"format": 1, "created": created, "scope": "whole", "targets": targets});
            serde_json::from_value(json).unwrap()
        };
        assert!(run("v1.36.2").may_be_same_job(&run("v1.36.3-gke.100")));
        assert!(run("v1.36.2+k3s1").may_be_same_job(&run("v1.37.0+k3s1")));
        assert!(!run("s3").may_be_same_job(&run("nfs")));
    }
}
