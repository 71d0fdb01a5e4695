//! Extracts the properties of a Node that determine whether Kubernetes' suite can use it.

use std::net::IpAddr;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, NodeCondition, NodeStatus};

use super::quantity::parse_quantity;
use crate::leftovers::cleanup::field_last_written_at;

/// The suite does not wait for nodes with this taint.
pub(super) const CONTROL_PLANE_TAINT: &str = "node-role.kubernetes.io/control-plane";

/// The properties of a node that the checks need.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct NodeView {
    pub(crate) name: String,
    /// Whether the node is Ready, has a network, and has no `NoExecute` taint for being not ready or unreachable.
    pub(crate) ready: bool,
    /// Whether the kubelet has stopped reporting.
    pub(super) has_stopped_reporting: bool,
    /// When the node's readiness or taints last changed. This may be later than the real change, because the time of a
    /// taint is taken from `managedFields`.
    pub(super) changed_at: Option<Timestamp>,
    pub(crate) cordoned: bool,
    /// Keys of the taints that keep pods away.
    pub(crate) taints: Vec<String>,
    /// The operating system, such as `linux`.
    pub(crate) os: String,
    /// The CPU architecture, such as `amd64`.
    pub(super) arch: String,
    /// Identifies the running kernel, which nodes in containers share with their host. Empty if unknown.
    pub(super) boot_id: String,
    /// The internal addresses, or else the external ones. Specs use the same fallback.
    pub(crate) ips: Vec<IpAddr>,
    pub(super) external_ips: Vec<IpAddr>,
    /// The active pressure conditions, such as `DiskPressure`.
    pub(super) pressure_conditions: Vec<String>,
    pub(super) allocatable_pods: f64,
    pub(super) allocatable_cpus: f64,
    /// Whether the node is a minikube container, which has a CPU quota but reports all CPUs of its host.
    pub(super) is_minikube_container: bool,
    /// In bytes.
    pub(super) allocatable_memory: f64,
}

impl NodeView {
    pub(crate) fn from_node(node: Node) -> Self {
        let spec = node.spec.unwrap_or_default();
        let status = node.status.unwrap_or_default();
        let taints = spec.taints.unwrap_or_default();
        let blocking_taints = taints.iter().filter(|taint| taint.effect != "PreferNoSchedule");
        let is_evicting = taints.iter().any(|taint| {
            taint.effect == "NoExecute"
                && ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"]
                    .contains(&taint.key.as_str())
        });
        let is_true = |kind: &str| condition(&status, kind).map(|entry| entry.status == "True");
        let allocatable = |resource: &str| {
            let quantity = status.allocatable.as_ref().and_then(|entries| entries.get(resource));
            quantity.and_then(|quantity| parse_quantity(&quantity.0)).unwrap_or_default()
        };
        let pressure = ["MemoryPressure", "DiskPressure", "PIDPressure"];
        let labels = node.metadata.labels.unwrap_or_default();
        let label = |key: &str| labels.get(key).cloned().unwrap_or_default();
        let addresses = |kind: &str| -> Vec<IpAddr> {
            let entries = status.addresses.iter().flatten().filter(|address| address.type_ == kind);
            entries.filter_map(|address| address.address.parse().ok()).collect()
        };
        let internal_ips = addresses("InternalIP");
        let external_ips = addresses("ExternalIP");
        let changes = ["Ready", "NetworkUnavailable"]
            .map(|kind| Some(condition(&status, kind)?.last_transition_time.as_ref()?.0));
        let managed = node.metadata.managed_fields.unwrap_or_default();
        let tainted_at = field_last_written_at(&managed, &["f:spec", "f:taints"]);
        Self {
            ready: is_true("Ready") == Some(true)
                && is_true("NetworkUnavailable") != Some(true)
                && !is_evicting,
            has_stopped_reporting: condition(&status, "Ready")
                .is_some_and(|entry| entry.status == "Unknown"),
            changed_at: changes.into_iter().chain([tainted_at]).flatten().max(),
            cordoned: spec.unschedulable.unwrap_or(false),
            taints: blocking_taints.map(|taint| taint.key.clone()).collect(),
            os: label("kubernetes.io/os"),
            arch: label("kubernetes.io/arch"),
            boot_id: status.node_info.as_ref().map(|info| info.boot_id.clone()).unwrap_or_default(),
            ips: if internal_ips.is_empty() { external_ips.clone() } else { internal_ips },
            external_ips,
            pressure_conditions: pressure
                .into_iter()
                .filter(|kind| is_true(kind) == Some(true))
                .map(str::to_owned)
                .collect(),
            allocatable_pods: allocatable("pods"),
            allocatable_cpus: allocatable("cpu"),
            // minikube's virtual machines, unlike its containers, run Buildroot.
            is_minikube_container: labels.contains_key("minikube.k8s.io/name")
                && status
                    .node_info
                    .as_ref()
                    .is_some_and(|info| !info.os_image.starts_with("Buildroot")),
            allocatable_memory: allocatable("memory"),
            name: node.metadata.name.unwrap_or_default(),
        }
    }

    /// Whether the pods of specs can run on the node. The suite counts these nodes.
    pub(crate) fn is_usable(&self) -> bool {
        self.ready && !self.cordoned && self.taints.is_empty()
    }

    /// Why the pods of specs cannot run on the node; empty if they can.
    pub(super) fn unusable_reasons(&self) -> String {
        let mut reasons = Vec::new();
        if !self.ready {
            reasons.push("not ready".to_owned());
        }
        if self.cordoned {
            reasons.push("cordoned".to_owned());
        }
        // Skip the taints that Kubernetes adds to unready and cordoned nodes, which would only repeat the reasons
        // above.
        let is_repeated =
            |key: &str| (!self.ready || self.cordoned) && key.starts_with("node.kubernetes.io/");
        let other_taints = self.taints.iter().filter(|key| !is_repeated(key));
        reasons.extend(other_taints.map(|key| format!("tainted with {key}")));
        reasons.join(", ")
    }
}

fn condition<'a>(status: &'a NodeStatus, kind: &str) -> Option<&'a NodeCondition> {
    status.conditions.iter().flatten().find(|condition| condition.type_ == kind)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn node(spec: Value, conditions: &[(&str, &str)]) -> NodeView {
        let conditions: Vec<Value> = conditions
            .iter()
            .map(|(kind, status)| json!({"type": kind, "status": status}))
            .collect();
        let node =
            json!({"metadata": {"name": "n1"}, "spec": spec, "status": {"conditions": conditions}});
        NodeView::from_node(serde_json::from_value(node).unwrap())
    }

    #[test]
    fn the_external_address_is_used_if_there_is_no_internal_one() {
        let ips = |addresses: Value| {
            let node = json!({"metadata": {}, "status": {"addresses": addresses}});
            NodeView::from_node(serde_json::from_value(node).unwrap()).ips[0].to_string()
        };
        let external = json!({"type": "ExternalIP", "address": "192.0.2.1"});
        assert_eq!(ips(json!([external])), "192.0.2.1");
        assert_eq!(
            ips(json!([external, {"type": "InternalIP", "address": "10.0.0.1"}])),
            "10.0.0.1"
        );
    }

    #[test]
    fn a_node_is_usable_if_the_suite_would_use_it() {
        let ready = [("Ready", "True")];
        let taint = |effect: &str| json!({"taints": [{"key": "dedicated", "effect": effect}]});
        for (node, usable, obstacles) in [
            (node(json!({}), &ready), true, ""),
            (node(json!({}), &[("Ready", "Unknown")]), false, "not ready"),
            (node(json!({}), &[]), false, "not ready"),
            (
                node(json!({}), &[("Ready", "True"), ("NetworkUnavailable", "True")]),
                false,
                "not ready",
            ),
            (node(json!({}), &[("Ready", "True"), ("NetworkUnavailable", "False")]), true, ""),
            (node(json!({"unschedulable": true}), &ready), false, "cordoned"),
            (node(taint("NoSchedule"), &ready), false, "tainted with dedicated"),
            (node(taint("NoExecute"), &ready), false, "tainted with dedicated"),
            (node(taint("PreferNoSchedule"), &ready), true, ""),
        ] {
            assert_eq!(
                (node.is_usable(), node.unusable_reasons().as_str()),
                (usable, obstacles),
                "{node:?}"
            );
        }
        let given_up =
            json!({"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]});
        assert_eq!(node(given_up, &ready).unusable_reasons(), "not ready");
    }
}
