//! Builds the pod of a plugin, with the variables, volumes, and defaults that Sonobuoy gives it.

use std::time::Duration;

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::definition::{PluginDefinition, array_mut};
use super::sidecar::{self, RESULTS_DIR};
use crate::pods::RunNamespace;
use crate::pods::pull_secret::PullSecret;

/// The service account name that Sonobuoy plugins expect.
pub const SERVICE_ACCOUNT_NAME: &str = "sonobuoy-serviceaccount";

/// The mount path of the files from the plugin definition's `config-map` section.
pub const CONFIG_DIR: &str = "/tmp/sonobuoy/config";

/// The environment variable with the Kubernetes release. It is also expanded in image names.
pub const RELEASE_VARIABLE: &str = "SONOBUOY_K8S_VERSION";

/// The port for progress updates.
const PROGRESS_PORT: u16 = 8099;

/// How much longer than its time limit a pod lives, so that a resumed run can still get its results.
const RESUME_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// The taints that every DaemonSet pod tolerates, without the prefix `node.kubernetes.io/`.
const TOLERATED_TAINTS: [&str; 7] = [
    "not-ready",
    "unreachable",
    "disk-pressure",
    "memory-pressure",
    "pid-pressure",
    "unschedulable",
    "network-unavailable",
];

/// The run-specific settings of a plugin.
#[derive(Clone, Debug)]
pub struct PluginRunSettings {
    /// The target that the plugin runs for.
    pub target: String,
    /// The cluster's release, such as `v1.36.2`.
    pub release: String,
    /// An image with busybox.
    pub sidecar_image: String,
    /// How long the plugin may take.
    pub timeout: Duration,
    /// The offset to add to the port for progress updates. Concurrent plugins on the host network need different ports,
    /// so each gets its index among them.
    pub position: u16,
    /// Registry credentials for the plugin's images.
    pub secret: Option<PullSecret>,
}

/// Builds a plugin's manifests for one run on one cluster.
#[derive(Clone, Debug)]
pub(super) struct PluginManifests {
    pub(super) definition: PluginDefinition,
    pub(super) settings: PluginRunSettings,
    pub(super) run_namespace: RunNamespace,
}

/// The `podSpec` of a plugin that has none.
pub fn default_pod_spec(is_daemon_set: bool) -> Value {
    if is_daemon_set {
        return json!({
            "dnsPolicy": "ClusterFirstWithHostNet", "hostIPC": true, "hostPID": true, "hostNetwork": true,
            "serviceAccountName": SERVICE_ACCOUNT_NAME,
            "tolerations": [{"operator": "Exists"}],
            "volumes": [{"name": "root", "hostPath": {"path": "/"}}],
        });
    }
    json!({
        "serviceAccountName": SERVICE_ACCOUNT_NAME,
        "nodeSelector": {"kubernetes.io/os": "linux"},
        "tolerations": [
            {"key": "node-role.kubernetes.io/master", "operator": "Exists", "effect": "NoSchedule"},
            {"key": "CriticalAddonsOnly", "operator": "Exists"},
            {"key": "kubernetes.io/e2e-evict-taint-key", "operator": "Exists"},
        ],
    })
}

impl PluginManifests {
    /// With a `node`, the name of the plugin's pod on that node. With `None`, the name of a Job plugin's single pod,
    /// which is also used for the plugin's other objects.
    pub(super) fn object_name(&self, node: Option<&str>) -> String {
        let plugin = &self.definition.config.plugin_name;
        let parts =
            [&self.run_namespace.run, &self.settings.target, plugin, node.unwrap_or_default()];
        let digest = hex::encode(&Sha256::digest(parts.join("\n"))[..6]);
        format!("{}-{digest}", multibeam_text::truncate_to_bytes(&plugin.replace('.', "-"), 50))
    }

    /// The name of the plugin's ConfigMap. If the run has a namespace of its own, this is the name that Sonobuoy uses.
    /// In a shared namespace, the name is unique to the run.
    pub(super) fn config_map_name(&self) -> String {
        if self.run_namespace.own {
            format!("plugin-{}-cm", self.definition.config.plugin_name)
        } else {
            self.object_name(None)
        }
    }

    pub(super) fn metadata(&self, name: &str) -> Value {
        let mut labels = self.run_namespace.labels();
        labels.insert("sonobuoy-component", "plugin");
        labels.insert("sonobuoy-plugin", &self.definition.config.plugin_name);
        json!({"name": name, "namespace": self.run_namespace.namespace, "labels": labels})
    }

    /// The plugin's own `podSpec`, or else the default for a Job or DaemonSet plugin.
    pub(super) fn pod_spec(&self) -> Value {
        let mut spec = match &self.definition.pod {
            Value::Null => default_pod_spec(self.definition.is_daemon_set()),
            custom => custom.clone(),
        };
        if self.definition.is_daemon_set() {
            let tolerate =
                |key| json!({"key": format!("node.kubernetes.io/{key}"), "operator": "Exists"});
            array_mut(&mut spec, "tolerations").extend(TOLERATED_TAINTS.map(tolerate));
        }
        spec
    }

    /// Builds the manifest of the plugin's pod, including the sidecar that holds its results. The pod is bound to
    /// `node`, if one is given.
    pub(super) fn pod(&self, node: Option<&str>) -> Value {
        let PluginRunSettings {
            release,
            sidecar_image,
            timeout,
            position: port_offset,
            secret,
            ..
        } = &self.settings;
        let mut definition = PluginDefinition { pod: self.pod_spec(), ..self.definition.clone() };
        // Pods on the host network share the node's ports.
        let port = PROGRESS_PORT + if definition.has_host_network() { *port_offset } else { 0 };
        definition.container["image"] =
            json!(definition.image().replace(&format!("${RELEASE_VARIABLE}"), release));
        for (name, value) in [
            ("SONOBUOY", "true"),
            (RELEASE_VARIABLE, release),
            ("SONOBUOY_RESULTS_DIR", RESULTS_DIR),
            ("RESULTS_DIR", RESULTS_DIR),
            ("SONOBUOY_CONFIG_DIR", CONFIG_DIR),
            ("SONOBUOY_PROGRESS_PORT", &port.to_string()),
        ] {
            definition.set_env_var(name, "");
            definition.set_env_var(name, value);
        }
        let PluginDefinition { config, container, pod: mut spec, mut volumes, config_map } =
            definition;
        let (sidecar, work_volume) =
            sidecar::container_and_volume(sidecar_image, port, &spec, &container);
        volumes.extend([json!({"name": "results", "emptyDir": {}}), work_volume]);
        let config_volume = format!("sonobuoy-{}-vol", config.plugin_name);
        // A definition that Sonobuoy has generated already has this volume.
        let is_other = |item: &Value| config_map.is_empty() || item["name"] != config_volume;
        volumes.retain(is_other);
        if !config_map.is_empty() {
            volumes.push(
                json!({"name": config_volume, "configMap": {"name": self.config_map_name()}}),
            );
        }
        array_mut(&mut spec, "volumes").extend(volumes);
        let containers = array_mut(&mut spec, "containers");
        containers.push(container);
        for container in containers.iter_mut() {
            let mounts = array_mut(container, "volumeMounts");
            mounts.retain(is_other);
            match mounts.iter_mut().find(|mount| mount["name"] == "results") {
                Some(mount) => mount["mountPath"] = json!(RESULTS_DIR),
                None => mounts.push(json!({"name": "results", "mountPath": RESULTS_DIR})),
            }
            if !config_map.is_empty() {
                mounts.push(json!({"name": config_volume, "mountPath": CONFIG_DIR}));
            }
        }
        containers.push(sidecar);
        if secret.is_some() {
            array_mut(&mut spec, "imagePullSecrets").push(json!({"name": self.object_name(None)}));
        }
        // A finished plugin must not restart and overwrite its results.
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
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": self.metadata(&self.object_name(node)), "spec": spec})
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Pod;

    use super::*;
    use crate::plugins::definition::array_items;

    fn objects(driver: &str, rest: &str) -> PluginManifests {
        let text = format!("sonobuoy-config: {{driver: {driver}, plugin-name: p}}\n{rest}");
        let settings = PluginRunSettings {
            target: "t".to_owned(),
            release: "v1.36.2".to_owned(),
            sidecar_image: "busybox".to_owned(),
            timeout: Duration::from_secs(60),
            position: 2,
            secret: PullSecret::parse(r#"{"auths": {}}"#),
        };
        PluginManifests {
            definition: PluginDefinition::parse(&text).unwrap(),
            settings,
            run_namespace: RunNamespace::new("r", None),
        }
    }

    fn field_values<'a>(list: &'a Value, key: &str) -> Vec<&'a str> {
        array_items(list).map(|item| item[key].as_str().unwrap()).collect()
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
        assert_eq!(
            field_values(&spec["volumes"], "name"),
            ["root", "results", sidecar::CONTAINER_NAME]
        );
        assert_eq!(field_values(&spec["containers"], "image"), ["i:v1.36.2", "busybox"]);
        assert!(field_values(&spec["containers"][0]["env"], "value").contains(&"8101"));
        assert_ne!(objects.object_name(Some("n")), objects.object_name(Some("m")));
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
            field_values(&spec["volumes"], "name"),
            ["more", "results", sidecar::CONTAINER_NAME, "sonobuoy-p-vol"]
        );
        assert_eq!(
            field_values(&spec["containers"], "name"),
            ["after", "plugin", sidecar::CONTAINER_NAME]
        );
        for container in array_items(&spec["containers"]).take(2) {
            assert_eq!(
                field_values(&container["volumeMounts"], "mountPath"),
                [RESULTS_DIR, CONFIG_DIR]
            );
            assert!(field_values(&container["env"], "value").contains(&"8099"));
        }
        let values = field_values(&spec["containers"][1]["env"], "value");
        assert!(values.ends_with(&["$(RESULTS_DIR)/out"]) && !values.contains(&"/old"));
        assert_eq!(spec["containers"][2]["securityContext"]["runAsUser"], 65532);
    }
}
