//! Extracts a Pod's readiness and resource requests, for the `doctor` checks.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, PodCondition, PodSpec};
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
            starting_since: created.filter(|_| is_starting),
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

fn total_request(spec: &PodSpec, resource: &str) -> f64 {
    let per_container = spec.containers.iter().filter_map(|container| {
        let requests = container.resources.as_ref()?.requests.as_ref()?;
        parse_quantity(&requests.get(resource)?.0)
    });
    per_container.sum()
}
