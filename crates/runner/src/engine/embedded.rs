//! Runs all services of a run in one process: a coordinator, workers, and an aggregator, which keeps the ledger (the
//! database of results). They speak gRPC in memory, and use the same code as separate services.

use std::time::Duration;

use multibeam_aggregator::LedgerHandle;
use multibeam_aggregator::render::SpecReportFeed;
use multibeam_aggregator::services::{add_embedded_services, results_server};
use multibeam_coordinator::files::FilesService;
use multibeam_coordinator::progress::ProgressService;
use multibeam_coordinator::{CoordinatorService, Hub, coordinator_routes};
use multibeam_durations::History;
use multibeam_model::measurement::Measurement;
use multibeam_model::run::RunSpec;
use multibeam_model::{RunId, TargetId};
use multibeam_proto::coordinator::v1::SubmitRequest;
use multibeam_rt::server::serve;
use multibeam_rt::tasks::TaskGroup;
use multibeam_rt::trace::ExtractLayer;
use multibeam_rt::{memory, reverse, uds};
use multibeam_run_dir::Phase;
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::disk::DiskStallMonitor;
use multibeam_runs::grpc::roles;
use multibeam_runs::grpc::served::RunClient;
use multibeam_runs::grpc::server::{host_name, spawn_server};
use multibeam_runs::request::kubeconfigs::NewKubeconfigs;
use multibeam_runs::request::{RunRequest, submission_json};
use multibeam_runs::secrets::{decrypt_secrets, encrypt_secrets};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::Notices;
use tonic::service::Routes;

use super::locked_run::LockedRun;
use super::pods::WorkerPods;
use super::workers::{Workers, lock_liveness_file, start_local_workers};
use crate::addons::shards::{ShardJob, load_saved_durations};
use crate::run::Control;
use crate::setup::run_file::kubeconfigs;

const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);

/// A run's own coordinator, aggregator, and workers.
#[derive(Debug)]
pub(crate) struct EmbeddedServices {
    resources: ServiceResources,
    /// Clients for the run's coordinator and results.
    pub(crate) client: RunClient,
    pub(crate) workers: Workers,
    coordinator: CoordinatorService,
}

/// Resources that must be shut down, even if the run fails to start.
#[derive(Debug)]
struct ServiceResources {
    tasks: TaskGroup,
    ledger: LedgerHandle,
    disk: DiskStallMonitor,
    control: Control,
}

/// Whether to start a new run or resume one.
#[derive(Clone, Debug)]
pub(crate) enum StartKind {
    /// A new run.
    New(Box<RunSpec>),
    /// An earlier run that did not end.
    Resume {
        /// Whether to resume a cancelled run, too.
        force: bool,
    },
}

impl EmbeddedServices {
    /// Starts the services and the run. `history` has the spec durations of earlier runs. A stop request through
    /// `control` aborts any wait during startup.
    ///
    /// # Errors
    /// When a service cannot start, or the run is rejected.
    pub(crate) async fn start(
        start: StartKind,
        locked_run: &LockedRun,
        history: History,
        control: &Control,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let directory = locked_run.directory();
        let disk = DiskStallMonitor::start(directory.path(), notices);
        let ledger = disk
            .await_disk_work(control.wait_for_end_request(), disk.open_ledger(&directory.ledger()))
            .await??;
        let resources =
            ServiceResources { tasks: TaskGroup::new(), ledger, disk, control: control.clone() };
        let startup = start_services(start, locked_run, history, &resources, notices);
        match resources
            .disk
            .await_disk_work(control.wait_for_forced_exit(), Box::pin(startup))
            .await
            .flatten()
        {
            Ok((client, workers, coordinator)) => {
                // The specification is now stored in the ledger, so the copy saved for a detached start is no longer
                // needed.
                let _ = std::fs::remove_file(directory.prepared_config_path());
                Ok(Self { resources, client, workers, coordinator })
            }
            Err(error) => {
                let error = notices.announce_error(error);
                locked_run.socket.stop_routing_to_coordinator();
                // The ledger must be closed, or it panics.
                let _ = resources.shutdown().await.map_err(|error| notices.announce_error(error));
                Err(error)
            }
        }
    }

    /// Awaits `work`, which needs all services of the run.
    ///
    /// # Errors
    /// When a service fails first.
    pub(crate) async fn unless_service_fails<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> Result<T, Error> {
        tokio::select! {
            value = work => Ok(value),
            error = self.wait_for_failure() => Err(error),
        }
    }

    /// Awaits `work`, which needs the ledger, unless the disk stalls and the user forces an exit.
    pub(crate) async fn await_disk_work<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> Result<T, Error> {
        self.resources
            .disk
            .await_disk_work(self.resources.control.wait_for_forced_exit(), work)
            .await
    }

    /// Waits until a service fails, and returns the error.
    async fn wait_for_failure(&self) -> Error {
        tokio::select! {
            stopped = self.resources.ledger.stopped() => match stopped {
                Ok(()) => Error::environment("the ledger has stopped"),
                Err(error) => Error::from_error_text(ErrorKind::Environment, &*error),
            },
            panicked = self.resources.tasks.panicked() => Error::from_source(ErrorKind::Environment, panicked),
        }
    }

    /// Kills the suite processes that are cleaning up after a stop.
    pub(crate) async fn abort_teardown(&self) {
        self.coordinator.cut_teardown_short(RunId(self.client.run.clone())).await;
    }

    /// The run as it was submitted, without its secrets.
    pub(crate) fn spec(&self) -> Option<RunSpec> {
        serde_json::from_slice(
            &self.resources.ledger.run_record(&RunId(self.client.run.clone()))?.spec,
        )
        .ok()
    }

    /// A live feed of spec reports for each target.
    pub(crate) fn report_feeds(&self) -> Vec<SpecReportFeed> {
        let run = RunId(self.client.run.clone());
        let spec = self.spec();
        let targets = (0..).map(TargetId).take(spec.map_or(0, |spec| spec.targets.len()));
        targets
            .map(|target| SpecReportFeed::new(&self.resources.ledger, run.clone(), target))
            .collect()
    }

    /// The durations of specs that were measured in this run.
    pub(crate) async fn measured_durations(&self) -> Vec<Measurement> {
        let ledger = self.resources.ledger.clone();
        // This blocks on the ledger's lock.
        let measurements = tokio::task::spawn_blocking(move || {
            ledger.read(|ledger| ledger.history().measurements())
        });
        measurements.await.unwrap_or_default()
    }

    /// Shuts everything down, and removes worker pods. The ledger stays on disk.
    ///
    /// # Errors
    /// When a service panicked or the ledger could not be closed.
    pub(crate) async fn shutdown(self, locked_run: &LockedRun) -> Result<(), Error> {
        // Delete the pods first, because their workers still send final messages to the coordinator.
        if let Workers::InPods(pods) = &self.workers {
            pods.remove().await;
        }
        locked_run.socket.stop_routing_to_coordinator();
        drop(self.coordinator);
        self.resources.shutdown().await
    }
}

/// Starts the gRPC services of the aggregator and the coordinator, submits the run, and starts its workers, either
/// locally or in pods. Returns a client for the run, the workers, and the coordinator.
async fn start_services(
    start: StartKind,
    locked_run: &LockedRun,
    history: History,
    resources: &ServiceResources,
    notices: &Notices,
) -> Result<(RunClient, Workers, CoordinatorService), Error> {
    let directory = locked_run.directory();
    let ledger = &resources.ledger;
    let spawner = &resources.tasks.spawner();
    let mut interrupted = std::pin::pin!(resources.control.wait_for_stop_following(true));
    let liveness_file = directory.suite_processes_lock_path();
    let liveness_file = tokio::select! {
        biased;
        liveness_file = lock_liveness_file(&liveness_file, notices) => liveness_file?,
        error = &mut interrupted => return Err(error),
    };
    let (spec, resume_run, force) = match start {
        StartKind::New(spec) => (*spec, None, false),
        StartKind::Resume { force } => {
            let is_in_ledger = ledger.run_record(&RunId(directory.name())).is_some();
            // A run that was detached before it started has only its saved specification.
            let saved_spec = if is_in_ledger { None } else { read_saved_spec(directory) };
            let is_new = saved_spec.is_some();
            let spec = saved_spec.map_or_else(|| stored_spec(ledger, directory), Ok)?;
            let mut spec = decrypt_secrets(&spec)?;
            NewKubeconfigs::apply_stored(directory, &mut spec.clusters)?;
            kubeconfigs::check(&spec)?;
            (spec, (!is_new).then(|| directory.name()), force && !is_new)
        }
    };
    let shard_settings = load_saved_durations(directory, notices)?;
    let history = shard_settings.add_durations_to(history);
    let shard_filter = ShardJob::load_catalog_filter(&spec, directory, shard_settings)?;
    let stored_request = RunRequest::load(directory)?;
    let (connector, incoming) = memory::duplex();
    let channel = connector.channel();
    let drained = || spawner.drain_signal().requested();
    let routes = add_embedded_services(Routes::new(results_server(ledger.clone())), ledger);
    let aggregator = memory::direct((roles::aggregator(), ExtractLayer), routes);

    let host = host_name();
    let name = format!("embedded in {host} (pid {})", std::process::id());
    let hub = Hub::start(aggregator.clone(), &name, spawner).await;
    let hub = hub.or_fail(ErrorKind::Environment)?;
    let service = CoordinatorService::new(hub, host.clone())
        .with_run_created_at(stored_request.as_ref().and_then(|request| request.created))
        .with_timing_history(history)
        .with_catalog_filter(shard_filter);
    let service = service.with_suites(spec.targets.iter().map(|target| target.suite.clone()));
    let service = service.resume_complete_runs(locked_run.previous_phase != Phase::Ended);
    let service = match spec.pods {
        // Holding the lock on `liveness_file` proves that no suite process from before a resume is still running, so
        // the coordinator need not wait for any.
        None => service.without_predecessors(),
        Some(_) => service,
    };
    let targets = spec.targets.iter().map(|target| directory.path().join(&target.dir_name));
    let files = FilesService::writing_to_directories(service.clone(), targets.collect());
    let progress = ProgressService::server(service.clone());
    let coordinator = service.clone();
    spawner.spawn_until_drain(
        "stalls",
        service.clone().pause_timeouts_on_stalls(resources.disk.subscribe_to_stalls()),
    );
    let routes = coordinator_routes(service, files).add_service(progress);
    let local_routes = routes.clone().add_service(results_server(ledger.clone()));
    let served =
        serve(memory::server(), roles::coordinator(), local_routes.clone(), incoming, drained());
    spawn_server(spawner, "coordinator", (), served);

    let (connections, control) = locked_run.socket.route_to_coordinator();
    let socket_routes = local_routes.add_service(control);
    let served =
        serve(uds::server(), roles::control_socket(), socket_routes, connections, drained());
    let deadline =
        stopped_run_deadline(ledger.clone(), RunId(directory.name()), spawner.drain_signal());
    spawn_server(spawner, "control socket", (), async {
        tokio::select! {
            ended = served => ended,
            () = deadline => Ok(()),
        }
    });

    let mut served = RunClient::from_endpoints(channel.clone().into(), directory.name());
    let criteria = stored_request.map(|request| request.triage_criteria).unwrap_or_default();
    let spec_json = submission_json(&encrypt_secrets(&spec, notices), &criteria, None)?;
    let spec_json = spec_json.into();
    let run = directory.name();
    let request = SubmitRequest { spec_json, resume_run, force, run };
    let Some(pod_settings) = &spec.pods else {
        served.run = served.coordinator.submit(request).await?.into_inner().run;
        let workers = start_local_workers(
            &spec,
            directory,
            &liveness_file,
            spawner,
            &channel,
            &aggregator,
            notices,
        )?;
        return Ok((served, workers, coordinator));
    };
    let (opener, pod_connections) = reverse::connections();
    let layers = (roles::pods(), ExtractLayer);
    let routes = add_embedded_services(routes, ledger);
    let pod_server = serve(reverse::server(), layers, routes, pod_connections, drained());
    spawn_server(spawner, "worker pods", (), pod_server);
    // Connect the worker pods before submitting. On a resume, the submit waits until the pods confirm that their
    // earlier suite processes have exited.
    let pods =
        WorkerPods::start(&spec, pod_settings, &served, &opener, spawner, interrupted, notices)
            .await?;
    match served.coordinator.submit(request).await {
        Ok(_) => Ok((served, Workers::InPods(pods), coordinator)),
        Err(status) => {
            let error = notices.announce_error(status.into());
            pods.remove().await;
            Err(error)
        }
    }
}

/// Resolves shortly after shutdown starts, but only for a stopped run. A stopped run's log stream never ends, so
/// shutdown must not wait for clients that are reading the log.
async fn stopped_run_deadline(ledger: LedgerHandle, run: RunId, drain: multibeam_rt::tasks::Drain) {
    drain.requested().await;
    if ledger.run_record(&run).is_some_and(|record| record.ended.is_some()) {
        std::future::pending().await
    } else {
        tokio::time::sleep(Duration::from_secs(2)).await
    }
}

impl ServiceResources {
    /// Shuts down all services, the ledger last.
    async fn shutdown(self) -> Result<(), Error> {
        let Self { tasks, ledger, disk, control } = self;
        let ended = async {
            match tasks.shutdown(SHUTDOWN_TIMEOUT).await {
                Ok(late) if late.is_empty() => {}
                Ok(late) => tracing::warn!(?late, "parts did not end in time"),
                Err(panicked) => return Err(Error::from_source(ErrorKind::Environment, panicked)),
            }
            ledger
                .shutdown()
                .await
                .map_err(|error| Error::from_error_text(ErrorKind::Environment, &*error))
        };
        disk.await_disk_work(control.wait_for_forced_exit(), ended).await.flatten()
    }
}

/// Saves the specification of a run that another process will start.
pub(crate) fn save_spec(
    directory: &RunDirectory,
    spec: &RunSpec,
    notices: &Notices,
) -> Result<(), Error> {
    let json =
        serde_json::to_vec(&encrypt_secrets(spec, notices)).or_fail(ErrorKind::Environment)?;
    std::fs::write(directory.prepared_config_path(), json).or_fail(ErrorKind::Environment)
}

fn read_saved_spec(directory: &RunDirectory) -> Option<RunSpec> {
    serde_json::from_slice(&std::fs::read(directory.prepared_config_path()).ok()?).ok()
}

/// The run as it was submitted.
fn stored_spec(ledger: &LedgerHandle, directory: &RunDirectory) -> Result<RunSpec, Error> {
    let record = ledger.run_record(&RunId(directory.name()));
    let spec = record.and_then(|record| serde_json::from_slice(&record.spec).ok());
    spec.ok_or_else(|| {
        Error::input(format!(
            "the ledger in {} has no run with this name",
            directory.path().display()
        ))
        .hint("do not rename a run's directory, and resume it with the same version of multibeam")
    })
}
