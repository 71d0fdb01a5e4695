//! The gRPC service of the coordinator: turns calls into messages to the hub.

mod cancel;
mod embedded;
mod fresh;
pub(crate) mod narrow;
mod resume;
mod tell;
mod watch;

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use multibeam_history::History;
use multibeam_model::command::{Command, Refusal, Reply};
use multibeam_model::link::WorkerMessage;
use multibeam_model::load::Load;
use multibeam_model::measurement::Measurement;
use multibeam_model::run::SuiteSpec;
use multibeam_model::{RunId, TargetId};
use multibeam_proto::aggregator::v1::RunState;
use multibeam_proto::coordinator::v1 as wire;
use multibeam_proto::coordinator::v1::coordinator_server::Coordinator;
use multibeam_rt::access::Peer;
use tokio::sync::mpsc;
use tokio_stream::Stream;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

pub use self::fresh::{new_run_id, random_seed};
use crate::clock::wall;
use crate::election::Hub;
use crate::expected::Expected;
use crate::messages::{PACKED_CATALOG_BYTES, ToHub};
use crate::run::Begin;
use crate::spec::{read_known_failures, read_spec};
use crate::workers::STREAM_QUEUE;

/// How many measurements of at most 128 KiB are proposed together. One at a time, a large import would wait for
/// hundreds of commits. With all at once, everything else would have to wait.
const MEASUREMENTS_AT_ONCE: usize = 32;

/// The service of one coordinator.
#[derive(Clone, Debug)]
pub struct CoordinatorService {
    pub(crate) hub: Hub,
    streams: Arc<AtomicU64>,
    /// The name of this host in the clusters' lock objects.
    host: String,
    /// Whether an earlier coordinator may have left processes running.
    has_predecessors: bool,
    /// Whether it resumes a run that is complete.
    finishes: bool,
    /// Durations from elsewhere, in addition to those in the ledger.
    known: Arc<History>,
    /// The suites of the targets of its only run, if the ledger has their secrets encrypted.
    suites: Arc<[SuiteSpec]>,
    /// Leaves specs out of its only run, if that is a shard.
    narrow: Option<Arc<dyn narrow::Narrow>>,
}

type BoxStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

impl CoordinatorService {
    /// The service for a hub.
    #[must_use]
    pub fn new(hub: Hub, host: String) -> Self {
        let (streams, known, suites) = Default::default();
        Self {
            hub,
            streams,
            host,
            has_predecessors: true,
            finishes: false,
            known,
            suites,
            narrow: None,
        }
    }

    async fn create(&self, run: String, spec_json: Vec<u8>) -> Result<RunId, Status> {
        let _ = self.hub.active()?;
        let spec = self.with_secrets(read_spec(&spec_json)?);
        let known_failures = read_known_failures(&spec_json);
        let run = RunId(if run.is_empty() { new_run_id() } else { run });
        let seed = spec.seed.unwrap_or_else(random_seed);
        let created = wall();
        let create = Command::CreateRun { run: run.clone(), spec: spec_json, seed, at: created };
        let stored = self.with_ledger(async {
            // Slow things come first: once the run is in the ledger, it has to begin at once.
            let expected = Expected::load(&self.hub.ledger, &self.known, &spec).await;
            let replies = self.hub.ledger.propose(&[create]).await?;
            // Several programs may submit the same run. It must not begin again for a late one.
            if replies == [Reply::Duplicate] && self.hub.ledger.record(&run).await?.ended.is_some()
            {
                return Err(Status::already_exists("this run has ended"));
            }
            expect(replies)?;
            Ok(expected)
        });
        let expected = stored.await?;
        self.begin(Begin {
            run: run.clone(),
            spec,
            expected,
            known_failures,
            seed,
            created,
            resumed: None,
            recovered: None,
            past: None,
            admitted: BTreeMap::new(),
            holder: self.host.clone(),
        })
        .await?;
        Ok(run)
    }

    /// Does something that needs the ledger. If no aggregator answers, the client is told so instead of having to
    /// wait.
    async fn with_ledger<T>(
        &self,
        act: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        tokio::select! {
            done = act => done,
            Some(outage) = self.hub.ledger.outage_changed(None) => Err(Status::unavailable(format!(
                "{outage} (hint: try again when a majority of the aggregators is up)"
            ))),
        }
    }

    async fn begin(&self, begin: Begin) -> Result<(), Status> {
        self.hub.ask(|reply| ToHub::Begin(Box::new(begin), reply)).await?
    }

    /// Checks whether a worker may send the catalog or files of a target: its own cluster must serve that target.
    pub(crate) async fn may_send(
        &self,
        peer: Option<Peer>,
        run: &RunId,
        target: TargetId,
        what: &str,
    ) -> Result<(), Status> {
        let ask = |reply| ToHub::ServedBy { run: run.clone(), target, reply };
        let clusters = self.hub.ask(ask).await?.ok_or_else(|| {
            Status::not_found(format!("run {run} is not running, or has no target {target}"))
        })?;
        if peer.is_some_and(|peer| clusters.iter().any(|name| peer.may_serve(name))) {
            return Ok(());
        }
        Err(Status::permission_denied(format!(
            "this certificate may not send the {what} of target {target} of run {run}, which runs on {} (hint: each worker needs the certificate of its own cluster)",
            clusters.join(", ")
        )))
    }
}

#[tonic::async_trait]
impl Coordinator for CoordinatorService {
    type WorkStream = ReceiverStream<Result<wire::CoordinatorMessage, Status>>;
    type WatchStream = BoxStream<wire::WatchResponse>;

    async fn work(
        &self,
        request: Request<Streaming<wire::WorkerMessage>>,
    ) -> Result<Response<Self::WorkStream>, Status> {
        let peer = request.extensions().get::<Peer>().cloned();
        let mut messages = request.into_inner();
        let first = messages.message().await?;
        let first = first.ok_or_else(|| Status::invalid_argument("expected a hello"))?;
        let (.., WorkerMessage::Hello(mut hello), load) = parse(first)? else {
            return Err(Status::invalid_argument("expected a hello as the first message"));
        };
        if !peer.is_some_and(|peer| peer.may_serve(&hello.cluster)) {
            return Err(Status::permission_denied(format!(
                "this certificate may not act for cluster {} (hint: `multibeam pki issue worker --name {}` makes one that may)",
                hello.cluster, hello.cluster
            )));
        }
        let (sender, stream) = mpsc::channel(STREAM_QUEUE);
        let number = self.streams.fetch_add(1, Ordering::Relaxed);
        let worker = hello.worker.clone();
        // The stream belongs to this hub, and ends with it.
        let active = self.hub.active()?;
        let inbox = active.inbox.clone();
        hello.slots = load.map_or(hello.slots, |load| load.processes);
        active.tell(ToHub::Connected { hello, stream: number, sender }).await?;
        if let Some(load) = load {
            active.tell(ToHub::Measured { worker: worker.clone(), load }).await?;
        }
        // Ends when the hub ends, or with the stream, and then tells the hub.
        self.hub.spawner.spawn("stream of a worker", async move {
            loop {
                let frame = tokio::select! {
                    frame = messages.message() => frame,
                    () = inbox.closed() => return,
                };
                let Ok(Some(frame)) = frame else { break };
                let Ok((number, acknowledged, message, load)) = parse(frame) else { break };
                let said = ToHub::Said { worker: worker.clone(), number, acknowledged, message };
                let measured = load.map(|load| ToHub::Measured { worker: worker.clone(), load });
                for message in measured.into_iter().chain([said]) {
                    if inbox.send(message).await.is_err() {
                        return;
                    }
                }
            }
            let _ = inbox.send(ToHub::Disconnected { worker, stream: number }).await;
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
        let (run, target, digest) = (RunId(first.run), TargetId(first.target), first.digest);
        self.may_send(peer, &run, target, "catalog").await?;
        let mut bytes = first.data.to_vec();
        while let Some(chunk) = chunks.message().await? {
            if bytes.len() + chunk.data.len() > PACKED_CATALOG_BYTES {
                return Err(Status::invalid_argument(format!(
                    "the catalog of target {target} is larger than the limit of {PACKED_CATALOG_BYTES} bytes"
                )));
            }
            bytes.extend_from_slice(&chunk.data);
        }
        let sent = self.read_catalog(&run, target, digest, bytes).await?;
        let catalog = ToHub::Catalog { run, target, sent: Box::new(sent) };
        self.hub.active()?.tell(catalog).await?;
        Ok(Response::new(wire::UploadCatalogResponse {}))
    }

    async fn tell(
        &self,
        request: Request<wire::TellRequest>,
    ) -> Result<Response<wire::TellResponse>, Status> {
        self.take_remark(request).await.map(|()| Response::new(wire::TellResponse {}))
    }

    async fn submit(
        &self,
        request: Request<wire::SubmitRequest>,
    ) -> Result<Response<wire::SubmitResponse>, Status> {
        let wire::SubmitRequest { spec_json, resume_run, force, run } = request.into_inner();
        let run = match resume_run {
            Some(run) => self.resume(RunId(run), force).await?,
            None => self.create(run, spec_json.into()).await?,
        };
        Ok(Response::new(wire::SubmitResponse { run: run.0 }))
    }

    async fn watch(
        &self,
        request: Request<wire::WatchRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let run = RunId(request.into_inner().run);
        let watched = self.watched(&run).await?;
        let (sender, stream) = mpsc::channel(64);
        let (this, drain) = (self.clone(), self.hub.spawner.drain());
        // Ends with the run, with the watcher, or with this coordinator.
        self.hub.spawner.spawn("watcher", async move {
            let end = tokio::select! {
                end = this.stream(run, watched, &sender) => end,
                () = drain.requested() => Err(ending()),
            };
            if let Err(status) = end {
                // The watcher may be gone.
                let _ = sender.send(Err(status)).await;
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(stream))))
    }

    async fn cancel(
        &self,
        request: Request<wire::CancelRequest>,
    ) -> Result<Response<wire::CancelResponse>, Status> {
        self.cancel_run(request.into_inner()).await.map(Response::new)
    }

    async fn list_runs(
        &self,
        _request: Request<wire::ListRunsRequest>,
    ) -> Result<Response<wire::ListRunsResponse>, Status> {
        let _ = self.hub.active()?;
        let mut runs = self.hub.ledger.runs().await?;
        // Only this coordinator knows which of them are waiting.
        let waits_for = self.hub.ask(|reply| ToHub::Queue { reply }).await?;
        for row in runs.iter_mut().filter(|row| row.state() == RunState::Running) {
            if let Some(behind) = waits_for.get(&RunId(row.run.clone())) {
                row.set_state(RunState::Queued);
                row.waits_for = Some(behind.0.clone());
            }
        }
        Ok(Response::new(wire::ListRunsResponse { runs }))
    }

    async fn status(
        &self,
        request: Request<wire::StatusRequest>,
    ) -> Result<Response<wire::StatusResponse>, Status> {
        let mut status = self.watched(&RunId(request.into_inner().run)).await?.status;
        if status.verdict.is_none() {
            status.warnings.extend(self.hub.ledger.outage());
        }
        let status_json = json(&status)?;
        Ok(Response::new(wire::StatusResponse { status_json }))
    }

    type ReadHistoryStream = BoxStream<multibeam_proto::aggregator::v1::Chunk>;

    async fn read_history(
        &self,
        _request: Request<wire::ReadHistoryRequest>,
    ) -> Result<Response<Self::ReadHistoryStream>, Status> {
        let _ = self.hub.active()?;
        let history = self.hub.ledger.history_encoded().await?;
        Ok(in_chunks(history.into()))
    }

    type ReadTimelineStream = Self::ReadHistoryStream;

    async fn read_timeline(
        &self,
        request: Request<wire::ReadTimelineRequest>,
    ) -> Result<Response<Self::ReadTimelineStream>, Status> {
        let run = RunId(request.into_inner().run);
        let seen = self.hub.ask(|reply| ToHub::Timeline { run: run.clone(), reply }).await?;
        let mut timeline = self.hub.ledger.timeline(&run).await?;
        seen.into_iter().for_each(|seen| timeline.add(seen));
        Ok(in_chunks(json(&timeline)?))
    }

    async fn learn(
        &self,
        request: Request<wire::LearnRequest>,
    ) -> Result<Response<wire::LearnResponse>, Status> {
        let _ = self.hub.active()?;
        let history = History::decode(&request.into_inner().history)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let measurements =
            history.measurements().into_iter().flat_map(Measurement::parts).map(Command::Learn);
        self.with_ledger(async {
            for together in measurements.collect::<Vec<_>>().chunks(MEASUREMENTS_AT_ONCE) {
                expect(self.hub.ledger.propose(together).await?)?;
            }
            Ok(Response::new(wire::LearnResponse {}))
        })
        .await
    }
}

/// The error for clients that follow something while this coordinator shuts down: they can continue at
/// another one.
pub(crate) fn ending() -> Status {
    Status::unavailable("this coordinator is shutting down (hint: ask the active one again)")
}

fn parse(frame: wire::WorkerMessage) -> Result<(u64, u64, WorkerMessage, Option<Load>), Status> {
    let (number, acknowledged, load) = (frame.number, frame.acknowledged, frame.load);
    let message = WorkerMessage::try_from(frame)
        .map_err(|error| Status::invalid_argument(error.to_string()))?;
    Ok((number, acknowledged, message, load.map(Load::from)))
}

fn in_chunks(bytes: bytes::Bytes) -> Response<BoxStream<multibeam_proto::aggregator::v1::Chunk>> {
    let chunk = |data| Ok(multibeam_proto::aggregator::v1::Chunk { data });
    Response::new(Box::pin(tokio_stream::iter(multibeam_proto::chunks(bytes).map(chunk))))
}

fn json<T: serde::Serialize>(value: &T) -> Result<bytes::Bytes, Status> {
    let json = serde_json::to_vec(value).map_err(|error| Status::internal(error.to_string()))?;
    Ok(json.into())
}

/// Turns the first refusal into an error of the call.
fn expect(replies: Vec<Reply>) -> Result<(), Status> {
    for reply in replies {
        if let Reply::Refused(why) = reply {
            return Err(match why {
                Refusal::NoSuchRun => Status::not_found(why.to_string()),
                Refusal::RunExists => Status::already_exists(why.to_string()),
                _ => Status::failed_precondition(why.to_string()),
            });
        }
    }
    Ok(())
}
