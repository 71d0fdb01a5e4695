//! Reads the status of a pod: whether it runs, what it waits for, or why it has ended.

use k8s_openapi::api::core::v1::{
    ContainerStateTerminated, ContainerStatus, Pod, PodCondition, PodStatus,
};
use kube::ResourceExt as _;
use multibeam_probe::state::{ContainerWaitReason, is_terminal_pod_phase};

use super::objects::{GENERATION_LABEL, WORKER_CONTAINER_NAME, WORKER_LABEL};

/// A worker's pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkerPodSummary {
    /// The pod's name.
    pub name: String,
    /// The worker's number.
    pub worker: u32,
    /// The pod's generation: 1 for the worker's first pod, 2 for its replacement, and so on.
    pub start: u32,
    /// Whether the pod is running, or may still start.
    pub is_alive: bool,
}

impl WorkerPodSummary {
    pub(super) fn from_pod(pod: &Pod) -> Self {
        let number =
            |label| pod.labels().get(label).and_then(|text| text.parse().ok()).unwrap_or(0);
        Self {
            name: pod.name_any(),
            worker: number(WORKER_LABEL),
            start: number(GENERATION_LABEL),
            is_alive: !matches!(worker_pod_state(pod), WorkerPodState::Over(_)),
        }
    }
}

/// The newest pod of a worker.
pub fn newest_pod(pods: &[WorkerPodSummary], worker: u32) -> Option<WorkerPodSummary> {
    pods.iter().filter(|pod| pod.worker == worker).max_by_key(|pod| pod.start).cloned()
}

/// The lifecycle state of a worker's pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkerPodState {
    /// The pod is running. Holds the name of its node.
    Running(String),
    /// The pod may run soon. The text says what it waits for.
    Waiting(String),
    /// The image pull failed and is being retried, which may help with a busy registry. The text gives the reason.
    Unpulled(String),
    /// The pod has ended, or cannot start. The text says why.
    Over(String),
}

/// Determines a worker pod's state from its status.
pub(crate) fn worker_pod_state(pod: &Pod) -> WorkerPodState {
    let empty = PodStatus::default();
    let status = pod.status.as_ref().unwrap_or(&empty);
    if pod.metadata.deletion_timestamp.is_some() {
        return WorkerPodState::Over("it was deleted".to_owned());
    }
    let containers = status.container_statuses.as_deref().unwrap_or_default();
    let container = containers.iter().find(|container| container.name == WORKER_CONTAINER_NAME);
    match status.phase.as_deref() {
        Some(phase) if is_terminal_pod_phase(phase) => {
            return WorkerPodState::Over(termination_reason(status, container));
        }
        Some("Running") => {
            let node = pod.spec.as_ref().and_then(|spec| spec.node_name.clone());
            return WorkerPodState::Running(node.unwrap_or_default());
        }
        _ => {}
    }
    if let Some((reason, message)) = container.and_then(waiting_reason_and_message) {
        let state = match ContainerWaitReason::from_reason(reason) {
            ContainerWaitReason::ImageUnusable
            | ContainerWaitReason::BadConfig
            | ContainerWaitReason::RuntimeFailed => WorkerPodState::Over,
            ContainerWaitReason::PullFailed => WorkerPodState::Unpulled,
            _ => WorkerPodState::Waiting,
        };
        return state(with_details(reason, [message]));
    }
    let why = unscheduled_condition(status).and_then(|condition| condition.message.clone());
    WorkerPodState::Waiting(why.unwrap_or_else(|| "it was just created".to_owned()))
}

/// Why a pod has ended. Evictions and deadlines appear in the pod's status, and all other reasons in the container's.
fn termination_reason(status: &PodStatus, container: Option<&ContainerStatus>) -> String {
    if let Some(reason) = &status.reason {
        return with_details(reason, [status.message.as_deref()]);
    }
    let Some(ended) = container.and_then(terminated_state) else {
        return "it has ended".to_owned();
    };
    let reason = ended.reason.as_deref().filter(|reason| !["Error", "Completed"].contains(reason));
    with_details(&format!("its process exited with status {}", ended.exit_code), [reason])
}

/// The reason and the message of a container that waits.
pub(crate) fn waiting_reason_and_message(
    container: &ContainerStatus,
) -> Option<(&str, Option<&str>)> {
    let waiting = container.state.as_ref()?.waiting.as_ref()?;
    Some((waiting.reason.as_deref().unwrap_or_default(), waiting.message.as_deref()))
}

pub(crate) fn terminated_state(container: &ContainerStatus) -> Option<&ContainerStateTerminated> {
    container.state.as_ref()?.terminated.as_ref()
}

/// The condition in which the scheduler says that it has found no node.
pub(crate) fn unscheduled_condition(status: &PodStatus) -> Option<&PodCondition> {
    let mut conditions = status.conditions.iter().flatten();
    conditions.find(|condition| condition.type_ == "PodScheduled" && condition.status == "False")
}

/// Joins `text` and the details that are present: `text: reason: message`.
pub(crate) fn with_details<const N: usize>(text: &str, details: [Option<&str>; N]) -> String {
    let text = (!text.is_empty()).then_some(text);
    text.into_iter().chain(details.into_iter().flatten()).collect::<Vec<_>>().join(": ")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn state_of(status: Value) -> WorkerPodState {
        let pod =
            json!({"metadata": {}, "spec": {"nodeName": "n", "containers": []}, "status": status});
        worker_pod_state(&serde_json::from_value(pod).unwrap())
    }

    fn waiting(reason: &str) -> Value {
        let state = json!({"waiting": {"reason": reason, "message": "m"}});
        json!({"phase": "Pending", "containerStatuses": [{"name": "worker", "image": "", "imageID": "",
            "ready": false, "restartCount": 0, "state": state}]})
    }

    #[test]
    fn the_state_follows_from_the_pod_status() {
        let text = str::to_owned;
        assert_eq!(state_of(json!({"phase": "Running"})), WorkerPodState::Running(text("n")));
        assert_eq!(state_of(json!({})), WorkerPodState::Waiting(text("it was just created")));
        assert_eq!(
            state_of(waiting("ContainerCreating")),
            WorkerPodState::Waiting(text("ContainerCreating: m"))
        );
        let unpulled = WorkerPodState::Unpulled(text("ImagePullBackOff: m"));
        assert_eq!(state_of(waiting("ImagePullBackOff")), unpulled);
        assert_eq!(
            state_of(waiting("InvalidImageName")),
            WorkerPodState::Over(text("InvalidImageName: m"))
        );
        let no_node = json!([{"type": "PodScheduled", "status": "False", "message": "0/2 nodes"}]);
        let unscheduled = state_of(json!({"phase": "Pending", "conditions": no_node}));
        assert_eq!(unscheduled, WorkerPodState::Waiting(text("0/2 nodes")));
        let evicted =
            state_of(json!({"phase": "Failed", "reason": "Evicted", "message": "low on memory"}));
        assert_eq!(evicted, WorkerPodState::Over(text("Evicted: low on memory")));
    }

    #[test]
    fn an_exited_process_is_reported_with_its_exit_status() {
        let state = json!({"terminated": {"exitCode": 137, "reason": "OOMKilled"}});
        let ended = state_of(
            json!({"phase": "Failed", "containerStatuses": [{"name": "worker", "image": "",
            "imageID": "", "ready": false, "restartCount": 0, "state": state}]}),
        );
        let text = "its process exited with status 137: OOMKilled".to_owned();
        assert_eq!(ended, WorkerPodState::Over(text));
    }
}
