//! The known causes of failures, as `run.json` records them.

use std::collections::BTreeMap;

use multibeam_text::join_with_and;
use serde::{Deserialize, Serialize};

/// How many nodes the headline of a cause names.
const MAX_NAMED_NODES: usize = 5;

/// A known cause of failures.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// What is wrong. Failures with the same title have the same cause.
    pub title: String,
    /// Evidence from the cluster; empty if only the text of the failures shows the cause.
    pub proof: Vec<String>,
    /// The nodes on which it was seen, sorted.
    pub nodes: Vec<String>,
    /// How to fix it.
    pub advice: String,
    /// Whether the probe has proved the fault, independently of the specs that failed.
    #[serde(default, rename = "probed")]
    pub is_probed: bool,
}

/// A cause in `run.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedCause {
    /// The cause.
    #[serde(flatten)]
    pub cause: Cause,
    /// The specs that failed for it.
    pub specs: Vec<String>,
    /// The same specs, by the name of their target. Before 0.9, runs did not record this.
    #[serde(default)]
    pub targets: BTreeMap<String, Vec<String>>,
}

impl Cause {
    /// The title, and the nodes that it does not name.
    pub fn headline(&self) -> String {
        let mut nodes: Vec<_> =
            self.nodes.iter().filter(|node| !self.title.contains(*node)).cloned().collect();
        if nodes.len() > MAX_NAMED_NODES {
            let more = nodes.split_off(MAX_NAMED_NODES).len();
            nodes.push(format!("{more} more"));
        }
        if nodes.is_empty() {
            self.title.clone()
        } else {
            format!("{}, on {}", self.title, join_with_and(&nodes))
        }
    }
}
