//! Manages the workers that `multibeam run` starts itself. Starts local workers, and stops both local workers and
//! worker pods.

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use multibeam_model::WorkerId;
use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_rt::replicas::Replicas;
use multibeam_rt::tasks::{Spawner, Task};
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::grpc::server::host_name;
use multibeam_support::cache;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::Notices;
use multibeam_worker::agent::{
    AgentConfig, DeferredProbe, HostLimits, PendingProbe, ReadinessCheckConfig, serve_and_rejoin,
};
use multibeam_worker::metrics::WorkerMetrics;
use multibeam_worker::retention::OutputRetention;
use multibeam_worker::suite::process::GuardProgram;
use tokio::sync::watch;

use super::pods::WorkerPods;

/// The workers of a run.
#[derive(Debug)]
pub(crate) enum Workers {
    /// In this process.
    Local {
        /// Asks the workers to stop.
        stop_request: watch::Sender<bool>,
        /// The task of each worker.
        tasks: Vec<Task>,
        /// The probe that a short run leaves until it has ended.
        deferred_probe: Option<DeferredProbe>,
    },
    /// In pods of the clusters.
    InPods(WorkerPods),
}

impl Workers {
    /// The probe that could explain the failures of a run that has ended.
    pub(crate) fn take_pending_probe(&self) -> Option<PendingProbe> {
        match self {
            Self::Local { deferred_probe, .. } => deferred_probe.as_ref()?.take(),
            Self::InPods(_) => None,
        }
    }

    /// Interrupts all specs, so that they clean up, and waits until the workers have ended. A resumed run
    /// runs these specs again.
    pub(crate) async fn stop(&self) {
        match self {
            Self::Local { stop_request, tasks, .. } => {
                stop_request.send_replace(true);
                for task in tasks {
                    task.join().await;
                }
            }
            Self::InPods(pods) => pods.remove().await,
        }
    }
}

/// Spawns a task for each worker of each cluster. A worker that has to restart rejoins the coordinator under a new id.
pub(super) fn start_local_workers(
    spec: &RunSpec,
    directory: &RunDirectory,
    liveness_file: &Arc<File>,
    spawner: &Spawner,
    coordinator: &tonic::transport::Channel,
    aggregator: &multibeam_rt::endpoints::Endpoints,
    notices: &Notices,
) -> Result<Workers, Error> {
    let guard = GuardProgram::current_exe().or_fail(ErrorKind::Environment)?;
    let cache = cache::directory(notices);
    let limits = HostLimits::of_this_host();
    // With more, the run may end long after a failure, and a probe would then be too late to explain it.
    let has_one_worker = matches!(&spec.clusters[..], [cluster] if cluster.workers == 1);
    let deferred_probe =
        (has_one_worker && spec.targets.len() == 1).then(DeferredProbe::starting_now);
    let stop = watch::Sender::new(false);
    let mut tasks = Vec::new();
    for cluster in &spec.clusters {
        for number in 1..=cluster.workers {
            let config = AgentConfig {
                deferred_probe: deferred_probe.clone(),
                ..worker_config(cluster, number, directory, liveness_file, &guard, &limits, &cache)
            };
            let config = move |start_number| {
                let restart_suffix =
                    if start_number == 1 { String::new() } else { format!("-{start_number}") };
                let worker = WorkerId(format!("{}{restart_suffix}", config.worker));
                AgentConfig { worker, ..config.clone() }
            };
            let coordinator = coordinator.clone().into();
            let aggregator = aggregator.clone();
            let stop_request = stop.subscribe();
            let drain = spawner.drain_signal();
            let name = format!("worker {} {number}", cluster.name);
            tasks.push(spawner.spawn(name, async move {
                // The drain signal means that this process is exiting. The worker then stops without waiting for its
                // specs to clean up.
                let force_exit = || drain.clone().requested();
                let shutdown = || {
                    let mut stop_request = stop_request.clone();
                    let exiting = force_exit();
                    async move {
                        tokio::select! {
                            _ = stop_request.wait_for(|stop_request| *stop_request) => {}
                            () = exiting => {}
                        }
                    }
                };
                let serving = serve_and_rejoin(
                    config,
                    None,
                    coordinator,
                    Replicas::new("aggregator", aggregator),
                    shutdown,
                    force_exit,
                );
                if let Err(error) = serving.await {
                    tracing::error!(%error, "a worker has ended");
                }
            }));
        }
    }
    Ok(Workers::Local { stop_request: stop, tasks, deferred_probe })
}

fn worker_config(
    cluster: &ClusterSpec,
    number: u32,
    directory: &RunDirectory,
    liveness_file: &Arc<File>,
    guard: &GuardProgram,
    limits: &HostLimits,
    cache: &Path,
) -> AgentConfig {
    let name = format!("{}-{number}", cluster.name);
    AgentConfig {
        worker: WorkerId(format!("{name}-{}", std::process::id())),
        cluster: cluster.name.clone(),
        kubeconfig: cluster.kubeconfig.as_ref().map(PathBuf::from),
        context: cluster.context.clone(),
        slots: cluster.processes,
        suite: None,
        data: absolute(directory.workers().join(name)),
        // No retention limits are needed, because suite output is stored in the run's directory and is deleted with it.
        keep: OutputRetention::default(),
        cache: cache.to_owned(),
        guard: guard.clone(),
        limits: limits.clone(),
        host: host_name(),
        probing: ReadinessCheckConfig::from_environment(),
        deferred_probe: None,
        alive: Some(Arc::clone(liveness_file)),
        metrics: WorkerMetrics::default(),
    }
}

/// Makes a path absolute, because suite processes run in a different working directory.
fn absolute(path: PathBuf) -> PathBuf {
    std::path::absolute(&path).unwrap_or(path)
}

/// Waits until all suite processes from an earlier start of this run have exited, then takes a shared lock on the file
/// at `path`. Each suite process is supervised by a guard process, which inherits the open file. So the file stays
/// locked for as long as any guard is alive.
pub(super) async fn lock_liveness_file(path: &Path, notices: &Notices) -> Result<Arc<File>, Error> {
    let to_error = |error: std::io::Error| {
        Error::environment(format!("cannot lock {}", path.display())).caused_by(error)
    };
    // On NFS, an exclusive lock needs a file that is open for writing, and a shared one a file that is open for reading.
    let open = || File::options().create(true).read(true).append(true).open(path).map_err(to_error);
    let exclusive_lock = open()?;
    let mut is_announced = false;
    // The wait is short: a guard notices that its worker has exited, at the latest when the worker's heartbeat lease
    // expires.
    loop {
        match exclusive_lock.try_lock() {
            Ok(()) => break,
            Err(TryLockError::WouldBlock) => {
                if !std::mem::replace(&mut is_announced, true) {
                    notices.info("waiting for earlier suite processes of this run to end");
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            Err(TryLockError::Error(error)) => return Err(to_error(error)),
        }
    }
    drop(exclusive_lock);
    let shared_lock = open()?;
    shared_lock.lock_shared().map_err(to_error)?;
    Ok(Arc::new(shared_lock))
}
