//! The objects of one spec at one time.

use std::collections::BTreeMap;

use multibeam_model::Timestamp;
use multibeam_probe::admission::Change;
use multibeam_text::count;
use serde_json::{Value, json};

use crate::record::{Pod, Service};
use crate::{condition, containers, items, name, text};

/// The objects of one spec at one time. They still have their secrets.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// When the snapshot was taken.
    pub at: Timestamp,
    /// The namespaces of the spec.
    pub namespaces: Vec<String>,
    /// Whether the namespaces had more objects than are kept.
    pub is_cut: bool,
    /// The nodes of the spec's pods, by name.
    pub nodes: BTreeMap<String, Value>,
    pub(crate) pods: Vec<Object>,
    pub(crate) services: Vec<Object>,
    pub(crate) slices: Vec<Value>,
    /// The events of the namespaces, the oldest first.
    pub(crate) events: Vec<Value>,
}

/// An object in its last state before its deletion began.
#[derive(Clone, Debug)]
pub(crate) struct Object {
    pub(crate) value: Value,
    pub(crate) since: Timestamp,
    pub(crate) deleted: Option<Timestamp>,
    /// What admission has added, if the object is a pod.
    pub(crate) added: Vec<Change>,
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
        // Their times have only seconds, and their names end with the nanoseconds of the first one.
        let order = |event: &Value| name(event).rsplit('.').next().unwrap_or_default().to_owned();
        self.events.sort_by_cached_key(|event| {
            (last_time(event).get(..19).map(str::to_owned), order(event))
        });
    }

    /// A summary of each pod.
    #[must_use]
    pub fn pods(&self) -> Vec<Pod> {
        let short = |Object { value: pod, .. }: &Object| {
            let mut words = vec![text(&pod["status"]["phase"]).to_owned()];
            let waits =
                containers(pod).find_map(|status| status["state"]["waiting"]["reason"].as_str());
            let is_unready = words[0] == "Running" && condition(pod, "Ready")["status"] != "True";
            words.extend(waits.or(is_unready.then_some("not ready")).map(str::to_owned));
            let restarts: u64 = containers(pod)
                .filter_map(|status| status["restartCount"].as_u64())
                .fold(0, u64::saturating_add);
            words.extend((restarts > 0).then(|| count(restarts as usize, "restart")));
            let node = text(&pod["spec"]["nodeName"]).to_owned();
            Pod { name: name(pod).to_owned(), node, state: words.join(", ") }
        };
        self.pods.iter().map(short).collect()
    }

    /// A summary of each Service.
    #[must_use]
    pub fn services(&self) -> Vec<Service> {
        let short = |Object { value, .. }: &Object| Service {
            name: name(value).to_owned(),
            kind: text(&value["spec"]["type"]).to_owned(),
            endpoints: self.endpoints(value),
        };
        self.services.iter().map(short).collect()
    }

    /// How many endpoints of a Service are ready.
    pub(crate) fn endpoints(&self, service: &Value) -> usize {
        let is_own = |slice: &&Value| {
            slice["metadata"]["labels"]["kubernetes.io/service-name"] == name(service)
        };
        let all = self.slices.iter().filter(is_own).flat_map(|slice| items(&slice["endpoints"]));
        all.filter(|endpoint| endpoint["conditions"]["ready"] != false).count()
    }

    /// The logs of all containers, beginning with pods that are not ready.
    #[must_use]
    pub fn logs(&self) -> Vec<LogSource> {
        let mut pods: Vec<&Object> = self.pods.iter().collect();
        pods.sort_by_key(|pod| condition(&pod.value, "Ready")["status"] == "True");
        let mut logs = Vec::new();
        for Object { value: pod, .. } in pods {
            for container in containers(pod) {
                let has_run = container["state"]["waiting"].is_null();
                let has_ended = !container["lastState"]["terminated"].is_null();
                let kinds = [(false, has_run), (true, has_ended)].into_iter().filter(|kind| kind.1);
                logs.extend(kinds.map(|(previous, _)| LogSource {
                    namespace: text(&pod["metadata"]["namespace"]).to_owned(),
                    pod: name(pod).to_owned(),
                    container: text(&container["name"]).to_owned(),
                    previous,
                }));
            }
        }
        logs
    }

    /// The objects as lists, by the names of their files. Empty lists are left out.
    #[must_use]
    pub fn lists(&self) -> Vec<(&'static str, Value)> {
        let services = self.services.iter().map(|service| &service.value).chain(&self.slices);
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

    /// The events as text, one in each line.
    #[must_use]
    pub fn events(&self) -> String {
        let line = |event: &Value| {
            let [kind, reason, message] =
                ["type", "reason", "message"].map(|key| text(&event[key]));
            let [what, which] = ["kind", "name"].map(|key| text(&event["involvedObject"][key]));
            let times = event["count"]
                .as_u64()
                .filter(|count| *count > 1)
                .map(|count| format!(" ({count} times)"));
            let (at, times) = (last_time(event), times.unwrap_or_default());
            format!(
                "{at} {kind} {what} {which} {reason}: {}{times}\n",
                message.trim().replace('\n', " ")
            )
        };
        self.events.iter().map(line).collect()
    }
}

/// When an event last happened, by the cluster's clocks.
fn last_time(event: &Value) -> &str {
    let times =
        [&event["series"]["lastObservedTime"], &event["lastTimestamp"], &event["eventTime"]];
    times.into_iter().find_map(Value::as_str).unwrap_or_default()
}
