//! Runs the checks of the probe, which tests a cluster's pods, networking, and controllers. A [`CheckPath`] identifies a
//! check and the nodes involved. The [`CheckTracker`] records each check as passed, failing, waiting, or skipped, and
//! decides when the probe is finished.

use std::sync::{Mutex, MutexGuard, PoisonError};

use futures::future::{join, join_all, join4};
use kube::Api;

use multibeam_probe::{Check, CheckPath, CheckTracker, Hop, Outcome, ProbePodRole, ProbeTopology};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::ProbeSettings;
use super::manifests::{
    self, CONTAINER_NAME, CONTROLLER_CHECKS, ControllerCheck, IDLE_OBJECT_NAME,
};
use super::refusal::{Refusal, accepts_spdy, last_hop_to_kubelet};
use crate::client::read::list_untyped;
use crate::client::redact::redact;
use crate::client::{Cluster, ClusterError, RetryBudget, message_without_cluster, status_message};
use crate::diagnosis::admission::detect_admission_mutations;
use crate::diagnosis::doctor::capacity::PodAllowance;
use crate::pods::exec::{self, ExecOutcome};
use crate::pods::namespace::ScratchNamespace;

/// The output limit for one round of network checks. A round is a script that runs at most a hundred checks, and prints
/// a short line for each.
const MAX_OUTPUT_BYTES: u64 = 64 << 10;

/// Pods on healthy nodes start within this many polls. If a pod takes longer, events and its Node are read to find out
/// why.
const POD_START_POLLS: u32 = 6;

/// How many objects of one kind are read from the probe's namespace.
const MAX_OBJECTS: usize = 1_000;

/// Why an object cannot be read.
enum ReadError {
    /// Access is forbidden. Holds the server's message.
    Forbidden(String),
    /// A retry may succeed.
    Unavailable,
}

/// The state shared by all checks.
pub(super) struct ProbeRunner<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) scratch: &'a ScratchNamespace,
    pub(super) settings: &'a ProbeSettings,
    pub(super) capacity: &'a PodAllowance,
    pub(super) topology: &'a ProbeTopology,
    pub(super) tracker: &'a Mutex<CheckTracker>,
}

pub(super) fn lock_tracker(tracker: &Mutex<CheckTracker>) -> MutexGuard<'_, CheckTracker> {
    tracker.lock().unwrap_or_else(PoisonError::into_inner)
}

impl ProbeRunner<'_> {
    /// Runs all checks, until each has an outcome.
    pub(super) async fn run(&self) {
        for node in &self.topology.nodes {
            self.tracker().mark_pending(CheckPath::at(Check::Create, &node.name), "");
        }
        let nodes = join_all((0..self.topology.nodes.len()).map(|index| self.check_node(index)));
        let controllers =
            join_all(CONTROLLER_CHECKS.iter().map(|controller| self.check_controller(controller)));
        let checks = async {
            join(nodes, controllers).await;
            std::future::pending().await
        };
        tokio::select! {
            biased;
            () = checks => {}
            () = self.poll_until_finished() => {}
        }
    }

    fn tracker(&self) -> MutexGuard<'_, CheckTracker> {
        lock_tracker(self.tracker)
    }

    async fn pause(&self) {
        sleep(self.settings.poll).await;
    }

    /// Lists the objects of a kind in the probe's namespace.
    async fn list(&self, version: &str, plural: &str) -> Result<Value, ReadError> {
        let path = self.scratch.collection_path(version, plural);
        let mut items = Vec::new();
        match list_untyped(self.cluster, &path, MAX_OBJECTS, |item| items.push(item)).await {
            Err(error @ ClusterError::Forbidden { .. }) => {
                Err(ReadError::Forbidden(message_without_cluster(&error)))
            }
            Err(error) if !error.is_not_found() => Err(ReadError::Unavailable),
            _ => Ok(json!({"items": items})),
        }
    }

    /// Reads an object; null if there is none.
    async fn read(&self, path: &str) -> Result<Value, ReadError> {
        let response = self.cluster.connection.get(path, RetryBudget::None).await;
        let response = response.or(Err(ReadError::Unavailable))?;
        match response.status {
            200 => serde_json::from_slice(&response.body).or(Err(ReadError::Unavailable)),
            404 => Ok(Value::Null),
            403 => Err(ReadError::Forbidden(redact(&status_message(&response.body), []))),
            _ => Err(ReadError::Unavailable),
        }
    }

    /// Polls the pods and EndpointSlices until every check has an outcome. The tracker's clock advances only after a
    /// successful poll, so that an API server outage does not make checks time out.
    async fn poll_until_finished(&self) {
        let mut last_poll = Instant::now();
        let mut polls = 0;
        while !self.tracker().is_settled() {
            self.pause().await;
            polls += 1;
            let overdue_nodes = |check| {
                let is_late = move |name: &&String| {
                    polls > POD_START_POLLS
                        && self.tracker().outcome(&CheckPath::at(check, name)) != Outcome::Passed
                };
                self.topology
                    .nodes
                    .iter()
                    .map(|read_node| &read_node.name)
                    .filter(is_late)
                    .collect::<Vec<_>>()
            };
            let events = async {
                if overdue_nodes(Check::Ready).is_empty() {
                    None
                } else {
                    self.list("v1", "events").await.ok()
                }
            };
            let read_node = |name| async move { self.read(&format!("/api/v1/nodes/{name}")).await };
            let (pods, slices, events, nodes) = join4(
                self.list("v1", "pods"),
                self.list("discovery.k8s.io/v1", "endpointslices"),
                events,
                join_all(overdue_nodes(Check::Start).into_iter().map(read_node)),
            )
            .await;
            let elapsed = std::mem::replace(&mut last_poll, Instant::now()).elapsed();
            let (pods, slices) = match pods.and_then(|pods| Ok((pods, slices?))) {
                Ok(both) => both,
                Err(ReadError::Forbidden(refusal)) => {
                    return self.tracker().skip(CheckPath::at(Check::Setup, ""), &refusal);
                }
                Err(ReadError::Unavailable) => continue,
            };
            let nodes: Vec<_> = nodes.into_iter().flatten().collect();
            let mut tracker = self.tracker();
            tracker.tick(elapsed);
            tracker.update_from_pods(&pods, &events.unwrap_or_default(), &nodes);
            tracker.update_scheduling_check(&pods, IDLE_OBJECT_NAME);
            tracker.update_endpoint_checks(&slices);
        }
    }

    async fn check_controller(&self, controller: &ControllerCheck) {
        let [version, plural, name] = controller.object;
        let path = || CheckPath::at(Check::Controller, controller.resource);
        self.tracker().mark_pending(path(), "");
        if name == IDLE_OBJECT_NAME {
            let workload = manifests::idle_workload(self.scratch, self.settings, plural);
            if let Err(error) = self.scratch.create_object(version, plural, &workload).await {
                return self.tracker().skip(path(), &message_without_cluster(&error));
            }
        }
        let object = format!("{}/{name}", self.scratch.collection_path(version, plural));
        loop {
            match self.read(&object).await {
                Ok(current)
                    if current
                        .pointer(controller.expected_field)
                        .is_some_and(|field| !field.is_null()) =>
                {
                    return self.tracker().pass(path());
                }
                Ok(_) => self.tracker().fail(path(), Some("nothing happens in a new namespace")),
                Err(ReadError::Forbidden(refusal)) => return self.tracker().skip(path(), &refusal),
                Err(ReadError::Unavailable) => {
                    self.tracker().mark_pending(path(), "the API server does not show it")
                }
            }
            sleep(self.settings.poll * 2).await;
        }
    }

    /// Creates the probe's pods on one node. Once they run, checks exec, logs, proxying, and the network. If they are
    /// slow to start, also checks the kubelet.
    async fn check_node(&self, index: usize) {
        let name = &self.topology.nodes[index].name;
        if !self.create_pods(index).await {
            return;
        }
        let pods_started = async {
            while !self.tracker().is_running(index) {
                self.pause().await;
            }
        };
        // Requesting `runningpods` tests both the kubelet and the container runtime, which the kubelet must query to
        // answer.
        let kubelet_url = format!("/api/v1/nodes/{name}/proxy/runningpods/");
        let check_kubelet = async {
            sleep(self.settings.poll * POD_START_POLLS).await;
            if let Some(mutations) =
                detect_admission_mutations(self.cluster, &self.scratch.name, &self.settings.image)
                    .await
            {
                self.tracker().mutations = mutations;
            }

            self.check_proxied_request(CheckPath::at(Check::Kubelet, name), &kubelet_url, "").await;
            std::future::pending().await
        };
        tokio::select! {
            () = pods_started => {}
            () = check_kubelet => {}
        }
        let pods = self.scratch.collection_path("v1", "pods");
        let client = ProbePodRole::Client.pod(index);
        let log_url = format!("{pods}/{client}/log?container={CONTAINER_NAME}&limitBytes=1024");
        let proxy = format!("{pods}/{client}:{}/proxy/", ProbePodRole::Client.port());
        let logs =
            self.check_proxied_request(CheckPath::at(Check::Logs, name), &log_url, "Started");
        let proxy = self.check_proxied_request(CheckPath::at(Check::Proxy, name), &proxy, &client);
        join(self.run_rounds(index), join(logs, proxy)).await;
    }

    /// Creates the probe's pods on one node, and returns whether the cluster has accepted them.
    async fn create_pods(&self, index: usize) -> bool {
        let name = &self.topology.nodes[index].name;
        let pod = |role| manifests::echo_pod(self.scratch, self.settings, index, name, role);
        let idle = (index == 0).then(|| {
            let mut idle = manifests::idle_pod(self.scratch, self.settings);
            if self.capacity.min_per_node() == 0 {
                manifests::pin_to_node(&mut idle, name);
            }
            idle
        });
        let path = || CheckPath::at(Check::Create, name);
        for pod in ProbePodRole::ALL.map(pod).into_iter().chain(idle) {
            while let Err(error) = self.scratch.create_object("v1", "pods", &pod).await {
                let detail = message_without_cluster(&error);
                // A rejection by admission control is a fault only if it would affect specs too, which a dry run with a
                // plain pod shows.
                let is_policy = detail.contains("webhook") || detail.contains("AdmissionPolicy");
                let namespace = &self.scratch.name;
                let image = &self.settings.image;
                if is_policy
                    && detect_admission_mutations(self.cluster, namespace, image).await.is_none()
                {
                    self.tracker().fail(path(), Some(&detail));
                } else if error.is_transient() {
                    self.tracker().mark_pending(path(), &detail);
                } else {
                    self.tracker().skip(path(), &detail);
                    return false;
                }
                sleep(self.settings.poll * 2).await;
            }
        }
        let mut tracker = self.tracker();
        tracker.pass(path());
        tracker.mark_pending(CheckPath::at(Check::Start, name), "");
        if index == 0 {
            tracker.mark_pending(CheckPath::at(Check::Schedule, ""), "");
        }
        true
    }

    /// Repeats a request that the API server proxies, until the response contains `expected`.
    async fn check_proxied_request(&self, path: CheckPath, url: &str, expected: &str) {
        self.tracker().fail(path.clone(), None);
        let request = match path.check {
            Check::Logs => "reading a log",
            Check::Proxy => "the proxy to a pod",
            _ => "the proxy to the kubelet",
        };
        loop {
            let response = self.cluster.connection.get(url, RetryBudget::None).await;
            if let Err(error @ ClusterError::Api { status: 429, .. }) = &response {
                self.tracker().mark_pending(path.clone(), &message_without_cluster(error));
            } else if let Ok(response) = response {
                if response.status == 200 && status_message(&response.body).contains(expected) {
                    return self.tracker().pass(path);
                }
                let refusal = Refusal::new(response.status, &status_message(&response.body));
                let detail = refusal.quote(request);
                if refusal.is_about_the_user() {
                    return self.tracker().skip(path, &detail);
                }
                match refusal.status {
                    403..=405 if path.check == Check::Kubelet => {
                        return self.tracker().skip(path, &detail);
                    }
                    429 => self.tracker().mark_pending(path.clone(), &detail),
                    400.. if path.check == Check::Logs => {
                        // Asking the hops may take long.
                        self.tracker().fail(path.clone(), Some(&detail));
                        let last_hop = last_hop_to_kubelet(self.cluster, &path.to).await;
                        self.tracker().fail_at_hop(path.clone(), &detail, last_hop);
                    }
                    _ => self.tracker().fail(path.clone(), Some(&detail)),
                }
            }
            sleep(self.settings.poll * 2).await;
        }
    }

    /// Records that exec in a pod is refused, and how far the request gets.
    async fn record_refused_exec(&self, path: CheckPath, pod: &str, refusal: &Refusal) {
        let pods = self.scratch.collection_path("v1", "pods");
        let url = format!("{pods}/{pod}/exec?command=true&container={CONTAINER_NAME}&stdout=true");
        let detail = refusal.quote("exec");
        // Asking the hops may take long.
        self.tracker().fail(path.clone(), Some(&detail));
        let last_hop = if accepts_spdy(self.cluster, &url).await {
            Some(Hop::Runtime)
        } else {
            last_hop_to_kubelet(self.cluster, &path.to).await
        };
        self.tracker().fail_at_hop(path, &detail, last_hop);
    }

    /// Runs rounds of network checks in a node's client pod, while any are pending.
    async fn run_rounds(&self, index: usize) {
        let path = || CheckPath::at(Check::Exec, &self.topology.nodes[index].name);
        let pods =
            Api::namespaced(self.cluster.connection.client(RetryBudget::None), &self.scratch.name);
        let client = ProbePodRole::Client.pod(index);
        self.tracker().fail(path(), None);
        loop {
            let started_at = Instant::now();
            self.pause().await;
            let Some(round) = self.tracker().next_round(index) else { continue };
            let script = round.script();
            let command = ["/bin/sh", "-c", &script];
            let run =
                exec::capture_output(&pods, &client, CONTAINER_NAME, &command, MAX_OUTPUT_BYTES);
            let detail = match timeout(self.cluster.connection.timeouts.request, run).await {
                Ok(Ok((ExecOutcome::Succeeded, output))) => {
                    let mut tracker = self.tracker();
                    tracker.pass(path());
                    tracker.record_round_output(
                        round,
                        &String::from_utf8_lossy(&output),
                        started_at.elapsed(),
                    );
                    continue;
                }
                Ok(Ok((ExecOutcome::Failed(detail), _))) => redact(&detail, []),
                Ok(Ok((ExecOutcome::Unknown, _))) => "the connection breaks".to_owned(),
                Ok(Err(kube::Error::Api(status))) => {
                    let refusal = Refusal::new(status.code, &status.message);
                    if refusal.is_about_the_user() {
                        return self.tracker().skip(path(), &refusal.quote("exec"));
                    } else if refusal.status == 429 {
                        self.tracker().mark_pending(path(), &refusal.quote("exec"));
                    } else {
                        self.record_refused_exec(path(), &client, &refusal).await;
                    }
                    continue;
                }
                Ok(Err(error)) => match self.cluster.connection.info.explain_error("exec", error) {
                    ClusterError::Unreachable { .. } => continue,
                    error @ ClusterError::Api { status: 429, .. } => {
                        self.tracker().mark_pending(path(), &message_without_cluster(&error));
                        continue;
                    }
                    error => message_without_cluster(&error),
                },
                Err(_) => continue,
            };
            self.tracker().fail(path(), Some(&detail));
        }
    }
}
