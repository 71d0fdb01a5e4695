//! Workers that run as pods in the clusters under test. This process starts them, connects to them through the API
//! servers, replaces lost ones, and deletes them afterwards.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use multibeam_kubernetes::PullSecret;
use multibeam_kubernetes::pods::objects::{
    RUN_LABEL, SERVICE_ACCOUNT_DIR, WORKER_DIR, WORKER_PORT,
};
use multibeam_kubernetes::pods::state::{WorkerPodState, newest_pod};
use multibeam_kubernetes::pods::{PodError, RunNamespace, RunPods, WorkerBinary, WorkerPod};
use multibeam_model::ClusterId;
use multibeam_model::event::Phase;
use multibeam_model::load::AUTO;
use multibeam_model::run::{ClusterSpec, PodSpec, RunSpec};
use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::StatusRequest;
use multibeam_rt::identity::{Identity, Role};
use multibeam_rt::reverse::{OpenConnection, ReverseConnector};
use multibeam_rt::tasks::{Spawner, Task};
use multibeam_runs::grpc::served::RunClient;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _, combine_results};
use multibeam_support::notice::Notices;
use multibeam_text::{count, with_hint};
use tokio::io::DuplexStream;
use tokio::sync::RwLock;
use tokio::task::JoinSet;

use super::pod_input_files;
use super::pod_input_files::InputFiles;
use crate::setup::run_file::clusters::open_cluster;
use crate::setup::suites::pulls;

/// How often to check, while a pod is starting, whether serial specs are about to run.
const PHASE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The worker pods of a run.
#[derive(Debug)]
pub(crate) struct WorkerPods {
    pod_clients: Vec<RunPods>,
    connections: Vec<Task>,
    shared: Arc<SharedPodState>,
    /// Whether everything was removed.
    is_removed: AtomicBool,
}

/// State shared by the worker pods of all clusters.
#[derive(Debug)]
struct SharedPodState {
    run: String,
    settings: PodSpec,
    binary: WorkerBinary,
    inputs: InputFiles,
    secret: Option<PullSecret>,
    /// How long a pod that is being deleted may take to clean up.
    grace: Duration,
    /// A client for each cluster in which resources may have been created.
    pod_clients: Mutex<Vec<RunPods>>,
    /// Whether the pods are being removed, and must not be replaced. A read lock is held while a pod is created.
    is_ending: RwLock<bool>,
    notices: Notices,
}

/// One worker, which keeps its identity when its pod is replaced.
#[derive(Debug)]
struct PodWorker {
    pod_client: RunPods,
    worker: WorkerPod,
    shared: Arc<SharedPodState>,
    /// The index of the worker's cluster in the run.
    cluster: ClusterId,
    /// The name of the current pod.
    pod: String,
    /// How many pods this worker has had.
    pod_count: u32,
    /// Whether the worker binary is running in the pod.
    is_ready: bool,
    run_client: RunClient,
}

/// Why there is no connection to a worker.
#[derive(Debug, thiserror::Error)]
enum WorkerConnectError {
    #[error(transparent)]
    Pod(#[from] PodError),
    #[error(
        "its pod no longer exists ({0}), and a new one would disturb the serial specs on its cluster"
    )]
    ReplacementDeferred(String),
}

impl WorkerPods {
    /// Starts the workers of a run, or adopts the pods that an earlier process left, and connects to them. On failure,
    /// all created resources are deleted.
    ///
    /// # Errors
    /// When some target has no cluster in which workers could start.
    pub(super) async fn start(
        spec: &RunSpec,
        settings: &PodSpec,
        run_client: &RunClient,
        opener: &ReverseConnector,
        spawner: &Spawner,
        interrupted: impl Future<Output = Error>,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let binary_path = settings.program.as_deref().map(Path::new);
        let binary = binary_path
            .map_or_else(WorkerBinary::current, WorkerBinary::at)
            .or_fail(ErrorKind::Input)?;
        let grace = spec.limits.teardown_timeout();
        let shared = Arc::new(SharedPodState {
            run: run_client.run.clone(),
            settings: settings.clone(),
            binary,
            inputs: pod_input_files::read_all(spec)?,
            secret: settings.docker_config.as_deref().map(pulls::read_pull_secret).transpose()?,
            grace,
            pod_clients: Mutex::default(),
            is_ending: RwLock::default(),
            notices: notices.clone(),
        });
        let started = tokio::select! {
            started = start_in_all_clusters(spec, &shared, run_client) => started,
            _ = interrupted => {
                Err(Error::new(ErrorKind::Interrupted, "interrupted while the worker pods started"))
            }
        };
        let pod_clients = shared.pod_clients.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let is_removed = AtomicBool::new(false);
        let mut pods = Self { pod_clients, connections: Vec::new(), shared, is_removed };
        match started {
            Ok(pod_workers) => {
                let connections = pod_workers
                    .into_iter()
                    .map(|pod_worker| pod_worker.keep_connected(opener, spawner));
                pods.connections = connections.collect();
                Ok(pods)
            }
            Err(error) => {
                let error = notices.announce_error(error);
                pods.remove().await;
                Err(error)
            }
        }
    }

    /// Deletes all resources that were created for the run, and warns about leftovers. Running specs are interrupted,
    /// so that they clean up. Further calls do nothing.
    pub(super) async fn remove(&self) {
        if self.is_removed.load(Ordering::Relaxed) {
            return;
        }
        *self.shared.is_ending.write().await = true;
        let mut removals = JoinSet::new();
        for pod_client in self.pod_clients.clone() {
            let grace = self.shared.grace;
            removals.spawn(async move { (pod_client.remove(grace).await, pod_client) });
        }
        while let Some(removed) = removals.join_next().await {
            let Ok((Err(error), pod_client)) = removed else { continue };
            let RunNamespace { run, namespace, own: owns_namespace } = pod_client.run_namespace();
            let resources = if *owns_namespace {
                format!("namespace {namespace}")
            } else {
                format!("pods -n {namespace} -l {RUN_LABEL}={run}")
            };
            self.shared.notices.warn(with_hint(
                format!("{error}; the worker pods in the namespace {namespace} may still be there"),
                format!("`kubectl delete {resources}` removes them"),
            ));
        }
        // Close the connections last: a worker may need to reconnect to report its interrupted specs.
        for connection in &self.connections {
            connection.abort();
            connection.join().await;
        }
        self.is_removed.store(true, Ordering::Relaxed);
    }
}

/// Starts the workers of all clusters. If that fails in some clusters, the run continues without them, provided that
/// every target still has a cluster with workers.
async fn start_in_all_clusters(
    spec: &RunSpec,
    shared: &Arc<SharedPodState>,
    run_client: &RunClient,
) -> Result<Vec<PodWorker>, Error> {
    let mut starts = JoinSet::new();
    for (id, cluster) in (0..).map(ClusterId).zip(&spec.clusters) {
        let cluster = cluster.clone();
        let shared = Arc::clone(shared);
        let run_client = run_client.clone();
        starts.spawn(async move { start_in_cluster(id, &cluster, shared, run_client).await });
    }
    let mut pod_workers = Vec::new();
    let mut result = Ok(());
    while let Some(started) = starts.join_next().await {
        let started = started.or_fail(ErrorKind::Environment).flatten();
        result = combine_results(result, started.map(|added| pod_workers.extend(added)));
    }
    let Err(error) = result else { return Ok(pod_workers) };
    let has_workers = |index: &u32| {
        pod_workers.iter().any(|pod_worker: &PodWorker| pod_worker.cluster.0 == *index)
    };
    if !spec.targets.iter().all(|target| target.clusters.iter().any(has_workers)) {
        return Err(error);
    }
    let notices = &shared.notices;
    let _ = notices.announce_error(error);
    let pod_clients = shared.pod_clients.lock().unwrap_or_else(PoisonError::into_inner).clone();
    for (_, cluster) in (0..).zip(&spec.clusters).filter(|(index, _)| !has_workers(index)) {
        notices.warn(format_args!("the run continues without {}", cluster.name));
        if let Some(pod_client) =
            pod_clients.iter().find(|pod_client| pod_client.cluster_name() == cluster.name)
        {
            // Leftovers are reported when the run ends.
            let _ = pod_client.remove(Duration::ZERO).await;
        }
    }
    Ok(pod_workers)
}

/// Creates or adopts the worker pods of a cluster, and starts the worker binary in each. The successive pods of one
/// worker are numbered from 1, and an existing pod has its number in `start`.
async fn start_in_cluster(
    id: ClusterId,
    cluster: &ClusterSpec,
    shared: Arc<SharedPodState>,
    run_client: RunClient,
) -> Result<Vec<PodWorker>, Error> {
    let name = &cluster.name;
    let notices = &shared.notices;
    if cluster.kubeconfig.is_none() {
        return Err(Error::input(format!("cluster {name} has no kubeconfig"))
            .hint("worker pods are created with it: set `kubeconfig` in the run file"));
    }
    let server = open_cluster(cluster).await.or_fail(ErrorKind::Environment)?;
    let version = server.version().await.or_fail(ErrorKind::Environment)?;
    let release = version.suite_release().unwrap_or_else(|| version.to_string());
    let image = shared.settings.image_for(shared.settings.releases.get(name).unwrap_or(&release));
    let namespace = RunNamespace::new(&shared.run, shared.settings.namespace.as_deref());
    let pod_client = RunPods::new(server, namespace);
    shared.pod_clients.lock().unwrap_or_else(PoisonError::into_inner).push(pod_client.clone());
    pod_client.prepare_namespace().await.map_err(classify_pod_error)?;
    let existing_pods = pod_client.list_pods().await.or_fail(ErrorKind::Environment)?;
    let pods = count(cluster.workers as usize, "worker pod");
    let architecture = shared.binary.architecture;
    notices.info(format_args!("{name}: {pods} from {image}, on nodes with {architecture}"));
    let mut pod_workers = Vec::new();
    for number in 1..=cluster.workers {
        let worker = WorkerPod {
            number,
            image: image.clone(),
            architecture,
            arguments: worker_arguments(cluster, &shared.settings),
            grace: shared.grace,
            settings: shared.settings.clone(),
            secret: shared.secret.clone(),
        };
        let (pod, pod_count) = match newest_pod(&existing_pods, number) {
            Some(existing) if existing.is_alive && worker.secret.is_none() => {
                (existing.name, existing.start)
            }
            existing => {
                // A live pod keeps its number, so `create` leaves it in place and only adds its pull Secret if that is
                // missing. A dead pod is replaced under the next number.
                let pod_count =
                    existing.map_or(1, |existing| existing.start + u32::from(!existing.is_alive));
                (
                    pod_client.create(&worker, pod_count).await.or_fail(ErrorKind::Environment)?,
                    pod_count,
                )
            }
        };
        pod_workers.push(PodWorker {
            pod_client: pod_client.clone(),
            worker,
            shared: Arc::clone(&shared),
            cluster: id,
            pod,
            pod_count,
            is_ready: false,
            run_client: run_client.clone(),
        });
    }
    for pod_worker in &mut pod_workers {
        let pod = pod_worker.pod.clone();
        let node = pod_worker
            .prepare(|progress| notices.info(format_args!("{name}: {pod}: {progress}")))
            .await;
        notices
            .info(format_args!("{name}: {pod} runs on node {}", node.map_err(classify_pod_error)?));
        pod_worker.is_ready = true;
    }
    Ok(pod_workers)
}

fn classify_pod_error(error: PodError) -> Error {
    Error::from_hinted(ErrorKind::input_if(matches!(error, PodError::NotPrepared { .. })), error)
}

/// The arguments of the `multibeam` binary in a pod.
fn worker_arguments(cluster: &ClusterSpec, settings: &PodSpec) -> Vec<String> {
    let process_count = (cluster.processes != AUTO).then(|| cluster.processes.to_string());
    vec![
        "worker".to_owned(),
        format!("--cluster={}", cluster.name),
        format!("--processes={}", process_count.as_deref().unwrap_or("auto")),
        format!("--suite={}", settings.suite),
        format!("--data={WORKER_DIR}/data"),
        format!("--service-account={SERVICE_ACCOUNT_DIR}"),
        format!("--accept={WORKER_PORT}"),
        format!("--patience={}", settings.patience.as_secs()),
    ]
}

impl PodWorker {
    /// Waits until the pod is running, and starts the worker binary in it. Returns the name of its node.
    async fn prepare(&self, on_progress: impl FnMut(&str)) -> Result<String, PodError> {
        let node = self.pod_client.wait_until_running(&self.pod, on_progress).await?;
        let SharedPodState { binary, inputs, .. } = &*self.shared;
        self.pod_client.install(&self.pod, &self.worker.image, binary, inputs).await?;
        Ok(node)
    }

    /// Waits until a new pod is running. It is deleted if it fails to start, or is still pending when serial specs
    /// start: Kubernetes' scheduler specs wait for every pending pod, and would fail.
    async fn await_start_or_delete(&self) -> Result<(), WorkerConnectError> {
        let serial_specs_start = async {
            loop {
                tokio::time::sleep(PHASE_POLL_INTERVAL).await;
                if matches!(self.may_start().await, Ok(false)) {
                    return;
                }
            }
        };
        let error = tokio::select! {
            started = self.pod_client.wait_until_running(&self.pod, |_| {}) => match started {
                Err(error @ PodError::NotStarted { .. }) => error.into(),
                other => return Ok(other.map(drop)?),
            },
            () = serial_specs_start => WorkerConnectError::ReplacementDeferred("it did not start in time".to_owned()),
        };
        self.pod_client.delete_pod(&self.pod).await.map_err(PodError::from)?;
        Err(error)
    }

    /// Whether this worker is allowed to have a pod that is starting right now. See [`may_replace`].
    async fn may_start(&self) -> Result<bool, PodError> {
        let number = self.worker.number;
        let pods = self.pod_client.list_pods().await?;
        let has_other_workers = pods.iter().any(|pod| pod.is_alive && pod.worker != number);
        Ok(may_replace(number, has_other_workers, self.is_in_serial_phase().await))
    }

    /// Keeps the worker connected, until the task is aborted.
    fn keep_connected(self, opener: &ReverseConnector, spawner: &Spawner) -> Task {
        let name = self.pod_client.cluster_name().to_owned();
        let client = Identity { role: Role::Worker, name: name.clone() };
        let number = self.worker.number;
        let connected = opener.clone().keep_open(client, self);
        spawner.spawn_until_drain(format!("worker pod {name} {number}"), connected)
    }

    /// Whether serial specs run on the cluster, or may do so soon.
    async fn is_in_serial_phase(&self) -> bool {
        let request = StatusRequest { run: self.run_client.run.clone() };
        let Ok(status) = self.run_client.coordinator.clone().status(request).await else {
            return true;
        };
        let status = serde_json::from_slice::<RunStatus>(&status.into_inner().status_json);
        let mut sessions = status.iter().flat_map(|status| status.sessions.values());
        // A second session on the cluster runs beside the parallel specs of the first.
        let session = sessions.find(|session| session.cluster == self.cluster);
        session.is_some_and(|session| matches!(session.phase, Phase::Draining | Phase::Serial))
    }
}

impl OpenConnection for PodWorker {
    type Io = DuplexStream;
    type Error = WorkerConnectError;

    /// Connects to the worker. If its pod has ended or was deleted, replaces the pod first.
    async fn open(&mut self) -> Result<DuplexStream, WorkerConnectError> {
        let state = self.pod_client.pod_state(&self.pod).await.map_err(PodError::from)?;
        if let WorkerPodState::Over(reason) = state
            && let is_ending = self.shared.is_ending.read().await
            && !*is_ending
        {
            if !self.may_start().await? {
                return Err(WorkerConnectError::ReplacementDeferred(reason));
            }
            tracing::warn!(pod = self.pod, why = reason, "replacing a worker pod");
            // The namespace may have been deleted too, after a long time without a connection.
            self.pod_client.prepare_namespace().await?;
            let pod = self.pod_client.create(&self.worker, self.pod_count + 1).await;
            self.pod = pod.map_err(PodError::from)?;
            self.pod_count += 1;
            self.is_ready = false;
        }
        if !self.is_ready {
            self.await_start_or_delete().await?;
            self.prepare(|_| {}).await?;
            self.is_ready = true;
        }
        Ok(self.pod_client.connect(&self.pod).await.map_err(PodError::from)?)
    }
}

/// Whether a lost worker may get a new pod. Normally not during serial specs, because those inspect the whole cluster,
/// and a starting pod disturbs them. But if the cluster has no worker left, no spec is running, so worker number 1 may
/// be replaced.
fn may_replace(number: u32, has_other_workers: bool, is_serial_phase: bool) -> bool {
    !is_serial_phase || (!has_other_workers && number == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_pod_starts_during_serial_specs() {
        assert!(may_replace(1, true, false) && may_replace(2, false, false));
        assert!(!may_replace(1, true, true), "another worker runs them");
        assert!(may_replace(1, false, true), "nobody is left to run them");
        assert!(!may_replace(2, false, true), "one is enough");
    }
}
