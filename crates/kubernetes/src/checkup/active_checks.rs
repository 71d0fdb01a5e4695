//! Checks that a cluster meets each requirement of the specs (a [`Need`]), with API requests and scripts in pods. All
//! checks run concurrently. Each step is retried, so a transient error does not count as a fault.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use futures::future::{join_all, join3};
use http_body_util::BodyExt as _;
use kube::Api;
use kube::api::ListParams;
use multibeam_probe::needs::{
    Checkup, NEEDS, Need, Request, SETUP_STEPS, STATUS_TRUNCATED, Scope, Step, StepVerdict,
    UnmetNeed, Variables,
};
use multibeam_probe::suspicion::Certainty;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

use crate::client::{Cluster, ClusterError, RetryBudget, list_mapped, status_message};
use crate::diagnosis::admission::{add_mutation_sources, detect_admission_mutations};
use crate::diagnosis::doctor::capacity::{FIRST_NODE_CHECKUP_PODS, PodAllowance};
use crate::diagnosis::doctor::node::NodeView;
use crate::diagnosis::probe::ProbeSettings;
use crate::diagnosis::unix_millis;
use crate::pods::exec::{self, ExecOutcome};
use crate::pods::namespace::ScratchNamespace;
use multibeam_model::secrets::mask_text;

/// The maximum number of nodes on which the checks start pods.
const MAX_NODES: usize = 3;

/// How many scripts run at once.
const MAX_SCRIPTS: usize = 8;

/// How many bytes of a script's output are read.
const MAX_OUTPUT: u64 = 16 << 10;

/// The most that one wrong response adds to the time for which a step has been failing. A step counts as a fault once
/// that time is long enough, so without this limit a slow cluster would look faulty.
const MAX_TIME_PER_RESPONSE: Duration = Duration::from_secs(6);

/// The reason for skipping a check whose pod does not fit on its node.
const NO_CAPACITY: &str = "nodes have no capacity for more probe pods";

/// An HTTP status, and the response body or error message.
type StepResponse = (u16, Arc<str>);

/// The time and outcome of the last attempt at a request. The mutex is held while the request is in progress.
type CachedResponse = tokio::sync::Mutex<Option<(Instant, Option<StepResponse>)>>;

/// The results of the checks so far.
#[derive(Debug, Default)]
pub(super) struct CheckResults {
    /// Keyed by requirement id, then by node name (empty for checks without a node).
    verdicts: BTreeMap<&'static str, BTreeMap<String, StepVerdict>>,
    /// The requirements that admission control violated by mutating objects in a dry run. `None` until the dry run has
    /// succeeded.
    admission: Option<Vec<UnmetNeed>>,
}

/// Runs the checks, and holds their shared state.
pub(super) struct CheckRunner<'a> {
    cluster: &'a Cluster,
    scratch: &'a ScratchNamespace,
    settings: &'a ProbeSettings,
    capacity: &'a PodAllowance,
    /// The names of the pods that have reserved capacity, by node.
    pods_by_node: Mutex<BTreeMap<String, BTreeSet<String>>>,
    outcomes: &'a Mutex<CheckResults>,
    /// A response cache. Many checks send the same request, such as for a pod's status.
    responses: Mutex<BTreeMap<Request, Arc<CachedResponse>>>,
    script_permits: Semaphore,
    started_at: Instant,
    /// The time until the first node's pod responded, or its set-up failed.
    pod_startup_time: OnceLock<Duration>,
}

impl CheckResults {
    /// Sorts the requirements into met, unmet, and unchecked. Only proven failures count as unmet.
    pub(super) fn to_checkup(&self) -> Checkup {
        self.to_checkup_with_certainty(Certainty::Proven)
    }

    /// Whether a check was possible, but neither passed nor failed.
    pub(super) fn is_undecided(&self) -> bool {
        let needs = NEEDS.iter().filter(|need| !need.only_explains);
        let mut verdicts = needs.filter_map(|need| self.verdicts.get(&*need.id)).flatten();
        verdicts.any(|(_, verdict)| {
            matches!(verdict, StepVerdict::Suspected(_) | StepVerdict::Unknown(_))
        })
    }

    /// Returns the requirements that are unmet with at least `certainty`. Omits requirements that even a healthy
    /// cluster can fail to meet.
    pub(super) fn faults(&self, certainty: Certainty) -> Vec<UnmetNeed> {
        let is_fault = |need: &Need| need.protected_fields.is_empty() && !need.only_explains;
        let mut unmet = self.to_checkup_with_certainty(certainty).unmet;
        unmet.retain(|unmet| unmet.need().is_some_and(is_fault));
        unmet
    }

    fn to_checkup_with_certainty(&self, certainty: Certainty) -> Checkup {
        let mut checkup = Checkup::default();
        if let Some(unmet) = &self.admission {
            let is_met = |need: &&Need| {
                !need.protected_fields.is_empty()
                    && unmet.iter().all(|unmet| unmet.need_id != need.id)
            };
            checkup.met.extend(NEEDS.iter().filter(is_met).map(|need| need.id.clone()));
            checkup.unmet.clone_from(unmet);
        } else if !self.verdicts.is_empty() {
            checkup.unchecked.insert(
                "changed-objects".to_owned(),
                "a dry-run request got no response".to_owned(),
            );
        }
        for (id, by_node) in &self.verdicts {
            let mut failures = Vec::new();
            let mut inconclusive = None;
            for (node, verdict) in by_node {
                match verdict {
                    StepVerdict::Passed => {}
                    StepVerdict::Failed(message) => failures.push((node.clone(), message)),
                    StepVerdict::Suspected(message) if certainty == Certainty::Suspected => {
                        failures.push((node.clone(), message));
                    }
                    StepVerdict::Suspected(message)
                    | StepVerdict::Unknown(message)
                    | StepVerdict::Impossible(message) => inconclusive = Some(message),
                }
            }
            if let Some((_, message)) = failures.first() {
                let mut unmet = UnmetNeed::new(id, &mask_text(message));
                if failures.len() < by_node.len() {
                    unmet.nodes = failures.into_iter().map(|(node, _)| node).collect();
                }
                checkup.unmet.push(unmet);
            } else if let Some(message) = inconclusive {
                checkup
                    .unchecked
                    .insert((*id).to_owned(), UnmetNeed::new(id, &mask_text(message)).proof);
            } else {
                checkup.met.insert((*id).to_owned());
            }
        }
        checkup
    }
}

impl<'a> CheckRunner<'a> {
    pub(super) fn new(
        cluster: &'a Cluster,
        scratch: &'a ScratchNamespace,
        settings: &'a ProbeSettings,
        capacity: &'a PodAllowance,
        outcomes: &'a Mutex<CheckResults>,
    ) -> Self {
        Self {
            cluster,
            scratch,
            settings,
            capacity,
            pods_by_node: Mutex::default(),
            outcomes,
            responses: Mutex::default(),
            script_permits: Semaphore::new(MAX_SCRIPTS),
            started_at: Instant::now(),
            pod_startup_time: OnceLock::new(),
        }
    }

    /// Runs until every check has a final result.
    pub(super) async fn run(&self) -> Result<(), ClusterError> {
        let Self { cluster, scratch, settings, .. } = *self;
        let client = cluster.connection.client(RetryBudget::Short);
        let version = cluster.version_info(RetryBudget::Short).await?.version();
        let server_minor_version = version.api_release().map_or(0, |served| served.minor.into());
        let needs_in_scope = |scope| {
            NEEDS.iter().filter(move |need| {
                !need.check_steps.is_empty()
                    && need.min_minor_version <= server_minor_version
                    && need.scope == scope
            })
        };
        let mut nodes = list_mapped(
            cluster,
            "nodes",
            &Api::all(client),
            ListParams::default(),
            NodeView::from_node,
        )
        .await?;
        // Some specs register fake nodes that have no kubelet. Such nodes have no IP address.
        nodes.retain(|node| node.is_usable() && node.os != "windows" && !node.ips.is_empty());
        let has_nodes = !nodes.is_empty();
        nodes.retain(|node| self.capacity.for_node(&node.name) > 0);
        if has_nodes && nodes.is_empty() {
            for need in needs_in_scope(Scope::EachNode).chain(needs_in_scope(Scope::OneNode)) {
                self.record(need, "", StepVerdict::Impossible(NO_CAPACITY.to_owned()));
            }
        }
        let mut nodes: Vec<_> =
            nodes.iter().step_by(nodes.len().div_ceil(MAX_NODES).max(1)).collect();
        // The first node runs the most pods, so a node with enough capacity is sorted first.
        nodes.sort_by_key(|node| {
            Reverse(self.capacity.for_node(&node.name).min(FIRST_NODE_CHECKUP_PODS))
        });

        let mut variables = Variables::default();
        variables.set("NS", &scratch.name);
        // The ports vary with the time, because two sets of checks may run on one cluster at once. They lie below the
        // NodePort range and the ephemeral range.
        let port = 24_000 + unix_millis() % 500;
        variables.set("PORT", &port.to_string());
        variables.set("LOCAL_PORT", &(port + 500).to_string());
        variables.set("IMAGE", &settings.image);
        variables.set("DOMAIN", &settings.domain);
        variables.set("NODES", &nodes.len().to_string());
        let api_needs: Vec<_> = needs_in_scope(Scope::Api).collect();
        if !self.set_up(&SETUP_STEPS.namespace, &api_needs, "", &mut variables).await {
            return Ok(());
        }
        if nodes.is_empty() {
            self.pod_startup_time.get_or_init(|| Duration::ZERO);
        }
        let check_node = async |index: usize| {
            let mut variables = variables.clone();
            let name = &nodes[index].name;
            variables.set("NODE", name);
            variables.set("INDEX", &index.to_string());
            variables.set("NEXT", &((index + 1) % nodes.len()).to_string());
            let mut node_needs: Vec<_> = needs_in_scope(Scope::EachNode).collect();
            if index == 0 {
                node_needs.extend(needs_in_scope(Scope::OneNode));
            }
            let is_set_up = self.set_up(&SETUP_STEPS.node, &node_needs, name, &mut variables).await;
            self.pod_startup_time.get_or_init(|| self.started_at.elapsed());
            if is_set_up {
                self.check_all(&node_needs, name, &variables).await;
            }
        };
        let admission = async {
            let Some(mut unmet) =
                detect_admission_mutations(cluster, &scratch.name, &settings.image).await
            else {
                return;
            };
            add_mutation_sources(cluster, &mut unmet).await;
            lock(self.outcomes).admission = Some(unmet);
        };
        let node_checks: Vec<_> = (0..nodes.len()).map(|index| check_node(index)).collect();
        join3(admission, self.check_all(&api_needs, "", &variables), join_all(node_checks)).await;
        Ok(())
    }

    /// Runs the set-up steps for `needs`. Returns whether all steps passed.
    async fn set_up(
        &self,
        steps: &[Step],
        needs: &[&'static Need],
        node: &str,
        variables: &mut Variables,
    ) -> bool {
        let record = |verdict: StepVerdict| {
            let verdict = match verdict {
                StepVerdict::Failed(message) => StepVerdict::Impossible(message),
                StepVerdict::Suspected(message) => StepVerdict::Unknown(message),
                other => other,
            };
            needs.iter().for_each(|need| self.record(need, node, verdict.clone()));
        };
        record(StepVerdict::Unknown("it timed out".to_owned()));
        self.run_steps(steps, variables, &record).await
    }

    async fn check_all(&self, needs: &[&'static Need], node: &str, variables: &Variables) {
        let checks: Vec<_> =
            needs.iter().map(|need| self.check_one(need, node, variables.clone())).collect();
        join_all(checks).await;
    }

    async fn check_one(&self, need: &'static Need, node: &str, mut variables: Variables) {
        let record = |verdict| self.record(need, node, verdict);
        if self.set_up(&need.setup_steps, &[need], node, &mut variables).await
            && self.run_steps(&need.check_steps, &mut variables, &record).await
        {
            record(StepVerdict::Passed);
        }
    }

    fn record(&self, need: &'static Need, node: &str, verdict: StepVerdict) {
        lock(self.outcomes).verdicts.entry(&need.id).or_default().insert(node.to_owned(), verdict);
    }

    /// Runs the steps in order, and retries each until it passes or its failure is final. Returns whether all steps
    /// passed. `record` receives interim verdicts too, but receives `Failed` only for a final failure.
    async fn run_steps(
        &self,
        steps: &[Step],
        variables: &mut Variables,
        record: &(dyn Fn(StepVerdict) + Sync),
    ) -> bool {
        for step in steps {
            if !self.reserve_capacity(step, variables) {
                record(StepVerdict::Impossible(NO_CAPACITY.to_owned()));
                return false;
            }
            let min_failing_time = |certainty: Certainty| {
                let time = certainty.required_failure_time(
                    self.settings.patience,
                    self.pod_startup_time
                        .get()
                        .copied()
                        .unwrap_or_else(|| self.started_at.elapsed()),
                );
                time.mul_f32(if step.waits_on_work_queue { 1.5 } else { 1.0 })
            };
            let mut failing_for = Duration::ZERO;
            let mut last_response_at = Instant::now();
            loop {
                let limit = if step.must_answer { MAX_TIME_PER_RESPONSE } else { Duration::MAX };
                let response =
                    timeout(limit, self.send_cached(step.request(variables), step.is_cacheable))
                        .await;
                let verdict = match response.unwrap_or_else(|_| Some((408, "no answer".into()))) {
                    Some((status, body)) => step.check_response(status, &body, variables),
                    None => StepVerdict::Unknown("no answer".to_owned()),
                };
                let took = std::mem::replace(&mut last_response_at, Instant::now()).elapsed();
                let is_suspected = failing_for >= min_failing_time(Certainty::Suspected);
                match verdict {
                    StepVerdict::Passed if is_suspected => {
                        record(StepVerdict::Unknown("it timed out".to_owned()));
                        break;
                    }
                    StepVerdict::Passed => break,
                    StepVerdict::Failed(message) if step.may_be_slow => {
                        record(StepVerdict::Unknown(message))
                    }
                    StepVerdict::Failed(message)
                        if !step.is_cacheable
                            && failing_for < min_failing_time(Certainty::Proven) =>
                    {
                        failing_for += took.min(MAX_TIME_PER_RESPONSE);
                        record(if is_suspected {
                            StepVerdict::Suspected(message)
                        } else {
                            StepVerdict::Unknown(message)
                        });
                    }
                    StepVerdict::Unknown(_) if is_suspected => {}
                    StepVerdict::Unknown(_) | StepVerdict::Suspected(_) => record(verdict),
                    StepVerdict::Failed(_) | StepVerdict::Impossible(_) => {
                        record(verdict);
                        return false;
                    }
                }
                sleep(self.settings.poll * 2).await;
            }
        }
        true
    }

    /// Reserves capacity if the step binds a pod to a node. Returns false if the node is full.
    fn reserve_capacity(&self, step: &Step, variables: &Variables) -> bool {
        let Some((node, pod)) = step.bound_pod(variables) else { return true };
        let max_pods = self.capacity.for_node(&node);
        let mut pods_by_node = lock(&self.pods_by_node);
        let pods = pods_by_node.entry(node).or_default();
        pods.contains(&pod) || pods.len() < max_pods as usize && pods.insert(pod)
    }

    /// Sends a request, unless the cache has a recent response to it. With `is_cacheable`, a definitive response is
    /// reused regardless of its age, and any other response yields `None`.
    async fn send_cached(&self, request: Request, is_cacheable: bool) -> Option<StepResponse> {
        let cache_entry = Arc::clone(lock(&self.responses).entry(request.clone()).or_default());
        let mut cached = cache_entry.lock().await;
        let is_definitive =
            |(status, _): &StepResponse| matches!(status, 200..=400 | 403..=406 | 422);
        let is_valid = |(at, response): &(Instant, Option<StepResponse>)| {
            at.elapsed() < self.settings.poll
                || is_cacheable && response.as_ref().is_some_and(is_definitive)
        };
        if !cached.as_ref().is_some_and(is_valid) {
            let response = match request {
                Request::Exec { pod, script } => self.exec(&pod, &script).await,
                Request::Api { path, .. } if path.ends_with("watch=true") => {
                    self.first_event(&path).await
                }
                Request::Api { method, path, headers, body } => {
                    self.send(&method, &path, headers, body).await
                }
            };
            *cached = Some((Instant::now(), response));
        }
        cached.as_ref()?.1.clone().filter(|response| !is_cacheable || is_definitive(response))
    }

    async fn send(
        &self,
        method: &str,
        path: &str,
        headers: Vec<(String, String)>,
        mut body: String,
    ) -> Option<StepResponse> {
        if method == "POST" && path.ends_with("/pods") {
            let mut pod: serde_json::Value = serde_json::from_str(&body).ok()?;
            let restart_policy = pod["spec"]["restartPolicy"].take();
            self.scratch.apply_pod_defaults(&mut pod, self.settings.deadline);
            if restart_policy.is_string() {
                pod["spec"]["restartPolicy"] = restart_policy;
            }
            body = pod.to_string();
        } else if method == "POST"
            && !path.contains("/namespaces/")
            && let Ok(mut object) = serde_json::from_str::<serde_json::Value>(&body)
            && object["metadata"]["ownerReferences"].is_array()
        {
            object["metadata"]["labels"] = serde_json::json!(self.scratch.labels());
            body = object.to_string();
        }
        let mut request = http::Request::builder().method(method).uri(path);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let request = request.body(body.into_bytes().into()).ok()?;
        let response =
            self.cluster.connection.client(RetryBudget::None).send(request).await.ok()?;
        let status = response.status().as_u16();
        let body = response.into_body().collect().await.ok()?.to_bytes();
        let text = if status < 300 {
            String::from_utf8_lossy(&body).into()
        } else {
            status_message(&body).into()
        };
        Some((status, text))
    }

    /// Opens a watch and returns its first event. The body is empty if the server closes the watch without an event.
    async fn first_event(&self, path: &str) -> Option<StepResponse> {
        let mut body = self.cluster.connection.stream(path).await.ok()?;
        Some(match body.frame().await {
            Some(Ok(frame)) => {
                (200, String::from_utf8_lossy(&frame.into_data().unwrap_or_default()).into())
            }
            Some(Err(_)) => (STATUS_TRUNCATED, "the watch was interrupted".into()),
            None => (200, "".into()),
        })
    }

    async fn exec(&self, pod: &str, script: &str) -> Option<StepResponse> {
        let _permit = self.script_permits.acquire().await.ok()?;
        let connection = &self.cluster.connection;
        let pods = Api::namespaced(connection.client(RetryBudget::None), &self.scratch.name);
        let command = ["/bin/sh", "-c", script];
        let run = exec::capture_output(&pods, pod, "agnhost", &command, MAX_OUTPUT);
        let (exit, output) = timeout(connection.timeouts.request, run).await.ok()?.ok()?;
        (exit == ExecOutcome::Succeeded).then(|| (200, String::from_utf8_lossy(&output).into()))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
