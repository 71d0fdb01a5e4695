//! Carries out a probe's checks of pods, network, and controllers. The [`Board`] records the outcomes, and says when to end.

use std::sync::{Mutex, MutexGuard, PoisonError};

use futures::future::{join, join_all, join4};
use kube::Api;
use kube::client::UpgradeConnectionError;
use multibeam_probe::{Board, Check, Outcome, Path, Role, Site};
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

use super::ProbeSettings;
use super::objects::{self, CONTAINER, CONTROLLERS, Controller, IDLE};
use crate::checkup::dry_run;
use crate::client::redact::redact;
use crate::client::{Cluster, ClusterError, Patience, message, said};
use crate::diagnosis::doctor::room::Places;
use crate::pods::exec::{self, Ended};
use crate::pods::namespace::Scratch;

/// How much of a round's output is read. It has a short line for each of at most a hundred checks.
const OUTPUT_BYTES: u64 = 64 << 10;

/// Pods of healthy nodes start within this many polls. Only then are events and nodes read.
const USUAL_POLLS: u32 = 6;

/// Why an object cannot be read.
enum ReadError {
    /// The user may not read it, in the words of the server.
    Forbidden(String),
    /// Another try may work.
    Unavailable,
}

/// What the checks share.
pub(super) struct Checks<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) scratch: &'a Scratch,
    pub(super) settings: &'a ProbeSettings,
    pub(super) places: &'a Places,
    pub(super) site: &'a Site,
    pub(super) board: &'a Mutex<Board>,
}

pub(super) fn lock(board: &Mutex<Board>) -> MutexGuard<'_, Board> {
    board.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Checks<'_> {
    /// Runs all checks, until each has an outcome.
    pub(super) async fn run(&self) {
        for node in &self.site.nodes {
            self.board().wait(Path::at(Check::Create, &node.name), "");
        }
        let nodes = join_all((0..self.site.nodes.len()).map(|index| self.node(index)));
        let controllers =
            join_all(CONTROLLERS.iter().map(|controller| self.controller(controller)));
        let checks = async {
            join(nodes, controllers).await;
            std::future::pending().await
        };
        tokio::select! {
            biased;
            () = checks => {}
            () = self.watch() => {}
        }
    }

    fn board(&self) -> MutexGuard<'_, Board> {
        lock(self.board)
    }

    async fn pause(&self) {
        sleep(self.settings.poll).await;
    }

    /// Reads an object or a list; null if there is none.
    async fn read(&self, path: &str) -> Result<Value, ReadError> {
        let answer = self.cluster.connection.get(path, Patience::None).await;
        let answer = answer.or(Err(ReadError::Unavailable))?;
        match answer.status {
            200 => serde_json::from_slice(&answer.body).or(Err(ReadError::Unavailable)),
            404 => Ok(Value::Null),
            403 => Err(ReadError::Forbidden(redact(&message(&answer.body), []))),
            _ => Err(ReadError::Unavailable),
        }
    }

    /// Follows the pods and their endpoints. Time counts against a check only while this gets answers.
    async fn watch(&self) {
        let (mut last, mut polls) = (Instant::now(), 0);
        while !self.board().is_settled() {
            self.pause().await;
            polls += 1;
            let late = |check| {
                let is_late = move |name: &&String| {
                    polls > USUAL_POLLS
                        && self.board().outcome(&Path::at(check, name)) != Outcome::Passed
                };
                Vec::from_iter(self.site.nodes.iter().map(|node| &node.name).filter(is_late))
            };
            let events = async {
                let path = self.scratch.path("v1", "events");
                if late(Check::Ready).is_empty() { None } else { self.read(&path).await.ok() }
            };
            let node = |name| async move { self.read(&format!("/api/v1/nodes/{name}")).await };
            let (pods, slices, events, nodes) = join4(
                self.read(&self.scratch.path("v1", "pods")),
                self.read(&self.scratch.path("discovery.k8s.io/v1", "endpointslices")),
                events,
                join_all(late(Check::Start).into_iter().map(node)),
            )
            .await;
            let since = std::mem::replace(&mut last, Instant::now()).elapsed();
            let (pods, slices) = match pods.and_then(|pods| Ok((pods, slices?))) {
                Ok(both) => both,
                Err(ReadError::Forbidden(refusal)) => {
                    return self.board().skip(Path::at(Check::Setup, ""), &refusal);
                }
                Err(ReadError::Unavailable) => continue,
            };
            let nodes = Vec::from_iter(nodes.into_iter().flatten());
            let mut board = self.board();
            board.tick(since);
            board.see_pods(&pods, &events.unwrap_or_default(), &nodes);
            board.see_scheduling(&pods, IDLE);
            board.see_endpoints(&slices);
        }
    }

    async fn controller(&self, controller: &Controller) {
        let [version, plural, name] = controller.object;
        let path = || Path::at(Check::Controller, controller.of);
        self.board().wait(path(), "");
        if name == IDLE {
            let workload = objects::workload(self.scratch, self.settings, plural);
            if let Err(error) = self.scratch.add(version, plural, &workload).await {
                return self.board().skip(path(), &said(&error));
            }
        }
        let object = format!("{}/{name}", self.scratch.path(version, plural));
        loop {
            match self.read(&object).await {
                Ok(found) if found.pointer(controller.sign).is_some_and(|sign| !sign.is_null()) => {
                    return self.board().pass(path());
                }
                Ok(_) => self.board().fail(path(), Some("nothing happens in a new namespace")),
                Err(ReadError::Forbidden(refusal)) => return self.board().skip(path(), &refusal),
                Err(ReadError::Unavailable) => {
                    self.board().wait(path(), "the API server does not show it")
                }
            }
            sleep(self.settings.poll * 2).await;
        }
    }

    /// All checks of one node.
    async fn node(&self, index: usize) {
        let name = &self.site.nodes[index].name;
        if !self.create_pods(index).await {
            return;
        }
        let started = async {
            while !self.board().is_running(index) {
                self.pause().await;
            }
        };
        // The kubelet has to ask its runtime for this.
        let health = format!("/api/v1/nodes/{name}/proxy/runningpods/");
        let kubelet = async {
            sleep(self.settings.poll * USUAL_POLLS).await;
            self.request(Path::at(Check::Kubelet, name), &health, "").await;
            std::future::pending().await
        };
        tokio::select! {
            () = started => {}
            () = kubelet => {}
        }
        let (pods, client) = (self.scratch.path("v1", "pods"), Role::Client.pod(index));
        let log = format!("{pods}/{client}/log?container={CONTAINER}&limitBytes=1024");
        let proxy = format!("{pods}/{client}:{}/proxy/", Role::Client.port());
        let logs = self.request(Path::at(Check::Logs, name), &log, "Started");
        let proxy = self.request(Path::at(Check::Proxy, name), &proxy, &client);
        join(self.rounds(index), join(logs, proxy)).await;
    }

    /// Creates the probe's pods on one node, and returns whether the cluster has accepted them.
    async fn create_pods(&self, index: usize) -> bool {
        let name = &self.site.nodes[index].name;
        let pod = |role| objects::pod(self.scratch, self.settings, index, name, role);
        let idle = (index == 0).then(|| {
            let mut idle = objects::idle_pod(self.scratch, self.settings);
            if self.places.least() == 0 {
                objects::keep_on(&mut idle, name);
            }
            idle
        });
        let path = || Path::at(Check::Create, name);
        for pod in Role::ALL.map(pod).into_iter().chain(idle) {
            while let Err(error) = self.scratch.add("v1", "pods", &pod).await {
                let said = said(&error);
                // A policy that admits the pods of specs, and refuses only ours, is no fault.
                let is_policy = said.contains("webhook") || said.contains("AdmissionPolicy");
                let (namespace, image) = (&self.scratch.name, &self.settings.image);
                if is_policy && dry_run(self.cluster, namespace, image).await.is_none() {
                    self.board().fail(path(), Some(&said));
                } else if error.is_transient() {
                    self.board().wait(path(), &said);
                } else {
                    self.board().skip(path(), &said);
                    return false;
                }
                sleep(self.settings.poll * 2).await;
            }
        }
        let mut board = self.board();
        board.pass(path());
        board.wait(Path::at(Check::Start, name), "");
        if index == 0 {
            board.wait(Path::at(Check::Schedule, ""), "");
        }
        true
    }

    /// Repeats a request that the API server passes on, until the answer has the expected text.
    async fn request(&self, path: Path, url: &str, expected: &str) {
        self.board().fail(path.clone(), None);
        loop {
            if let Ok(answer) = self.cluster.connection.get(url, Patience::None).await {
                let text = message(&answer.body);
                let said = format!("status {}: {}", answer.status, redact(&text, []));
                // The API server passes on the refusals of kubelets, which are faults.
                let is_own_refusal = text.contains(" is forbidden: ");
                match answer.status {
                    200 if text.contains(expected) => return self.board().pass(path),
                    403 if is_own_refusal => return self.board().skip(path, &said),
                    403..=405 if path.check == Check::Kubelet => {
                        return self.board().skip(path, &said);
                    }
                    429 => self.board().wait(path.clone(), &said),
                    _ => self.board().fail(path.clone(), Some(&said)),
                }
            }
            sleep(self.settings.poll * 2).await;
        }
    }

    /// Lets the client of a node make its checks, as long as there are any.
    async fn rounds(&self, index: usize) {
        let path = || Path::at(Check::Exec, &self.site.nodes[index].name);
        let pods =
            Api::namespaced(self.cluster.connection.client(Patience::None), &self.scratch.name);
        let client = Role::Client.pod(index);
        self.board().fail(path(), None);
        loop {
            let began = Instant::now();
            self.pause().await;
            let Some(round) = self.board().round(index) else { continue };
            let script = round.script();
            let command = ["/bin/sh", "-c", &script];
            let run = exec::output(&pods, &client, CONTAINER, &command, OUTPUT_BYTES);
            let said = match timeout(self.cluster.connection.timeouts.request, run).await {
                Ok(Ok((Ended::Well, output))) => {
                    let mut board = self.board();
                    board.pass(path());
                    board.heard(round, &String::from_utf8_lossy(&output), began.elapsed());
                    continue;
                }
                Ok(Ok((Ended::Badly(said), _))) => redact(&said, []),
                Ok(Ok((Ended::Unknown, _))) => "the connection breaks".to_owned(),
                Ok(Err(kube::Error::UpgradeConnection(
                    UpgradeConnectionError::ProtocolSwitch(status),
                ))) => {
                    let said = format!("the API server answers {status}");
                    if status == http::StatusCode::FORBIDDEN {
                        return self.board().skip(path(), &said);
                    }
                    said
                }
                Ok(Err(error)) => match self.cluster.connection.facts.explain("exec", error) {
                    ClusterError::Unreachable { .. } => continue,
                    error => said(&error),
                },
                Err(_) => continue,
            };
            self.board().fail(path(), Some(&said));
        }
    }
}
