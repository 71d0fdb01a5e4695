//! Manifests of the pods, Services, and workloads that the probe uses to test a cluster's network and controllers.

use multibeam_probe::{ProbePodRole, Service};
use serde_json::{Value, json};

use super::ProbeSettings;
use crate::pods::namespace::ScratchNamespace;

/// The pods' service account. The probe cannot rely on `default`, which is missing if the ServiceAccount controller is
/// not running.
pub(super) const SERVICE_ACCOUNT_NAME: &str = "probe";

/// The only container of each pod.
pub(super) const CONTAINER_NAME: &str = "agnhost";

/// The name of the pod that tests the scheduler, and of the workloads that test controllers.
pub(super) const IDLE_OBJECT_NAME: &str = "idle";

/// The label with which each node's Service selects the probe pods on that node.
const SERVICE_LABEL: &str = "multibeam.dev/service";

/// Describes how to check that a controller is running.
pub(super) struct ControllerCheck {
    /// The resource that the controller manages, for messages.
    pub(super) resource: &'static str,
    /// The object to watch for the controller's work, as `[API version, plural resource name, object name]`.
    pub(super) object: [&'static str; 3],
    /// A JSON pointer to a field that the controller sets. Empty if the controller creates the whole object.
    pub(super) expected_field: &'static str,
}

const OBSERVED_GENERATION: &str = "/status/observedGeneration";

pub(super) const CONTROLLER_CHECKS: [ControllerCheck; 6] = [
    ControllerCheck {
        resource: "ServiceAccounts",
        object: ["v1", "serviceaccounts", "default"],
        expected_field: "",
    },
    ControllerCheck {
        resource: "kube-root-ca.crt",
        object: ["v1", "configmaps", "kube-root-ca.crt"],
        expected_field: "",
    },
    ControllerCheck {
        resource: "Deployments",
        object: ["apps/v1", "deployments", IDLE_OBJECT_NAME],
        expected_field: OBSERVED_GENERATION,
    },
    ControllerCheck {
        resource: "StatefulSets",
        object: ["apps/v1", "statefulsets", IDLE_OBJECT_NAME],
        expected_field: OBSERVED_GENERATION,
    },
    ControllerCheck {
        resource: "DaemonSets",
        object: ["apps/v1", "daemonsets", IDLE_OBJECT_NAME],
        expected_field: OBSERVED_GENERATION,
    },
    ControllerCheck {
        resource: "Jobs",
        object: ["batch/v1", "jobs", IDLE_OBJECT_NAME],
        expected_field: "/status/conditions/0",
    },
];

/// A pod that answers every request with its name.
pub(super) fn echo_pod(
    scratch: &ScratchNamespace,
    settings: &ProbeSettings,
    index: usize,
    node: &str,
    role: ProbePodRole,
) -> Value {
    let name = role.name();
    let port = role.port();
    let container = json!({
        "name": CONTAINER_NAME,
        "image": settings.image,
        // `--http-override` disables netexec's other endpoints, which would run commands for any client.
        "args": ["netexec", "--http-override=/hostname", format!("--http-port={port}"), format!("--udp-port={port}")],
        "ports": [
            {"name": name, "containerPort": port},
            {"name": format!("{name}-udp"), "containerPort": port, "protocol": "UDP"}],
        "readinessProbe": {"httpGet": {"port": port}, "periodSeconds": 1, "timeoutSeconds": 3}});
    let mut pod = scratch.pod_manifest(&role.pod(index), Some(node), container, settings.deadline);
    pod["metadata"]["labels"][SERVICE_LABEL] = Service::name(index).into();
    pod["spec"]["serviceAccountName"] = SERVICE_ACCOUNT_NAME.into();
    pod
}

/// A pod without `nodeName`, which tests the scheduler.
pub(super) fn idle_pod(scratch: &ScratchNamespace, settings: &ProbeSettings) -> Value {
    let container = json!({"name": CONTAINER_NAME, "image": settings.image, "args": ["pause"]});
    let mut pod = scratch.pod_manifest(IDLE_OBJECT_NAME, None, container, settings.deadline);
    pod["spec"]["serviceAccountName"] = SERVICE_ACCOUNT_NAME.into();
    pod
}

/// Lets the scheduler put a pod only on this node.
pub(super) fn pin_to_node(pod: &mut Value, node: &str) {
    let term =
        json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]});
    pod["spec"]["affinity"] = json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}});
}

/// The Service for a node's probe pods. Its target ports are named, so each routes to exactly one pod.
pub(super) fn service(scratch: &ScratchNamespace, index: usize) -> Value {
    let port = |name: &str, role: ProbePodRole, protocol| json!({"name": name, "port": role.port(), "targetPort": name, "protocol": protocol});
    let name = Service::name(index);
    json!({"metadata": scratch.object_metadata(&name), "spec": {
        "type": "NodePort",
        "ipFamilyPolicy": "PreferDualStack",
        // Route to unready pods too. Readiness is checked separately, and must not affect the Service checks.
        "publishNotReadyAddresses": true,
        "selector": {SERVICE_LABEL: name},
        "ports": [
            port("server", ProbePodRole::Server, "TCP"),
            port("server-udp", ProbePodRole::Server, "UDP"),
            port("client", ProbePodRole::Client, "TCP")]}})
}

/// A workload that creates no pods.
pub(super) fn idle_workload(
    scratch: &ScratchNamespace,
    settings: &ProbeSettings,
    plural: &str,
) -> Value {
    let labels = json!({"multibeam.dev/workload": plural});
    let mut pod = idle_pod(scratch, settings)["spec"].take();
    pod["activeDeadlineSeconds"] = Value::Null;
    pod["restartPolicy"] = if plural == "jobs" { "Never" } else { "Always" }.into();
    // No node has this label.
    pod["nodeSelector"] = labels.clone();
    let mut spec = match plural {
        "jobs" => json!({"suspend": true}),
        "daemonsets" => json!({"selector": {"matchLabels": labels}}),
        _ => json!({"selector": {"matchLabels": labels}, "replicas": 0}),
    };
    spec["template"] = json!({"metadata": {"labels": labels}, "spec": pod});
    json!({"metadata": scratch.object_metadata(IDLE_OBJECT_NAME), "spec": spec})
}
