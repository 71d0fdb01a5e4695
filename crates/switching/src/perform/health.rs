//! The health of a cluster in a Sonobuoy archive, and its report.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

/// `meta/clusterhealth.json`, with the keys in the order in which Sonobuoy prints them.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ClusterHealth {
    node_health: Health,
    pod_health: Health,
    api_version: String,
    /// How many lines of each log have errors, and how many warnings.
    #[serde(deserialize_with = "null_as_default")]
    error_summary: BTreeMap<String, BTreeMap<String, u64>>,
}

/// Sonobuoy has these keys for pods too.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Health {
    total_nodes: u64,
    healthy_nodes: u64,
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "null_as_default")]
    details: Vec<Member>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Member {
    name: String,
    healthy: bool,
    ready: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    reason: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    message: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    namespace: String,
}

fn null_as_default<'de, D: serde::Deserializer<'de>, T: Default + Deserialize<'de>>(
    input: D,
) -> Result<T, D::Error> {
    Option::deserialize(input).map(Option::unwrap_or_default)
}

impl ClusterHealth {
    pub(super) fn report(&self) -> String {
        let mut text = format!("Run Details:\nAPI Server version: {}\n", self.api_version);
        text += &self.node_health.report("Node", "nodes", "\n");
        if self.pod_health.total_nodes > 0 {
            text += &self.pod_health.report("Pods", "pods", "");
        }
        if !self.error_summary.is_empty() {
            text += "Errors detected in files:\n";
        }
        for (kind, files) in &self.error_summary {
            let mut files: Vec<_> = files.iter().collect();
            files.sort_by_key(|(_, count)| Reverse(**count));
            let width = files.first().map_or(0, |(_, count)| count.to_string().len());
            let _ = writeln!(text, "{kind}:");
            text.extend(files.iter().map(|(file, count)| format!("{count:width$} {file}\n")));
        }
        text
    }
}

impl Health {
    fn report(&self, title: &str, kind: &str, end: &str) -> String {
        let healthy = self.healthy_nodes;
        let total = self.total_nodes;
        let share =
            healthy.saturating_mul(100).checked_div(total).map(|percent| format!(" ({percent}%)"));
        let mut text = format!("{title} health: {healthy}/{total}{}\n", share.unwrap_or_default());
        let mut failed: Vec<_> = self.details.iter().filter(|member| !member.healthy).collect();
        failed.sort_by_key(|member| (&member.namespace, &member.name));
        if !failed.is_empty() {
            let _ = writeln!(text, "Details for failed {kind}:");
            for Member { name, ready, reason, message, namespace, .. } in failed {
                let slash = if namespace.is_empty() { "" } else { "/" };
                let _ =
                    writeln!(text, "{namespace}{slash}{name} Ready:{ready}: {reason}: {message}");
            }
            text += end;
        }
        text
    }
}
