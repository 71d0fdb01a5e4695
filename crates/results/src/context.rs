//! `context.json`: what a target ran on, and why it leaves specs out. Its report has neither.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The file in the directory of a target. It is absent if there is nothing to say.
pub const CONTEXT_JSON: &str = "context.json";

/// The version of the file. Readers ignore any other.
pub const CONTEXT_JSON_FORMAT: u32 = 1;

/// The label of a target that has only one shard of its specs.
pub const SHARD_LABEL: &str = "multibeam.dev/shard";

/// How the directories begin in which a merged target has the other files of its shards.
pub const SHARD_DIRECTORY_PREFIX: &str = "shard-";

/// What comes before the name of a fact about clusters, among the facts of a run.
pub const CLUSTER_FACT_PREFIX: &str = "cluster's ";

/// All values of each fact, such as `kernel`. A fact that could not be read is absent.
pub type ClusterFacts = BTreeMap<String, BTreeSet<String>>;

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TargetContext {
    /// [`CONTEXT_JSON_FORMAT`].
    pub format: u32,
    /// What the target's clusters were made of when the run began.
    pub cluster: ClusterFacts,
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
    #[must_use]
    pub fn new(skips: Vec<SkipWithReason>) -> Self {
        Self { format: CONTEXT_JSON_FORMAT, skips, ..Self::default() }
    }

    /// Whether there is nothing to say.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.cluster.is_empty() && self.skips.is_empty() && !self.has_official_suite
    }

    /// Adds the facts of another cluster of the same target.
    pub fn add_cluster(&mut self, facts: ClusterFacts) {
        for (name, values) in facts {
            self.cluster.entry(name).or_default().extend(values);
        }
    }
}
