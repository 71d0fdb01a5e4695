//! Runs the steps of all needs side by side. A step is repeated until it passes, so a moment of trouble is no fault.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use futures::future::{join_all, join3};
use http_body_util::BodyExt as _;
use kube::Api;
use kube::api::ListParams;
use multibeam_probe::needs::{
    BROKEN_OFF, Checkup, NEEDS, Need, Request, SETUP, Scope, Step, Unmet, Variables, Verdict,
};
use multibeam_probe::suspicion::Certainty;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

use super::admission::{dry_run, name_mutators};
use crate::client::{Cluster, ClusterError, Patience, each, message};
use crate::diagnosis::doctor::node::NodeView;
use crate::diagnosis::doctor::room::{FIRST_TRIAL_PODS, Places};
use crate::diagnosis::probe::ProbeSettings;
use crate::diagnosis::unix_millis;
use crate::observe::inspect::mask_text;
use crate::pods::exec::{self, Ended};
use crate::pods::namespace::Scratch;

/// How many nodes get pods.
const MAX_NODES: usize = 3;

/// How many scripts run at once.
const MAX_SCRIPTS: usize = 8;

/// How many bytes of a script's output are read.
const MAX_OUTPUT: u64 = 16 << 10;

/// How much time one wrong answer counts for. The rest is the cluster being slow.
const MAX_TIME_PER_ANSWER: Duration = Duration::from_secs(6);

/// Why a trial whose pod has no place is not made.
const NO_ROOM: &str = "nodes have no capacity for more probe pods";

/// A status with the body of a success, or with the message of an error.
type Answer = (u16, Arc<str>);

/// The last outcome of a request, and its time. It is locked while the request is in progress.
type LastAnswer = tokio::sync::Mutex<Option<(Instant, Option<Answer>)>>;

/// How the trials stand.
#[derive(Debug, Default)]
pub(super) struct Outcomes {
    /// By the id of the need, and by the node if it is tried on each.
    verdicts: BTreeMap<&'static str, BTreeMap<String, Verdict>>,
    /// What the dry run has shown, if it was answered.
    admission: Option<Vec<Unmet>>,
}

/// What the trials share.
pub(super) struct Trials<'a> {
    cluster: &'a Cluster,
    scratch: &'a Scratch,
    settings: &'a ProbeSettings,
    places: &'a Places,
    /// The pods that have a place, by their nodes.
    placed: Mutex<BTreeMap<String, BTreeSet<String>>>,
    outcomes: &'a Mutex<Outcomes>,
    /// Many trials make the same request, such as for the state of a pod. They share its answer.
    answers: Mutex<BTreeMap<Request, Arc<LastAnswer>>>,
    scripts: Semaphore,
    begun: Instant,
    /// How long it took until the pod of the first node answered, or was given up.
    pod_start: OnceLock<Duration>,
}

impl Outcomes {
    pub(super) fn checkup(&self) -> Checkup {
        self.checkup_with(Certainty::Proven)
    }

    /// The needs that are unmet with this certainty, without those that a healthy cluster may leave unmet.
    pub(super) fn faults(&self, certainty: Certainty) -> Vec<Unmet> {
        let is_fault = |need: &Need| need.fields.is_empty() && !need.only_explains;
        let mut unmet = self.checkup_with(certainty).unmet;
        unmet.retain(|unmet| unmet.need().is_some_and(is_fault));
        unmet
    }

    fn checkup_with(&self, certainty: Certainty) -> Checkup {
        let mut checkup = Checkup::default();
        if let Some(unmet) = &self.admission {
            let is_met = |need: &&Need| {
                !need.fields.is_empty() && unmet.iter().all(|unmet| unmet.kind != need.id)
            };
            checkup.met.extend(NEEDS.iter().filter(is_met).map(|need| need.id.clone()));
            checkup.unmet.clone_from(unmet);
        } else if !self.verdicts.is_empty() {
            checkup.untried.insert(
                "changed-objects".to_owned(),
                "a dry-run request got no response".to_owned(),
            );
        }
        for (id, by_node) in &self.verdicts {
            let (mut wrong, mut open) = (Vec::new(), None);
            for (node, verdict) in by_node {
                match verdict {
                    Verdict::Right => {}
                    Verdict::Wrong(said) => wrong.push((node.clone(), said)),
                    Verdict::Suspected(said) if certainty == Certainty::Suspected => {
                        wrong.push((node.clone(), said));
                    }
                    Verdict::Suspected(said)
                    | Verdict::Unknown(said)
                    | Verdict::Impossible(said) => open = Some(said),
                }
            }
            if let Some((_, said)) = wrong.first() {
                let mut unmet = Unmet::new(id, &mask_text(said));
                if wrong.len() < by_node.len() {
                    unmet.nodes = wrong.into_iter().map(|(node, _)| node).collect();
                }
                checkup.unmet.push(unmet);
            } else if let Some(said) = open {
                checkup.untried.insert((*id).to_owned(), Unmet::new(id, &mask_text(said)).proof);
            } else {
                checkup.met.insert((*id).to_owned());
            }
        }
        checkup
    }
}

impl<'a> Trials<'a> {
    pub(super) fn new(
        cluster: &'a Cluster,
        scratch: &'a Scratch,
        settings: &'a ProbeSettings,
        places: &'a Places,
        outcomes: &'a Mutex<Outcomes>,
    ) -> Self {
        Self {
            cluster,
            scratch,
            settings,
            places,
            placed: Mutex::default(),
            outcomes,
            answers: Mutex::default(),
            scripts: Semaphore::new(MAX_SCRIPTS),
            begun: Instant::now(),
            pod_start: OnceLock::new(),
        }
    }

    /// Ends when all is known.
    pub(super) async fn run(&self) -> Result<(), ClusterError> {
        let Self { cluster, scratch, settings, .. } = *self;
        let client = cluster.connection.client(Patience::Short);
        let version = cluster.version_info(Patience::Short).await?.version();
        let release = version.served().map_or(0, |served| served.minor.into());
        let needs = |scope| {
            NEEDS.iter().filter(move |need| {
                !need.expect.is_empty() && need.since <= release && need.scope == scope
            })
        };
        let mut nodes =
            each(cluster, "nodes", &Api::all(client), ListParams::default(), NodeView::of).await?;
        // Specs register nodes without a kubelet, which have no address.
        nodes.retain(|node| node.is_usable() && node.os != "windows" && !node.ips.is_empty());
        let has_nodes = !nodes.is_empty();
        nodes.retain(|node| self.places.on(&node.name) > 0);
        if has_nodes && nodes.is_empty() {
            for need in needs(Scope::EachNode).chain(needs(Scope::OneNode)) {
                self.note(need, "", Verdict::Impossible(NO_ROOM.to_owned()));
            }
        }
        let mut nodes: Vec<_> =
            nodes.iter().step_by(nodes.len().div_ceil(MAX_NODES).max(1)).collect();
        // The first node gets the most pods.
        nodes.sort_by_key(|node| Reverse(self.places.on(&node.name).min(FIRST_TRIAL_PODS)));

        let mut variables = Variables::default();
        variables.set("NS", &scratch.name);
        // Two checkups of one cluster may overlap. These ports are below node ports and ephemeral ones.
        let port = 24_000 + unix_millis() % 500;
        variables.set("PORT", &port.to_string());
        variables.set("LOCAL_PORT", &(port + 500).to_string());
        variables.set("IMAGE", &settings.image);
        variables.set("DOMAIN", &settings.domain);
        variables.set("NODES", &nodes.len().to_string());
        let of_api = Vec::from_iter(needs(Scope::Api));
        if !self.set_up(&SETUP.namespace, &of_api, "", &mut variables).await {
            return Ok(());
        }
        if nodes.is_empty() {
            self.pod_start.get_or_init(|| Duration::ZERO);
        }
        let on_node = async |index: usize| {
            let (mut variables, name) = (variables.clone(), &nodes[index].name);
            variables.set("NODE", name);
            variables.set("INDEX", &index.to_string());
            variables.set("NEXT", &((index + 1) % nodes.len()).to_string());
            let own = Vec::from_iter(
                needs(Scope::EachNode).chain(needs(Scope::OneNode).filter(|_| index == 0)),
            );
            let is_set_up = self.set_up(&SETUP.node, &own, name, &mut variables).await;
            self.pod_start.get_or_init(|| self.begun.elapsed());
            if is_set_up {
                self.try_all(&own, name, &variables).await;
            }
        };
        let admission = async {
            let Some(mut unmet) = dry_run(cluster, &scratch.name, &settings.image).await else {
                return;
            };
            name_mutators(cluster, &mut unmet).await;
            lock(self.outcomes).admission = Some(unmet);
        };
        let on_nodes = Vec::from_iter((0..nodes.len()).map(|index| on_node(index)));
        join3(admission, self.try_all(&of_api, "", &variables), join_all(on_nodes)).await;
        Ok(())
    }

    /// Runs steps that some needs depend on. Returns whether all have passed.
    async fn set_up(
        &self,
        steps: &[Step],
        needs: &[&'static Need],
        node: &str,
        variables: &mut Variables,
    ) -> bool {
        let note = |verdict: Verdict| {
            let verdict = match verdict {
                Verdict::Wrong(said) => Verdict::Impossible(said),
                Verdict::Suspected(said) => Verdict::Unknown(said),
                other => other,
            };
            needs.iter().for_each(|need| self.note(need, node, verdict.clone()));
        };
        note(Verdict::Unknown("it timed out".to_owned()));
        self.run_steps(steps, variables, &note).await
    }

    async fn try_all(&self, needs: &[&'static Need], node: &str, variables: &Variables) {
        let trials =
            Vec::from_iter(needs.iter().map(|need| self.try_one(need, node, variables.clone())));
        join_all(trials).await;
    }

    async fn try_one(&self, need: &'static Need, node: &str, mut variables: Variables) {
        let note = |verdict| self.note(need, node, verdict);
        if self.set_up(&need.given, &[need], node, &mut variables).await
            && self.run_steps(&need.expect, &mut variables, &note).await
        {
            note(Verdict::Right);
        }
    }

    fn note(&self, need: &'static Need, node: &str, verdict: Verdict) {
        lock(self.outcomes).verdicts.entry(&need.id).or_default().insert(node.to_owned(), verdict);
    }

    /// Returns whether all steps have passed. `note` learns why one has not; it gets `Wrong` only when that is final.
    async fn run_steps(
        &self,
        steps: &[Step],
        variables: &mut Variables,
        note: &(dyn Fn(Verdict) + Sync),
    ) -> bool {
        for step in steps {
            if !self.take_place(step, variables) {
                note(Verdict::Impossible(NO_ROOM.to_owned()));
                return false;
            }
            let needed = |certainty: Certainty| {
                let time = certainty.failing_time(
                    self.settings.patience,
                    self.pod_start.get().copied().unwrap_or_else(|| self.begun.elapsed()),
                );
                time.mul_f32(if step.is_queued { 1.5 } else { 1.0 })
            };
            let (mut wrong_for, mut last) = (Duration::ZERO, Instant::now());
            loop {
                let limit = if step.must_answer { MAX_TIME_PER_ANSWER } else { Duration::MAX };
                let answer = timeout(limit, self.ask(step.request(variables), step.is_final)).await;
                let verdict = match answer.unwrap_or_else(|_| Some((408, "no answer".into()))) {
                    Some((status, body)) => step.judge(status, &body, variables),
                    None => Verdict::Unknown("no answer".to_owned()),
                };
                let took = std::mem::replace(&mut last, Instant::now()).elapsed();
                let is_suspected = wrong_for >= needed(Certainty::Suspected);
                match verdict {
                    Verdict::Right if is_suspected => {
                        note(Verdict::Unknown("it timed out".to_owned()));
                        break;
                    }
                    Verdict::Right => break,
                    Verdict::Wrong(said) if step.may_be_slow => note(Verdict::Unknown(said)),
                    Verdict::Wrong(said)
                        if !step.is_final && wrong_for < needed(Certainty::Proven) =>
                    {
                        wrong_for += took.min(MAX_TIME_PER_ANSWER);
                        note(if is_suspected {
                            Verdict::Suspected(said)
                        } else {
                            Verdict::Unknown(said)
                        });
                    }
                    Verdict::Unknown(_) if is_suspected => {}
                    Verdict::Unknown(_) | Verdict::Suspected(_) => note(verdict),
                    Verdict::Wrong(_) | Verdict::Impossible(_) => {
                        note(verdict);
                        return false;
                    }
                }
                sleep(self.settings.poll * 2).await;
            }
        }
        true
    }

    /// Takes a place for the pod that a step binds to a node, if it does. Returns false if none is left.
    fn take_place(&self, step: &Step, variables: &Variables) -> bool {
        let Some((node, pod)) = step.bound_pod(variables) else { return true };
        let (most, mut placed) = (self.places.on(&node), lock(&self.placed));
        let pods = placed.entry(node).or_default();
        pods.contains(&pod) || pods.len() < most as usize && pods.insert(pod)
    }

    /// Makes a request, unless another trial has just made it, or has got its final answer.
    async fn ask(&self, request: Request, is_final: bool) -> Option<Answer> {
        let shared = Arc::clone(lock(&self.answers).entry(request.clone()).or_default());
        let mut last = shared.lock().await;
        let is_lasting = |(status, _): &Answer| matches!(status, 200..=400 | 403..=406 | 422);
        let is_valid = |(at, answer): &(Instant, Option<Answer>)| {
            at.elapsed() < self.settings.poll || is_final && answer.as_ref().is_some_and(is_lasting)
        };
        if !last.as_ref().is_some_and(is_valid) {
            let answer = match request {
                Request::Exec { pod, script } => self.exec(&pod, &script).await,
                Request::Api { path, .. } if path.ends_with("watch=true") => {
                    self.first_event(&path).await
                }
                Request::Api { method, path, headers, body } => {
                    self.send(&method, &path, headers, body).await
                }
            };
            *last = Some((Instant::now(), answer));
        }
        last.as_ref()?.1.clone().filter(|answer| !is_final || is_lasting(answer))
    }

    async fn send(
        &self,
        method: &str,
        path: &str,
        headers: Vec<(String, String)>,
        mut body: String,
    ) -> Option<Answer> {
        if method == "POST" && path.ends_with("/pods") {
            let mut pod: serde_json::Value = serde_json::from_str(&body).ok()?;
            let restart_policy = pod["spec"]["restartPolicy"].take();
            self.scratch.complete_pod(&mut pod, self.settings.deadline);
            if restart_policy.is_string() {
                pod["spec"]["restartPolicy"] = restart_policy;
            }
            body = pod.to_string();
        }
        let mut request = http::Request::builder().method(method).uri(path);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let request = request.body(body.into_bytes().into()).ok()?;
        let response = self.cluster.connection.client(Patience::None).send(request).await.ok()?;
        let status = response.status().as_u16();
        let body = response.into_body().collect().await.ok()?.to_bytes();
        let text = if status < 300 {
            String::from_utf8_lossy(&body).into()
        } else {
            message(&body).into()
        };
        Some((status, text))
    }

    /// Opens a watch, and answers with its first event, or with nothing if the server ends the watch before one.
    async fn first_event(&self, path: &str) -> Option<Answer> {
        let mut body = self.cluster.connection.stream(path).await.ok()?;
        Some(match body.frame().await {
            Some(Ok(frame)) => {
                (200, String::from_utf8_lossy(&frame.into_data().unwrap_or_default()).into())
            }
            Some(Err(_)) => (BROKEN_OFF, "the watch was interrupted".into()),
            None => (200, "".into()),
        })
    }

    async fn exec(&self, pod: &str, script: &str) -> Option<Answer> {
        let _turn = self.scripts.acquire().await.ok()?;
        let connection = &self.cluster.connection;
        let pods = Api::namespaced(connection.client(Patience::None), &self.scratch.name);
        let command = ["/bin/sh", "-c", script];
        let run = exec::output(&pods, pod, "agnhost", &command, MAX_OUTPUT);
        let (ended, output) = timeout(connection.timeouts.request, run).await.ok()?.ok()?;
        (ended == Ended::Well).then(|| (200, String::from_utf8_lossy(&output).into()))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
