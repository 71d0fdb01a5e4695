//! Port-forwards through the API server to any of a set of replica pods.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};
use tokio::io::DuplexStream;

use crate::client::{Cluster, ClusterError, RetryBudget, list_mapped};

/// Forwards connections to the pods that match a label selector. Unlike `kubectl port-forward`, it chooses a pod anew
/// for each connection.
#[derive(Clone, Debug)]
pub struct ReplicaForwarder {
    cluster: Cluster,
    namespace: String,
    labels: ListParams,
    /// The number of connection attempts, for round-robin selection.
    turn: Arc<AtomicUsize>,
}

impl ReplicaForwarder {
    /// The pods that a label selector matches; does not contact the cluster.
    pub fn new(cluster: Cluster, namespace: String, selector: &str) -> Self {
        let labels = ListParams::default().labels(selector);
        Self { cluster, namespace, labels, turn: Arc::default() }
    }

    /// Whether any pod matches, running or not.
    ///
    /// # Errors
    /// If the pods cannot be listed.
    pub async fn has_pods(&self) -> Result<bool, ClusterError> {
        Ok(!self.list().await?.is_empty())
    }

    /// A forwarder for each pod that matches now, with the pod's name.
    ///
    /// # Errors
    /// If the pods cannot be listed.
    pub async fn each_pod(&self) -> Result<Vec<(String, Self)>, ClusterError> {
        let only = |name: String| {
            let labels = self.labels.clone().fields(&format!("metadata.name={name}"));
            (name, Self { labels, ..self.clone() })
        };
        Ok(self.list().await?.iter().map(Pod::name_any).map(only).collect())
    }

    /// The values that the matching pods have for a label.
    ///
    /// # Errors
    /// If the pods cannot be listed.
    pub async fn label_values(&self, key: &str) -> Result<Vec<String>, ClusterError> {
        Ok(self.list().await?.iter().filter_map(|pod| pod.labels().get(key).cloned()).collect())
    }

    /// Connects to a port of one of the pods. `None` if none is running.
    ///
    /// # Errors
    /// If the pods cannot be listed, or the chosen one cannot be reached.
    pub async fn connect(&self, port: u16) -> Result<Option<DuplexStream>, ClusterError> {
        let pods = self.list().await?;
        let Some(pod) = choose(&pods, self.turn.fetch_add(1, Ordering::Relaxed)) else {
            return Ok(None);
        };
        let api = self.api();
        let name = pod.name_any();
        let operation = format!("connect to the pod {name}");
        let ports = [port];
        let forward =
            self.cluster.connection.with_error_context(&operation, api.portforward(&name, &ports));
        Ok(forward.await?.take_stream(port))
    }

    async fn list(&self) -> Result<Vec<Pod>, ClusterError> {
        let resource = format!("the pods in {}", self.namespace);
        list_mapped(&self.cluster, &resource, &self.api(), self.labels.clone(), |pod| pod).await
    }

    /// A client without retries, because the next connection may choose a healthier pod.
    fn api(&self) -> Api<Pod> {
        Api::namespaced(self.cluster.connection.client(RetryBudget::None), &self.namespace)
    }
}

/// Picks a ready pod. The choice is round-robin, so that a retry avoids a pod that only looks ready because its node
/// has just failed. If no pod is ready, picks a running one, which can at least tell the client why it is not ready.
fn choose(pods: &[Pod], turn: usize) -> Option<&Pod> {
    let running = pods.iter().filter(|pod| {
        let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
        phase == Some("Running") && pod.metadata.deletion_timestamp.is_none()
    });
    let (ready, others): (Vec<&Pod>, Vec<&Pod>) = running.partition(|pod| {
        let mut conditions = pod.status.iter().flat_map(|status| &status.conditions).flatten();
        conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
    });
    let best = if ready.is_empty() { others } else { ready };
    best.get(turn.checked_rem(best.len())?).copied()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(name: &str, phase: &str, ready: &str) -> Pod {
        let deleted = (name == "deleted").then_some("2026-01-01T00:00:00Z");
        let pod = json!({
            "metadata": {"name": name, "deletionTimestamp": deleted},
            "status": {"phase": phase, "conditions": [{"type": "Ready", "status": ready}]},
        });
        serde_json::from_value(pod).unwrap()
    }

    #[test]
    fn pods_are_chosen_round_robin_preferring_ready_ones() {
        let pods = [
            pod("deleted", "Running", "True"),
            pod("new", "Pending", "False"),
            pod("standby", "Running", "False"),
            pod("lost", "Running", "True"),
            pod("active", "Running", "True"),
        ];
        let turns = |count: usize| {
            let chosen = (0..3).filter_map(|turn| choose(&pods[..count], turn));
            chosen.map(Pod::name_any).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(turns(2), "");
        assert_eq!(turns(3), "standby standby standby");
        assert_eq!(turns(5), "lost active lost");
    }
}
