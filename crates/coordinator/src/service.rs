//! The coordinator's gRPC service. It turns calls into messages to the hub, the task that owns all runs and worker
//! connections.

mod cancel;
mod embedded;
mod notices;
mod resume;
mod run_defaults;
pub(crate) mod spec_filter;
mod watch;

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use multibeam_durations::History;
use multibeam_model::command::{Command, Refusal, Reply};
use multibeam_model::link::WorkerMessage;
use multibeam_model::load::Load;
use multibeam_model::measurement::Measurement;
use multibeam_model::run::SuiteSpec;
use multibeam_model::tested_clusters::TestedClusters;
use multibeam_model::{RunId, TargetId, Timestamp};
use multibeam_proto::aggregator::v1::RunState;
use multibeam_proto::coordinator::v1 as wire;
use multibeam_proto::coordinator::v1::coordinator_server::Coordinator;
use multibeam_proto::{LEDGER_OUTAGE_KEY, STRANDED_WORKER_KEY};
use multibeam_rt::access::Peer;
use multibeam_text::{sanitize_line, with_hint};
use tokio::sync::mpsc;
use tokio_stream::Stream;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

pub use self::run_defaults::{new_run_id, random_seed};
use crate::clock::wall_time;
use crate::election::Hub;
use crate::expected_durations::ExpectedDurations;
use crate::messages::{HubMessage, MAX_COMPRESSED_CATALOG_BYTES};
use crate::run::RunSetup;
use crate::spec::parse_run_spec;
use crate::takeover::SyncOnDrop;
use crate::workers::STREAM_CAPACITY;

/// How many timing measurements (each at most 128 KiB) go into one ledger write. Without batches, a large import would
/// need hundreds of commits, while a single batch would block all other writes.
const MEASUREMENT_BATCH_SIZE: usize = 32;

/// The coordinator's gRPC service, for workers and users.
#[derive(Clone, Debug)]
pub struct CoordinatorService {
    pub(crate) hub: Hub,
    next_stream_id: Arc<AtomicU64>,
    /// The name of this host in the clusters' lock objects.
    host: String,
    /// Whether an earlier coordinator may have left processes running.
    has_predecessors: bool,
    /// Whether even a complete run may be resumed, to finish writing its results.
    resumes_complete_runs: bool,
    /// When the run was created, if that was before its submission. Set only in a single-run coordinator.
    run_created_at: Option<Timestamp>,
    /// Timing history in addition to the ledger's.
    extra_history: Arc<History>,
    /// Each target's suite, with its secrets in plain text. Set only in a single-run coordinator, whose ledger holds
    /// the secrets encrypted.
    suites_with_secrets: Arc<[SuiteSpec]>,
    /// Deselects the specs of other shards. Set only in a single-run coordinator that runs one shard.
    spec_filter: Option<Arc<dyn spec_filter::CatalogFilter>>,
}

type BoxStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

impl CoordinatorService {
    /// The service for a hub.
    pub fn new(hub: Hub, host: String) -> Self {
        Self {
            hub,
            next_stream_id: Arc::default(),
            host,
            has_predecessors: true,
            resumes_complete_runs: false,
            run_created_at: None,
            extra_history: Arc::default(),
            suites_with_secrets: Arc::default(),
            spec_filter: None,
        }
    }

    /// Stores a new run in the ledger and starts it. If `run` is empty, an id is generated.
    async fn create_run(&self, run: String, spec_json: Vec<u8>) -> Result<RunId, Status> {
        let _ = self.hub.require_active()?;
        let spec = self.restore_secrets(parse_run_spec(&spec_json)?);
        let run = RunId(if run.is_empty() { new_run_id() } else { run });
        let seed = spec.seed.unwrap_or_else(random_seed);
        let created = self.run_created_at.unwrap_or_else(wall_time);
        let create = Command::CreateRun { run: run.clone(), spec: spec_json, seed, at: created };
        let ledger = &self.hub.ledger;
        // Do the slow work first: once the run is in the ledger, it must start at once.
        let expected_durations =
            ExpectedDurations::load(ledger, &self.extra_history, &spec).await?;
        let _starting = self.hub.run_sync.start_lock.read().await;
        let replies = ledger.try_propose(&[create]).await?;
        // Several clients may submit the same run. A late submission must not restart it.
        if replies == [Reply::Duplicate] && ledger.read_run_record(&run).await?.ended.is_some() {
            return Err(Status::already_exists("this run has ended"));
        }
        fail_on_refusal(replies)?;
        self.start_run(RunSetup {
            run: run.clone(),
            spec,
            expected_durations,
            seed,
            created_at: created,
            resumed_at: None,
            recovered: None,
            prior_record: None,
            stored_catalogs: BTreeMap::new(),
            tested_clusters: TestedClusters::default(),
            lock_holder: self.host.clone(),
        })
        .await?;
        Ok(run)
    }

    async fn start_run(&self, setup: RunSetup) -> Result<(), Status> {
        self.hub.ask(|reply| HubMessage::StartRun(Box::new(setup), reply)).await?
    }

    /// Checks that a worker may upload data for a target: its certificate must be for one of the target's clusters.
    /// `payload_kind` names the data in the error message.
    pub(crate) async fn authorize_upload(
        &self,
        peer: Option<Peer>,
        run: &RunId,
        target: TargetId,
        payload_kind: &str,
    ) -> Result<(), Status> {
        let ask = |reply| HubMessage::TargetClusters { run: run.clone(), target, reply };
        let clusters = self.hub.ask(ask).await?.ok_or_else(|| {
            Status::not_found(format!("run {run} is not running, or has no target {target}"))
        })?;
        if peer.is_some_and(|peer| clusters.iter().any(|name| peer.may_serve_cluster(name))) {
            return Ok(());
        }
        Err(Status::permission_denied(with_hint(
            format!(
                "this certificate may not send the {payload_kind} of target {target} of run {run}, which runs on {}",
                clusters.join(", ")
            ),
            "each worker needs the certificate of its own cluster",
        )))
    }
}

#[tonic::async_trait]
impl Coordinator for CoordinatorService {
    type WorkStream = ReceiverStream<Result<wire::CoordinatorMessage, Status>>;
    type WatchStream = BoxStream<wire::WatchResponse>;

    /// Serves a worker's bidirectional message stream.
    async fn work(
        &self,
        request: Request<Streaming<wire::WorkerMessage>>,
    ) -> Result<Response<Self::WorkStream>, Status> {
        let peer = request.extensions().get::<Peer>().cloned();
        let ledger_outage = request.metadata().get_bin(LEDGER_OUTAGE_KEY).map(|reason| {
            sanitize_line(&String::from_utf8_lossy(&reason.to_bytes().unwrap_or_default()))
        });
        let is_stranded = request.metadata().contains_key(STRANDED_WORKER_KEY);
        let mut messages = request.into_inner();
        let first = messages.message().await?;
        let first = first.ok_or_else(|| Status::invalid_argument("expected a hello"))?;
        let (.., WorkerMessage::Hello(mut hello), load) = parse_worker_frame(first)? else {
            return Err(Status::invalid_argument("expected a hello as the first message"));
        };
        if !peer.is_some_and(|peer| peer.may_serve_cluster(&hello.cluster)) {
            return Err(Status::permission_denied(with_hint(
                format!("this certificate may not act for cluster {}", hello.cluster),
                format!("`multibeam pki issue worker --name {}` makes one that may", hello.cluster),
            )));
        }
        let (sender, stream) = mpsc::channel(STREAM_CAPACITY);
        let number = self.next_stream_id.fetch_add(1, Ordering::Relaxed);
        let worker = hello.worker.clone();
        // The stream is tied to the current hub, so it closes when this coordinator stops being active.
        let active = self.hub.require_active().inspect_err(|_| {
            self.hub.has_stranded_worker.fetch_or(is_stranded, Ordering::Relaxed);
        })?;
        let inbox = active.inbox.clone();
        hello.slots = load.map_or(hello.slots, |load| load.processes);
        active.send(HubMessage::Connected { hello, ledger_outage, stream: number, sender }).await?;
        if let Some(load) = load {
            active.send(HubMessage::LoadMeasured { worker: worker.clone(), load }).await?;
        }
        // This task ends with the hub or the stream. If the stream ends first, the hub is notified.
        self.hub.spawner.spawn("stream of a worker", async move {
            loop {
                let frame = tokio::select! {
                    frame = messages.message() => frame,
                    () = inbox.closed() => return,
                };
                let Ok(Some(frame)) = frame else { break };
                let Ok((number, acknowledged, message, load)) = parse_worker_frame(frame) else {
                    break;
                };
                let from_worker = HubMessage::FromWorker {
                    worker: worker.clone(),
                    sequence_number: number,
                    acknowledged,
                    message,
                };
                let measured =
                    load.map(|load| HubMessage::LoadMeasured { worker: worker.clone(), load });
                for message in measured.into_iter().chain([from_worker]) {
                    if inbox.send(message).await.is_err() {
                        return;
                    }
                }
            }
            let _ = inbox.send(HubMessage::Disconnected { worker, stream: number }).await;
        });
        Ok(Response::new(ReceiverStream::new(stream)))
    }

    async fn upload_catalog(
        &self,
        request: Request<Streaming<wire::UploadCatalogRequest>>,
    ) -> Result<Response<wire::UploadCatalogResponse>, Status> {
        let peer = request.extensions().get::<Peer>().cloned();
        let mut chunks = request.into_inner();
        let first = chunks.message().await?;
        let first = first.ok_or_else(|| Status::invalid_argument("expected a catalog"))?;
        let run = RunId(first.run);
        let target = TargetId(first.target);
        let digest = first.digest;
        self.authorize_upload(peer, &run, target, "catalog").await?;
        let mut bytes = first.data.to_vec();
        while let Some(chunk) = chunks.message().await? {
            if bytes.len() + chunk.data.len() > MAX_COMPRESSED_CATALOG_BYTES {
                return Err(Status::invalid_argument(format!(
                    "the catalog of target {target} is larger than the limit of {MAX_COMPRESSED_CATALOG_BYTES} bytes"
                )));
            }
            bytes.extend_from_slice(&chunk.data);
        }
        let received = self.decode_and_filter_catalog(&run, target, digest, bytes).await?;
        let catalog = HubMessage::Catalog { run, target, catalog: Box::new(received) };
        self.hub.require_active()?.send(catalog).await?;
        Ok(Response::new(wire::UploadCatalogResponse {}))
    }

    /// Receives a worker's notice, such as a warning.
    async fn tell(
        &self,
        request: Request<wire::TellRequest>,
    ) -> Result<Response<wire::TellResponse>, Status> {
        self.receive_notice(request).await.map(|()| Response::new(wire::TellResponse {}))
    }

    async fn submit(
        &self,
        request: Request<wire::SubmitRequest>,
    ) -> Result<Response<wire::SubmitResponse>, Status> {
        let wire::SubmitRequest { spec_json, resume_run, force, run } = request.into_inner();
        let _sync = SyncOnDrop(&self.hub.run_sync);
        let run = match resume_run {
            Some(run) => self.resume_run(RunId(run), force).await?,
            None => self.create_run(run, spec_json.into()).await?,
        };
        Ok(Response::new(wire::SubmitResponse { run: run.0 }))
    }

    async fn watch(
        &self,
        request: Request<wire::WatchRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let run = RunId(request.into_inner().run);
        let subscription = self.subscribe(&run).await?;
        let (sender, stream) = mpsc::channel(64);
        let this = self.clone();
        // This task ends when the run ends, the client disconnects, or this coordinator shuts down.
        self.hub.spawner.spawn("watcher", async move {
            if let Err(status) = this.stream_events(run, subscription, &sender).await {
                // The watcher may have disconnected.
                let _ = sender.send(Err(status)).await;
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(stream))))
    }

    async fn cancel(
        &self,
        request: Request<wire::CancelRequest>,
    ) -> Result<Response<wire::CancelResponse>, Status> {
        let _sync = SyncOnDrop(&self.hub.run_sync);
        self.cancel_run(request.into_inner()).await.map(Response::new)
    }

    async fn list_runs(
        &self,
        _request: Request<wire::ListRunsRequest>,
    ) -> Result<Response<wire::ListRunsResponse>, Status> {
        let _ = self.hub.require_active()?;
        let (mut runs, cancelled) = match self.hub.ledger.list_runs().await {
            Ok(list) => list,
            Err(status) => return Err(self.with_hint_for_cancel(status).await),
        };
        // Only this coordinator knows which runs are queued.
        let waits_for = self.hub.ask(|reply| HubMessage::ListQueuedRuns { reply }).await?;
        for row in runs.iter_mut().filter(|row| row.state() == RunState::Running) {
            if let Some(behind) = waits_for.get(&RunId(row.run.clone())) {
                row.set_state(RunState::Queued);
                row.waits_for = Some(behind.0.clone());
            }
        }
        let mut response = Response::new(wire::ListRunsResponse { runs });
        cancelled.write(response.metadata_mut());
        if let Some(position) = self.hub.aggregators().confirmed_position() {
            position.write(response.metadata_mut().as_mut());
        }
        Ok(response)
    }

    async fn status(
        &self,
        request: Request<wire::StatusRequest>,
    ) -> Result<Response<wire::StatusResponse>, Status> {
        let status = self.subscribe(&RunId(request.into_inner().run)).await?.status;
        let status_json = to_json_bytes(&status)?;
        Ok(Response::new(wire::StatusResponse { status_json }))
    }

    type ReadHistoryStream = BoxStream<multibeam_proto::aggregator::v1::Chunk>;

    async fn read_history(
        &self,
        _request: Request<wire::ReadHistoryRequest>,
    ) -> Result<Response<Self::ReadHistoryStream>, Status> {
        let _ = self.hub.require_active()?;
        let history = self.hub.ledger.encoded_timing_history().await?;
        Ok(chunked_response(history.into()))
    }

    type ReadTimelineStream = Self::ReadHistoryStream;

    async fn read_timeline(
        &self,
        request: Request<wire::ReadTimelineRequest>,
    ) -> Result<Response<Self::ReadTimelineStream>, Status> {
        let run = RunId(request.into_inner().run);
        let local = self.hub.ask(|reply| HubMessage::Timeline { run: run.clone(), reply }).await?;
        let mut timeline = self.hub.ledger.timeline(&run).await?;
        local.into_iter().for_each(|local| timeline.add(local));
        Ok(chunked_response(to_json_bytes(&timeline)?))
    }

    /// Imports spec durations into the ledger's timing history.
    async fn learn(
        &self,
        request: Request<wire::LearnRequest>,
    ) -> Result<Response<wire::LearnResponse>, Status> {
        let _ = self.hub.require_active()?;
        let history = History::decode(&request.into_inner().history)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let measurements =
            history.measurements().into_iter().flat_map(Measurement::parts).map(Command::Learn);
        for batch in measurements.collect::<Vec<_>>().chunks(MEASUREMENT_BATCH_SIZE) {
            fail_on_refusal(self.hub.ledger.try_propose(batch).await?)?;
        }
        Ok(Response::new(wire::LearnResponse {}))
    }
}

/// The error for streaming clients when this coordinator shuts down. They can continue at another coordinator.
pub(crate) fn shutdown_error() -> Status {
    Status::unavailable(with_hint("this coordinator is shutting down", "ask the active one again"))
}

/// Splits a worker's frame into its sequence number, the last sequence number that the worker acknowledges, the
/// message, and an optional cluster load measurement.
fn parse_worker_frame(
    frame: wire::WorkerMessage,
) -> Result<(u64, u64, WorkerMessage, Option<Load>), Status> {
    let number = frame.number;
    let acknowledged = frame.acknowledged;
    let load = frame.load;
    let message = WorkerMessage::try_from(frame)
        .map_err(|error| Status::invalid_argument(error.to_string()))?;
    Ok((number, acknowledged, message, load.map(Load::from)))
}

fn chunked_response(
    bytes: bytes::Bytes,
) -> Response<BoxStream<multibeam_proto::aggregator::v1::Chunk>> {
    let chunk = |data| Ok(multibeam_proto::aggregator::v1::Chunk { data });
    Response::new(Box::pin(tokio_stream::iter(multibeam_proto::chunks(bytes).map(chunk))))
}

fn to_json_bytes<T: serde::Serialize>(value: &T) -> Result<bytes::Bytes, Status> {
    let json = serde_json::to_vec(value).map_err(|error| Status::internal(error.to_string()))?;
    Ok(json.into())
}

/// Turns the first refusal into an error of the call.
fn fail_on_refusal(replies: Vec<Reply>) -> Result<(), Status> {
    for reply in replies {
        if let Reply::Refused(refusal) = reply {
            return Err(match refusal {
                Refusal::NoSuchRun => Status::not_found(refusal.to_string()),
                Refusal::RunExists => Status::already_exists(refusal.to_string()),
                _ => Status::failed_precondition(refusal.to_string()),
            });
        }
    }
    Ok(())
}
