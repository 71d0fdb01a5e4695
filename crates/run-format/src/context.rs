//! `context.json`: details that Ginkgo's report lacks about a target: cluster versions and components, and the reasons
//! for skipping specs.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The file's name in a target's directory. The file is omitted if it would be empty.
pub const CONTEXT_JSON: &str = "context.json";

/// The version of the file. Readers ignore any other.
pub const CONTEXT_JSON_FORMAT: u32 = 1;

/// The label of a target that has only one shard of its specs.
pub const SHARD_LABEL: &str = "multibeam.dev/shard";

/// The name prefix of a merged target's per-shard subdirectories, which keep the files that are not merged.
pub const SHARD_DIRECTORY_PREFIX: &str = "shard-";

/// The prefix that distinguishes cluster properties from a run's other properties, where both are listed together.
pub const CLUSTER_FACT_PREFIX: &str = "cluster's ";

/// The values of each cluster property, such as `kernel`, by name. A property that could not be read is absent.
pub type ClusterFacts = BTreeMap<String, BTreeSet<String>>;

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TargetContext {
    /// The format version; see [`CONTEXT_JSON_FORMAT`].
    pub format: u32,
    /// The versions and components of the target's clusters when the run started.
    #[serde(rename = "cluster")]
    pub cluster_facts: ClusterFacts,
    /// The skips that the run file adds for this target.
    pub skips: Vec<SkipWithReason>,
    /// Whether the run took the suite from the conformance image in Kubernetes' own registry.
    #[serde(rename = "officialSuite", skip_serializing_if = "std::ops::Not::not")]
    pub has_official_suite: bool,
}

/// A pattern that leaves specs out, with its reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkipWithReason {
    /// A Go regular expression.
    pub pattern: String,
    /// Why these specs do not run.
    pub reason: String,
}

impl TargetContext {
    /// The context of a target with these skips, before any cluster is added.
    pub fn new(skips: Vec<SkipWithReason>) -> Self {
        Self { format: CONTEXT_JSON_FORMAT, skips, ..Self::default() }
    }

    /// Whether there is nothing to record.
    pub fn is_empty(&self) -> bool {
        self.cluster_facts.is_empty() && self.skips.is_empty() && !self.has_official_suite
    }

    /// Merges in the properties of another cluster of the same target.
    pub fn add_cluster(&mut self, facts: ClusterFacts) {
        for (name, values) in facts {
            self.cluster_facts.entry(name).or_default().extend(values);
        }
    }
}
