//! A snapshot of the Kubernetes objects in one spec's namespaces.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::Timestamp;
use multibeam_probe::admission::AdmissionChange;
use multibeam_text::count;
use serde_json::{Value, json};

use crate::record::{Pod, Service};
use crate::{container_statuses, json_items, json_str, name, status_condition};

/// How many warning events the findings of a failure quote.
const MAX_WARNINGS: usize = 5;

/// The objects of one spec at one time. Secrets in them are not redacted yet.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// When the snapshot was taken.
    pub at: Timestamp,
    /// The namespaces of the spec.
    pub namespaces: Vec<String>,
    /// Whether the snapshot is incomplete, because the namespaces had too many objects.
    pub is_cut: bool,
    /// The nodes of the spec's pods, by name.
    pub nodes: BTreeMap<String, Value>,
    pub(crate) pods: Vec<WatchedObject>,
    pub(crate) services: Vec<WatchedObject>,
    pub(crate) endpoint_slices: Vec<Value>,
    /// The events of the namespaces, the oldest first.
    pub(crate) events: Vec<Value>,
}

/// An object in its last state before its deletion started.
#[derive(Clone, Debug)]
pub(crate) struct WatchedObject {
    pub(crate) value: Value,
    pub(crate) first_seen: Timestamp,
    pub(crate) deleted_at: Option<Timestamp>,
    /// The changes made by mutating admission, if the object is a pod.
    pub(crate) admission_changes: Vec<AdmissionChange>,
}

/// A log of a container.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogSource {
    /// The namespace of the pod.
    pub namespace: String,
    /// The name of the pod.
    pub pod: String,
    /// The name of the container.
    pub container: String,
    /// Whether this is the log from before the container's last restart.
    pub previous: bool,
}

impl Snapshot {
    pub(crate) fn sort_events(&mut self) {
        // Event times have a resolution of seconds. Break ties by the suffix of the event's name, which encodes the
        // time of its first occurrence in nanoseconds.
        let order = |event: &Value| name(event).rsplit('.').next().unwrap_or_default().to_owned();
        self.events.sort_by_cached_key(|event| {
            (last_occurrence(event).get(..19).map(str::to_owned), order(event))
        });
    }

    /// A summary of each pod.
    pub fn pods(&self) -> Vec<Pod> {
        let summarize = |WatchedObject { value: pod, .. }: &WatchedObject| {
            let mut parts = vec![json_str(&pod["status"]["phase"]).to_owned()];
            let waiting_reason = container_statuses(pod)
                .find_map(|status| status["state"]["waiting"]["reason"].as_str());
            let is_unready =
                parts[0] == "Running" && status_condition(pod, "Ready")["status"] != "True";
            parts.extend(waiting_reason.or(is_unready.then_some("not ready")).map(str::to_owned));
            let restarts: u64 = container_statuses(pod)
                .filter_map(|status| status["restartCount"].as_u64())
                .fold(0, u64::saturating_add);
            if restarts > 0 {
                parts.push(count(restarts as usize, "restart"));
            }
            let node = json_str(&pod["spec"]["nodeName"]).to_owned();
            Pod { name: name(pod).to_owned(), node, state: parts.join(", ") }
        };
        self.pods.iter().map(summarize).collect()
    }

    /// A summary of each Service.
    pub fn services(&self) -> Vec<Service> {
        let summarize = |WatchedObject { value, .. }: &WatchedObject| Service {
            name: name(value).to_owned(),
            kind: json_str(&value["spec"]["type"]).to_owned(),
            endpoints: self.count_ready_endpoints(value),
        };
        self.services.iter().map(summarize).collect()
    }

    /// How many endpoints of a Service are ready.
    pub(crate) fn count_ready_endpoints(&self, service: &Value) -> usize {
        let belongs_to_service = |slice: &&Value| {
            slice["metadata"]["labels"]["kubernetes.io/service-name"] == name(service)
        };
        let entries = self
            .endpoint_slices
            .iter()
            .filter(belongs_to_service)
            .flat_map(|slice| json_items(&slice["endpoints"]));
        entries.filter(|endpoint| endpoint["conditions"]["ready"] != false).count()
    }

    /// The logs of all containers, beginning with pods that are not ready.
    pub fn log_sources(&self) -> Vec<LogSource> {
        let mut pods: Vec<&WatchedObject> = self.pods.iter().collect();
        pods.sort_by_key(|pod| status_condition(&pod.value, "Ready")["status"] == "True");
        let mut logs = Vec::new();
        for WatchedObject { value: pod, .. } in pods {
            for container in container_statuses(pod) {
                let has_current_log = container["state"]["waiting"].is_null();
                let has_previous_log = !container["lastState"]["terminated"].is_null();
                let available_logs = [(false, has_current_log), (true, has_previous_log)]
                    .into_iter()
                    .filter(|kind| kind.1);
                logs.extend(available_logs.map(|(previous, _)| LogSource {
                    namespace: json_str(&pod["metadata"]["namespace"]).to_owned(),
                    pod: name(pod).to_owned(),
                    container: json_str(&container["name"]).to_owned(),
                    previous,
                }));
            }
        }
        logs
    }

    /// The pods, Services, and nodes as Kubernetes `List`s, each with the name of the file to save it in. Empty lists
    /// are left out.
    pub fn object_lists_by_file(&self) -> Vec<(&'static str, Value)> {
        let services =
            self.services.iter().map(|service| &service.value).chain(&self.endpoint_slices);
        let lists: [(_, Vec<&Value>); 3] = [
            ("pods.json", self.pods.iter().map(|pod| &pod.value).collect()),
            ("services.json", services.collect()),
            ("nodes.json", self.nodes.values().collect()),
        ];
        let lists = lists.into_iter().filter(|(_, items)| !items.is_empty());
        lists
            .map(|(file, items)| {
                (file, json!({"apiVersion": "v1", "kind": "List", "items": items}))
            })
            .collect()
    }

    /// The newest warning event for each reason, the newest first.
    pub fn warnings(&self) -> Vec<String> {
        let mut reasons = BTreeSet::new();
        let warnings = self.events.iter().rev().filter(|event| {
            event["type"] == "Warning" && reasons.insert(json_str(&event["reason"]))
        });
        let describe = |event: &Value| {
            let [kind, name] = ["kind", "name"].map(|key| json_str(&event["involvedObject"][key]));
            let [reason, message] = ["reason", "message"].map(|key| json_str(&event[key]).trim());
            format!("warning {reason} for {kind} {name}: {}", message.replace('\n', " "))
        };
        warnings.take(MAX_WARNINGS).map(describe).collect()
    }

    /// The events as text, one in each line.
    pub fn events(&self) -> String {
        let line = |event: &Value| {
            let [kind, reason, message] =
                ["type", "reason", "message"].map(|key| json_str(&event[key]));
            let [object_kind, object_name] =
                ["kind", "name"].map(|key| json_str(&event["involvedObject"][key]));
            let repeats = event["series"]["count"]
                .as_u64()
                .or(event["count"].as_u64())
                .filter(|count| *count > 1)
                .map(|count| format!(" ({count} times)"));
            let at = last_occurrence(event);
            let repeats = repeats.unwrap_or_default();
            format!(
                "{at} {kind} {object_kind} {object_name} {reason}: {}{repeats}\n",
                message.trim().replace('\n', " ")
            )
        };
        self.events.iter().map(line).collect()
    }
}

/// When an event last happened, by the cluster's clocks.
fn last_occurrence(event: &Value) -> &str {
    let times =
        [&event["series"]["lastObservedTime"], &event["lastTimestamp"], &event["eventTime"]];
    times.into_iter().find_map(Value::as_str).unwrap_or_default()
}
