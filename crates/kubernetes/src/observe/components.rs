//! Reads a cluster's component versions, system images, and kube-proxy mode, so that the test history can show what
//! changed between runs.

use multibeam_probe::state::json_items;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::ListParams;
use multibeam_model::secrets::mask_text;
use multibeam_text::shorten;
use serde_json::{Value, json};

use crate::client::{Cluster, RetryBudget, read};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum number of objects to read per list.
const MAX_OBJECTS: usize = 500;

/// The maximum number of distinct values to keep for one property, such as the kernel version.
const MAX_VALUES: usize = 100;

const MAX_VALUE_CHARS: usize = 300;

/// The properties to read from each node: the name to report, and the key in `status.nodeInfo`.
const NODE_FACTS: [(&str, &str); 4] = [
    ("kubelet", "kubeletVersion"),
    ("kernel", "kernelVersion"),
    ("system", "osImage"),
    ("runtime", "containerRuntimeVersion"),
];

const PROXY_MODE: &str = "kube-proxy mode";

/// The names of kube-proxy's ConfigMap: that of kubeadm, and that of EKS.
const PROXY_CONFIGS: [&str; 2] = ["kube-proxy", "kube-proxy-config"];

/// A property's name and value, such as `kernel` and its version.
type Fact = (&'static str, String);

/// Maps each property, such as `kernel`, to all its values in the cluster. A property is omitted if its request fails
/// or times out.
pub async fn read_component_facts(cluster: &Cluster) -> BTreeMap<String, BTreeSet<String>> {
    let (version, nodes, daemon_sets, configured_proxy_mode, static_proxy_pods) = tokio::join!(
        get(cluster, "/version"),
        list(cluster, "/api/v1/nodes"),
        list(cluster, "/apis/apps/v1/daemonsets"),
        proxy_mode(cluster),
        static_proxy_pods(cluster),
    );
    let mut pairs = node_facts(&nodes);
    pairs.extend(
        version["gitVersion"].as_str().map(|version| ("server version", version.to_owned())),
    );
    pairs.extend(daemon_sets.iter().flat_map(daemon_set_facts));
    let containers =
        static_proxy_pods.iter().flat_map(|pod| json_items(&pod["spec"]["containers"]));
    pairs.extend(containers.filter_map(container_proxy_mode));
    // k3s embeds kube-proxy.
    pairs.extend(nodes.iter().filter_map(|node| {
        parse_proxy_mode_flag(node["metadata"]["annotations"]["k3s.io/node-args"].as_str()?)
    }));
    if pairs.iter().all(|(name, _)| *name != PROXY_MODE) {
        pairs.extend(configured_proxy_mode.map(|mode| (PROXY_MODE, mode)));
    }
    let mut facts: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (name, value) in pairs.into_iter().filter(|(_, value)| !value.is_empty()) {
        let values = facts.entry(name.to_owned()).or_default();
        values.insert(shorten(&mask_text(&value), MAX_VALUE_CHARS).into_owned());
        if values.len() > MAX_VALUES {
            values.pop_last();
        }
    }
    facts
}

async fn get(cluster: &Cluster, path: &str) -> Value {
    let connection = &cluster.connection;
    let response =
        tokio::time::timeout(REQUEST_TIMEOUT, connection.get(path, RetryBudget::Short)).await;
    let response = response.ok().and_then(Result::ok);
    response
        .and_then(|response| connection.parse_response(path, &response).ok())
        .unwrap_or_default()
}

/// Lists the objects at `path`. The result is empty if the listing fails midway, because the history would mistake a
/// partial list for a change in the cluster.
async fn list(cluster: &Cluster, path: &str) -> Vec<Value> {
    let mut objects = Vec::new();
    let listing = read::list_untyped(cluster, path, MAX_OBJECTS, |object| objects.push(object));
    let is_complete = matches!(tokio::time::timeout(REQUEST_TIMEOUT, listing).await, Ok(Ok(_)));
    if is_complete { objects } else { Vec::new() }
}

/// The static pods of kube-proxy, as on GKE and RKE2.
async fn static_proxy_pods(cluster: &Cluster) -> Vec<Value> {
    let api = Api::<Pod>::namespaced(cluster.connection.client(RetryBudget::Short), "kube-system");
    let selector = ListParams::default().labels("component=kube-proxy");
    let listing = read::list_mapped(cluster, "pods", &api, selector, |pod| json!(pod));
    tokio::time::timeout(REQUEST_TIMEOUT, listing)
        .await
        .ok()
        .and_then(Result::ok)
        .unwrap_or_default()
}

fn node_facts(nodes: &[Value]) -> Vec<Fact> {
    let mut facts = Vec::new();
    for info in nodes.iter().map(|node| &node["status"]["nodeInfo"]) {
        facts.extend(
            NODE_FACTS
                .iter()
                .filter_map(|(name, key)| Some((*name, info[*key].as_str()?.to_owned()))),
        );
    }
    let cordoned = nodes.iter().filter(|node| node["spec"]["unschedulable"] == true).count();
    match (nodes.len(), cordoned) {
        (0, _) => {}
        (total, 0) => facts.push(("nodes", total.to_string())),
        (total, _) => facts.push(("nodes", format!("{total} ({cordoned} cordoned)"))),
    }
    facts
}

/// The images and proxy mode of a system DaemonSet. Other DaemonSets, such as leftovers of specs, are ignored.
fn daemon_set_facts(set: &Value) -> Vec<Fact> {
    let pod = &set["spec"]["template"]["spec"];
    let namespace = set["metadata"]["namespace"].as_str().unwrap_or_default();
    let is_critical =
        pod["priorityClassName"].as_str().is_some_and(|class| class.starts_with("system-"));
    let is_system = is_critical || namespace.starts_with("kube-") || namespace.ends_with("-system");
    if !is_system {
        return Vec::new();
    }
    let mut facts = Vec::new();
    for container in json_items(&pod["containers"]).iter().chain(json_items(&pod["initContainers"]))
    {
        facts.extend(container["image"].as_str().map(|image| ("system images", image.to_owned())));
        facts.extend(container_proxy_mode(container));
    }
    facts
}

fn container_proxy_mode(container: &Value) -> Option<Fact> {
    json_items(&container["command"])
        .iter()
        .chain(json_items(&container["args"]))
        .find_map(|arg| parse_proxy_mode_flag(arg.as_str()?))
}

fn parse_proxy_mode_flag(arguments: &str) -> Option<Fact> {
    let mut words = arguments.split([' ', '\n', '"']);
    let mode = words.find_map(|word| word.trim_start_matches('-').strip_prefix("proxy-mode="))?;
    Some((PROXY_MODE, mode.to_owned()))
}

async fn proxy_mode(cluster: &Cluster) -> Option<String> {
    let paths =
        PROXY_CONFIGS.map(|name| format!("/api/v1/namespaces/kube-system/configmaps/{name}"));
    let (first, second) = tokio::join!(get(cluster, &paths[0]), get(cluster, &paths[1]));
    config_map_proxy_mode(&first).or_else(|| config_map_proxy_mode(&second))
}

/// Extracts the top-level `mode` from the KubeProxyConfiguration in a ConfigMap.
fn config_map_proxy_mode(map: &Value) -> Option<String> {
    let mut files = map["data"].as_object()?.values().filter_map(Value::as_str);
    let config = files.find(|text| text.contains("KubeProxyConfiguration"))?;
    let line = config.lines().find_map(|line| line.strip_prefix("mode:")).unwrap_or_default();
    let mut words = line.split('#').next()?.split(|c: char| !c.is_ascii_alphanumeric());
    let mode = words.find(|word| !word.is_empty());
    // A missing `mode:` line means the default mode only in YAML. For a JSON configuration, the mode is unknown.
    (!config.trim_start().starts_with('{')).then(|| mode.unwrap_or("default").to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_mode_of_kube_proxy_itself_counts() {
        for (config, expected) in [
            (
                "kind: KubeProxyConfiguration\nwinkernel:\n  mode: x\nmode: \"ipvs\" # old",
                Some("ipvs"),
            ),
            ("kind: KubeProxyConfiguration\nmode: \"\" # nftables later", Some("default")),
            (r#"{"kind": "KubeProxyConfiguration", "mode": "ipvs"}"#, None),
            ("kind: Config\nmode: x", None),
        ] {
            assert_eq!(
                config_map_proxy_mode(&json!({"data": {"config.conf": config}})).as_deref(),
                expected,
                "{config}"
            );
        }
    }

    #[test]
    fn the_mode_is_found_among_the_arguments_of_k3s() {
        let mode = parse_proxy_mode_flag(
            r#"["server","--kube-proxy-arg","proxy-mode=nftables","--token","x"]"#,
        );
        assert_eq!(mode, Some((PROXY_MODE, "nftables".to_owned())));
    }

    #[test]
    fn only_the_daemon_sets_of_the_system_count() {
        let set = |namespace| {
            let pod = json!({"containers": [{"image": "proxy:1", "command": ["sh", "-c", "proxy --proxy-mode=ipvs"]}]});
            daemon_set_facts(
                &json!({"metadata": {"namespace": namespace}, "spec": {"template": {"spec": pod}}}),
            )
        };
        assert_eq!(
            set("calico-system"),
            [("system images", "proxy:1".to_owned()), (PROXY_MODE, "ipvs".to_owned())]
        );
        assert_eq!(set("daemonsets-4711"), []);
    }
}
