//! How far the pod of a plugin is.

use std::time::Duration;

use k8s_openapi::api::core::v1::{ContainerStatus, Pod, PodStatus};
use multibeam_probe::state::{Wait, has_ended};

use super::sidecar;
use crate::pods::state::with;

/// How long a node may try to get an image or to make a container. A busy registry may need several tries.
const TRYING: Duration = Duration::from_secs(2 * 60);

/// How long a pod may wait for a node. An autoscaler may add one.
const UNSCHEDULED: Duration = Duration::from_secs(5 * 60);

/// How long a pod may take to start without a sign of trouble, its images included.
const STARTING: Duration = Duration::from_secs(15 * 60);

/// How often a container may start again, as in Sonobuoy.
const RESTARTS: i32 = 2;

/// How far a pod is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// It has not started. If it is `stuck`, the user should know why.
    Waiting { why: String, patience: Duration, stuck: bool },
    /// Its sidecar runs.
    Started {
        /// Whether a container of the plugin still runs.
        is_running: bool,
        /// How one of them has failed.
        failure: Option<String>,
    },
    /// It is gone, and not through the plugin's fault.
    Lost(String),
    /// It will have no results.
    Failed(String),
}

pub(super) fn stage(pod: &Pod) -> Stage {
    let none = PodStatus::default();
    let status = pod.status.as_ref().unwrap_or(&none);
    if pod.metadata.deletion_timestamp.is_some() {
        return Stage::Lost("its pod was deleted".to_owned());
    }
    let has_ended = status.phase.as_deref().is_some_and(has_ended);
    if let Some(reason) = status.reason.as_ref().filter(|_| has_ended) {
        return Stage::Lost(with(
            format!("its pod has ended: {reason}"),
            status.message.as_deref(),
        ));
    }
    let restarts =
        pod.spec.as_ref().is_some_and(|it| it.restart_policy.as_deref() == Some("OnFailure"));
    let failure = |container: &ContainerStatus| failure(container, restarts);
    let first = status.init_container_statuses.as_deref().unwrap_or_default();
    let all = status.container_statuses.as_deref().unwrap_or_default();
    if let Some(why) = first.iter().find_map(failure) {
        return Stage::Failed(why);
    }
    if let Some(stage) = first.iter().chain(all).find_map(stuck) {
        return stage;
    }
    let (sidecars, own): (Vec<_>, Vec<_>) = all.iter().partition(|it| it.name == sidecar::NAME);
    if has_ended || sidecars.iter().any(|it| exit_code(it).is_some()) {
        let why = sidecars.into_iter().find_map(failure);
        return Stage::Lost(why.unwrap_or_else(|| "its pod has ended".to_owned()));
    }
    let is_starting = |it: &ContainerStatus| waiting(it).is_some() && it.restart_count == 0;
    if !all.is_empty() && !all.iter().any(is_starting) {
        let is_running = own.iter().any(|it| exit_code(it) != Some(0) && failure(it).is_none());
        return Stage::Started { is_running, failure: own.into_iter().find_map(failure) };
    }
    let mut conditions = status.conditions.iter().flatten();
    match conditions.find(|it| it.type_ == "PodScheduled" && it.status == "False") {
        Some(condition) => {
            let why = with("no node takes its pod".to_owned(), condition.message.as_deref());
            Stage::Waiting { why, patience: UNSCHEDULED, stuck: true }
        }
        None => {
            let reason = first.iter().chain(all).find_map(waiting).map(|(reason, _)| reason);
            let why = with("its pod has not started".to_owned(), reason);
            // An init container may do the plugin's work.
            let is_working =
                first.iter().any(|it| waiting(it).is_none() && exit_code(it).is_none());
            Stage::Waiting {
                why,
                patience: if is_working { Duration::MAX } else { STARTING },
                stuck: false,
            }
        }
    }
}

/// The reason and the message of a container that waits.
fn waiting(container: &ContainerStatus) -> Option<(&str, Option<&str>)> {
    let waiting = container.state.as_ref()?.waiting.as_ref()?;
    Some((waiting.reason.as_deref().unwrap_or_default(), waiting.message.as_deref()))
}

fn exit_code(container: &ContainerStatus) -> Option<i32> {
    Some(container.state.as_ref()?.terminated.as_ref()?.exit_code)
}

/// The stage of a pod in which this container cannot start.
fn stuck(container: &ContainerStatus) -> Option<Stage> {
    let (reason, message) = waiting(container)?;
    let wait = Wait::from_reason(reason);
    let what = match wait {
        Wait::BadConfig | Wait::RuntimeFailed => {
            format!("the container {} cannot start: {reason}", container.name)
        }
        Wait::PullFailed | Wait::ImageUnusable => {
            format!("the image {} cannot be pulled: {reason}", container.image)
        }
        Wait::Starting | Wait::Crashing | Wait::Other => return None,
    };
    let why = with(what, message);
    if wait == Wait::ImageUnusable {
        return Some(Stage::Failed(why));
    }
    Some(Stage::Waiting { why, patience: TRYING, stuck: true })
}

/// How a container has failed for good, in a pod that `restarts` them or not.
fn failure(container: &ContainerStatus, restarts: bool) -> Option<String> {
    let is_final = !restarts || container.restart_count > RESTARTS;
    let state = if waiting(container).is_some() { &container.last_state } else { &container.state };
    let ended = state.as_ref()?.terminated.as_ref().filter(|it| it.exit_code != 0 && is_final)?;
    let what = format!("the container {} ended with status {}", container.name, ended.exit_code);
    let reason = ended.reason.as_deref().filter(|reason| *reason != "Error");
    Some(with(with(what, reason), ended.message.as_deref()))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn of(policy: &str, status: &Value) -> Stage {
        let pod = json!({"metadata": {}, "spec": {"restartPolicy": policy}, "status": status});
        stage(&serde_json::from_value(pod).unwrap())
    }

    fn beside_sidecar(state: &Value, restarts: i32) -> Value {
        let plugin = json!({"name": "p", "image": "i", "state": state, "restartCount": restarts,
            "lastState": if restarts > 0 { json!({"terminated": {"exitCode": 3}}) } else { json!({}) }});
        json!({"containerStatuses": [plugin, {"name": sidecar::NAME, "state": {"running": {}}}]})
    }

    #[test]
    fn a_pod_says_how_far_it_is() {
        let started = |is_running, failure: Option<&str>| Stage::Started {
            is_running,
            failure: failure.map(str::to_owned),
        };
        let waits = |reason: &str| json!({"waiting": {"reason": reason}});
        let waiting =
            |why: &str, patience, stuck| Stage::Waiting { why: why.to_owned(), patience, stuck };
        for (state, expected) in [
            (json!({"running": {}}), started(true, None)),
            (json!({"terminated": {"exitCode": 0}}), started(false, None)),
            (
                json!({"terminated": {"exitCode": 137, "reason": "OOMKilled"}}),
                started(false, Some("the container p ended with status 137: OOMKilled")),
            ),
            (
                waits("ContainerCreating"),
                waiting("its pod has not started: ContainerCreating", STARTING, false),
            ),
            (
                waits("ErrImagePull"),
                waiting("the image i cannot be pulled: ErrImagePull", TRYING, true),
            ),
            (
                waits("InvalidImageName"),
                Stage::Failed("the image i cannot be pulled: InvalidImageName".to_owned()),
            ),
        ] {
            assert_eq!(of("Never", &beside_sidecar(&state, 0)), expected, "{state}");
        }
        let again =
            |restarts| of("OnFailure", &beside_sidecar(&waits("CrashLoopBackOff"), restarts));
        assert_eq!(again(2), started(true, None));
        assert_eq!(again(3), started(false, Some("the container p ended with status 3")));
        let evicted = of("Never", &json!({"phase": "Failed", "reason": "Evicted"}));
        assert_eq!(evicted, Stage::Lost("its pod has ended: Evicted".to_owned()));
        let first = json!([{"name": "first", "state": {"terminated": {"exitCode": 1}}}]);
        let failed = of("Never", &json!({"phase": "Failed", "initContainerStatuses": first}));
        assert_eq!(failed, Stage::Failed("the container first ended with status 1".to_owned()));
        let full =
            json!({"conditions": [{"type": "PodScheduled", "status": "False", "message": "0/2"}]});
        assert_eq!(of("Never", &full), waiting("no node takes its pod: 0/2", UNSCHEDULED, true));
    }
}
