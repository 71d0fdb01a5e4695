//! The state of a probe that is in progress: which checks there are, and for how long each has failed.

mod plan;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use multibeam_text::{clean, shorten};
use serde_json::Value;

use crate::diagnose::diagnose;
use crate::fault::Fault;
use crate::observation::{Check, NO_ANSWER, Observation, Observations, Outcome, Path};
use crate::pod::{State, failing_probe, words};
use crate::script::{Answer, Command, answers, script};
use crate::site::{Role, Service, Site};
use crate::state::{condition, items};
use crate::suspicion::Certainty;
use plan::Pods;

/// How much of the time between two answers of the API server counts. The rest is the cluster being slow.
const LONGEST_STEP: Duration = Duration::from_secs(2);

/// How long a command waits at most, in seconds. It begins with one, because a new Service takes a moment.
const LONGEST_WAIT: u64 = 5;

/// How long a command waits at most on a node whose client is too slow to answer itself, in seconds.
const LONGEST_STARVED_WAIT: u64 = 10;

/// How many characters are kept of a check's error message.
const SAID: usize = 400;

/// The state of all checks of one probe. It learns what the cluster shows, and says what to try next.
#[derive(Debug)]
pub struct Board {
    site: Site,
    /// How long a check has to fail.
    patience: Duration,
    /// The time during which the API server has answered.
    age: Duration,
    /// The age at which the pods of the first node ran, or had a reason not to.
    pod_start: Option<Duration>,
    /// The least time that commands get, by the index of each node whose client has failed to answer itself.
    starved: BTreeMap<usize, u64>,
    entries: BTreeMap<Path, Entry>,
    /// The nodes whose pods run, by index.
    running: BTreeMap<usize, Pods>,
    /// The nodes whose pods are known to serve requests.
    serving: BTreeSet<String>,
}

#[derive(Debug)]
struct Entry {
    outcome: Outcome,
    said: String,
    /// For how long the check has failed.
    failing: Duration,
    /// Whether the check fails right now, so that time counts against it.
    is_failing: bool,
}

/// Checks that a client makes at once.
#[derive(Debug)]
pub struct Round {
    node: usize,
    paths: Vec<Path>,
    /// One command for each path, and then the client's request to itself.
    commands: Vec<Command>,
    seconds: u64,
}

impl Round {
    /// The script for `sh -c`. What it prints goes to [`Board::heard`].
    #[must_use]
    pub fn script(&self) -> String {
        script(&self.commands, self.seconds)
    }
}

impl Board {
    /// A board without checks. A check counts as broken when it has failed for `patience`.
    #[must_use]
    pub fn new(site: Site, patience: Duration) -> Self {
        let (age, pod_start, starved, entries, running, serving) = Default::default();
        Self { site, patience, age, pod_start, starved, entries, running, serving }
    }

    /// Notes that a check has worked. No later failure changes that.
    pub fn pass(&mut self, path: Path) {
        self.set(path, Outcome::Passed, "", false);
    }

    /// Notes that a check cannot be tried.
    pub fn skip(&mut self, path: Path, why: &str) {
        self.set(path, Outcome::Skipped, why, false);
    }

    /// Notes that a check has not worked yet, and may only be slow.
    pub fn wait(&mut self, path: Path, said: &str) {
        self.set(path, Outcome::Open, said, false);
    }

    /// Notes that a check fails, until further notice. `said` is `None` if it got no answer.
    pub fn fail(&mut self, path: Path, said: Option<&str>) {
        self.set(path, Outcome::Open, said.unwrap_or(NO_ANSWER), true);
    }

    fn set(&mut self, path: Path, outcome: Outcome, said: &str, is_failing: bool) -> &mut Entry {
        let new = || Entry { outcome, said: String::new(), failing: Duration::ZERO, is_failing };
        let entry = self.entries.entry(path).or_insert_with(new);
        if entry.outcome != Outcome::Passed {
            let said = shorten(&clean(said.trim()), SAID).into_owned();
            *entry = Entry { outcome, said, failing: entry.failing, is_failing };
        }
        entry
    }

    /// Notes that the API server has answered, this long after its last answer.
    pub fn tick(&mut self, since: Duration) {
        let step = since.min(LONGEST_STEP);
        self.age += step;
        for entry in self.entries.values_mut().filter(|entry| entry.is_failing) {
            entry.failing += step;
        }
    }

    /// How a check stands.
    #[must_use]
    pub fn outcome(&self, path: &Path) -> Outcome {
        self.outcome_with(path, Certainty::Proven)
    }

    fn outcome_with(&self, path: &Path, certainty: Certainty) -> Outcome {
        let pod_start = self.pod_start.unwrap_or(self.age);
        let pod_start = if path.check.waits_for_cluster() { pod_start } else { Duration::ZERO };
        let needed = certainty.failing_time(self.patience, pod_start);
        match self.entries.get(path) {
            Some(entry) if entry.outcome != Outcome::Open || entry.failing < needed => {
                entry.outcome
            }
            Some(_) => Outcome::Failed,
            None => Outcome::Open,
        }
    }

    /// Takes the list of the pods, that of their events, and the nodes on which they do not run yet.
    pub fn see_pods(&mut self, pods: &Value, events: &Value, nodes: &[Value]) {
        for index in 0..self.site.nodes.len() {
            if let [Some(client), Some(server)] =
                Role::ALL.map(|role| named(pods, &role.pod(index)))
            {
                self.see_node(index, [client, server], items(&events["items"]), nodes);
            }
        }
    }

    fn see_node(&mut self, index: usize, pods: [&Value; 2], events: &[Value], nodes: &[Value]) {
        let name = self.site.nodes[index].name.clone();
        let at = |check| Path::at(check, &name);
        let node = nodes.iter().find(|node| node["metadata"]["name"] == name.as_str());
        let lost = node
            .map(|node| condition(node, "Ready"))
            .filter(|ready| !ready.is_null() && ready["status"] != "True");
        let stuck = match (pods.map(|pod| State::from_pod(pod, events)), lost) {
            ([State::Running(_), State::Running(server)], _) => {
                self.pass(at(Check::Start));
                self.runs(index, server);
                let is_ready = |pod: &&Value| condition(pod, "Ready")["status"] == "True";
                if pods.iter().all(is_ready) {
                    self.serving.insert(name.clone());
                    return self.pass(at(Check::Ready));
                }
                let unready = pods.iter().filter(|pod| !is_ready(pod));
                return match unready.filter_map(|pod| failing_probe(pod, events)).next() {
                    Some(said) => self.fail(at(Check::Ready), Some(&said)),
                    None => self.wait(at(Check::Ready), ""),
                };
            }
            ([State::NodeFull(said), _] | [_, State::NodeFull(said)], _) => {
                return self.skip(at(Check::Start), &said);
            }
            ([State::Stuck(said), _] | [_, State::Stuck(said)], _) => said,
            (_, Some(condition)) => format!("NodeNotReady: {}", words(condition)),
            ([State::Starting(said), _] | [_, State::Starting(said)], None) => {
                self.set(at(Check::Start), Outcome::Open, &said, false).failing = Duration::ZERO;
                return;
            }
        };
        self.pod_start.get_or_insert(self.age);
        // The kubelet has been failing since the beginning, not since it has proved that.
        self.set(at(Check::Start), Outcome::Open, &stuck, false).failing = self.age;
    }

    fn runs(&mut self, index: usize, server: Vec<IpAddr>) {
        if self.running.contains_key(&index) {
            return;
        }
        self.pod_start.get_or_insert(self.age);
        self.running.insert(index, Pods { server, has_endpoints: false });
        let node = self.site.nodes[index].clone();
        for check in [Check::Exec, Check::Logs, Check::Proxy] {
            self.wait(Path::at(check, &node.name), "");
        }
        match &node.service {
            Ok(_) => self.wait(Path::at(Check::Endpoints, &node.name), ""),
            Err(why) => self.skip(Path::at(Check::Service, &node.name), why),
        }
    }

    /// Takes the list of the pods, of which the one with this name is left to the scheduler.
    pub fn see_scheduling(&mut self, pods: &Value, name: &str) {
        let Some(pod) = named(pods, name) else { return };
        let path = Path::at(Check::Schedule, "");
        match condition(pod, "PodScheduled") {
            _ if pod["spec"]["nodeName"].is_string() => self.pass(path),
            Value::Null => self.fail(path, Some("nothing happens to a new pod")),
            // The scheduler works, and may find room later.
            refusal => self.wait(path, &words(refusal)),
        }
    }

    /// Takes the list of the endpoint slices.
    pub fn see_endpoints(&mut self, slices: &Value) {
        for index in Vec::from_iter(self.running.keys().copied()) {
            let node = &self.site.nodes[index];
            let Ok(service) = &node.service else { continue };
            let is_own = |slice: &&Value| {
                slice["metadata"]["labels"]["kubernetes.io/service-name"] == Service::name(index)
            };
            let slices = items(&slices["items"]).iter().filter(is_own);
            let endpoints: usize = slices.map(|slice| items(&slice["endpoints"]).len()).sum();
            let path = Path::at(Check::Endpoints, &node.name);
            let Some(pods) = self.running.get_mut(&index) else { continue };
            let families = service.addresses.len().min(pods.server.len());
            pods.has_endpoints |= endpoints >= Role::ALL.len() * families;
            if pods.has_endpoints {
                self.pass(path)
            } else {
                self.fail(path, Some("a Service with running pods gets no endpoints"))
            }
        }
    }

    /// Whether the pods of the node with this index run.
    #[must_use]
    pub fn is_running(&self, node: usize) -> bool {
        self.running.contains_key(&node)
    }

    /// What the client on a node has still to try; `None` if there is nothing at the moment.
    #[must_use]
    pub fn round(&self, node: usize) -> Option<Round> {
        let mut planned = plan::checks(&self.site, &self.running, node);
        planned.retain(|(path, _)| matches!(self.outcome(path), Outcome::Open | Outcome::Failed));
        if planned.iter().all(|(path, _)| path.check.only_explains()) {
            return None;
        }
        let failing = planned.iter().filter_map(|(path, _)| self.entries.get(path));
        let failing = failing.map(|entry| entry.failing.as_secs()).max().unwrap_or_default();
        let (paths, mut commands): (Vec<_>, Vec<_>) = planned.into_iter().unzip();
        commands.push(plan::own_server(node));
        let least = self.starved.get(&node).copied().unwrap_or_default();
        let seconds = (1 + failing / 2).min(LONGEST_WAIT).max(least);
        Some(Round { node, paths, commands, seconds })
    }

    /// Takes the output of a round, which has ended this long after the one before it.
    pub fn heard(&mut self, round: Round, output: &str, since: Duration) {
        let mut answers = answers(&round.commands, output);
        // A client that is too slow to answer itself proves nothing about others.
        let is_fit = matches!(answers.pop().flatten(), Some(Answer::Right(_)));
        if is_fit {
            self.serving.insert(self.site.nodes[round.node].name.clone());
        } else {
            self.starved.insert(round.node, (2 * round.seconds).min(LONGEST_STARVED_WAIT));
        }
        let step = since.min(Duration::from_secs(round.seconds) + LONGEST_STEP);
        for (path, answer) in round.paths.into_iter().zip(answers) {
            let is_served =
                path.check.only_explains() || path.to.is_empty() || self.serving.contains(&path.to);
            match answer {
                Some(Answer::Right(said)) => {
                    self.set(path, Outcome::Open, &said, false).outcome = Outcome::Passed;
                }
                Some(Answer::Impossible(said)) => self.skip(path, &said),
                Some(Answer::Wrong(said)) if is_fit && is_served => {
                    self.set(path, Outcome::Open, &said, false).failing += step;
                }
                Some(Answer::Wrong(said)) => self.wait(path, &said),
                None => {}
            }
        }
    }

    /// Whether more time would change nothing.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        let seen = self.observations();
        let is_down = |node: &str| self.outcome(&Path::at(Check::Kubelet, node)) == Outcome::Failed;
        !seen.checks.iter().any(|Observation { path, outcome, .. }| {
            let is_explained = path.check == Check::Start && is_down(&path.to);
            *outcome == Outcome::Open && !path.check.only_explains() && !is_explained
        })
    }

    /// What is known by now.
    #[must_use]
    pub fn observations(&self) -> Observations {
        self.observations_with(Certainty::Proven)
    }

    /// The faults that the checks show with this certainty.
    #[doc(hidden)]
    #[must_use]
    pub fn faults(&self, certainty: Certainty) -> Vec<Fault> {
        let mut faults = diagnose(&self.observations_with(certainty));
        faults.retain(|fault| !fault.is_minor);
        faults
    }

    fn observations_with(&self, certainty: Certainty) -> Observations {
        let mut paths: BTreeSet<Path> = self.entries.keys().cloned().collect();
        for (index, node) in self.site.nodes.iter().enumerate() {
            if self.outcome(&Path::at(Check::Exec, &node.name)) == Outcome::Passed {
                let planned = plan::checks(&self.site, &self.running, index);
                paths.extend(planned.into_iter().map(|(path, _)| path));
            }
        }
        let observe = |path: Path| Observation {
            outcome: self.outcome_with(&path, certainty),
            said: self.entries.get(&path).map(|entry| entry.said.clone()).unwrap_or_default(),
            path,
        };
        let nodes = self.site.nodes.iter().map(|node| node.name.clone()).collect();
        Observations { nodes, checks: paths.into_iter().map(observe).collect() }
    }
}

fn named<'a>(list: &'a Value, name: &str) -> Option<&'a Value> {
    items(&list["items"]).iter().find(|item| item["metadata"]["name"] == name)
}
