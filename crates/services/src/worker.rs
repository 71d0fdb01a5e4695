//! Starts and stops a worker: the service that runs suite processes against one cluster.

use std::fs::{File, TryLockError};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use multibeam_model::WorkerId;
use multibeam_rt::admin::Readiness;
use multibeam_rt::drain::{SignalDebouncer, Signals};
use multibeam_rt::limits;
use multibeam_rt::metrics::Metrics;
use multibeam_rt::replicas::Replicas;
use multibeam_rt::tasks::{Spawner, TaskGroup};
use multibeam_runner::WorkerSetup;
use multibeam_runs::grpc::connect;
use multibeam_runs::grpc::server::host_name;
use multibeam_support::cache;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::location::Tls;
use multibeam_support::notice::Notices;
use multibeam_worker::agent::{
    AgentConfig, HostLimits, ReadinessCheckConfig, TargetSetup, check_binary, monitor_ledger,
    serve_and_rejoin,
};
use multibeam_worker::metrics::{CoordinatorConnection, WorkerMetrics};
use multibeam_worker::retention::OutputRetention;
use multibeam_worker::suite::process::GuardProgram;
use tokio::sync::watch;

use crate::lifecycle::{
    DAY, install_signal_handlers, start_admin_server, watch_certificates, watch_ledger,
};
use crate::pod_worker::{listen, own_pod, wait_until_abandoned};

/// How often a worker checks that its suite binary exists.
const SUITE_POLL_INTERVAL: Duration = Duration::from_secs(10);

/// The configuration of a worker.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The name of its cluster in run files.
    pub cluster: String,
    /// The kubeconfig of the cluster, if the suite needs one.
    pub kubeconfig: Option<PathBuf>,
    /// The context in the kubeconfig. Default: its current one.
    pub context: Option<String>,
    /// The directory with the token of a service account, in place of a kubeconfig.
    pub service_account: Option<PathBuf>,
    /// The suite on this host. Default: the path in the run file, or else the suite of the
    /// cluster's release.
    pub suite: Option<PathBuf>,
    /// How many suite processes can run at once.
    pub processes: u32,
    /// The directory for the output of suite processes. Default: `worker-` and the name of the cluster.
    pub data: Option<PathBuf>,
    /// For how many days the output of a run is kept. 0 is forever.
    pub keep_days: u32,
    /// How many GiB of output are kept. 0 means no limit.
    pub keep_gib: u32,
    /// The URLs of the coordinators.
    pub coordinator: Vec<String>,
    /// The URLs of the aggregators.
    pub aggregator: Vec<String>,
    /// A loopback port on which to wait for a run to connect, instead of dialling coordinators and aggregators.
    pub accept: Option<u16>,
    /// With `accept`: the worker exits after this long without a connection.
    pub patience: Duration,
    /// The worker's pod as `NAMESPACE/NAME`. If set, the namespace is deleted once all its workers have been without a
    /// connection for `patience`.
    pub pod: Option<String>,
    /// The address for `/live`, `/ready`, and `/metrics`.
    pub admin: Option<SocketAddr>,
    /// The worker's certificates.
    pub tls: Tls,
}

/// Runs a worker until a signal arrives. If the coordinator declares the worker lost, the worker restarts under a new
/// name.
/// `registry` is where suites come from: a mirror of Kubernetes' images, an image archive, or a directory.
///
/// # Errors
/// When the worker cannot start, or the coordinator rejects it.
pub async fn serve(
    settings: Settings,
    registry: Option<&str>,
    notices: &Notices,
) -> Result<(), Error> {
    let signals = install_signal_handlers()?;
    let setup = WorkerSetup::new(settings.suite.is_some(), registry, notices.clone())?;
    // A worker that listens on `accept` skips the per-target set-up, such as fetching the suite, because the connecting
    // `multibeam run` prepares the targets.
    let setup = settings.accept.is_none().then(|| Arc::new(setup) as Arc<dyn TargetSetup>);
    let readiness = Readiness::new();
    let serving = readiness.latch("serving");
    let metrics = Metrics::new("worker", env!("CARGO_PKG_VERSION"));
    let admin = start_admin_server(settings.admin, &readiness, &metrics)?;
    let tasks = TaskGroup::new();
    let listener = match settings.accept {
        Some(port) => Some(listen(port, &tasks.spawner()).await?),
        None => None,
    };
    let (coordinator, aggregator) = match &listener {
        // The connecting process is both coordinator and aggregator. Each role gets its own connection, so that
        // heartbeats do not queue behind reports.
        Some(listener) => (listener.endpoints(), listener.endpoints()),
        None => {
            let security = connect::load_security(&settings.tls)?;
            watch_certificates(&security, &tasks.spawner(), &metrics, &readiness);
            let connect_to = |urls: &[String]| connect::endpoints_with_security(urls, &security);
            (
                connect_to(&settings.coordinator)?,
                connect_to(&settings.aggregator)?.tracking_ledger(),
            )
        }
    };
    let aggregators = Replicas::new("aggregator", aggregator);
    if setup.is_some() {
        let monitored = aggregators.clone();
        let monitor = async move { match monitor_ledger(&monitored).await {} };
        tasks.spawner().spawn_until_drain("ledger check", monitor);
        watch_ledger(&aggregators, &readiness, &tasks.spawner());
    }
    let process_supervisor = GuardProgram::current_exe().or_fail(ErrorKind::Environment)?;
    let limits = HostLimits::of_this_host();
    let host = host_name();
    let data_dir = settings.data.clone();
    let data_dir = data_dir.unwrap_or_else(|| format!("worker-{}", settings.cluster).into());
    let _lock = lock_data_dir(&data_dir)?;
    let kubeconfig = settings.service_account.clone().or(settings.kubeconfig.clone());
    let worker_metrics = WorkerMetrics::default();
    metrics.register(|registry| worker_metrics.register(registry, data_dir.clone()));
    let (stop_count, stop_requests) = watch::channel(0);
    count_signals(signals, stop_count.clone(), &tasks.spawner());
    if let Some(listener) = listener {
        let pod =
            own_pod(settings.pod.as_deref(), &settings.cluster, kubeconfig.as_deref()).await?;
        let abandoned = wait_until_abandoned(listener, settings.patience, pod);
        tasks.spawner().spawn_until_drain("abandonment", async move {
            abandoned.await;
            stop_count.send_modify(|stop_count| *stop_count += 1);
        });
    }
    let retention = OutputRetention {
        time: (settings.keep_days > 0).then(|| DAY * settings.keep_days),
        bytes: (settings.keep_gib > 0).then(|| u64::from(settings.keep_gib) << 30),
    };
    watch_readiness(&readiness, &worker_metrics, settings.suite.clone(), &tasks.spawner());
    serving.set_ready();
    // A restarted container has the same host name and process id, so only a random part makes the id new.
    let id_prefix =
        format!("{}-{host}-{:08x}", settings.cluster, multibeam_rt::random::bits() >> 32);
    let config = |start_number| AgentConfig {
        worker: WorkerId(format!("{id_prefix}-{start_number}")),
        cluster: settings.cluster.clone(),
        kubeconfig: kubeconfig.clone(),
        context: settings.context.clone(),
        slots: settings.processes,
        suite: settings.suite.clone(),
        data: std::path::absolute(&data_dir).unwrap_or_else(|_| data_dir.clone()),
        keep: retention,
        cache: cache::directory(notices),
        guard: process_supervisor.clone(),
        limits: limits.clone(),
        host: host.clone(),
        probing: ReadinessCheckConfig::from_environment(),
        deferred_probe: None,
        alive: None,
        metrics: worker_metrics.clone(),
    };
    let shutdown = || wait_for_stop_requests(stop_requests.clone(), 1);
    let force_shutdown = || wait_for_stop_requests(stop_requests.clone(), 2);
    let result =
        serve_and_rejoin(config, setup, coordinator, aggregators, shutdown, force_shutdown).await;
    result.or_fail(ErrorKind::Input)?;
    serving.set_unready("shutting down");
    let shutdown_result = tasks.shutdown(limits::DRAIN_GRACE).await;
    if let Some(admin) = admin {
        admin.shutdown();
    }
    shutdown_result.map(drop).or_fail(ErrorKind::Environment)
}

/// Locks the directory for as long as the file is open. Two workers in one directory would mix up their
/// kubeconfigs and processes.
fn lock_data_dir(data: &Path) -> Result<File, Error> {
    let io_error = |error: io::Error| {
        Error::environment(format!("cannot use {}", data.display())).caused_by(error)
    };
    multibeam_files::create_private_dir(data).map_err(io_error)?;
    let path = data.join("lock");
    let file = File::options().create(true).append(true).open(path).map_err(io_error)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            let message = format!("another worker uses the directory {}", data.display());
            Err(Error::input(message).hint("give every worker its own directory with --data"))
        }
        Err(TryLockError::Error(error)) => Err(io_error(error)),
    }
}

/// Updates the readiness: a worker is ready while it is registered with a coordinator and its suite binary exists.
fn watch_readiness(
    readiness: &Readiness,
    metrics: &WorkerMetrics,
    suite: Option<PathBuf>,
    spawner: &Spawner,
) {
    let latch = readiness.latch("coordinator");
    let mut coordinator = metrics.watch_coordinator();
    spawner.spawn_until_drain("coordinator watch", async move {
        loop {
            match &*coordinator.borrow_and_update() {
                CoordinatorConnection::Unknown => {
                    latch.set_unready("no coordinator has answered yet")
                }
                CoordinatorConnection::Known => latch.set_ready(),
                CoordinatorConnection::Away(reason) => {
                    latch.set_unready(format!("no coordinator: {reason}"))
                }
            }
            if coordinator.changed().await.is_err() {
                return;
            }
        }
    });
    let Some(suite) = suite else { return };
    let latch = readiness.latch("suite");
    spawner.spawn_until_drain("suite watch", async move {
        loop {
            match check_binary(&suite) {
                Ok(()) => latch.set_ready(),
                Err(reason) => latch.set_unready(reason.to_string()),
            }
            tokio::time::sleep(SUITE_POLL_INTERVAL).await;
        }
    });
}

/// Counts shutdown signals in `count`. The first starts a graceful shutdown, and the second forces it.
fn count_signals(mut signals: Signals, count: watch::Sender<u32>, spawner: &Spawner) {
    spawner.spawn_until_drain("signals", async move {
        let mut debounce = SignalDebouncer::default();
        loop {
            let by = signals.recv().await;
            tracing::info!(%by, "shutting down");
            count.send_modify(|count| *count += u32::from(debounce.is_new_signal()));
        }
    });
}

async fn wait_for_stop_requests(mut stop_requests: watch::Receiver<u32>, min_count: u32) {
    // An error means that the counting task has exited, so the service is shutting down anyway.
    let _ = stop_requests.wait_for(|count| *count >= min_count).await;
}
