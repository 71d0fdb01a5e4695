//! Reads the cluster DNS settings from a kubelet's `/configz`.

use serde_json::Value;

use crate::client::{Cluster, RetryBudget};

/// The settings of the kubelet on a node; null if they cannot be read.
async fn settings(cluster: &Cluster, node: &str) -> Value {
    let path = format!("/api/v1/nodes/{node}/proxy/configz");
    let response = cluster.connection.get(&path, RetryBudget::None).await.ok();
    let configz =
        response.and_then(|response| serde_json::from_slice::<Value>(&response.body).ok());
    configz.and_then(|configz| configz.get("kubeletconfig").cloned()).unwrap_or_default()
}

/// The kubelet's `clusterDomain`, if it is set and readable.
pub async fn cluster_domain(cluster: &Cluster, node: &str) -> Option<String> {
    let settings = settings(cluster, node).await;
    let domain = settings["clusterDomain"].as_str()?.trim_end_matches('.');
    (!domain.is_empty()).then(|| multibeam_probe::dns_domain(Some(domain)))
}

/// The kubelet's `clusterDNS` addresses; empty if they cannot be read.
pub(super) async fn dns_servers(cluster: &Cluster, node: &str) -> Vec<String> {
    serde_json::from_value(settings(cluster, node).await["clusterDNS"].clone()).unwrap_or_default()
}
