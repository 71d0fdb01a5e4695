//! Counts healthy nodes and pods, in the format of Sonobuoy's `meta/clusterhealth.json`.

use serde::Serialize;
use serde_json::{Value, json};

/// The limit on listed objects, applied separately to healthy and unhealthy ones.
const MAX_DETAILS: usize = 500;

/// The health of all nodes, or of all pods. Sonobuoy's format uses the field names `total_nodes` and `healthy_nodes`
/// for pods too.
#[derive(Default, Serialize)]
pub(super) struct HealthSummary {
    total_nodes: usize,
    healthy_nodes: usize,
    details: Vec<Value>,
}

impl HealthSummary {
    pub(super) fn add_node(&mut self, node: &Value) {
        let ready =
            conditions(node).find(|condition| condition["type"] == "Ready").unwrap_or(&Value::Null);
        self.add(node, ready["status"] == "True", ready);
    }

    pub(super) fn add_pod(&mut self, pod: &Value) {
        if matches!(pod["status"]["phase"].as_str(), Some("Running" | "Succeeded")) {
            return self.add(pod, true, &json!({"status": "Ready"}));
        }
        let unmet = conditions(pod).find(|condition| condition["status"] != "True");
        self.add(pod, false, unmet.unwrap_or(&Value::Null));
    }

    fn add(&mut self, object: &Value, is_healthy: bool, condition: &Value) {
        self.total_nodes += 1;
        self.healthy_nodes += usize::from(is_healthy);
        let count_in_category =
            if is_healthy { self.healthy_nodes } else { self.total_nodes - self.healthy_nodes };
        if count_in_category <= MAX_DETAILS {
            let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            self.details.push(json!({
                "name": text(&object["metadata"]["name"]),
                "namespace": text(&object["metadata"]["namespace"]),
                "healthy": is_healthy,
                "ready": text(&condition["status"]),
                "reason": text(&condition["reason"]),
                "message": text(&condition["message"]),
            }));
        }
    }
}

fn conditions(object: &Value) -> impl Iterator<Item = &Value> {
    object["status"]["conditions"].as_array().into_iter().flatten()
}
