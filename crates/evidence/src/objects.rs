//! What the objects of a failed spec say of themselves. The ids are those of the table of needs.

use multibeam_probe::admission;
use multibeam_probe::needs::{NEEDS, Unmet};
use multibeam_probe::state::Wait;
use multibeam_text::{list, plural};
use serde_json::Value;

use crate::record::Pod;
use crate::snapshot::{Object, Snapshot};
use crate::{SECOND, condition, containers, items, name, text};

/// A healthy cluster has dealt with an object after so many seconds.
pub const SETTLED_SECONDS: i64 = 25;

/// The taint with which specs have their pods evicted.
const EVICTING_TAINT: &str = "kubernetes.io/e2e-evict-taint-key";

/// What the pods of a spec show, also those that it has deleted.
#[must_use]
pub fn unmet_in_pods(snapshot: &Snapshot) -> Vec<Unmet> {
    let mut found = Vec::new();
    for pod in &snapshot.pods {
        let (subject, node) =
            (format!("pod {}", name(&pod.value)), text(&pod.value["spec"]["nodeName"]));
        found.extend(admission::unmet(&subject, &pod.added));
        if let Some((id, said)) = kubelet_complaint(&pod.value) {
            found.push(Unmet {
                nodes: vec![node.to_owned()],
                ..Unmet::new(id, &format!("{subject}: {said}"))
            });
        }
        if let Some((id, said)) = placement_fault(pod, snapshot) {
            found.push(Unmet::new(id, &format!("{subject}: {said}")));
        }
    }
    found
}

/// What the output of a container shows, if its pod has failed or does not get ready.
pub fn unmet_in_output(pod: &Pod, output: &str) -> Option<Unmet> {
    let mut state = pod.state.split(", ").filter(|part| !part.contains("restart"));
    if state.all(|part| ["Running", "Succeeded"].contains(&part)) {
        return None;
    }
    NEEDS.iter().filter(|need| !need.output.is_empty()).find_map(|need| {
        let line = output.lines().find(|line| need.output.finds(line))?;
        let unmet = Unmet::new(&need.id, &format!("pod {} printed: {line}", pod.name));
        Some(Unmet { nodes: vec![pod.node.clone()], ..unmet })
    })
}

/// The id of the need and the proof, if a pod was not placed, kept, or evicted as it should be.
fn placement_fault(pod: &Object, snapshot: &Snapshot) -> Option<(&'static str, String)> {
    let (spec, status) = (&pod.value["spec"], &pod.value["status"]);
    let disruption = condition(&pod.value, "DisruptionTarget");
    if disruption["status"] == "True" {
        return Some(("pods-undisturbed", words(disruption)));
    }
    let reason = text(&status["reason"]);
    if ["NodeAffinity", "NodePorts", "OutOfcpu"].contains(&reason) {
        return Some(("scheduler-filters", words(status)));
    }
    let age = (pod.deleted.unwrap_or(snapshot.at).0 - pod.since.0) / SECOND;
    // A scheduler that tries to preempt names a node, or says why it has found none.
    let said = text(&condition(&pod.value, "PodScheduled")["message"]);
    let has_tried = status["nominatedNodeName"].is_string()
        || said.contains("preemption:") && !said.contains("Policy=Never");
    if spec["priority"].as_i64() > Some(0)
        && said.contains("Insufficient")
        && !has_tried
        && age > SETTLED_SECONDS
    {
        return Some(("preemption", said.to_owned()));
    }
    let toleration =
        items(&spec["tolerations"]).iter().find(|entry| entry["key"] == EVICTING_TAINT)?;
    let seconds = toleration["tolerationSeconds"].as_i64()?;
    let has_acted = snapshot
        .events
        .iter()
        .any(|event| text(&event["message"]).starts_with("Marking for deletion"));
    (age - SETTLED_SECONDS > seconds && !has_acted).then(|| {
        (
            "taint-evictions",
            format!("it tolerates the taint for {seconds} s, and was not evicted in {age} s"),
        )
    })
}

/// The reason and the message of a state or a condition.
fn words(state: &Value) -> String {
    format!("{}: {}", text(&state["reason"]), text(&state["message"]))
}

/// The id of the need and the proof, if the kubelet could not run a pod as it was asked to.
fn kubelet_complaint(pod: &Value) -> Option<(&'static str, String)> {
    if text(&pod["status"]["message"]).starts_with("Pod was rejected") {
        let id = if pod["status"]["reason"] == "OutOfpods" { "node-full" } else { "pods-accepted" };
        return Some((id, words(&pod["status"])));
    }
    for container in containers(pod) {
        let (state, last) = (&container["state"], &container["lastState"]);
        if Wait::from_reason(text(&state["waiting"]["reason"])) == Wait::BadConfig {
            return Some(("containers-configured", words(&state["waiting"])));
        }
        if [state, last].iter().any(|state| state["terminated"]["reason"] == "OOMKilled") {
            return Some((
                "memory",
                format!("the container {} was OOMKilled", text(&container["name"])),
            ));
        }
    }
    let resizes = ["PodResizePending", "PodResizeInProgress"].map(|kind| condition(pod, kind));
    resizes
        .into_iter()
        .find(|resize| resize["reason"].is_string())
        .map(|resize| ("resizes", words(resize)))
}

/// What an object shows that was read just after the failure. `settled` is the time [`SETTLED_SECONDS`] ago in the
/// notation of objects, and `owner` the mark of the suite process.
#[must_use]
pub fn unmet_in(object: &Value, settled: &str, owner: &str) -> Option<Unmet> {
    let (metadata, kind) = (&object["metadata"], text(&object["kind"]));
    let unmet = |id: &str, said: &str| Unmet::new(id, &format!("{kind} {}: {said}", name(object)));
    let is_settled = |time: &Value| time.as_str().is_some_and(|time| time <= settled);
    if is_settled(&metadata["deletionTimestamp"]) {
        let id = if kind == "Namespace" { "namespaces-deleted" } else { "objects-deleted" };
        return Some(unmet(id, &why_it_stays(object)?));
    }
    let managers = items(&metadata["managedFields"]).iter();
    let writers = Vec::from_iter(managers.filter(|entry| entry["subresource"] != "status"));
    if ["LimitRange", "ResourceQuota", "NetworkPolicy"].contains(&kind)
        && !writers.iter().any(|entry| text(&entry["manager"]).ends_with(owner))
    {
        return Some(unmet(
            &format!("foreign-{kind}"),
            &format!("it was made by {}", text(&writers.first()?["manager"])),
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
    let is_due = !writers.is_empty() && writers.iter().all(|entry| is_settled(&entry["time"]));
    (is_unobserved && is_due && metadata["deletionTimestamp"].is_null())
        .then(|| unmet("objects-observed", "its status has not followed its last change"))
}

/// Why a deleted object is still there; `None` if the spec itself holds it with a finalizer.
fn why_it_stays(object: &Value) -> Option<String> {
    let is_of_spec = |words: &str| {
        ["example.com/", "e2e-test/", "test/finalizer"].iter().any(|part| words.contains(part))
    };
    let finalizers = items(&object["metadata"]["finalizers"]).iter().map(text);
    let (own, foreign): (Vec<&str>, Vec<&str>) =
        finalizers.partition(|finalizer| is_of_spec(finalizer));
    if !foreign.is_empty() {
        return Some(format!(
            "it waits for the {} {}",
            plural(foreign.len(), "finalizer", "finalizers"),
            list(&foreign)
        ));
    }
    if object["kind"] != "Namespace" {
        return own.is_empty().then(|| "it is still there after its grace period".to_owned());
    }
    let conditions = items(&object["status"]["conditions"]).iter();
    let said = Vec::from_iter(
        conditions.filter(|entry| entry["status"] == "True").map(|entry| text(&entry["message"])),
    )
    .join("; ");
    if said.is_empty() {
        return Some("no controller has started to empty it".to_owned());
    }
    (!is_of_spec(&said) || said.contains("ailed")).then_some(said)
}
