//! Tracks a cluster probe in progress. The probe runs a client pod and a server pod on some nodes, to check pod
//! start-up, networking, and DNS. This module records for how long each check has failed, and chooses the next checks.
//! A [`CheckPath`] identifies a check by its kind, source node, and destination node.

mod plan;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use multibeam_text::{sanitize_line, shorten};
use serde_json::Value;

use crate::diagnose::diagnose;
use crate::fault::Fault;
use crate::needs::UnmetNeed;
use crate::observation::{Check, CheckPath, Hop, NO_ANSWER, Observation, Observations, Outcome};
use crate::pod::{PodStartState, readiness_failure_message, reason_and_message};
use crate::script::{Command, CommandResult, build_script, parse_results};
use crate::state::{json_items, status_condition};
use crate::suspicion::Certainty;
use crate::topology::{ProbePodRole, ProbeTopology, Service};
use plan::Pods;

/// The most time that one API server response adds to the probe's clock. A longer gap means that the cluster is slow,
/// which must not count against failing checks.
const MAX_TICK: Duration = Duration::from_secs(2);

/// The maximum timeout of a command. Timeouts start at one second and then grow, so that a check of a Service that is
/// not ready yet is retried quickly.
const MAX_TIMEOUT_SECS: u64 = 5;

/// The maximum timeout of a command on a node whose client pod is too slow to answer its own request.
const MAX_SLOW_CLIENT_TIMEOUT_SECS: u64 = 10;

/// How many characters are kept of a check's error message.
const MAX_MESSAGE_CHARS: usize = 400;

/// The state of all checks of one probe. It is fed the cluster's state, and chooses the next checks.
#[derive(Debug)]
pub struct CheckTracker {
    /// The cluster's probed nodes and network addresses.
    topology: ProbeTopology,
    /// How long a check has to keep failing to count as failed.
    failure_threshold: Duration,
    /// The probe's clock, which advances only while the API server answers. See [`Self::tick`].
    age: Duration,
    /// The value of `age` when pods first ran on a node, or were first found to be stuck.
    pod_start: Option<Duration>,
    /// Longer command timeouts in seconds, by node index, for client pods that were too slow to answer even a request
    /// to themselves.
    slow_client_timeouts: BTreeMap<usize, u64>,
    entries: BTreeMap<CheckPath, Entry>,
    /// The nodes whose pods run, by index.
    running: BTreeMap<usize, Pods>,
    /// The nodes whose pods are known to serve requests.
    serving: BTreeSet<String>,
    /// See [`Observations::mutations`].
    pub mutations: Vec<UnmetNeed>,
}

#[derive(Debug)]
struct Entry {
    outcome: Outcome,
    message: String,
    last_hop: Option<Hop>,
    /// For how long the check has failed.
    failing_for: Duration,
    /// Whether [`CheckTracker::tick`] adds to `failing_for`.
    is_failing: bool,
}

/// A batch of checks that a client pod runs concurrently.
#[derive(Debug)]
pub struct CheckRound {
    node: usize,
    paths: Vec<CheckPath>,
    /// One command for each path, and then the client's request to itself.
    commands: Vec<Command>,
    timeout_secs: u64,
}

impl CheckRound {
    /// The script for `sh -c`. Pass its output to [`CheckTracker::record_round_output`].
    pub fn script(&self) -> String {
        build_script(&self.commands, self.timeout_secs)
    }
}

impl CheckTracker {
    /// A tracker without checks. A check counts as failed when it has been failing for `failure_threshold`.
    pub fn new(topology: ProbeTopology, failure_threshold: Duration) -> Self {
        Self {
            topology,
            failure_threshold,
            age: Duration::ZERO,
            pod_start: None,
            slow_client_timeouts: BTreeMap::new(),
            entries: BTreeMap::new(),
            running: BTreeMap::new(),
            serving: BTreeSet::new(),
            mutations: Vec::new(),
        }
    }

    /// Notes that a check has worked. No later failure changes that.
    pub fn pass(&mut self, path: CheckPath) {
        self.set(path, Outcome::Passed, "", false);
    }

    /// Notes that a check cannot be tried.
    pub fn skip(&mut self, path: CheckPath, reason: &str) {
        self.set(path, Outcome::Skipped, reason, false);
    }

    /// Notes that a check has not worked yet, and may only be slow.
    pub fn mark_pending(&mut self, path: CheckPath, message: &str) {
        self.set(path, Outcome::Open, message, false);
    }

    /// Notes that a check fails, until further notice. `message` is `None` if it got no answer.
    pub fn fail(&mut self, path: CheckPath, message: Option<&str>) {
        self.set(path, Outcome::Open, message.unwrap_or(NO_ANSWER), true);
    }

    /// Like [`Self::fail`], for a request through the API server that gets as far as `last_hop`.
    pub fn fail_at_hop(&mut self, path: CheckPath, message: &str, last_hop: Option<Hop>) {
        let entry = self.set(path, Outcome::Open, message, true);
        entry.last_hop = if entry.outcome == Outcome::Passed { None } else { last_hop };
    }

    /// Updates a check's entry, unless the check has already passed. `Outcome::Open` means that it is still undecided.
    fn set(
        &mut self,
        path: CheckPath,
        outcome: Outcome,
        message: &str,
        is_failing: bool,
    ) -> &mut Entry {
        let new = || Entry {
            outcome,
            message: String::new(),
            last_hop: None,
            failing_for: Duration::ZERO,
            is_failing,
        };
        let entry = self.entries.entry(path).or_insert_with(new);
        if entry.outcome != Outcome::Passed {
            let message = shorten(&sanitize_line(message.trim()), MAX_MESSAGE_CHARS).into_owned();
            *entry = Entry {
                outcome,
                last_hop: if entry.message == message { entry.last_hop } else { None },
                message,
                failing_for: entry.failing_for,
                is_failing,
            };
        }
        entry
    }

    /// Notes that the API server has answered, this long after its last answer.
    pub fn tick(&mut self, elapsed: Duration) {
        let step = elapsed.min(MAX_TICK);
        self.age += step;
        for entry in self.entries.values_mut().filter(|entry| entry.is_failing) {
            entry.failing_for += step;
        }
    }

    /// The current outcome of a check.
    pub fn outcome(&self, path: &CheckPath) -> Outcome {
        self.outcome_with(path, Certainty::Proven)
    }

    fn outcome_with(&self, path: &CheckPath, certainty: Certainty) -> Outcome {
        let pod_start = self.pod_start.unwrap_or(self.age);
        let pod_start = if path.check.waits_for_cluster() { pod_start } else { Duration::ZERO };
        let needed = certainty.required_failure_time(self.failure_threshold, pod_start);
        match self.entries.get(path) {
            Some(entry) if entry.outcome != Outcome::Open || entry.failing_for < needed => {
                entry.outcome
            }
            Some(_) => Outcome::Failed,
            None => Outcome::Open,
        }
    }

    /// Updates the start and readiness checks from the probe's pods and their events. `nodes` has the Node objects on
    /// which the pods are not running yet.
    pub fn update_from_pods(&mut self, pods: &Value, events: &Value, nodes: &[Value]) {
        for index in 0..self.topology.nodes.len() {
            if let [Some(client), Some(server)] =
                ProbePodRole::ALL.map(|role| find_by_name(pods, &role.pod(index)))
            {
                self.update_node(index, [client, server], json_items(&events["items"]), nodes);
            }
        }
    }

    /// Updates one node's start and readiness checks from its client and server pods.
    fn update_node(&mut self, index: usize, pods: [&Value; 2], events: &[Value], nodes: &[Value]) {
        let name = self.topology.nodes[index].name.clone();
        let path = |check| CheckPath::at(check, &name);
        let node = nodes.iter().find(|node| node["metadata"]["name"] == name.as_str());
        let not_ready = node
            .map(|node| status_condition(node, "Ready"))
            .filter(|ready| !ready.is_null() && ready["status"] != "True");
        let stuck_reason = match (pods.map(|pod| PodStartState::from_pod(pod, events)), not_ready) {
            ([PodStartState::Running(_), PodStartState::Running(server)], _) => {
                self.pass(path(Check::Start));
                self.mark_running(index, server);
                let is_ready = |pod: &&Value| status_condition(pod, "Ready")["status"] == "True";
                if pods.iter().all(is_ready) {
                    self.serving.insert(name.clone());
                    return self.pass(path(Check::Ready));
                }
                let unready = pods.iter().filter(|pod| !is_ready(pod));
                return match unready.filter_map(|pod| readiness_failure_message(pod, events)).next()
                {
                    Some(message) => self.fail(path(Check::Ready), Some(&message)),
                    None => self.mark_pending(path(Check::Ready), ""),
                };
            }
            ([PodStartState::NodeFull(message), _] | [_, PodStartState::NodeFull(message)], _) => {
                return self.skip(path(Check::Start), &message);
            }
            ([PodStartState::Stuck(message), _] | [_, PodStartState::Stuck(message)], _) => message,
            (_, Some(condition)) => format!("NodeNotReady: {}", reason_and_message(condition)),
            (
                [PodStartState::Starting(message), _] | [_, PodStartState::Starting(message)],
                None,
            ) => {
                self.set(path(Check::Start), Outcome::Open, &message, false).failing_for =
                    Duration::ZERO;
                return;
            }
        };
        self.pod_start.get_or_insert(self.age);
        // Count the failure from the start of the probe, not from when the kubelet reported it.
        self.set(path(Check::Start), Outcome::Open, &stuck_reason, false).failing_for = self.age;
    }

    fn mark_running(&mut self, index: usize, server: Vec<IpAddr>) {
        if self.running.contains_key(&index) {
            return;
        }
        self.pod_start.get_or_insert(self.age);
        self.running.insert(index, Pods { server, has_endpoints: false });
        let node = self.topology.nodes[index].clone();
        for check in [Check::Exec, Check::Logs, Check::Proxy] {
            self.mark_pending(CheckPath::at(check, &node.name), "");
        }
        match &node.service {
            Ok(_) => self.mark_pending(CheckPath::at(Check::Endpoints, &node.name), ""),
            Err(reason) => self.skip(CheckPath::at(Check::Service, &node.name), reason),
        }
    }

    /// Updates the scheduling check from a pod list. `name` is the pod that kube-scheduler has to place.
    pub fn update_scheduling_check(&mut self, pods: &Value, name: &str) {
        let Some(pod) = find_by_name(pods, name) else { return };
        let path = CheckPath::at(Check::Schedule, "");
        if pod["spec"]["nodeName"].is_string() {
            return self.pass(path);
        }
        match status_condition(pod, "PodScheduled") {
            Value::Null => self.fail(path, Some("nothing happens to a new pod")),
            // The scheduler works, and may find capacity later.
            refusal => self.mark_pending(path, &reason_and_message(refusal)),
        }
    }

    /// Updates the endpoint checks from a list of EndpointSlices.
    pub fn update_endpoint_checks(&mut self, slices: &Value) {
        let indices: Vec<_> = self.running.keys().copied().collect();
        for index in indices {
            let node = &self.topology.nodes[index];
            let Ok(service) = &node.service else { continue };
            let belongs_to_service = |slice: &&Value| {
                slice["metadata"]["labels"]["kubernetes.io/service-name"] == Service::name(index)
            };
            let slices = json_items(&slices["items"]).iter().filter(belongs_to_service);
            let endpoints: usize = slices.map(|slice| json_items(&slice["endpoints"]).len()).sum();
            let path = CheckPath::at(Check::Endpoints, &node.name);
            let Some(pods) = self.running.get_mut(&index) else { continue };
            let families = service.addresses.len().min(pods.server.len());
            pods.has_endpoints |= endpoints >= ProbePodRole::ALL.len() * families;
            if pods.has_endpoints {
                self.pass(path)
            } else {
                self.fail(path, Some("a Service with running pods gets no endpoints"))
            }
        }
    }

    /// Whether the pods of the node with this index run.
    pub fn is_running(&self, node: usize) -> bool {
        self.running.contains_key(&node)
    }

    /// The next checks for the client on a node; `None` if there are none at the moment.
    pub fn next_round(&self, node: usize) -> Option<CheckRound> {
        let mut planned = plan::runnable_checks(&self.topology, &self.running, node);
        planned.retain(|(path, _)| matches!(self.outcome(path), Outcome::Open | Outcome::Failed));
        if planned.iter().all(|(path, _)| path.check.is_diagnostic_only()) {
            return None;
        }
        let failing = planned.iter().filter_map(|(path, _)| self.entries.get(path));
        let failing = failing.map(|entry| entry.failing_for.as_secs()).max().unwrap_or_default();
        let (paths, mut commands): (Vec<_>, Vec<_>) = planned.into_iter().unzip();
        commands.push(plan::self_check(node));
        let min_timeout = self.slow_client_timeouts.get(&node).copied().unwrap_or_default();
        let timeout_secs = (1 + failing / 2).min(MAX_TIMEOUT_SECS).max(min_timeout);
        Some(CheckRound { node, paths, commands, timeout_secs })
    }

    /// Records the output of a round, which ended `elapsed` after the previous one.
    pub fn record_round_output(&mut self, round: CheckRound, output: &str, elapsed: Duration) {
        let mut answers = parse_results(&round.commands, output);
        // If the client cannot even reach itself in time, it is overloaded, and its failures to reach other pods do not
        // count.
        let is_responsive = matches!(answers.pop().flatten(), Some(CommandResult::Passed(_)));
        if is_responsive {
            self.serving.insert(self.topology.nodes[round.node].name.clone());
        } else {
            self.slow_client_timeouts
                .insert(round.node, (2 * round.timeout_secs).min(MAX_SLOW_CLIENT_TIMEOUT_SECS));
        }
        let step = elapsed.min(Duration::from_secs(round.timeout_secs) + MAX_TICK);
        for (path, answer) in round.paths.into_iter().zip(answers) {
            let destination_is_up = path.check.is_diagnostic_only()
                || path.to.is_empty()
                || self.serving.contains(&path.to);
            match answer {
                Some(CommandResult::Passed(message)) => {
                    self.set(path, Outcome::Open, &message, false).outcome = Outcome::Passed;
                }
                Some(CommandResult::Unavailable(message)) => self.skip(path, &message),
                Some(CommandResult::Failed(message)) if is_responsive && destination_is_up => {
                    self.set(path, Outcome::Open, &message, false).failing_for += step;
                }
                Some(CommandResult::Failed(message)) => self.mark_pending(path, &message),
                None => {}
            }
        }
    }

    /// Whether all checks that matter are decided, so that the probe can end.
    pub fn is_settled(&self) -> bool {
        let observations = self.observations();
        let is_down =
            |node: &str| self.outcome(&CheckPath::at(Check::Kubelet, node)) == Outcome::Failed;
        !observations.checks.iter().any(|Observation { path, outcome, .. }| {
            let is_explained = path.check == Check::Start && is_down(&path.to);
            *outcome == Outcome::Open && !path.check.is_diagnostic_only() && !is_explained
        })
    }

    /// The current results of all checks.
    pub fn observations(&self) -> Observations {
        self.observations_with(Certainty::Proven)
    }

    /// The faults that the checks show with this certainty.
    pub fn faults(&self, certainty: Certainty) -> Vec<Fault> {
        let mut faults = diagnose(&self.observations_with(certainty));
        faults.retain(|fault| !fault.is_minor);
        faults
    }

    fn observations_with(&self, certainty: Certainty) -> Observations {
        let mut paths: BTreeSet<CheckPath> = self.entries.keys().cloned().collect();
        for (index, node) in self.topology.nodes.iter().enumerate() {
            if self.outcome(&CheckPath::at(Check::Exec, &node.name)) == Outcome::Passed {
                let planned = plan::runnable_checks(&self.topology, &self.running, index);
                paths.extend(planned.into_iter().map(|(path, _)| path));
            }
        }
        let observe = |path: CheckPath| Observation {
            outcome: self.outcome_with(&path, certainty),
            said: self.entries.get(&path).map(|entry| entry.message.clone()).unwrap_or_default(),
            last_hop: self.entries.get(&path).and_then(|entry| entry.last_hop),
            path,
        };
        let nodes = self.topology.nodes.iter().map(|node| node.name.clone()).collect();
        Observations {
            nodes,
            checks: paths.into_iter().map(observe).collect(),
            mutations: self.mutations.clone(),
        }
    }
}

fn find_by_name<'a>(list: &'a Value, name: &str) -> Option<&'a Value> {
    json_items(&list["items"]).iter().find(|item| item["metadata"]["name"] == name)
}
