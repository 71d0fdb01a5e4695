//! Finds what holds up the objects of a spec.

use std::sync::LazyLock;

use multibeam_probe::admission::Change;
use multibeam_probe::state::{Wait, has_ended, is_node_full, is_start_error, lacks_sandbox_image};
use multibeam_text::shorten;
use regex::Regex;
use serde_json::Value;

use crate::record::{Obstacle, ObstacleKind as Kind};
use crate::snapshot::{Object, Snapshot};
use crate::{SECOND, condition, containers, items, name, pattern, text};

/// What is over sooner than this is part of a normal start.
const LASTING: i64 = 15 * SECOND;

/// A pod that nobody has looked at may only be in a queue for this long.
const QUEUED: i64 = 25 * SECOND;

/// The images that specs of Kubernetes use because they do not exist, or cannot be pulled without a login.
pub static MISSING_IMAGE: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"(?i)webserver:404|invalid\.(?:registry|com)|/invalid[-/]|non-?existent|some-image-that-doesnt-exist|authenticated-image-pulling",
    )
});

/// What a scheduler says when the nodes are the reason, and not the pod.
static FULL: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"Insufficient (?:cpu|memory|pods|ephemeral-storage)|Too many pods|untolerated taint|were unschedulable|no nodes available",
    )
});

/// What holds up the objects of a spec, or did so until they were deleted. What says most comes first.
#[must_use]
pub fn obstacles(snapshot: &Snapshot) -> Vec<Obstacle> {
    let mut found = Vec::new();
    let mut add = |object: String, node: &str, until, (kind, detail): (Kind, String)| {
        let detail = shorten(&detail.replace('\n', " "), 400).to_string();
        found.push(Obstacle { kind, object, node: node.to_owned(), detail, until });
    };
    for Object { value: pod, since, deleted, added } in &snapshot.pods {
        let until = deleted.unwrap_or(snapshot.at);
        if let Some(what) =
            pod_obstacle(snapshot, pod, until.0 - since.0).or_else(|| outlived(pod, added))
        {
            add(format!("pod {}", name(pod)), text(&pod["spec"]["nodeName"]), until, what);
        }
    }
    let refused = snapshot
        .events
        .iter()
        .rfind(|event| event["reason"] == "FailedCreate" || event["reason"] == "SuccessfulCreate");
    if let Some(event) = refused.filter(|event| event["reason"] == "FailedCreate") {
        let [kind, name] = ["kind", "name"].map(|key| text(&event["involvedObject"][key]));
        add(
            format!("{kind} {name}"),
            "",
            snapshot.at,
            (Kind::Refused, text(&event["message"]).to_owned()),
        );
    }
    for Object { value: service, since, deleted, .. } in &snapshot.services {
        let until = deleted.unwrap_or(snapshot.at);
        let selects =
            service["spec"]["selector"].is_object() && service["spec"]["type"] != "ExternalName";
        if selects && until.0 - since.0 >= LASTING && snapshot.endpoints(service) == 0 {
            add(
                format!("Service {}", name(service)),
                "",
                until,
                (Kind::Other, "has no ready endpoints".to_owned()),
            );
        }
    }
    found.sort_by_key(|obstacle| obstacle.kind);
    found
}

/// What holds up a pod of this age.
fn pod_obstacle(snapshot: &Snapshot, pod: &Value, age: i64) -> Option<(Kind, String)> {
    let (status, node) = (&pod["status"], snapshot.nodes.get(text(&pod["spec"]["nodeName"])));
    let (phase, reason) = (text(&status["phase"]), text(&status["reason"]));
    let ready = node.map(|node| condition(node, "Ready"));
    if phase == "Failed" && (reason == "Evicted" || is_node_full(reason)) {
        return Some((Kind::Evicted, format!("{reason}: {}", text(&status["message"]))));
    }
    // A container that cannot be started ends its pod at once.
    let ended = containers(pod).filter(|status| status["state"]["running"].is_null());
    let mut ends = ended
        .flat_map(|status| [&status["state"]["terminated"], &status["lastState"]["terminated"]]);
    if let Some(end) = ends.find(|end| is_start_error(text(&end["reason"]))) {
        return Some(cannot_start(text(&end["message"])));
    }
    if age < LASTING || has_ended(phase) {
        return None;
    }
    if let Some(ready) = ready.filter(|ready| ready["status"] != "True") {
        return Some((
            Kind::NodeNotReady,
            format!("the node is not ready: {}", text(&ready["message"])),
        ));
    }
    if pod["spec"]["nodeName"].is_null() {
        return unscheduled(pod, age);
    }
    let is_own = |event: &&Value| event["involvedObject"]["uid"] == pod["metadata"]["uid"];
    let events: Vec<&Value> = snapshot.events.iter().filter(is_own).collect();
    if let Some(found) =
        containers(pod).find_map(|container| container_obstacle(container, &events))
    {
        return Some(found);
    }
    if phase == "Running" {
        let said = events.iter().rfind(|event| event["reason"] == "Unhealthy");
        let said = said.filter(|_| condition(pod, "Ready")["status"] != "True")?;
        return Some((Kind::NotReady, text(&said["message"]).to_owned()));
    }
    // The last thing that the kubelet has said about it.
    let last = events
        .iter()
        .rfind(|event| event["reason"] != "Scheduled" && event["reason"] != "FailedScheduling");
    let (reason, message) =
        last.map_or(("", ""), |event| (text(&event["reason"]), text(&event["message"])));
    let is_network = ["network", "cni"].iter().any(|word| message.to_lowercase().contains(word));
    let kind = match reason {
        "NetworkNotReady" => Kind::Network,
        "FailedCreatePodSandBox" if lacks_sandbox_image(message) => Kind::Image,
        "FailedCreatePodSandBox" if is_network => Kind::Network,
        "FailedCreatePodSandBox" | "FailedCreatePodContainer" => Kind::Runtime,
        // Specs leave these out on purpose.
        "FailedMount" if message.ends_with("not found") || message.contains("non-existent") => {
            Kind::Other
        }
        "FailedMount" | "FailedAttachVolume" => Kind::Volume,
        "Pulling" => Kind::Pulling,
        "" if node.is_some() && containers(pod).next().is_none() && age >= QUEUED => {
            return Some((Kind::NoKubelet, "the kubelet has not started it".to_owned()));
        }
        _ => return Some((Kind::Other, "has not started".to_owned())),
    };
    // The id of a sandbox is long, and says nothing.
    let words = message.rsplit_once("for sandbox \"").and_then(|(_, rest)| rest.split_once("\": "));
    Some((kind, words.map_or(message.to_owned(), |(_, why)| format!("gets no network: {why}"))))
}

/// A pod does not end while a container runs that admission has added.
fn outlived(pod: &Value, added: &[Change]) -> Option<(Kind, String)> {
    let is_added = |container: &&Value| {
        let field = format!("spec.containers[{}]", text(&container["name"]));
        added.iter().any(|change| change.field == field)
    };
    let (foreign, own): (Vec<&Value>, Vec<&Value>) =
        items(&pod["status"]["containerStatuses"]).iter().partition(is_added);
    let running = foreign.iter().find(|container| container["state"]["running"].is_object())?;
    let detail = format!(
        "the added container {} still runs, while the spec's own containers have ended",
        text(&running["name"])
    );
    own.iter()
        .all(|container| container["state"]["terminated"].is_object())
        .then_some((Kind::Other, detail))
}

fn unscheduled(pod: &Value, age: i64) -> Option<(Kind, String)> {
    let scheduled = condition(pod, "PodScheduled");
    if scheduled.is_null() {
        let is_due = pod["spec"]["schedulerName"] == "default-scheduler"
            && items(&pod["spec"]["schedulingGates"]).is_empty();
        return (is_due && age >= QUEUED)
            .then(|| (Kind::NoScheduler, "no scheduler has looked at it".to_owned()));
    }
    let message = text(&scheduled["message"]);
    let message = message.split(" preemption:").next().unwrap_or(message);
    // A pod that asks for certain nodes may ask for some that do not exist.
    let is_full = FULL.is_match(message) && !message.contains("didn't");
    Some((if is_full { Kind::NoNode } else { Kind::Other }, format!("finds no node: {message}")))
}

fn container_obstacle(container: &Value, events: &[&Value]) -> Option<(Kind, String)> {
    let (waiting, image) = (&container["state"]["waiting"], text(&container["image"]));
    let (reason, message) = (text(&waiting["reason"]), text(&waiting["message"]));
    Some(match Wait::from_reason(reason) {
        Wait::PullFailed | Wait::ImageUnusable => {
            let mut said = events.iter().rev().map(|event| text(&event["message"]));
            let why =
                said.find(|words| words.starts_with("Failed to pull image")).unwrap_or(message);
            // It may be the image of a volume.
            let named =
                why.strip_prefix("Failed to pull image \"").and_then(|rest| rest.split('"').next());
            let image = named.unwrap_or(image);
            // The runtime repeats the name of the image in front of its reason.
            let why = why.rsplit_once(&format!("{image}\": ")).map_or(why, |(_, why)| why);
            let kind = if MISSING_IMAGE.is_match(image) { Kind::Other } else { Kind::Image };
            (kind, format!("cannot pull {}: {why}", image.rsplit('/').next().unwrap_or(image)))
        }
        Wait::RuntimeFailed => cannot_start(message),
        Wait::Crashing => {
            let end = &container["lastState"]["terminated"];
            let (its, why) = (text(&container["name"]), text(&end["reason"]));
            (
                Kind::Other,
                format!("container {its} keeps exiting: {why}, exit status {}", end["exitCode"]),
            )
        }
        Wait::Starting => return None,
        Wait::BadConfig | Wait::Other => (Kind::Other, format!("{reason}: {message}")),
    })
}

/// A command that is not in the image is a matter of the spec.
fn cannot_start(message: &str) -> (Kind, String) {
    let kind = if message.contains("exec: \"") { Kind::Other } else { Kind::Runtime };
    (kind, format!("cannot start a container: {message}"))
}
