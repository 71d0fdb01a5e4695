//! Reads from a pod's status whether its node has pulled the image.

use k8s_openapi::api::core::v1::Pod;
use multibeam_probe::state::{Wait, is_start_error};

use crate::pods::state::{terminated, waiting};

/// What became of an image on a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The kubelet is still pulling the image.
    Open,
    /// The node has the image.
    Arrived,
    /// The pull has failed, and the kubelet will try again.
    Failing(String),
    /// The pull has failed for good.
    Refused(String),
}

impl Verdict {
    pub(super) fn from_pod(pod: &Pod) -> Self {
        let Some(status) = &pod.status else { return Self::Open };
        let container = status.container_statuses.iter().flatten().next();
        let state = container.and_then(|container| container.state.as_ref());
        if container.is_some_and(|container| !container.image_id.is_empty())
            || state.is_some_and(|state| state.running.is_some())
        {
            return Self::Arrived;
        }
        if status.phase.as_deref() == Some("Failed") {
            // A command that is missing is what the pod is made for.
            let reason = container.and_then(terminated).and_then(|ended| ended.reason.as_deref());
            if reason.is_some_and(|reason| is_start_error(reason) || reason == "Error") {
                return Self::Arrived;
            }
            let said = status.message.clone().or(status.reason.clone());
            return Self::Refused(said.unwrap_or_else(|| "the pod has failed".to_owned()));
        }
        let Some((reason, message)) = container.and_then(waiting) else { return Self::Open };
        let said = || message.unwrap_or(reason).to_owned();
        match Wait::from_reason(reason) {
            Wait::Starting => Self::Open,
            Wait::PullFailed => Self::Failing(said()),
            Wait::ImageUnusable => Self::Refused(said()),
            // The kubelet creates and starts containers only when it has their image.
            _ => Self::Arrived,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn verdict(phase: &str, image_id: &str, state: Value) -> Verdict {
        let container = json!({"name": "image", "image": "x", "imageID": image_id, "ready": false,
                               "restartCount": 0, "state": state});
        let status = json!({"phase": phase, "reason": "Evicted", "containerStatuses": [container]});
        Verdict::from_pod(
            &serde_json::from_value(json!({"metadata": {}, "status": status})).unwrap(),
        )
    }

    #[test]
    fn an_image_has_arrived_when_its_container_can_be_created() {
        let waiting = |reason: &str| json!({"waiting": {"reason": reason, "message": "said"}});
        let ended = |reason: &str| json!({"terminated": {"exitCode": 128, "reason": reason}});
        let said = || "said".to_owned();
        for (phase, image_id, state, expected) in [
            ("Pending", "", waiting("ContainerCreating"), Verdict::Open),
            ("Pending", "", waiting("ErrImagePull"), Verdict::Failing(said())),
            ("Pending", "", waiting("ImagePullBackOff"), Verdict::Failing(said())),
            ("Pending", "", waiting("InvalidImageName"), Verdict::Refused(said())),
            ("Pending", "", waiting("CreateContainerError"), Verdict::Arrived),
            ("Running", "", json!({"running": {}}), Verdict::Arrived),
            ("Failed", "sha256:1", ended("StartError"), Verdict::Arrived),
            ("Failed", "", ended("StartError"), Verdict::Arrived),
            ("Failed", "", ended("ContainerStatusUnknown"), Verdict::Refused("Evicted".to_owned())),
        ] {
            assert_eq!(verdict(phase, image_id, state.clone()), expected, "{phase} {state}");
        }
        let fresh = serde_json::from_value(json!({"metadata": {}})).unwrap();
        assert_eq!(Verdict::from_pod(&fresh), Verdict::Open);
    }
}
