//! Finds obstacles: the reasons why a spec's pods, controllers, and Services are stuck.

use std::sync::LazyLock;

use multibeam_probe::admission::AdmissionChange;
use multibeam_probe::state::{
    ContainerWaitReason, SANDBOX_RETRY_REASON, is_node_full, is_start_error, is_terminal_pod_phase,
    lacks_sandbox_image,
};
use multibeam_text::shorten;
use regex::Regex;
use serde_json::Value;

use crate::record::{Obstacle, ObstacleKind as Kind};
use crate::snapshot::{Snapshot, WatchedObject};
use crate::{
    NANOS_PER_SECOND, compile_regex, container_statuses, json_items, json_str, name,
    status_condition,
};

/// How old an object must be to count as stuck, in nanoseconds. Shorter delays are part of a normal start.
const MIN_OBSTACLE_AGE: i64 = 15 * NANOS_PER_SECOND;

/// How long a pod may wait in the queue of the scheduler or the kubelet, in nanoseconds, before that component counts
/// as unresponsive.
const MAX_QUEUE_TIME: i64 = 25 * NANOS_PER_SECOND;

/// Matches the images that Kubernetes' specs expect to fail to pull, because they do not exist or need a login.
pub(crate) static MISSING_IMAGE: LazyLock<Regex> = LazyLock::new(|| {
    compile_regex(
        r"(?i)webserver:404|invalid\.(?:registry|com)|/invalid[-/]|non-?existent|some-image-that-doesnt-exist|authenticated-image-pulling",
    )
});

/// Matches scheduler messages that blame the nodes, and not the pod.
static NO_NODE_CAPACITY: LazyLock<Regex> = LazyLock::new(|| {
    compile_regex(
        r"Insufficient (?:cpu|memory|pods|ephemeral-storage)|Too many pods|untolerated taint|were unschedulable|no nodes available",
    )
});

/// The obstacles of a spec's objects, including deleted ones. The most informative comes first.
pub fn obstacles(snapshot: &Snapshot) -> Vec<Obstacle> {
    let mut result = Vec::new();
    let mut add = |object: String, node: &str, until, (kind, detail): (Kind, String)| {
        let detail = shorten(&detail.replace('\n', " "), 400).to_string();
        result.push(Obstacle { kind, object, node: node.to_owned(), detail, until });
    };
    for WatchedObject { value: pod, first_seen, deleted_at: deleted, admission_changes } in
        &snapshot.pods
    {
        let until = deleted.unwrap_or(snapshot.at);
        if let Some(problem) = pod_obstacle(snapshot, pod, until.0 - first_seen.0)
            .or_else(|| lingering_sidecar(pod, admission_changes))
        {
            add(format!("pod {}", name(pod)), json_str(&pod["spec"]["nodeName"]), until, problem);
        }
    }
    let last_creation_event = snapshot
        .events
        .iter()
        .rfind(|event| event["reason"] == "FailedCreate" || event["reason"] == "SuccessfulCreate");
    if let Some(event) = last_creation_event.filter(|event| event["reason"] == "FailedCreate") {
        let [kind, name] = ["kind", "name"].map(|key| json_str(&event["involvedObject"][key]));
        add(
            format!("{kind} {name}"),
            "",
            snapshot.at,
            (Kind::Refused, json_str(&event["message"]).to_owned()),
        );
    }
    for WatchedObject { value: service, first_seen, deleted_at: deleted, .. } in &snapshot.services
    {
        let until = deleted.unwrap_or(snapshot.at);
        let has_selector =
            service["spec"]["selector"].is_object() && service["spec"]["type"] != "ExternalName";
        if has_selector
            && until.0 - first_seen.0 >= MIN_OBSTACLE_AGE
            && snapshot.count_ready_endpoints(service) == 0
        {
            add(
                format!("Service {}", name(service)),
                "",
                until,
                (Kind::Other, "has no ready endpoints".to_owned()),
            );
        }
    }
    result.sort_by_key(|obstacle| obstacle.kind);
    result
}

/// The obstacle of a pod that is `age` nanoseconds old.
fn pod_obstacle(snapshot: &Snapshot, pod: &Value, age: i64) -> Option<(Kind, String)> {
    let status = &pod["status"];
    let node = snapshot.nodes.get(json_str(&pod["spec"]["nodeName"]));
    let phase = json_str(&status["phase"]);
    let reason = json_str(&status["reason"]);
    let ready = node.map(|node| status_condition(node, "Ready"));
    if phase == "Failed" && (reason == "Evicted" || is_node_full(reason)) {
        return Some((Kind::Evicted, format!("{reason}: {}", json_str(&status["message"]))));
    }
    // Check for start errors before the pod's age and phase, because such an error can fail the pod at once.
    let not_running = container_statuses(pod).filter(|status| status["state"]["running"].is_null());
    let mut terminations = not_running
        .flat_map(|status| [&status["state"]["terminated"], &status["lastState"]["terminated"]]);
    if let Some(termination) =
        terminations.find(|termination| is_start_error(json_str(&termination["reason"])))
    {
        return Some(start_error_obstacle(json_str(&termination["message"])));
    }
    if age < MIN_OBSTACLE_AGE || is_terminal_pod_phase(phase) {
        return None;
    }
    if let Some(ready) = ready.filter(|ready| ready["status"] != "True") {
        return Some((
            Kind::NodeNotReady,
            format!("the node is not ready: {}", json_str(&ready["message"])),
        ));
    }
    if pod["spec"]["nodeName"].is_null() {
        return scheduling_obstacle(pod, age);
    }
    let is_about_pod = |event: &&Value| event["involvedObject"]["uid"] == pod["metadata"]["uid"];
    let events: Vec<&Value> = snapshot.events.iter().filter(is_about_pod).collect();
    if let Some(obstacle) =
        container_statuses(pod).find_map(|container| container_obstacle(container, &events))
    {
        return Some(obstacle);
    }
    if phase == "Running" {
        if status_condition(pod, "Ready")["status"] == "True" {
            return None;
        }
        let unhealthy = events.iter().rfind(|event| event["reason"] == "Unhealthy")?;
        return Some((Kind::NotReady, json_str(&unhealthy["message"]).to_owned()));
    }
    // The kubelet's latest event about the pod.
    let last = events.iter().rfind(|event| {
        !["Scheduled", "FailedScheduling", SANDBOX_RETRY_REASON]
            .contains(&json_str(&event["reason"]))
    });
    let (reason, message) =
        last.map_or(("", ""), |event| (json_str(&event["reason"]), json_str(&event["message"])));
    let is_network = ["network", "cni"].iter().any(|word| message.to_lowercase().contains(word));
    let kind = match reason {
        "NetworkNotReady" => Kind::Network,
        "FailedCreatePodSandBox" if lacks_sandbox_image(message) => Kind::Image,
        "FailedCreatePodSandBox" if is_network => Kind::Network,
        "FailedCreatePodSandBox" | "FailedCreatePodContainer" => Kind::Runtime,
        // Some specs mount missing objects on purpose.
        "FailedMount" if message.ends_with("not found") || message.contains("non-existent") => {
            Kind::Other
        }
        "FailedMount" | "FailedAttachVolume" => Kind::Volume,
        "Pulling" => Kind::Pulling,
        "" if node.is_some()
            && container_statuses(pod).next().is_none()
            && age >= MAX_QUEUE_TIME =>
        {
            return Some((Kind::NoKubelet, "the kubelet has not started it".to_owned()));
        }
        _ => return Some((Kind::Other, "has not started".to_owned())),
    };
    // Strip the sandbox id from the message: it is long, and of no use to the reader.
    let sandbox_error =
        message.rsplit_once("for sandbox \"").and_then(|(_, rest)| rest.split_once("\": "));
    Some((
        kind,
        sandbox_error.map_or(message.to_owned(), |(_, cause)| format!("gets no network: {cause}")),
    ))
}

/// Detects a pod that cannot finish, because a container injected by admission is still running.
fn lingering_sidecar(pod: &Value, admission_changes: &[AdmissionChange]) -> Option<(Kind, String)> {
    let is_added = |container: &&Value| {
        let field = format!("spec.containers[{}]", json_str(&container["name"]));
        admission_changes.iter().any(|change| change.field == field)
    };
    let (injected, original): (Vec<&Value>, Vec<&Value>) =
        json_items(&pod["status"]["containerStatuses"]).iter().partition(is_added);
    let running = injected.iter().find(|container| container["state"]["running"].is_object())?;
    let detail = format!(
        "the added container {} still runs, while the spec's own containers have ended",
        json_str(&running["name"])
    );
    original
        .iter()
        .all(|container| container["state"]["terminated"].is_object())
        .then_some((Kind::Other, detail))
}

fn scheduling_obstacle(pod: &Value, age: i64) -> Option<(Kind, String)> {
    let scheduled = status_condition(pod, "PodScheduled");
    if scheduled.is_null() {
        let awaits_default_scheduler = pod["spec"]["schedulerName"] == "default-scheduler"
            && json_items(&pod["spec"]["schedulingGates"]).is_empty();
        return (awaits_default_scheduler && age >= MAX_QUEUE_TIME)
            .then(|| (Kind::NoScheduler, "no scheduler has looked at it".to_owned()));
    }
    let message = json_str(&scheduled["message"]);
    let message = message.split(" preemption:").next().unwrap_or(message);
    // "didn't match" means that the pod's own constraints exclude some nodes, so the cluster may not be to blame.
    let is_full = NO_NODE_CAPACITY.is_match(message) && !message.contains("didn't");
    Some((if is_full { Kind::NoNode } else { Kind::Other }, format!("finds no node: {message}")))
}

fn container_obstacle(container: &Value, events: &[&Value]) -> Option<(Kind, String)> {
    let waiting = &container["state"]["waiting"];
    let image = json_str(&container["image"]);
    let reason = json_str(&waiting["reason"]);
    let message = json_str(&waiting["message"]);
    Some(match ContainerWaitReason::from_reason(reason) {
        ContainerWaitReason::PullFailed | ContainerWaitReason::ImageUnusable => {
            let mut messages = events.iter().rev().map(|event| json_str(&event["message"]));
            let cause = messages
                .find(|event_text| event_text.starts_with("Failed to pull image"))
                .unwrap_or(message);
            // Prefer the image that the event names, which may belong to a volume instead of the container.
            let named = cause
                .strip_prefix("Failed to pull image \"")
                .and_then(|rest| rest.split('"').next());
            let image = named.unwrap_or(image);
            // The runtime repeats the name of the image in front of its reason.
            let cause =
                cause.rsplit_once(&format!("{image}\": ")).map_or(cause, |(_, cause)| cause);
            let kind = if MISSING_IMAGE.is_match(image) { Kind::Other } else { Kind::Image };
            (kind, format!("cannot pull {}: {cause}", image.rsplit('/').next().unwrap_or(image)))
        }
        ContainerWaitReason::RuntimeFailed => start_error_obstacle(message),
        ContainerWaitReason::Crashing => {
            let termination = &container["lastState"]["terminated"];
            let container_name = json_str(&container["name"]);
            let cause = json_str(&termination["reason"]);
            (
                Kind::Other,
                format!(
                    "container {container_name} keeps exiting: {cause}, exit status {}",
                    termination["exitCode"]
                ),
            )
        }
        ContainerWaitReason::Starting => return None,
        ContainerWaitReason::BadConfig | ContainerWaitReason::Other => {
            (Kind::Other, format!("{reason}: {message}"))
        }
    })
}

/// Classifies a container's start error. The runtime is blamed, unless the command is missing from the image, which is
/// the spec's problem.
fn start_error_obstacle(message: &str) -> (Kind, String) {
    let kind = if message.contains("exec: \"") { Kind::Other } else { Kind::Runtime };
    (kind, format!("cannot start a container: {message}"))
}
