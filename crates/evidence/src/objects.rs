//! What the objects of a failed spec say of themselves. The ids are those of the table of needs.

use multibeam_probe::admission;
use multibeam_probe::needs::Unmet;
use multibeam_probe::state::Wait;
use multibeam_text::{list, plural};
use serde_json::Value;

use crate::snapshot::Snapshot;
use crate::{condition, containers, items, name, text};

/// A healthy cluster has dealt with an object after so many seconds.
pub const SETTLED_SECONDS: i64 = 25;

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
    }
    found
}

fn kubelet_complaint(pod: &Value) -> Option<(&'static str, String)> {
    let words = |state: &Value| format!("{}: {}", text(&state["reason"]), text(&state["message"]));
    if text(&pod["status"]["message"]).starts_with("Pod was rejected") {
        return Some(("pods-accepted", words(&pod["status"])));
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
        return Some("no controller has begun to empty it".to_owned());
    }
    (!is_of_spec(&said) || said.contains("ailed")).then_some(said)
}
