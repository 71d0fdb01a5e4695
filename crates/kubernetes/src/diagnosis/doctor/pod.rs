//! Extracts a Pod's readiness and resource requests, for the `doctor` checks.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, PodCondition, PodSpec, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use multibeam_probe::state::ContainerWaitReason;

use super::quantity::parse_quantity;
use crate::pods::state::waiting_reason_and_message;

/// The properties of a pod that the checks need.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct PodView {
    pub(super) namespace: String,
    pub(super) name: String,
    /// The node that it was assigned to.
    pub(super) node: Option<String>,
    /// Such as `Running`.
    pub(super) phase: String,
    pub(super) ready: bool,
    /// When the pod's readiness last changed, or else when it was created.
    pub(super) changed_at: Option<Timestamp>,
    /// When the pod was created, if it is not ready yet and none of its containers is failing.
    pub(super) starting_since: Option<Timestamp>,
    /// Whether a controller owns the pod, and so replaces it when it fails.
    pub(super) has_controller: bool,
    /// Why it was not assigned to a node, if the scheduler has said so.
    pub(super) unscheduled_reason: Option<String>,
    pub(super) requested_cpus: f64,
    /// In bytes.
    pub(super) requested_memory: f64,
}

impl PodView {
    pub(super) fn new(pod: Pod) -> Self {
        let metadata = pod.metadata;
        let spec = pod.spec.unwrap_or_default();
        let status = pod.status.unwrap_or_default();
        let conditions = status.conditions.unwrap_or_default();
        let find = |kind: &str| conditions.iter().find(|condition| condition.type_ == kind);
        let changed = |condition: &PodCondition| Some(condition.last_transition_time.as_ref()?.0);
        let unscheduled = find("PodScheduled").filter(|condition| condition.status == "False");
        let owners = metadata.owner_references.unwrap_or_default();
        let ready = find("Ready").is_some_and(|condition| condition.status == "True");
        let containers = status.init_container_statuses.iter().chain(&status.container_statuses);
        let mut waits = containers.flatten().filter_map(waiting_reason_and_message);
        let is_unready =
            status.phase.as_deref() == Some("Pending") || !ready && find("Ready").is_some();
        let is_starting = is_unready
            && waits.all(|(reason, _)| {
                ContainerWaitReason::from_reason(reason) == ContainerWaitReason::Starting
            });
        let created = metadata.creation_timestamp.as_ref().map(|time| time.0);
        Self {
            ready,
            starting_since: if is_starting { created } else { None },
            changed_at: find("Ready").and_then(changed).or(created),
            unscheduled_reason: unscheduled.and_then(|condition| condition.message.clone()),
            has_controller: owners.iter().any(|owner| owner.controller == Some(true)),
            requested_cpus: total_request(&spec, "cpu"),
            requested_memory: total_request(&spec, "memory"),
            node: spec.node_name.filter(|name| !name.is_empty()),
            phase: status.phase.unwrap_or_default(),
            namespace: metadata.namespace.unwrap_or_default(),
            name: metadata.name.unwrap_or_default(),
        }
    }

    /// Whether the pod has ended, so that it needs no resources any more.
    pub(super) fn is_terminated(&self) -> bool {
        multibeam_probe::state::is_terminal_pod_phase(&self.phase)
    }

    /// The pod's name as `NAMESPACE/NAME`.
    pub(super) fn full_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }
}

/// What the scheduler reserves for a pod.
fn total_request(spec: &PodSpec, resource: &str) -> f64 {
    let amount =
        |amounts: Option<&BTreeMap<String, Quantity>>| parse_quantity(&amounts?.get(resource)?.0);
    let request =
        |resources: &Option<ResourceRequirements>| amount(resources.as_ref()?.requests.as_ref());
    // Each init container runs beside the sidecars that have started before it.
    let mut sidecars = 0.0;
    let mut peak_of_start = 0.0_f64;
    for container in spec.init_containers.iter().flatten() {
        let own = request(&container.resources).unwrap_or_default();
        peak_of_start = peak_of_start.max(sidecars + own);
        if container.restart_policy.as_deref() == Some("Always") {
            sidecars += own;
        }
    }
    let containers: f64 =
        spec.containers.iter().filter_map(|container| request(&container.resources)).sum();
    request(&spec.resources).unwrap_or(peak_of_start.max(sidecars + containers))
        + amount(spec.overhead.as_ref()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn requests_are_counted_as_the_scheduler_counts_them() {
        let asks = |cpus: &str| json!({"name": "c", "resources": {"requests": {"cpu": cpus}}});
        let mut sidecar = asks("2");
        sidecar["restartPolicy"] = json!("Always");
        for (mut spec, expected) in [
            (json!({}), 1.0),
            (json!({"resources": {"requests": {"cpu": "3"}}}), 3.0),
            (json!({"resources": {"requests": {"memory": "3"}}}), 1.0),
            (json!({"initContainers": [asks("4")]}), 4.0),
            (json!({"initContainers": [sidecar]}), 3.0),
            (json!({"initContainers": [sidecar, asks("4")]}), 6.0),
            (json!({"initContainers": [asks("4"), sidecar]}), 4.0),
            (json!({"overhead": {"cpu": "500m"}, "resources": {"requests": {"cpu": "3"}}}), 3.5),
        ] {
            spec["containers"] = json!([asks("1")]);
            let pod = crate::client::json::from_value(&json!({"spec": spec})).unwrap();
            assert_eq!(
                PodView::new(pod).requested_cpus.to_bits(),
                f64::to_bits(expected),
                "{spec}"
            );
        }
    }
}
