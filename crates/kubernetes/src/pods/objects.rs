//! Builds the manifests for worker pods: the namespace, the service account and its ClusterRoleBinding, and the pods.

pub use crate::client::kubeconfig::account::SERVICE_ACCOUNT_DIR;
use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_model::run::PodSpec;
use serde_json::{Value, json};

pub(crate) use super::labels::MANAGED_BY;
pub use super::labels::RUN_LABEL;
use super::namespace::{namespace_manifest, run_namespace_name};
use crate::pods::pull_secret::{DOCKER_CONFIG_KEY, PullSecret};

/// The service account of the workers.
pub(crate) const WORKER_SERVICE_ACCOUNT: &str = "multibeam-worker";

/// The directory of a worker in its pod.
pub const WORKER_DIR: &str = "/run/multibeam";

/// The mount path of a worker's registry credentials.
const PULL_SECRET_DIR: &str = "/run/multibeam-logins";

/// The port on which a worker listens, on its pod's loopback interface. All workers can use the same port, because pods
/// do not share that interface.
pub const WORKER_PORT: u16 = 7420;

/// The label with the number of a worker, from 1.
pub(crate) const WORKER_LABEL: &str = "multibeam.dev/worker";

/// The label that numbers a worker's successive pods: 1 for the first, 2 for its replacement, and so on.
pub(crate) const GENERATION_LABEL: &str = "multibeam.dev/start";

/// The name of the worker's container. The pod may also have injected sidecars.
pub(super) const WORKER_CONTAINER_NAME: &str = "worker";

/// An unprivileged user and group, as in Multibeam's own image.
const NONROOT_ID: u32 = 65532;

/// How long a pod may exist at most, whatever happens to its run.
const MAX_POD_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// How long a worker's node may be unreachable before the pod is evicted, so that it can be replaced.
const LOST_NODE_TIMEOUT: Duration = Duration::from_secs(120);

/// The time for a worker to exit, in addition to its specs' grace period.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30);

/// Waits up to an hour for the binary to be copied into the pod, and execs it. The `trap` lets a pod that is deleted
/// during the wait exit at once, instead of using up its grace period.
const ENTRYPOINT_SCRIPT: &str = r#"trap 'exit 143' TERM
waited=0
until [ -x /run/multibeam/multibeam ]; do
  sleep 0.2
  waited=$((waited + 1))
  if [ $waited -ge 18000 ]; then
    [ -z "$MULTIBEAM_POD" ] || kubectl delete namespace "${MULTIBEAM_POD%%/*}" --wait=false
    exit 1
  fi
done
exec /run/multibeam/multibeam "$@""#;

/// The namespace that holds one run's pods in a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunNamespace {
    /// The run's id.
    pub run: String,
    /// The namespace.
    pub namespace: String,
    /// Whether the namespace is created for this run and deleted with it. Otherwise an administrator has created it,
    /// with the service account and its permissions.
    pub own: bool,
}

/// A worker and its pod.
#[derive(Clone, Debug)]
pub struct WorkerPod {
    /// The worker's number on its cluster, from 1.
    pub number: u32,
    /// The image, which has the suite and a shell.
    pub image: String,
    /// The architecture of the worker binary, as Kubernetes names it.
    pub architecture: &'static str,
    /// The arguments of the worker binary.
    pub arguments: Vec<String>,
    /// How long running specs may take to clean up when the pod is deleted.
    pub grace: Duration,
    /// The user's pod settings.
    pub settings: PodSpec,
    /// Registry credentials for the worker's image and the specs' images.
    pub secret: Option<PullSecret>,
}

/// The path of [`WorkerPod::secret`] in the pod.
pub fn docker_config_path() -> String {
    format!("{PULL_SECRET_DIR}/{DOCKER_CONFIG_KEY}")
}

impl WorkerPod {
    /// The labels of the nodes that can run the worker.
    pub(super) fn node_labels(&self) -> BTreeMap<String, String> {
        let mut labels = self.settings.node_selector.clone();
        labels.insert("kubernetes.io/os".to_owned(), "linux".to_owned());
        labels.insert("kubernetes.io/arch".to_owned(), self.architecture.to_owned());
        labels
    }
}

impl RunNamespace {
    /// Uses the `existing` namespace, or else a new one named after the run.
    pub fn new(run: &str, existing: Option<&str>) -> Self {
        let namespace = existing.map_or_else(|| run_namespace_name(run), str::to_owned);
        Self { run: run.to_owned(), namespace, own: existing.is_none() }
    }

    /// The name of a pod of worker `number`. `generation` is 1 for its first pod. A replacement gets a different name,
    /// because the old pod may still be terminating.
    pub(crate) fn pod_name(&self, number: u32, generation: u32) -> String {
        let run = if self.own { String::new() } else { format!("-{}", self.run) };
        let restart_suffix = if generation > 1 { format!("-{generation}") } else { String::new() };
        format!("worker{run}-{number}{restart_suffix}").to_lowercase()
    }

    pub(crate) fn labels(&self) -> BTreeMap<&str, &str> {
        BTreeMap::from([MANAGED_BY, (RUN_LABEL, &self.run)])
    }

    /// The manifest of the namespace.
    pub fn manifest(&self) -> Value {
        namespace_manifest(&self.namespace, &self.labels())
    }

    /// The manifest of the workers' service account.
    pub fn account(&self) -> Value {
        json!({
            "apiVersion": "v1",
            "kind": "ServiceAccount",
            "metadata": {
                "name": WORKER_SERVICE_ACCOUNT,
                "namespace": self.namespace,
                "labels": self.labels(),
            },
        })
    }

    /// Binds the service account to cluster-admin, which the conformance suite needs. The namespace with this UID owns
    /// the binding, so Kubernetes deletes them together.
    pub fn binding(&self, namespace_uid: &str) -> Value {
        json!({
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "ClusterRoleBinding",
            "metadata": {
                "name": self.namespace,
                "labels": self.labels(),
                "ownerReferences": [{
                    "apiVersion": "v1",
                    "kind": "Namespace",
                    "name": self.namespace,
                    "uid": namespace_uid,
                }],
            },
            "roleRef": {
                "apiGroup": "rbac.authorization.k8s.io",
                "kind": "ClusterRole",
                "name": "cluster-admin",
            },
            "subjects": [
                {"kind": "ServiceAccount", "name": WORKER_SERVICE_ACCOUNT, "namespace": self.namespace},
            ],
        })
    }

    /// A pod's image pull Secret. It has the pod's name and is owned by it, so Kubernetes deletes them together.
    pub(super) fn secret_manifest(&self, secret: &PullSecret, pod: &str, uid: &str) -> Value {
        let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": pod, "uid": uid});
        secret.manifest(&json!({"name": pod, "labels": self.labels(), "ownerReferences": [owner]}))
    }

    /// Builds a worker's pod, for any node except `avoided`. It meets the `restricted` Pod Security level.
    pub fn pod(&self, worker: &WorkerPod, generation: u32, avoided: &[String]) -> Value {
        let WorkerPod { number, image, arguments, grace, settings, .. } = worker;
        let number = number.to_string();
        let generation_text = generation.to_string();
        let mut labels = self.labels();
        labels.extend([(WORKER_LABEL, &*number), (GENERATION_LABEL, &*generation_text)]);
        let mut secrets: Vec<Value> =
            settings.pull_secrets.iter().map(|name| json!({"name": name})).collect();
        let mut mounts = vec![
            json!({"name": "work", "mountPath": WORKER_DIR}),
            json!({"name": "tmp", "mountPath": "/tmp"}),
        ];
        let mut volumes =
            ["work", "tmp"].map(|name| json!({"name": name, "emptyDir": {}})).to_vec();
        let name = self.pod_name(worker.number, generation);
        if worker.secret.is_some() {
            secrets.push(json!({"name": name}));
            mounts.push(json!({"name": "logins", "mountPath": PULL_SECRET_DIR}));
            volumes.push(json!({"name": "logins", "secret": {"secretName": name}}));
        }
        let mut environment = vec![json!({"name": "HOME", "value": WORKER_DIR})];
        if self.own {
            // The worker needs its pod's name and namespace in order to delete the namespace if `multibeam run`
            // disconnects for good.
            let full_name = format!("{}/{name}", self.namespace);
            environment.push(json!({"name": "MULTIBEAM_POD", "value": full_name}));
        }
        json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {
                "name": name,
                "namespace": self.namespace,
                "labels": labels,
                // Autoscalers must not remove its node.
                "annotations": {
                    "cluster-autoscaler.kubernetes.io/safe-to-evict": "false",
                    "karpenter.sh/do-not-disrupt": "true",
                },
            },
            "spec": {
                "restartPolicy": "Never",
                "activeDeadlineSeconds": MAX_POD_LIFETIME.as_secs(),
                "terminationGracePeriodSeconds": (*grace + SHUTDOWN_TIMEOUT).as_secs(),
                "serviceAccountName": WORKER_SERVICE_ACCOUNT,
                "enableServiceLinks": false,
                // The cluster's own DNS may be down while the suite tests it.
                "dnsPolicy": "Default",
                "nodeSelector": worker.node_labels(),
                "affinity": affinity(avoided),
                // Specs taint nodes, which evicts pods without a toleration. Only an unreachable node should evict a
                // worker.
                "tolerations": [
                    {"key": "node.kubernetes.io/unreachable", "operator": "Exists",
                     "effect": "NoExecute", "tolerationSeconds": LOST_NODE_TIMEOUT.as_secs()},
                    {"operator": "Exists"},
                ],
                "topologySpreadConstraints": [{
                    "maxSkew": 1,
                    "topologyKey": "kubernetes.io/hostname",
                    "whenUnsatisfiable": "ScheduleAnyway",
                    "labelSelector": {"matchLabels": self.labels()},
                }],
                "imagePullSecrets": secrets,
                "securityContext": {
                    "runAsNonRoot": true,
                    "runAsUser": NONROOT_ID,
                    "runAsGroup": NONROOT_ID,
                    "fsGroup": NONROOT_ID,
                    "seccompProfile": {"type": "RuntimeDefault"},
                },
                "containers": [{
                    "name": WORKER_CONTAINER_NAME,
                    "image": image,
                    "command": ["/bin/sh", "-c", ENTRYPOINT_SCRIPT, "multibeam"],
                    "args": arguments,
                    "workingDir": WORKER_DIR,
                    "env": environment,
                    "resources": {
                        "requests": {"cpu": settings.cpu, "memory": settings.memory},
                    },
                    "securityContext": {
                        "allowPrivilegeEscalation": false,
                        "readOnlyRootFilesystem": true,
                        "capabilities": {"drop": ["ALL"]},
                    },
                    "volumeMounts": mounts,
                }],
                "volumes": volumes,
            },
        })
    }
}

/// Builds a node affinity that excludes the `avoided` nodes. Each node needs its own `matchFields` entry, because an
/// entry accepts only one value.
fn affinity(avoided: &[String]) -> Value {
    if avoided.is_empty() {
        return json!({});
    }
    let exclude =
        |name: &String| json!({"key": "metadata.name", "operator": "NotIn", "values": [name]});
    let fields: Vec<Value> = avoided.iter().map(exclude).collect();
    let terms = json!([{"matchFields": fields}]);
    json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}})
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Pod;

    use super::*;

    fn worker() -> WorkerPod {
        WorkerPod {
            number: 2,
            image: "mirror/conformance:v1.36.2".to_owned(),
            architecture: "arm64",
            arguments: vec!["worker".to_owned()],
            grace: Duration::from_secs(30),
            secret: PullSecret::parse(r#"{"auths": {}}"#),
            settings: PodSpec {
                node_selector: BTreeMap::from([
                    ("pool".to_owned(), "tests".to_owned()),
                    ("kubernetes.io/os".to_owned(), "windows".to_owned()),
                ]),
                ..PodSpec::default()
            },
        }
    }

    #[test]
    fn names_tell_runs_and_starts_apart() {
        let own = RunNamespace::new("20261224-172144-AB12", None);
        assert_eq!(own.namespace, "multibeam-20261224-172144-ab12");
        assert_eq!(
            (own.pod_name(1, 1), own.pod_name(1, 2)),
            ("worker-1".into(), "worker-1-2".into())
        );
        let shared = RunNamespace::new("r", Some("tests"));
        assert_eq!((shared.namespace.as_str(), shared.own), ("tests", false));
        assert_eq!(shared.pod_name(3, 1), "worker-r-3");
    }

    /// Kubernetes would silently ignore unknown keys.
    #[test]
    fn the_pod_manifest_has_only_known_fields() {
        let manifest = RunNamespace::new("r", None).pod(&worker(), 1, &["lost".to_owned()]);
        let parsed: Pod = serde_json::from_value(manifest.clone()).unwrap();
        assert_eq!(serde_json::to_value(parsed).unwrap(), manifest);
    }

    #[test]
    fn an_administrator_creates_the_same_objects() {
        let run_namespace = RunNamespace::new("r", Some("multibeam-workers"));
        let parts = |object: &Value| {
            let mut object = object.clone();
            let metadata = object["metadata"].as_object_mut().unwrap();
            metadata.retain(|key, _| ["name", "namespace"].contains(&key.as_str()));
            object
        };
        let generated =
            [run_namespace.manifest(), run_namespace.account(), run_namespace.binding("")]
                .map(|object| parts(&object));
        let texts = super::super::ADMIN_SETUP_MANIFESTS.split("\n---\n");
        let prepared = texts.map(|text| parts(&serde_saphyr::from_str::<Value>(text).unwrap()));
        assert_eq!(prepared.collect::<Vec<_>>(), generated);
    }

    #[test]
    fn a_pod_fits_the_level_restricted_and_every_linux_node() {
        let pod = RunNamespace::new("r", None).pod(&worker(), 1, &[]);
        let spec = &pod["spec"];
        let tolerations = spec["tolerations"].as_array().unwrap();
        assert_eq!(tolerations.last(), Some(&json!({"operator": "Exists"})));
        assert_eq!(spec["securityContext"]["runAsNonRoot"], true);
        assert_eq!(spec["securityContext"]["seccompProfile"]["type"], "RuntimeDefault");
        let container = &spec["containers"][0]["securityContext"];
        assert_eq!(container["allowPrivilegeEscalation"], false);
        assert_eq!(container["capabilities"], json!({"drop": ["ALL"]}));
        let nodes =
            json!({"kubernetes.io/os": "linux", "kubernetes.io/arch": "arm64", "pool": "tests"});
        assert_eq!(spec["nodeSelector"], nodes);
    }
}
