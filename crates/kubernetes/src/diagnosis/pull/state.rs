//! Reads from a pod's status whether its node has pulled the image.

use k8s_openapi::api::core::v1::Pod;
use multibeam_probe::state::{ContainerWaitReason, is_start_error};

use crate::pods::state::{terminated_state, waiting_reason_and_message};

/// The state of one image pull on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PullState {
    /// The kubelet is still pulling the image.
    Pulling,
    /// The node has the image.
    Present,
    /// The pull has failed, and the kubelet will try again.
    Failing(String),
    /// The pull has failed permanently.
    Failed(String),
}

impl PullState {
    pub(super) fn from_pod(pod: &Pod) -> Self {
        let Some(status) = &pod.status else { return Self::Pulling };
        let container = status.container_statuses.iter().flatten().next();
        let state = container.and_then(|container| container.state.as_ref());
        if container.is_some_and(|container| !container.image_id.is_empty())
            || state.is_some_and(|state| state.running.is_some())
        {
            return Self::Present;
        }
        if status.phase.as_deref() == Some("Failed") {
            // The pod's command is missing on purpose, so a start error means that the pull succeeded.
            let reason =
                container.and_then(terminated_state).and_then(|ended| ended.reason.as_deref());
            if reason.is_some_and(|reason| is_start_error(reason) || reason == "Error") {
                return Self::Present;
            }
            let detail = status.message.clone().or(status.reason.clone());
            return Self::Failed(detail.unwrap_or_else(|| "the pod has failed".to_owned()));
        }
        let Some((reason, message)) = container.and_then(waiting_reason_and_message) else {
            return Self::Pulling;
        };
        let detail = || message.unwrap_or(reason).to_owned();
        match ContainerWaitReason::from_reason(reason) {
            ContainerWaitReason::Starting => Self::Pulling,
            ContainerWaitReason::PullFailed => Self::Failing(detail()),
            ContainerWaitReason::ImageUnusable => Self::Failed(detail()),
            // The kubelet creates and starts containers only when it has their image.
            _ => Self::Present,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn verdict(phase: &str, image_id: &str, state: Value) -> PullState {
        let container = json!({"name": "image", "image": "x", "imageID": image_id, "ready": false,
                               "restartCount": 0, "state": state});
        let status = json!({"phase": phase, "reason": "Evicted", "containerStatuses": [container]});
        PullState::from_pod(
            &serde_json::from_value(json!({"metadata": {}, "status": status})).unwrap(),
        )
    }

    #[test]
    fn an_image_is_present_when_its_container_can_be_created() {
        let waiting = |reason: &str| json!({"waiting": {"reason": reason, "message": "said"}});
        let ended = |reason: &str| json!({"terminated": {"exitCode": 128, "reason": reason}});
        let detail = || "said".to_owned();
        for (phase, image_id, state, expected) in [
            ("Pending", "", waiting("ContainerCreating"), PullState::Pulling),
            ("Pending", "", waiting("ErrImagePull"), PullState::Failing(detail())),
            ("Pending", "", waiting("ImagePullBackOff"), PullState::Failing(detail())),
            ("Pending", "", waiting("InvalidImageName"), PullState::Failed(detail())),
            ("Pending", "", waiting("CreateContainerError"), PullState::Present),
            ("Running", "", json!({"running": {}}), PullState::Present),
            ("Failed", "sha256:1", ended("StartError"), PullState::Present),
            ("Failed", "", ended("StartError"), PullState::Present),
            (
                "Failed",
                "",
                ended("ContainerStatusUnknown"),
                PullState::Failed("Evicted".to_owned()),
            ),
        ] {
            assert_eq!(verdict(phase, image_id, state.clone()), expected, "{phase} {state}");
        }
        let fresh = serde_json::from_value(json!({"metadata": {}})).unwrap();
        assert_eq!(PullState::from_pod(&fresh), PullState::Pulling);
    }
}
