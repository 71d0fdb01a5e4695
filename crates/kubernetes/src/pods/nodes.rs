//! Chooses the nodes that worker pods must avoid. The pods tolerate all taints, so the scheduler would otherwise place
//! them on nodes that are lost, about to be removed, or virtual.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt as _;

use crate::diagnosis::doctor::node::NodeView;

/// Among the nodes with `labels`, returns those that are not ready or are cordoned. Tainted nodes are included if a
/// usable node has capacity for the pod. Returns nothing if no node would remain.
pub(super) fn nodes_to_avoid(
    nodes: Vec<Node>,
    labels: &BTreeMap<String, String>,
    has_capacity: impl Fn(&NodeView) -> bool,
) -> Vec<String> {
    let has_labels =
        |node: &Node| labels.iter().all(|(key, value)| node.labels().get(key) == Some(value));
    let nodes: Vec<_> = nodes.into_iter().filter(has_labels).map(NodeView::from_node).collect();
    let avoids_taints = nodes.iter().any(|node| node.is_usable() && has_capacity(node));
    let is_good = |node: &NodeView| {
        node.ready && !node.cordoned && (node.taints.is_empty() || !avoids_taints)
    };
    let (good, bad): (Vec<_>, Vec<_>) = nodes.into_iter().partition(is_good);
    if good.is_empty() {
        return Vec::new();
    }
    bad.into_iter().map(|node| node.name).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_lost_or_tainted_node_is_avoided_if_there_is_another_one() {
        let node = |name: &str, ready: &str, cordoned: bool, os: &str| -> Node {
            let status = json!({"conditions": [{"type": "Ready", "status": ready}]});
            let metadata = json!({"name": name, "labels": {"os": os}});
            let spec = json!({"unschedulable": cordoned});
            serde_json::from_value(json!({"metadata": metadata, "spec": spec, "status": status}))
                .unwrap()
        };
        let linux = BTreeMap::from([("os".to_owned(), "linux".to_owned())]);
        let mut nodes = vec![
            node("lost", "Unknown", false, "linux"),
            node("cordoned", "True", true, "linux"),
            node("other", "True", false, "windows"),
        ];
        assert_eq!(
            nodes_to_avoid(nodes.clone(), &linux, |_| true),
            [""; 0],
            "no other node can take the pod"
        );
        nodes.push(node("good", "True", false, "linux"));
        assert_eq!(nodes_to_avoid(nodes.clone(), &linux, |_| true), ["lost", "cordoned"]);

        let mut tainted = node("tainted", "True", false, "linux");
        let taints = json!([{"key": "karpenter.sh/disrupted", "effect": "NoSchedule"}]);
        tainted.spec.as_mut().unwrap().taints = serde_json::from_value(taints).unwrap();
        assert_eq!(nodes_to_avoid(vec![tainted.clone()], &linux, |_| true), [""; 0]);
        nodes.push(tainted);
        assert_eq!(
            nodes_to_avoid(nodes.clone(), &linux, |_| true),
            ["lost", "cordoned", "tainted"]
        );
        let is_empty = |node: &NodeView| node.name != "good";
        assert_eq!(
            nodes_to_avoid(nodes, &linux, is_empty),
            ["lost", "cordoned"],
            "the other one is full"
        );
    }
}
