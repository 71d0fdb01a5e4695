//! Infers unmet cluster requirements from the status of a failed spec's Kubernetes objects. Ids such as `preemption`
//! refer to [`NEEDS`], the table of cluster features that specs require.

use multibeam_probe::admission;
use multibeam_probe::needs::{NEEDS, UnmetNeed};
use multibeam_probe::state::ContainerWaitReason;
use multibeam_text::{join_with_and, plural};
use serde_json::Value;

use crate::record::Pod;
use crate::snapshot::{Snapshot, WatchedObject};
use crate::{NANOS_PER_SECOND, container_statuses, json_items, json_str, name, status_condition};

/// A healthy cluster has reconciled an object within this many seconds.
pub const MAX_RECONCILE_SECONDS: i64 = 25;

/// The taint that specs put on a node in order to test taint-based eviction.
const EVICTING_TAINT: &str = "kubernetes.io/e2e-evict-taint-key";

/// The unmet requirements that a spec's pods show, including deleted pods.
pub fn unmet_requirements_in_pods(snapshot: &Snapshot) -> Vec<UnmetNeed> {
    let mut problems = Vec::new();
    for pod in &snapshot.pods {
        let subject = format!("pod {}", name(&pod.value));
        let node = json_str(&pod.value["spec"]["nodeName"]);
        problems.extend(admission::unmet_needs(&subject, &pod.admission_changes));
        if let Some((id, message)) = kubelet_complaint(&pod.value) {
            problems.push(UnmetNeed {
                nodes: vec![node.to_owned()],
                ..UnmetNeed::new(id, &format!("{subject}: {message}"))
            });
        }
        if let Some((id, message)) = placement_fault(pod, snapshot) {
            problems.push(UnmetNeed::new(id, &format!("{subject}: {message}")));
        }
    }
    problems
}

/// The unmet requirement that a container's output shows, if its pod has failed or does not become ready.
pub fn unmet_requirement_in_output(pod: &Pod, output: &str) -> Option<UnmetNeed> {
    if !pod.is_failing() {
        return None;
    }
    NEEDS.iter().filter(|requirement| !requirement.log_pattern.is_empty()).find_map(|requirement| {
        let line = output.lines().find(|line| requirement.log_pattern.is_match(line))?;
        let unmet = UnmetNeed::new(&requirement.id, &format!("pod {} printed: {line}", pod.name));
        Some(UnmetNeed { nodes: vec![pod.node.clone()], ..unmet })
    })
}

/// Detects a pod that was disrupted, put on an unsuitable node, denied preemption, or not evicted by a taint. Returns
/// the id of the unmet requirement, and a message as evidence.
fn placement_fault(pod: &WatchedObject, snapshot: &Snapshot) -> Option<(&'static str, String)> {
    let spec = &pod.value["spec"];
    let status = &pod.value["status"];
    let disruption = status_condition(&pod.value, "DisruptionTarget");
    if disruption["status"] == "True" {
        return Some(("pods-undisturbed", reason_and_message(disruption)));
    }
    let reason = json_str(&status["reason"]);
    if ["NodeAffinity", "NodePorts", "OutOfcpu"].contains(&reason) {
        return Some(("scheduler-filters", reason_and_message(status)));
    }
    let age = (pod.deleted_at.unwrap_or(snapshot.at).0 - pod.first_seen.0) / NANOS_PER_SECOND;
    // A scheduler that has tried preemption either nominates a node, or explains in the condition's message why it
    // found none.
    let message = json_str(&status_condition(&pod.value, "PodScheduled")["message"]);
    let tried_preemption = status["nominatedNodeName"].is_string()
        || message.contains("preemption:") && !message.contains("Policy=Never");
    if spec["priority"].as_i64() > Some(0)
        && message.contains("Insufficient")
        && !tried_preemption
        && age > MAX_RECONCILE_SECONDS
    {
        return Some(("preemption", message.to_owned()));
    }
    let toleration =
        json_items(&spec["tolerations"]).iter().find(|entry| entry["key"] == EVICTING_TAINT)?;
    let seconds = toleration["tolerationSeconds"].as_i64()?;
    let eviction_started = snapshot
        .events
        .iter()
        .any(|event| json_str(&event["message"]).starts_with("Marking for deletion"));
    (age - MAX_RECONCILE_SECONDS > seconds && !eviction_started).then(|| {
        (
            "taint-evictions",
            format!("it tolerates the taint for {seconds} s, and was not evicted in {age} s"),
        )
    })
}

/// The reason and the message of a state or a condition.
fn reason_and_message(state: &Value) -> String {
    format!("{}: {}", json_str(&state["reason"]), json_str(&state["message"]))
}

/// The requirement id and the proof, if the kubelet could not run a pod as specified.
fn kubelet_complaint(pod: &Value) -> Option<(&'static str, String)> {
    if json_str(&pod["status"]["message"]).starts_with("Pod was rejected") {
        let id = if pod["status"]["reason"] == "OutOfpods" { "node-full" } else { "pods-accepted" };
        return Some((id, reason_and_message(&pod["status"])));
    }
    for container in container_statuses(pod) {
        let state = &container["state"];
        let last = &container["lastState"];
        if ContainerWaitReason::from_reason(json_str(&state["waiting"]["reason"]))
            == ContainerWaitReason::BadConfig
        {
            return Some(("containers-configured", reason_and_message(&state["waiting"])));
        }
        if [state, last].iter().any(|state| state["terminated"]["reason"] == "OOMKilled") {
            return Some((
                "memory",
                format!("the container {} was OOMKilled", json_str(&container["name"])),
            ));
        }
    }
    let resizes =
        ["PodResizePending", "PodResizeInProgress"].map(|kind| status_condition(pod, kind));
    resizes
        .into_iter()
        .find(|resize| resize["reason"].is_string())
        .map(|resize| ("resizes", reason_and_message(resize)))
}

/// The unmet requirement shown by an object that was read just after the failure. `reconcile_cutoff` is the RFC 3339
/// time [`MAX_RECONCILE_SECONDS`] ago. Objects that the suite process wrote are recognized by a field manager that ends
/// with `manager_suffix`.
pub fn unmet_requirement_in_object(
    object: &Value,
    reconcile_cutoff: &str,
    manager_suffix: &str,
) -> Option<UnmetNeed> {
    let metadata = &object["metadata"];
    let kind = json_str(&object["kind"]);
    let unmet = |id: &str, message: &str| {
        UnmetNeed::new(id, &format!("{kind} {}: {message}", name(object)))
    };
    let is_before_cutoff =
        |time: &Value| time.as_str().is_some_and(|time| time <= reconcile_cutoff);
    if is_before_cutoff(&metadata["deletionTimestamp"]) {
        let id = if kind == "Namespace" { "namespaces-deleted" } else { "objects-deleted" };
        return Some(unmet(id, &deletion_blocker(object)?));
    }
    let managers = json_items(&metadata["managedFields"]).iter();
    let writers: Vec<_> = managers.filter(|entry| entry["subresource"] != "status").collect();
    if ["LimitRange", "ResourceQuota", "NetworkPolicy"].contains(&kind)
        && !writers.iter().any(|entry| json_str(&entry["manager"]).ends_with(manager_suffix))
    {
        return Some(unmet(
            &format!("foreign-{kind}"),
            &format!("it was made by {}", json_str(&writers.first()?["manager"])),
        ));
    }
    let status = &object["status"];
    let is_unobserved = match kind {
        "Deployment"
        | "ReplicaSet"
        | "ReplicationController"
        | "StatefulSet"
        | "DaemonSet"
        | "PodDisruptionBudget" => {
            status["observedGeneration"].as_u64() < metadata["generation"].as_u64()
        }
        "Job" | "ResourceQuota" => {
            status.as_object().is_none_or(serde_json::Map::is_empty)
                && object["spec"]["managedBy"].is_null()
        }
        _ => false,
    };
    let had_time_to_reconcile =
        !writers.is_empty() && writers.iter().all(|entry| is_before_cutoff(&entry["time"]));
    (is_unobserved && had_time_to_reconcile && metadata["deletionTimestamp"].is_null())
        .then(|| unmet("objects-observed", "its status has not followed its last change"))
}

/// Why a deleted object still exists. `None` if the only reason is a finalizer that the spec itself has set, unless a
/// namespace's conditions also say "failed" or "Failed".
fn deletion_blocker(object: &Value) -> Option<String> {
    let mentions_test_finalizer = |value: &str| {
        ["example.com/", "e2e-test/", "test/finalizer"].iter().any(|part| value.contains(part))
    };
    let finalizers = json_items(&object["metadata"]["finalizers"]).iter().map(json_str);
    let (from_spec, foreign): (Vec<&str>, Vec<&str>) =
        finalizers.partition(|finalizer| mentions_test_finalizer(finalizer));
    if !foreign.is_empty() {
        return Some(format!(
            "it waits for the {} {}",
            plural(foreign.len(), "finalizer", "finalizers"),
            join_with_and(&foreign)
        ));
    }
    if object["kind"] != "Namespace" {
        return from_spec.is_empty().then(|| "it is still there after its grace period".to_owned());
    }
    let conditions = json_items(&object["status"]["conditions"]).iter();
    let message = conditions
        .filter(|entry| entry["status"] == "True")
        .map(|entry| json_str(&entry["message"]))
        .collect::<Vec<_>>()
        .join("; ");
    if message.is_empty() {
        return Some("no controller has started to empty it".to_owned());
    }
    (!mentions_test_finalizer(&message) || message.contains("ailed")).then_some(message)
}
