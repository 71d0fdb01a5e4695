//! Helpers that interpret the JSON status of a pod, for code that waits for a pod or explains its state.

use serde_json::Value;

/// The reason of the event for each new attempt to replace a broken sandbox. If the runtime cannot delete that sandbox,
/// only this event repeats, and the original failure is reported once.
pub const SANDBOX_RETRY_REASON: &str = "SandboxChanged";

/// Why a container waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContainerWaitReason {
    /// The kubelet is still starting the container.
    Starting,
    /// The image pull failed and is being retried. A busy registry may recover.
    PullFailed,
    /// The node will never get the image.
    ImageUnusable,
    /// The kubelet cannot turn the pod's settings into a container.
    BadConfig,
    /// The runtime cannot create or start the container.
    RuntimeFailed,
    /// The container has ended several times.
    Crashing,
    /// The kubelet gives another reason.
    Other,
}

impl ContainerWaitReason {
    /// Reads the kubelet's reason, such as `ImagePullBackOff`.
    pub fn from_reason(reason: &str) -> Self {
        match reason {
            "" | "ContainerCreating" | "PodInitializing" => Self::Starting,
            "ErrImagePull"
            | "ImagePullBackOff"
            | "RegistryUnavailable"
            | "ImageInspectError"
            | "SignatureValidationFailed" => Self::PullFailed,
            "ErrImageNeverPull" | "InvalidImageName" => Self::ImageUnusable,
            "CreateContainerConfigError" => Self::BadConfig,
            "CreateContainerError" | "RunContainerError" => Self::RuntimeFailed,
            "CrashLoopBackOff" => Self::Crashing,
            _ => Self::Other,
        }
    }

    /// Whether the container lacks its image.
    pub fn lacks_image(self) -> bool {
        matches!(self, Self::PullFailed | Self::ImageUnusable)
    }
}

/// Whether a pod in this phase has ended.
pub fn is_terminal_pod_phase(phase: &str) -> bool {
    matches!(phase, "Succeeded" | "Failed")
}

/// Whether this termination reason means that the container never started.
pub fn is_start_error(reason: &str) -> bool {
    matches!(reason, "StartError" | "ContainerCannotRun")
}

/// Whether a pod has failed for this reason because its node is full.
pub fn is_node_full(reason: &str) -> bool {
    reason.starts_with("OutOf")
}

/// Whether the message of a failed sandbox blames the sandbox's image.
pub fn lacks_sandbox_image(message: &str) -> bool {
    ["sandbox image", "pull image", "pulling image"].iter().any(|phrase| message.contains(phrase))
}

/// A JSON string; empty if the value is something else.
pub fn json_str(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The items of a JSON array; none if the value is something else.
pub fn json_items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// A condition of an object; null if the object has none of this type.
pub fn status_condition<'a>(object: &'a Value, kind: &str) -> &'a Value {
    let mut conditions = json_items(&object["status"]["conditions"]).iter();
    conditions.find(|condition| condition["type"] == kind).unwrap_or(&Value::Null)
}

/// The statuses of a pod's containers, init containers first.
pub fn container_statuses(pod: &Value) -> impl Iterator<Item = &Value> {
    let status = &pod["status"];
    json_items(&status["initContainerStatuses"])
        .iter()
        .chain(json_items(&status["containerStatuses"]))
}
