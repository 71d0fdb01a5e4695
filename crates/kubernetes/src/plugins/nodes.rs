//! Chooses the nodes for a plugin that runs on each node, by the rules of a DaemonSet: selectors, affinity, and taints.

use k8s_openapi::api::core::v1::{
    Node, NodeSelectorRequirement, NodeSelectorTerm, PodSpec, Taint, Toleration,
};
use kube::ResourceExt as _;

/// Whether the node matches the pod's selectors and affinity, and the pod tolerates the node's taints.
pub(super) fn can_run_on_node(pod: &PodSpec, node: &Node) -> bool {
    let labels = node.labels();
    let name = node.name_any();
    let is_met = |term: &NodeSelectorTerm| {
        let by_label = term
            .match_expressions
            .iter()
            .flatten()
            .map(|rule| matches_requirement(rule, labels.get(&rule.key)));
        let by_name =
            term.match_fields.iter().flatten().map(|rule| matches_requirement(rule, Some(&name)));
        // An empty term matches no node.
        by_label.chain(by_name).reduce(|a, b| a && b).unwrap_or(false)
    };
    let required = pod.affinity.as_ref().and_then(|affinity| {
        affinity
            .node_affinity
            .as_ref()?
            .required_during_scheduling_ignored_during_execution
            .as_ref()
    });
    let mut taints = node.spec.iter().flat_map(|spec| spec.taints.iter().flatten());
    let is_tolerated = |taint: &Taint| {
        taint.effect == "PreferNoSchedule"
            || pod.tolerations.iter().flatten().any(|toleration| tolerates(toleration, taint))
    };
    pod.node_name.as_ref().is_none_or(|required_name| *required_name == name)
        && pod.node_selector.iter().flatten().all(|(key, value)| labels.get(key) == Some(value))
        && required.is_none_or(|selector| selector.node_selector_terms.iter().any(is_met))
        && taints.all(is_tolerated)
}

fn matches_requirement(requirement: &NodeSelectorRequirement, value: Option<&String>) -> bool {
    let values = requirement.values.as_deref().unwrap_or_default();
    let is_in = value.is_some_and(|value| values.contains(value));
    let number = |text: Option<&String>| text?.parse::<i64>().ok();
    let numbers = number(value).zip(number(values.first()));
    match requirement.operator.as_str() {
        "In" => is_in,
        "NotIn" => !is_in,
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        "Gt" => numbers.is_some_and(|(value, bound)| value > bound),
        "Lt" => numbers.is_some_and(|(value, bound)| value < bound),
        _ => false,
    }
}

fn tolerates(toleration: &Toleration, taint: &Taint) -> bool {
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    let is_empty_or_equal =
        |pattern: &Option<String>, actual: &str| ["", actual].contains(&text(pattern).as_str());
    is_empty_or_equal(&toleration.key, &taint.key)
        && is_empty_or_equal(&toleration.effect, &taint.effect)
        && (text(&toleration.operator) == "Exists" || text(&toleration.value) == text(&taint.value))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn labels_and_taints_choose_the_nodes() {
        let nodes = json!([
            {"metadata": {"name": "master", "labels": {"role": "m", "cores": "2"}},
             "spec": {"taints": [{"key": "role", "value": "m", "effect": "NoSchedule"}]}},
            {"metadata": {"name": "worker", "labels": {"cores": "16"}},
             "spec": {"taints": [{"key": "spot", "effect": "PreferNoSchedule"}]}},
        ]);
        let nodes: Vec<Node> = serde_json::from_value(nodes).unwrap();
        let all = json!([{"operator": "Exists"}]);
        let terms = |terms: Value| {
            let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}});
            json!({"tolerations": all, "affinity": {"nodeAffinity": required}})
        };
        let one = |key: &str, operator: &str, value: &str| {
            terms(
                json!([{"matchExpressions": [{"key": key, "operator": operator, "values": [value]}]}]),
            )
        };
        let by_name = json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["master"]}]});
        for (pod, expected) in [
            (json!({}), "worker"),
            (json!({"tolerations": all}), "master worker"),
            (json!({"tolerations": [{"key": "role", "value": "m"}]}), "master worker"),
            (json!({"tolerations": [{"key": "role", "value": "x"}]}), "worker"),
            (json!({"tolerations": [{"operator": "Exists", "effect": "NoExecute"}]}), "worker"),
            (json!({"tolerations": all, "nodeSelector": {"role": "m"}}), "master"),
            (one("role", "Exists", ""), "master"),
            (one("role", "DoesNotExist", ""), "worker"),
            (one("role", "NotIn", "m"), "worker"),
            (one("cores", "Gt", "8"), "worker"),
            (one("cores", "Lt", "8"), "master"),
            (terms(json!([{}, by_name])), "master"),
        ] {
            let spec: PodSpec = serde_json::from_value(pod.clone()).unwrap();
            let chosen = nodes
                .iter()
                .filter(|node| can_run_on_node(&spec, node))
                .map(|node| node.name_any());
            assert_eq!(Vec::from_iter(chosen).join(" "), expected, "{pod}");
        }
    }
}
