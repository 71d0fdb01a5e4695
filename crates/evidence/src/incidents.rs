//! Records incidents: nodes that are not ready, and system pods that restart or are not ready.

use std::collections::BTreeMap;

use multibeam_model::Timestamp;
use multibeam_probe::state::is_terminal_pod_phase;
use multibeam_text::shorten;
use serde_json::{Value, json};

use crate::record::{Incident, IncidentKind};
use crate::{NANOS_PER_SECOND, container_statuses, json_items, json_str, name, status_condition};

/// How many incidents are kept. The oldest resolved ones are evicted first.
const MAX_INCIDENTS: usize = 500;

/// How long a pod must be unready to count as an incident, in nanoseconds. Every new pod is unready for a moment.
const MIN_UNREADY_TIME: i64 = 15 * NANOS_PER_SECOND;

/// The nodes and system pods of a cluster, and what went wrong with them.
#[derive(Debug, Default)]
pub(crate) struct SystemHealth {
    /// The nodes by name, with only the fields that show their health.
    pub(crate) nodes: BTreeMap<String, Value>,
    /// The restart count of each container, by pod name and container name.
    pub(crate) pods: BTreeMap<String, BTreeMap<String, u64>>,
    incidents: Vec<Incident>,
}

impl SystemHealth {
    pub(crate) fn put_node(&mut self, node: &Value, now: Timestamp) {
        let status = &node["status"];
        let ready = status_condition(node, "Ready");
        let problem = (ready["status"] != "True").then(|| json_str(&ready["message"]));
        self.update_incident(IncidentKind::NodeNotReady, name(node), "", problem, now);
        let summary = json!({
            "metadata": {"name": name(node)},
            "spec": {"taints": node["spec"]["taints"], "unschedulable": node["spec"]["unschedulable"]},
            "status": {
                "conditions": status["conditions"], "allocatable": status["allocatable"], "nodeInfo": status["nodeInfo"],
            },
        });
        self.nodes.insert(name(node).to_owned(), summary);
    }

    pub(crate) fn remove_node(&mut self, node: &str, now: Timestamp) {
        self.nodes.remove(node);
        self.update_incident(IncidentKind::NodeNotReady, node, "", None, now);
    }

    pub(crate) fn put_pod(&mut self, pod: &Value, now: Timestamp) {
        let node = json_str(&pod["spec"]["nodeName"]);
        let is_finished = is_terminal_pod_phase(json_str(&pod["status"]["phase"]));
        let waiting = container_statuses(pod)
            .find_map(|status| status["state"]["waiting"]["reason"].as_str());
        let is_down = !is_finished && status_condition(pod, "Ready")["status"] != "True";
        let problem = is_down.then(|| waiting.unwrap_or_default());
        self.update_incident(IncidentKind::PodNotReady, node, name(pod), problem, now);
        let previous = self.pods.remove(name(pod)).unwrap_or_default();
        let mut restarts = BTreeMap::new();
        for container in container_statuses(pod) {
            let container_name = json_str(&container["name"]);
            let count = container["restartCount"].as_u64().unwrap_or(0);
            if previous.get(container_name).is_some_and(|before| count > *before) {
                let termination = &container["lastState"]["terminated"];
                let detail = match termination["exitCode"].as_i64() {
                    Some(code) => format!(
                        "{container_name}: {}, exit status {code}",
                        json_str(&termination["reason"])
                    ),
                    None => container_name.to_owned(),
                };
                let node = node.to_owned();
                let pod = name(pod).to_owned();
                self.add(Incident {
                    kind: IncidentKind::Restart,
                    node,
                    pod,
                    from: now,
                    to: Some(now),
                    detail,
                });
            }
            restarts.insert(container_name.to_owned(), count);
        }
        if restarts.is_empty() {
            let planned = json_items(&pod["spec"]["containers"]).iter();
            restarts.extend(planned.map(|container| (json_str(&container["name"]).to_owned(), 0)));
        }
        self.pods.insert(name(pod).to_owned(), restarts);
    }

    pub(crate) fn remove_pod(&mut self, pod: &str, now: Timestamp) {
        self.pods.remove(pod);
        self.update_incident(IncidentKind::PodNotReady, "", pod, None, now);
    }

    /// The incidents so far, without pods that were only starting.
    pub(crate) fn incidents(&self, now: Timestamp) -> impl Iterator<Item = &Incident> {
        self.incidents.iter().filter(move |incident| !is_brief(incident, now))
    }

    /// Opens or updates an incident if there is a `problem`, and otherwise closes it.
    fn update_incident(
        &mut self,
        kind: IncidentKind,
        node: &str,
        pod: &str,
        problem: Option<&str>,
        now: Timestamp,
    ) {
        let is_open = |incident: &Incident| {
            incident.kind == kind
                && incident.to.is_none()
                && incident.pod == pod
                && (incident.node == node || !pod.is_empty())
        };
        match (
            self.incidents.iter().position(is_open),
            problem.map(|message| shorten(message, 300).to_string()),
        ) {
            (Some(index), None) if is_brief(&self.incidents[index], now) => {
                drop(self.incidents.remove(index))
            }
            (Some(index), None) => self.incidents[index].to = Some(now),
            (Some(index), Some(detail)) => {
                let open = &mut self.incidents[index];
                node.clone_into(&mut open.node);
                if !detail.is_empty() {
                    open.detail = detail;
                }
            }
            (None, Some(detail)) => {
                let node = node.to_owned();
                let pod = pod.to_owned();
                self.add(Incident { kind, node, pod, from: now, to: None, detail });
            }
            (None, None) => {}
        }
    }

    fn add(&mut self, incident: Incident) {
        if self.incidents.len() >= MAX_INCIDENTS {
            let Some(resolved) = self.incidents.iter().position(|incident| incident.to.is_some())
            else {
                return;
            };
            self.incidents.remove(resolved);
        }
        self.incidents.push(incident);
    }
}

fn is_brief(incident: &Incident, now: Timestamp) -> bool {
    incident.kind == IncidentKind::PodNotReady
        && incident.to.unwrap_or(now).0 - incident.from.0 < MIN_UNREADY_TIME
}
