//! The tree of test results in `sonobuoy_results.yaml`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The statuses that Sonobuoy itself assigns. Plugins may use others.
const STANDARD_STATUSES: [&str; 6] = ["passed", "failed", "skipped", "timeout", "unknown", ""];

/// A plugin, a node, a file, a suite, or a test (`results.Item` of vmware-tanzu/sonobuoy).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SonobuoyItem {
    /// The item's name.
    pub name: String,
    /// The result, such as `passed`.
    pub status: String,
    /// The item's `type`, and the path of its `file` within the plugin's directory.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub meta: BTreeMap<String, String>,
    /// Further details, such as the `failure`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub details: BTreeMap<String, Value>,
    /// The child items.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub items: Vec<Self>,
}

impl SonobuoyItem {
    /// Creates a leaf item for one test.
    pub fn new(name: impl Into<String>, status: &str) -> Self {
        Self { name: name.into(), status: status.to_owned(), ..Self::default() }
    }

    /// Creates a leaf item that says why results are missing.
    pub fn missing_result(reason: &str, status: &str) -> Self {
        Self { details: [("error".to_owned(), reason.into())].into(), ..Self::new(reason, status) }
    }

    /// Whether this is a [`Self::missing_result`].
    pub fn is_missing_result(&self) -> bool {
        self.details.get("error").is_some_and(|reason| *reason == self.name)
    }

    /// Creates a parent of `items`, and derives the status of each parent in that tree from its leaves: `failed` if any
    /// has failed, `unknown` if any is unknown or there is none, and `passed` otherwise. If the tree has a custom
    /// status, each parent lists the count of each status instead.
    pub fn with_children(name: impl Into<String>, items: Vec<Self>) -> Self {
        let mut item = Self { name: name.into(), items, ..Self::default() };
        let is_custom = |leaf: &&Self| !STANDARD_STATUSES.contains(&leaf.status.as_str());
        item.derive_statuses(item.leaves().iter().any(is_custom));
        item
    }

    fn derive_statuses(&mut self, has_custom: bool) {
        if self.items.is_empty() && !self.status.is_empty() {
            return;
        }
        self.items.iter_mut().for_each(|item| item.derive_statuses(has_custom));
        let counts = self.counts();
        let has = |status| counts.contains_key(status);
        self.status = match () {
            () if self.items.is_empty() => "unknown".to_owned(),
            () if has_custom => counts
                .iter()
                .map(|(status, n)| format!("{status}: {n}"))
                .collect::<Vec<_>>()
                .join(", "),
            () if has("failed") || has("timeout") => "failed".to_owned(),
            () if has("unknown") => "unknown".to_owned(),
            () => "passed".to_owned(),
        };
    }

    /// Adds an entry to the item's `meta`.
    #[must_use]
    pub fn with(mut self, key: &str, value: &str) -> Self {
        self.meta.insert(key.to_owned(), value.to_owned());
        self
    }

    /// The descendants without children, or the item itself if it has none.
    pub fn leaves(&self) -> Vec<&Self> {
        if self.items.is_empty() {
            vec![self]
        } else {
            self.items.iter().flat_map(Self::leaves).collect()
        }
    }

    /// The number of leaves with each status.
    pub fn counts(&self) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        self.leaves().iter().for_each(|leaf| *counts.entry(leaf.status.clone()).or_default() += 1);
        counts
    }

    /// Whether the item's own status is a failure.
    pub fn has_failed(&self) -> bool {
        matches!(self.status.as_str(), "failed" | "timeout")
    }
}
