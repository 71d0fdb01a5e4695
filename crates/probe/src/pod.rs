//! What a pod and its events say about its start.

use std::net::IpAddr;

use serde_json::Value;

use crate::state::{Wait, is_node_full, items, text};

/// How often the kubelet has to fail at the start of a pod. Once happens in healthy clusters.
const FAILED_STARTS: u64 = 2;

/// How often a readiness probe has to fail. The first ones come before the server listens.
const FAILED_PROBES: u64 = 5;

/// How far a pod is. Texts begin with the kubelet's reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// Nothing proves that the pod cannot start.
    Starting(String),
    /// The pod cannot start.
    Stuck(String),
    /// The pod's node has no room for it.
    NodeFull(String),
    /// The pod runs, with these addresses.
    Running(Vec<IpAddr>),
}

/// The reason and the message of a state, a condition, or an event.
pub(crate) fn words(of: &Value) -> String {
    let words = format!("{}: {}", text(&of["reason"]), text(&of["message"]));
    words.trim_end_matches([':', ' ']).to_owned()
}

/// The events of a pod that have this reason.
fn events_of<'a>(pod: &Value, events: &'a [Value], reason: &str) -> Vec<&'a Value> {
    let is_own = |event: &&Value| event["involvedObject"]["name"] == pod["metadata"]["name"];
    // Those that begin with "Error" repeat others. The kubelet's own limit for pulls is no fault.
    let counts = |event: &&Value| {
        let message = text(&event["message"]);
        !message.starts_with("Error: ") && !message.contains("QPS exceeded")
    };
    events.iter().filter(is_own).filter(|event| event["reason"] == reason).filter(counts).collect()
}

fn times(events: &[&Value]) -> u64 {
    let times =
        |event: &&Value| event["series"]["count"].as_u64().or(event["count"].as_u64()).unwrap_or(1);
    events.iter().map(times).fold(0, u64::saturating_add)
}

impl State {
    pub(crate) fn from_pod(pod: &Value, events: &[Value]) -> Self {
        let status = &pod["status"];
        // Admission may have added containers beside the probe's own.
        let all = &status["containerStatuses"];
        let own = items(all).iter().find(|container| container["name"] == "agnhost");
        let state = &own.unwrap_or(&all[0])["state"];
        let wait = Wait::from_reason(text(&state["waiting"]["reason"]));
        let addresses =
            items(&status["podIPs"]).iter().filter_map(|entry| text(&entry["ip"]).parse().ok());
        let addresses: Vec<IpAddr> = addresses.collect();
        if is_node_full(text(&status["reason"])) {
            return Self::NodeFull(words(status));
        } else if status["reason"].is_string() && status["phase"] == "Failed" {
            return Self::Stuck(words(status));
        } else if state["terminated"].is_object() {
            let ended = &state["terminated"];
            return Self::Stuck(format!("{} (exit status {})", words(ended), ended["exitCode"]));
        } else if state["running"].is_object() && !addresses.is_empty() {
            return Self::Running(addresses);
        } else if !matches!(wait, Wait::Starting | Wait::PullFailed) {
            return Self::Stuck(words(&state["waiting"]));
        }
        let pulls = times(&events_of(pod, events, "Pulling"));
        // The latest step comes first: the pod has got over the failures of earlier ones.
        let sandbox = pulls == 0 && events_of(pod, events, "Pulled").is_empty();
        let failures =
            events_of(pod, events, if sandbox { "FailedCreatePodSandBox" } else { "Failed" });
        match failures.last() {
            Some(last) if times(&failures) >= FAILED_STARTS => Self::Stuck(words(last)),
            Some(last) => Self::Starting(words(last)),
            None if pulls > 0 => Self::Starting("the node is pulling the image".to_owned()),
            None if status["startTime"].is_null() => {
                Self::Starting("the kubelet has not taken the pod".to_owned())
            }
            None => Self::Starting(words(&state["waiting"])),
        }
    }
}

/// Why a running pod is not ready, if its probe fails again and again.
pub(crate) fn failing_probe(pod: &Value, events: &[Value]) -> Option<String> {
    let failures = events_of(pod, events, "Unhealthy");
    failures.last().filter(|_| times(&failures) >= FAILED_PROBES).map(|last| words(last))
}
