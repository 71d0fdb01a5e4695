//! Determines from a probe pod's status and events whether it is starting, stuck, or running.

use std::net::IpAddr;

use serde_json::Value;

use crate::state::{ContainerWaitReason, SANDBOX_RETRY_REASON, is_node_full, json_items, json_str};

/// How many failed starts make a pod stuck. A single one also happens in healthy clusters.
const MIN_FAILED_STARTS: u64 = 2;

/// How often a readiness probe must fail to count as failing. The first probes run before the server listens.
const MIN_FAILED_PROBES: u64 = 5;

/// The start-up state of a pod. Messages start with the kubelet's reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PodStartState {
    /// Nothing proves that the pod cannot start.
    Starting(String),
    /// The pod cannot start.
    Stuck(String),
    /// The pod's node has no capacity for it.
    NodeFull(String),
    /// The pod runs, with these addresses.
    Running(Vec<IpAddr>),
}

/// The reason and the message of a state, a condition, or an event.
pub(crate) fn reason_and_message(status: &Value) -> String {
    let joined = format!("{}: {}", json_str(&status["reason"]), json_str(&status["message"]));
    joined.trim_end_matches([':', ' ']).to_owned()
}

/// The events of a pod that have this reason.
fn events_of<'a>(pod: &Value, events: &'a [Value], reason: &str) -> Vec<&'a Value> {
    let is_about_pod = |event: &&Value| event["involvedObject"]["name"] == pod["metadata"]["name"];
    // Ignore messages that start with "Error: ", which duplicate other events. Also ignore the kubelet's pull rate
    // limit ("QPS exceeded"), which is not a fault.
    let is_relevant = |event: &&Value| {
        let message = json_str(&event["message"]);
        !message.starts_with("Error: ") && !message.contains("QPS exceeded")
    };
    events
        .iter()
        .filter(is_about_pod)
        .filter(|event| event["reason"] == reason)
        .filter(is_relevant)
        .collect()
}

fn occurrence_count(events: &[&Value]) -> u64 {
    let occurrences =
        |event: &&Value| event["series"]["count"].as_u64().or(event["count"].as_u64()).unwrap_or(1);
    events.iter().map(occurrences).fold(0, u64::saturating_add)
}

impl PodStartState {
    pub(crate) fn from_pod(pod: &Value, events: &[Value]) -> Self {
        let status = &pod["status"];
        // Admission may have added containers beside the probe's own.
        let statuses = &status["containerStatuses"];
        let agnhost = json_items(statuses).iter().find(|container| container["name"] == "agnhost");
        let state = &agnhost.unwrap_or(&statuses[0])["state"];
        let wait = ContainerWaitReason::from_reason(json_str(&state["waiting"]["reason"]));
        let addresses = json_items(&status["podIPs"])
            .iter()
            .filter_map(|entry| json_str(&entry["ip"]).parse().ok());
        let addresses: Vec<IpAddr> = addresses.collect();
        if is_node_full(json_str(&status["reason"])) {
            return Self::NodeFull(reason_and_message(status));
        } else if status["reason"].is_string() && status["phase"] == "Failed" {
            return Self::Stuck(reason_and_message(status));
        } else if state["terminated"].is_object() {
            let ended = &state["terminated"];
            return Self::Stuck(format!(
                "{} (exit status {})",
                reason_and_message(ended),
                ended["exitCode"]
            ));
        } else if state["running"].is_object() && !addresses.is_empty() {
            return Self::Running(addresses);
        } else if !matches!(wait, ContainerWaitReason::Starting | ContainerWaitReason::PullFailed) {
            return Self::Stuck(reason_and_message(&state["waiting"]));
        }
        let pulls = occurrence_count(&events_of(pod, events, "Pulling"));
        // Only the latest start-up step matters: the pod has recovered from failures in earlier steps.
        let is_creating_sandbox = pulls == 0 && events_of(pod, events, "Pulled").is_empty();
        let failures = events_of(
            pod,
            events,
            if is_creating_sandbox { "FailedCreatePodSandBox" } else { "Failed" },
        );
        let retries = if is_creating_sandbox {
            occurrence_count(&events_of(pod, events, SANDBOX_RETRY_REASON))
        } else {
            0
        };
        match failures.last() {
            Some(last) if occurrence_count(&failures).max(retries) >= MIN_FAILED_STARTS => {
                Self::Stuck(reason_and_message(last))
            }
            Some(last) => Self::Starting(reason_and_message(last)),
            None if pulls > 0 => Self::Starting("the node is pulling the image".to_owned()),
            None if status["startTime"].is_null() => {
                Self::Starting("the kubelet has not taken the pod".to_owned())
            }
            None => Self::Starting(reason_and_message(&state["waiting"])),
        }
    }
}

/// Why a running pod is not ready, if its probe fails again and again.
pub(crate) fn readiness_failure_message(pod: &Value, events: &[Value]) -> Option<String> {
    let failures = events_of(pod, events, "Unhealthy");
    if occurrence_count(&failures) < MIN_FAILED_PROBES {
        return None;
    }
    failures.last().map(|last| reason_and_message(last))
}
