//! Which nodes worker pods keep away from. They tolerate all taints, so the scheduler would also give them nodes that
//! are lost, where they never start.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt as _;

use crate::diagnosis::doctor::node::NodeView;

/// The names of the nodes that are not ready or cordoned, if there are others with these labels.
pub(super) fn to_avoid(nodes: Vec<Node>, labels: &BTreeMap<String, String>) -> Vec<String> {
    let fits =
        |node: &Node| labels.iter().all(|(key, value)| node.labels().get(key) == Some(value));
    let views = nodes.into_iter().filter(fits).map(NodeView::of);
    let (good, bad): (Vec<_>, Vec<_>) = views.partition(|node| node.ready && !node.cordoned);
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
    fn a_lost_node_is_avoided_if_there_is_another_one() {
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
        assert_eq!(to_avoid(nodes.clone(), &linux), [""; 0], "no other node can take the pod");
        nodes.push(node("good", "True", false, "linux"));
        assert_eq!(to_avoid(nodes, &linux), ["lost", "cordoned"]);
    }
}
