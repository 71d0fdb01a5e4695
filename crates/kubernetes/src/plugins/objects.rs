//! Builds the pod of a plugin, with the variables, volumes, and defaults that Sonobuoy gives it.

use std::time::Duration;

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::definition::{Definition, list};
use super::sidecar::{self, RESULTS};
use crate::pods::Site;
use crate::pods::pull_secret::PullSecret;

/// The service account that definitions name.
pub(super) const ACCOUNT: &str = "sonobuoy-serviceaccount";

/// Where containers find the files of `config-map`.
const CONFIG: &str = "/tmp/sonobuoy/config";

/// The variable with the release, which also stands for it in the name of an image.
const RELEASE: &str = "SONOBUOY_K8S_VERSION";

/// The port for progress updates.
const PORT: u16 = 8099;

/// How much longer than its time limit a pod lives, so that a resumed run can still get its results.
const RESUME_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// The taints that the pods of every DaemonSet tolerate, behind `node.kubernetes.io/`.
const TOLERATED: [&str; 7] = [
    "not-ready",
    "unreachable",
    "disk-pressure",
    "memory-pressure",
    "pid-pressure",
    "unschedulable",
    "network-unavailable",
];

/// What a run adds to a definition.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The target that the plugin runs for.
    pub target: String,
    /// The cluster's release, such as `v1.36.2`.
    pub release: String,
    /// An image with busybox.
    pub sidecar_image: String,
    /// How long the plugin may take.
    pub timeout: Duration,
    /// How many earlier plugins run at the same time in the network of their nodes. Each needs a port of its own.
    pub position: u16,
    /// Logins for its images.
    pub secret: Option<PullSecret>,
}

/// A plugin in one run on one cluster.
#[derive(Clone, Debug)]
pub(super) struct Objects {
    pub(super) definition: Definition,
    pub(super) settings: Settings,
    pub(super) site: Site,
}

/// The `podSpec` of a plugin that has none.
#[must_use]
pub fn default_pod_spec(is_daemon_set: bool) -> Value {
    if is_daemon_set {
        return json!({
            "dnsPolicy": "ClusterFirstWithHostNet", "hostIPC": true, "hostPID": true, "hostNetwork": true,
            "serviceAccountName": ACCOUNT,
            "tolerations": [{"operator": "Exists"}],
            "volumes": [{"name": "root", "hostPath": {"path": "/"}}],
        });
    }
    json!({
        "serviceAccountName": ACCOUNT,
        "nodeSelector": {"kubernetes.io/os": "linux"},
        "tolerations": [
            {"key": "node-role.kubernetes.io/master", "operator": "Exists", "effect": "NoSchedule"},
            {"key": "CriticalAddonsOnly", "operator": "Exists"},
            {"key": "kubernetes.io/e2e-evict-taint-key", "operator": "Exists"},
        ],
    })
}

impl Objects {
    /// The name of the plugin's pod on a node. Without a node, the name of a Job's pod and of the plugin's other objects.
    pub(super) fn name(&self, node: Option<&str>) -> String {
        let plugin = &self.definition.config.plugin_name;
        let parts = [&self.site.run, &self.settings.target, plugin, node.unwrap_or_default()];
        let digest = hex::encode(&Sha256::digest(parts.join("\n"))[..6]);
        format!("{}-{digest}", multibeam_text::cut(&plugin.replace('.', "-"), 50))
    }

    /// The name of the plugin's ConfigMap: Sonobuoy's, unless others use the namespace too.
    pub(super) fn config_map_name(&self) -> String {
        if self.site.own {
            format!("plugin-{}-cm", self.definition.config.plugin_name)
        } else {
            self.name(None)
        }
    }

    pub(super) fn metadata(&self, name: &str) -> Value {
        let mut labels = self.site.labels();
        labels.insert("sonobuoy-component", "plugin");
        labels.insert("sonobuoy-plugin", &self.definition.config.plugin_name);
        json!({"name": name, "namespace": self.site.namespace, "labels": labels})
    }

    /// The plugin's own `podSpec`, or else the default of its driver.
    pub(super) fn pod_spec(&self) -> Value {
        let mut spec = match &self.definition.pod {
            Value::Null => default_pod_spec(self.definition.is_daemon_set()),
            own => own.clone(),
        };
        if self.definition.is_daemon_set() {
            let tolerate =
                |key| json!({"key": format!("node.kubernetes.io/{key}"), "operator": "Exists"});
            list(&mut spec, "tolerations").extend(TOLERATED.map(tolerate));
        }
        spec
    }

    /// The plugin's pod, on this node or on any.
    pub(super) fn pod(&self, node: Option<&str>) -> Value {
        let Settings { release, sidecar_image, timeout, position, secret, .. } = &self.settings;
        let mut definition = Definition { pod: self.pod_spec(), ..self.definition.clone() };
        // Pods in the network of a node share its ports.
        let port = PORT + if definition.has_host_network() { *position } else { 0 };
        definition.container["image"] =
            json!(definition.image().replace(&format!("${RELEASE}"), release));
        for (name, value) in [
            ("SONOBUOY", "true"),
            (RELEASE, release),
            ("SONOBUOY_RESULTS_DIR", RESULTS),
            ("RESULTS_DIR", RESULTS),
            ("SONOBUOY_CONFIG_DIR", CONFIG),
            ("SONOBUOY_PROGRESS_PORT", &port.to_string()),
        ] {
            definition.set_variable(name, "");
            definition.set_variable(name, value);
        }
        let Definition { config, container, pod: mut spec, mut volumes, config_map } = definition;
        let (sidecar, work) = sidecar::container(sidecar_image, port, &spec, &container);
        volumes.extend([json!({"name": "results", "emptyDir": {}}), work]);
        let files = format!("sonobuoy-{}-vol", config.plugin_name);
        if !config_map.is_empty() {
            volumes.push(json!({"name": files, "configMap": {"name": self.config_map_name()}}));
        }
        list(&mut spec, "volumes").extend(volumes);
        let containers = list(&mut spec, "containers");
        containers.push(container);
        for container in containers.iter_mut() {
            let mounts = list(container, "volumeMounts");
            match mounts.iter_mut().find(|mount| mount["name"] == "results") {
                Some(mount) => mount["mountPath"] = json!(RESULTS),
                None => mounts.push(json!({"name": "results", "mountPath": RESULTS})),
            }
            mounts.extend(
                (!config_map.is_empty()).then(|| json!({"name": files, "mountPath": CONFIG})),
            );
        }
        containers.push(sidecar);
        if secret.is_some() {
            list(&mut spec, "imagePullSecrets").push(json!({"name": self.name(None)}));
        }
        // A plugin that has ended must not start again, and write over its results.
        if spec["restartPolicy"] != "OnFailure" {
            spec["restartPolicy"] = json!("Never");
        }
        if spec["activeDeadlineSeconds"].is_null() {
            spec["activeDeadlineSeconds"] =
                json!(timeout.saturating_add(RESUME_TIMEOUT).as_secs().min(i32::MAX as u64));
        }
        if let Some(node) = node {
            spec["nodeName"] = json!(node);
        }
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": self.metadata(&self.name(node)), "spec": spec})
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Pod;

    use super::*;
    use crate::plugins::definition::items;

    fn objects(driver: &str, rest: &str) -> Objects {
        let text = format!("sonobuoy-config: {{driver: {driver}, plugin-name: p}}\n{rest}");
        let settings = Settings {
            target: "t".to_owned(),
            release: "v1.36.2".to_owned(),
            sidecar_image: "busybox".to_owned(),
            timeout: Duration::from_secs(60),
            position: 2,
            secret: PullSecret::parse(r#"{"auths": {}}"#),
        };
        Objects {
            definition: Definition::parse(&text).unwrap(),
            settings,
            site: Site::new("r", None),
        }
    }

    fn all<'a>(list: &'a Value, key: &str) -> Vec<&'a str> {
        items(list).map(|item| item[key].as_str().unwrap()).collect()
    }

    #[test]
    fn a_daemon_set_has_its_node_and_sonobuoys_defaults() {
        let objects =
            objects("DaemonSet", "spec: {name: plugin, image: 'i:$SONOBUOY_K8S_VERSION'}");
        let pod = objects.pod(Some("n"));
        let read: Pod = serde_json::from_value(pod.clone()).unwrap();
        assert_eq!(serde_json::to_value(read).unwrap(), pod, "Kubernetes knows every key");
        let spec = &pod["spec"];
        assert_eq!((&spec["nodeName"], &spec["hostPID"]), (&json!("n"), &json!(true)));
        assert_eq!(all(&spec["volumes"], "name"), ["root", "results", sidecar::NAME]);
        assert_eq!(all(&spec["containers"], "image"), ["i:v1.36.2", "busybox"]);
        assert!(all(&spec["containers"][0]["env"], "value").contains(&"8101"));
        assert_ne!(objects.name(Some("n")), objects.name(Some("m")));
    }

    #[test]
    fn a_pod_spec_replaces_the_defaults_and_its_containers_share_the_files() {
        let rest = "podSpec: {containers: [{name: after, image: j}], securityContext: {runAsNonRoot: true}}
config-map: {a.txt: a}
extra-volumes: [{name: more, emptyDir: {}}]
spec:
  name: plugin
  image: i
  env: [{name: OUT, value: $(RESULTS_DIR)/out}, {name: RESULTS_DIR, value: /old}]
  volumeMounts: [{name: results, mountPath: /old}]";
        let spec = &objects("Job", rest).pod(None)["spec"];
        assert!(spec["nodeSelector"].is_null() && spec["serviceAccountName"].is_null());
        assert_eq!(spec["restartPolicy"], "Never");
        assert_eq!(
            all(&spec["volumes"], "name"),
            ["more", "results", sidecar::NAME, "sonobuoy-p-vol"]
        );
        assert_eq!(all(&spec["containers"], "name"), ["after", "plugin", sidecar::NAME]);
        for container in items(&spec["containers"]).take(2) {
            assert_eq!(all(&container["volumeMounts"], "mountPath"), [RESULTS, CONFIG]);
            assert!(all(&container["env"], "value").contains(&"8099"));
        }
        let values = all(&spec["containers"][1]["env"], "value");
        assert!(values.ends_with(&["$(RESULTS_DIR)/out"]) && !values.contains(&"/old"));
        assert_eq!(spec["containers"][2]["securityContext"]["runAsUser"], 65532);
    }
}
