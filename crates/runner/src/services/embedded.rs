//! A run in one process: a coordinator, an aggregator, and workers, which speak gRPC over an in-memory
//! transport. The code is the same as for separate services.

use std::time::Duration;

use multibeam_aggregator::Handle;
use multibeam_aggregator::render::Feed;
use multibeam_aggregator::services::{embedded_ledger_server, reports_server, results_server};
use multibeam_coordinator::files::FilesService;
use multibeam_coordinator::progress::ProgressService;
use multibeam_coordinator::{CoordinatorService, Hub};
use multibeam_history::History;
use multibeam_model::measurement::Measurement;
use multibeam_model::run::RunSpec;
use multibeam_model::{RunId, TargetId};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::coordinator::v1::SubmitRequest;
use multibeam_proto::coordinator::v1::coordinator_server::CoordinatorServer;
use multibeam_results::layout::RunDirectory;
use multibeam_rt::tasks::TaskGroup;
use multibeam_rt::trace::ExtractLayer;
use multibeam_rt::{memory, reverse, uds};
use multibeam_state::Phase;

use super::claim::Claim;
use super::disk::DiskWatch;
use super::own_workers::{Workers, alive_file, start_workers};
use super::pods::Pods;
use super::roles;
use super::secrets::{decrypted, encrypted};
use super::served::Served;
use super::server::{host_name, spawn_server};
use crate::addons::shards::{Job, shared_durations};
use crate::run::Control;
use crate::run::request::{Request, submission};
use crate::setup::run_file::kubeconfigs;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::notice::Notices;

/// How long the parts may take to shut down.
const GRACE: Duration = Duration::from_secs(20);

/// A run's own coordinator, aggregator, and workers.
#[derive(Debug)]
pub(crate) struct Embedded {
    parts: Parts,
    /// Clients of the run.
    pub(crate) served: Served,
    /// The workers of the run.
    pub(crate) workers: Workers,
    coordinator: CoordinatorService,
}

/// What has to be ended, also if the run does not begin.
#[derive(Debug)]
struct Parts {
    tasks: TaskGroup,
    ledger: Handle,
    disk: DiskWatch,
    control: Control,
}

/// What to run.
#[derive(Clone, Debug)]
pub(crate) enum Start {
    /// A new run.
    New(Box<RunSpec>),
    /// An earlier run that did not end.
    Resume {
        /// Whether to resume a cancelled run, too.
        force: bool,
    },
}

// === impl Embedded ===

impl Embedded {
    /// Starts all parts and the run. `known` are the durations of earlier runs. Whatever has to be waited for ends
    /// when the run is stopped.
    ///
    /// # Errors
    /// When a part cannot start, or the run is refused.
    pub(crate) async fn start(
        start: Start,
        claim: &Claim,
        known: History,
        control: &Control,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let directory = claim.directory();
        let disk = DiskWatch::start(directory.path(), notices);
        let ledger =
            disk.unless_given_up(control.end_requested(), disk.open(&directory.ledger())).await??;
        let parts = Parts { tasks: TaskGroup::new(), ledger, disk, control: control.clone() };
        let begun = begin(start, claim, known, &parts, notices);
        match parts.disk.unless_given_up(control.insists(), Box::pin(begun)).await.flatten() {
            Ok((served, workers, coordinator)) => {
                // The ledger has the run now.
                let _ = std::fs::remove_file(directory.prepared());
                Ok(Self { parts, served, workers, coordinator })
            }
            Err(error) => {
                let error = notices.announce(error);
                claim.socket.take_back();
                // The ledger must be closed, or it panics.
                let _ = parts.end().await.map_err(|error| notices.announce(error));
                Err(error)
            }
        }
    }

    /// Waits for something that needs all parts of the run.
    ///
    /// # Errors
    /// When a part fails before that.
    pub(crate) async fn unless_it_fails<T>(
        &self,
        what: impl Future<Output = T>,
    ) -> Result<T, Error> {
        tokio::select! {
            done = what => Ok(done),
            error = self.failure() => Err(error),
        }
    }

    /// Waits for something that needs the ledger, unless that waits for its disk and the user insists on an end.
    pub(crate) async fn unless_given_up<T>(
        &self,
        what: impl Future<Output = T>,
    ) -> Result<T, Error> {
        self.parts.disk.unless_given_up(self.parts.control.insists(), what).await
    }

    /// Waits until a part fails, and gives the error.
    async fn failure(&self) -> Error {
        tokio::select! {
            stopped = self.parts.ledger.stopped() => match stopped {
                Ok(()) => Error::environment("the ledger has stopped"),
                Err(error) => Error::of(ErrorKind::Environment, &*error),
            },
            panicked = self.parts.tasks.panicked() => Error::from_source(ErrorKind::Environment, panicked),
        }
    }

    /// Kills the suite processes that are cleaning up after a stop.
    pub(crate) async fn cut_teardown_short(&self) {
        self.coordinator.cut_teardown_short(RunId(self.served.run.clone())).await;
    }

    /// The run as it was submitted, without its secrets.
    pub(crate) fn spec(&self) -> Option<RunSpec> {
        serde_json::from_slice(&self.parts.ledger.record(&RunId(self.served.run.clone()))?.spec)
            .ok()
    }

    /// The reports of each target, as they come.
    pub(crate) fn feeds(&self) -> Vec<Feed> {
        let run = RunId(self.served.run.clone());
        let spec = self.spec();
        let targets = (0..).map(TargetId).take(spec.map_or(0, |spec| spec.targets.len()));
        targets.map(|target| Feed::new(&self.parts.ledger, run.clone(), target)).collect()
    }

    /// The durations of specs that were measured in this run.
    pub(crate) async fn durations(&self) -> Vec<Measurement> {
        let ledger = self.parts.ledger.clone();
        // This blocks on the ledger's lock.
        let measurements = tokio::task::spawn_blocking(move || {
            ledger.read(|ledger| ledger.history().measurements())
        });
        measurements.await.unwrap_or_default()
    }

    /// Shuts everything down, and removes worker pods. The ledger stays on disk.
    ///
    /// # Errors
    /// When a part panicked or the ledger could not be closed.
    pub(crate) async fn end(self, claim: &Claim) -> Result<(), Error> {
        // First, because their workers say goodbye.
        if let Workers::InPods(pods) = &self.workers {
            pods.remove().await;
        }
        claim.socket.take_back();
        drop(self.coordinator);
        self.parts.end().await
    }
}

/// Starts the servers, submits the run, and starts its workers.
async fn begin(
    start: Start,
    claim: &Claim,
    known: History,
    parts: &Parts,
    notices: &Notices,
) -> Result<(Served, Workers, CoordinatorService), Error> {
    let (directory, ledger, spawner) = (claim.directory(), &parts.ledger, &parts.tasks.spawner());
    let mut interrupted = std::pin::pin!(parts.control.left(true));
    let alive = directory.alive();
    let alive = tokio::select! {
        biased;
        alive = alive_file(&alive, notices) => alive?,
        error = &mut interrupted => return Err(error),
    };
    let (spec, resume_run, force) = match start {
        Start::New(spec) => (*spec, None, false),
        Start::Resume { force } => {
            let known = ledger.record(&RunId(directory.name())).is_some();
            // A run that was left before it began has only its specification.
            let prepared = prepared(directory).filter(|_| !known);
            let is_new = prepared.is_some();
            let spec = prepared.map_or_else(|| stored_spec(ledger, directory), Ok)?;
            let spec = decrypted(&spec)?;
            kubeconfigs::check(&spec)?;
            (spec, (!is_new).then(|| directory.name()), force && !is_new)
        }
    };
    let shared = shared_durations(directory, notices)?;
    let (known, shard) = (shared.add_to(known), Job::load(&spec, directory, shared)?);
    let (connector, incoming) = memory::duplex();
    let channel = connector.channel();

    // Start the ledger's server first, because the hub calls it at once.
    let (ledger_connector, ledger_incoming) = memory::duplex();
    let ledger_router = memory::server()
        .layer(roles::aggregator())
        .layer(ExtractLayer)
        .add_service(embedded_ledger_server(ledger.clone()))
        .add_service(reports_server(ledger.clone()))
        .add_service(results_server(ledger.clone()));
    let served =
        ledger_router.serve_with_incoming_shutdown(ledger_incoming, spawner.drain().requested());
    spawn_server(spawner, "aggregator", (), served);
    let aggregator = ledger_connector.channel();

    let host = host_name();
    let name = format!("embedded in {host} (pid {})", std::process::id());
    let hub = Hub::start(aggregator.clone().into(), &name, spawner).await;
    let hub = hub.or_fail(ErrorKind::Environment)?;
    let service = CoordinatorService::new(hub, host.clone()).remembering(known).narrowing(shard);
    let service = service.with_suites(spec.targets.iter().map(|target| target.suite.clone()));
    let service = service.finishing(claim.before != Phase::Ended);
    let service = match spec.pods {
        // The lock on `alive` shows that no suite process of an earlier program is left on this host.
        None => service.alone(),
        Some(_) => service,
    };
    let targets = spec.targets.iter().map(|target| directory.path().join(&target.dir_name));
    let files = FilesService::into_results(service.clone(), targets.collect());
    let progress = ProgressService::server(service.clone());
    let coordinator = service.clone();
    spawner.spawn_until_drain("stalls", service.clone().follow_stalls(parts.disk.stalls()));
    let service = CoordinatorServer::new(service)
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    let router = memory::server()
        .layer(roles::coordinator())
        .add_service(service.clone())
        .add_service(files.clone())
        .add_service(progress.clone())
        .add_service(results_server(ledger.clone()));
    let served = router.serve_with_incoming_shutdown(incoming, spawner.drain().requested());
    spawn_server(spawner, "coordinator", (), served);

    let (connections, control) = claim.socket.lend();
    let router = uds::server()
        .layer(roles::control_socket())
        .add_service(control)
        .add_service(files.clone())
        .add_service(progress.clone())
        .add_service(service.clone())
        .add_service(results_server(ledger.clone()));
    let served = router.serve_with_incoming_shutdown(connections, spawner.drain().requested());
    let stopped = stopped(ledger.clone(), RunId(directory.name()), spawner.drain());
    spawn_server(spawner, "control socket", (), async {
        tokio::select! {
            ended = served => ended,
            () = stopped => Ok(()),
        }
    });

    let mut served = Served::over(channel.clone().into(), directory.name());
    let criteria = Request::load(directory)?.map(|request| request.criteria).unwrap_or_default();
    let spec_json = submission(&encrypted(&spec, notices), &criteria, None)?;
    let (spec_json, run) = (spec_json.into(), directory.name());
    let request = SubmitRequest { spec_json, resume_run, force, run };
    let Some(settings) = &spec.pods else {
        served.run = served.coordinator.submit(request).await?.into_inner().run;
        let workers =
            start_workers(&spec, directory, &alive, spawner, &channel, &aggregator, notices)?;
        return Ok((served, workers, coordinator));
    };
    let (opener, opened) = reverse::connections();
    let router = reverse::server()
        .layer(roles::pods())
        .layer(ExtractLayer)
        .add_service(service)
        .add_service(files)
        .add_service(progress)
        .add_service(embedded_ledger_server(ledger.clone()))
        .add_service(reports_server(ledger.clone()));
    let answers = router.serve_with_incoming_shutdown(opened, spawner.drain().requested());
    spawn_server(spawner, "worker pods", (), answers);
    // They connect before the run is resumed: it waits until their earlier suite processes have ended.
    let pods =
        Pods::start(&spec, settings, &served, &opener, spawner, interrupted, notices).await?;
    match served.coordinator.submit(request).await {
        Ok(_) => Ok((served, Workers::InPods(pods), coordinator)),
        Err(status) => {
            let error = notices.announce(status.into());
            pods.remove().await;
            Err(error)
        }
    }
}

/// Waits until a moment after a run was stopped. Its log has no end then, so those who follow it are not waited for.
async fn stopped(ledger: Handle, run: RunId, drain: multibeam_rt::tasks::Drain) {
    drain.requested().await;
    if ledger.record(&run).is_some_and(|record| record.ended.is_some()) {
        std::future::pending().await
    } else {
        tokio::time::sleep(Duration::from_secs(2)).await
    }
}

impl Parts {
    /// Ends all parts, the ledger last.
    async fn end(self) -> Result<(), Error> {
        let Self { tasks, ledger, disk, control } = self;
        let ended = async {
            match tasks.shutdown(GRACE).await {
                Ok(late) if late.is_empty() => {}
                Ok(late) => tracing::warn!(?late, "parts did not end in time"),
                Err(panicked) => return Err(Error::from_source(ErrorKind::Environment, panicked)),
            }
            ledger.shutdown().await.map_err(|error| Error::of(ErrorKind::Environment, &*error))
        };
        disk.unless_given_up(control.insists(), ended).await.flatten()
    }
}

/// Saves a run that another process is to begin.
pub(crate) fn save(
    directory: &RunDirectory,
    spec: &RunSpec,
    notices: &Notices,
) -> Result<(), Error> {
    let json = serde_json::to_vec(&encrypted(spec, notices)).or_fail(ErrorKind::Environment)?;
    std::fs::write(directory.prepared(), json).or_fail(ErrorKind::Environment)
}

fn prepared(directory: &RunDirectory) -> Option<RunSpec> {
    serde_json::from_slice(&std::fs::read(directory.prepared()).ok()?).ok()
}

/// The run as it was submitted.
fn stored_spec(ledger: &Handle, directory: &RunDirectory) -> Result<RunSpec, Error> {
    let record = ledger.record(&RunId(directory.name()));
    let spec = record.and_then(|record| serde_json::from_slice(&record.spec).ok());
    spec.ok_or_else(|| {
        Error::input(format!(
            "the ledger in {} has no run with this name",
            directory.path().display()
        ))
        .hint("do not rename a run's directory, and resume it with the same version of multibeam")
    })
}
