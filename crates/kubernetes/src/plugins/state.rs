//! Reads the status of a plugin's pod, and decides whether to wait for it, ask it for results, replace it, or give up.

use std::time::Duration;

use k8s_openapi::api::core::v1::{ContainerStatus, Pod, PodStatus};
use multibeam_probe::state::{ContainerWaitReason, is_terminal_pod_phase};

use super::sidecar;
use crate::pods::state::{
    terminated_state, unscheduled_condition, waiting_reason_and_message, with_details,
};

/// How long a node may retry pulling an image or creating a container. A busy registry may need several attempts.
const RETRY_TIMEOUT: Duration = Duration::from_secs(2 * 60);

/// How long a pod may wait for a node. An autoscaler may add one.
const SCHEDULING_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// How long a pod without errors may take to start, including image pulls.
const START_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// How often a container may restart, as in Sonobuoy.
const MAX_RESTARTS: i32 = 2;

/// The lifecycle stage of a plugin's pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PluginPodStage {
    /// The pod has not started, and is abandoned after `timeout`. `stuck` means that an error blocks the start.
    Waiting { why: String, timeout: Duration, stuck: bool },
    /// The sidecar runs, so results can be fetched.
    Started {
        /// Whether a container of the plugin still runs.
        is_running: bool,
        /// How a container of the plugin has failed.
        failure: Option<String>,
    },
    /// The pod was deleted or evicted, or its sidecar exited. The plugin is not at fault.
    Lost(String),
    /// The pod will have no results.
    Failed(String),
}

/// Reads the stage from the status of a pod.
pub(super) fn plugin_pod_stage(pod: &Pod) -> PluginPodStage {
    let empty = PodStatus::default();
    let status = pod.status.as_ref().unwrap_or(&empty);
    if pod.metadata.deletion_timestamp.is_some() {
        return PluginPodStage::Lost("its pod was deleted".to_owned());
    }
    let has_ended = status.phase.as_deref().is_some_and(is_terminal_pod_phase);
    // `status.reason` is set if the pod was evicted or exceeded its deadline.
    if has_ended && status.reason.is_some() {
        let details = [status.reason.as_deref(), status.message.as_deref()];
        return PluginPodStage::Lost(with_details("its pod has ended", details));
    }
    let policy = pod.spec.as_ref().and_then(|spec| spec.restart_policy.as_deref());
    let failure = |container| final_failure(container, policy == Some("OnFailure"));
    let init = status.init_container_statuses.as_deref().unwrap_or_default();
    let main = status.container_statuses.as_deref().unwrap_or_default();
    if let Some(cause) = init.iter().find_map(failure) {
        return PluginPodStage::Failed(cause);
    }
    if let Some(stage) = init.iter().chain(main).find_map(stage_if_start_blocked) {
        return stage;
    }
    let sidecar = main.iter().find(|container| container.name == sidecar::CONTAINER_NAME);
    if has_ended || sidecar.and_then(terminated_state).is_some() {
        let cause = sidecar.and_then(failure);
        return PluginPodStage::Lost(cause.unwrap_or_else(|| "its pod has ended".to_owned()));
    }
    if main.is_empty() || main.iter().any(has_never_run) {
        return stage_before_start(status, init, main);
    }
    let plugin_containers =
        || main.iter().filter(|container| container.name != sidecar::CONTAINER_NAME);
    let is_running = plugin_containers()
        .any(|container| !has_succeeded(container) && failure(container).is_none());
    PluginPodStage::Started { is_running, failure: plugin_containers().find_map(failure) }
}

/// The stage of a pod that is unscheduled, or whose containers are starting normally.
fn stage_before_start(
    status: &PodStatus,
    init: &[ContainerStatus],
    main: &[ContainerStatus],
) -> PluginPodStage {
    if let Some(condition) = unscheduled_condition(status) {
        let why = with_details("its pod is unschedulable", [condition.message.as_deref()]);
        return PluginPodStage::Waiting { why, timeout: SCHEDULING_TIMEOUT, stuck: true };
    }
    let reason =
        init.iter().chain(main).find_map(waiting_reason_and_message).map(|(reason, _)| reason);
    // A running init container may be doing the plugin's actual work, so the start timeout does not apply then.
    let is_working = |container| {
        waiting_reason_and_message(container).is_none() && terminated_state(container).is_none()
    };
    let timeout = if init.iter().any(is_working) { Duration::MAX } else { START_TIMEOUT };
    PluginPodStage::Waiting {
        why: with_details("its pod has not started", [reason]),
        timeout,
        stuck: false,
    }
}

fn has_never_run(container: &ContainerStatus) -> bool {
    waiting_reason_and_message(container).is_some() && container.restart_count == 0
}

fn has_succeeded(container: &ContainerStatus) -> bool {
    terminated_state(container).is_some_and(|ended| ended.exit_code == 0)
}

/// The stage of the pod, if the kubelet cannot pull the image of this container or cannot create it.
fn stage_if_start_blocked(container: &ContainerStatus) -> Option<PluginPodStage> {
    let ContainerStatus { name, image, .. } = container;
    let (reason, message) = waiting_reason_and_message(container)?;
    let wait = ContainerWaitReason::from_reason(reason);
    let summary = match wait {
        ContainerWaitReason::BadConfig | ContainerWaitReason::RuntimeFailed => {
            format!("the container {name} cannot start")
        }
        ContainerWaitReason::PullFailed | ContainerWaitReason::ImageUnusable => {
            format!("the image {image} cannot be pulled")
        }
        ContainerWaitReason::Starting
        | ContainerWaitReason::Crashing
        | ContainerWaitReason::Other => return None,
    };
    let why = with_details(&summary, [Some(reason), message]);
    if wait == ContainerWaitReason::ImageUnusable {
        return Some(PluginPodStage::Failed(why));
    }
    Some(PluginPodStage::Waiting { why, timeout: RETRY_TIMEOUT, stuck: true })
}

/// Describes a container's failure, unless it will be restarted.
fn final_failure(container: &ContainerStatus, restarts_on_failure: bool) -> Option<String> {
    if restarts_on_failure && container.restart_count <= MAX_RESTARTS {
        return None;
    }
    let state = if waiting_reason_and_message(container).is_some() {
        &container.last_state
    } else {
        &container.state
    };
    let ended = state.as_ref()?.terminated.as_ref().filter(|ended| ended.exit_code != 0)?;
    let summary = format!("the container {} ended with status {}", container.name, ended.exit_code);
    let reason = ended.reason.as_deref().filter(|reason| *reason != "Error");
    Some(with_details(&summary, [reason, ended.message.as_deref()]))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn stage_of(policy: &str, status: &Value) -> PluginPodStage {
        let pod = json!({"metadata": {}, "spec": {"restartPolicy": policy}, "status": status});
        plugin_pod_stage(&serde_json::from_value(pod).unwrap())
    }

    fn beside_sidecar(state: &Value, restarts: i32) -> Value {
        let plugin = json!({"name": "p", "image": "i", "state": state, "restartCount": restarts,
            "lastState": if restarts > 0 { json!({"terminated": {"exitCode": 3}}) } else { json!({}) }});
        json!({"containerStatuses": [plugin, {"name": sidecar::CONTAINER_NAME, "state": {"running": {}}}]})
    }

    #[test]
    fn the_stage_follows_from_the_pod_status() {
        let started = |is_running, failure: Option<&str>| PluginPodStage::Started {
            is_running,
            failure: failure.map(str::to_owned),
        };
        let waits = |reason: &str| json!({"waiting": {"reason": reason}});
        let waiting = |why: &str, timeout, stuck| PluginPodStage::Waiting {
            why: why.to_owned(),
            timeout,
            stuck,
        };
        for (state, expected) in [
            (json!({"running": {}}), started(true, None)),
            (json!({"terminated": {"exitCode": 0}}), started(false, None)),
            (
                json!({"terminated": {"exitCode": 137, "reason": "OOMKilled"}}),
                started(false, Some("the container p ended with status 137: OOMKilled")),
            ),
            (
                waits("ContainerCreating"),
                waiting("its pod has not started: ContainerCreating", START_TIMEOUT, false),
            ),
            (
                waits("ErrImagePull"),
                waiting("the image i cannot be pulled: ErrImagePull", RETRY_TIMEOUT, true),
            ),
            (
                waits("InvalidImageName"),
                PluginPodStage::Failed("the image i cannot be pulled: InvalidImageName".to_owned()),
            ),
        ] {
            assert_eq!(stage_of("Never", &beside_sidecar(&state, 0)), expected, "{state}");
        }
        let again =
            |restarts| stage_of("OnFailure", &beside_sidecar(&waits("CrashLoopBackOff"), restarts));
        assert_eq!(again(2), started(true, None));
        assert_eq!(again(3), started(false, Some("the container p ended with status 3")));
        let evicted = stage_of("Never", &json!({"phase": "Failed", "reason": "Evicted"}));
        assert_eq!(evicted, PluginPodStage::Lost("its pod has ended: Evicted".to_owned()));
        let first = json!([{"name": "first", "state": {"terminated": {"exitCode": 1}}}]);
        let failed = stage_of("Never", &json!({"phase": "Failed", "initContainerStatuses": first}));
        assert_eq!(
            failed,
            PluginPodStage::Failed("the container first ended with status 1".to_owned())
        );
        let full =
            json!({"conditions": [{"type": "PodScheduled", "status": "False", "message": "0/2"}]});
        assert_eq!(
            stage_of("Never", &full),
            waiting("its pod is unschedulable: 0/2", SCHEDULING_TIMEOUT, true)
        );
    }
}
