//! The worker's gRPC stream to the coordinator. If it breaks, it is reopened, and all unacknowledged messages are
//! resent. Of several coordinators, only one is active. If a coordinator stops responding or says that it is on
//! standby, the link tries the next one.
//!
//! Each stream also says why the worker cannot use the ledger, if it cannot. When that changes, the link opens a new one.

use std::time::Duration;

use super::AgentError;
use multibeam_model::link::{CoordinatorMessage, Hello, WorkerMessage};
use multibeam_model::load::Load;
use multibeam_model::relay::{Inbox, Outbox};
use multibeam_proto::coordinator::v1 as wire;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_proto::{LEDGER_OUTAGE_KEY, STRANDED_WORKER_KEY};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::replicas::{Refusals, Replicas};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataValue;
use tonic::{Code, Request, Status, Streaming};

use crate::metrics::WorkerMetrics;

/// How many messages may wait to be written to the stream.
const STREAM_QUEUE_CAPACITY: usize = 64;

/// The first and the longest pause between two attempts to connect. The pause doubles each time.
const RECONNECT_PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));

/// The longest pause after reaching a standby coordinator. It is short because a Kubernetes Service picks a coordinator
/// at random, so the next attempt may reach the active one.
const STANDBY_PAUSE: Duration = Duration::from_secs(1);

/// For this long after its start, a worker does not warn of a missing coordinator. This exceeds the time that a new
/// coordinator takes to become active.
const STARTUP_GRACE: Duration = Duration::from_secs(30);

/// After this long without a stream, a worker tells the standbys that it cannot reach the active coordinator.
const STRANDED_TIME: Duration = Duration::from_secs(5);

/// How much of the reason for a ledger outage is sent, so that it fits into the request's headers.
const MAX_OUTAGE_BYTES: usize = 4 << 10;

/// An event that the link passes to the agent.
#[derive(Debug)]
pub(super) enum LinkEvent {
    /// A deduplicated message from the coordinator.
    Message { message: CoordinatorMessage, trace_contexts: Vec<String> },
    /// The coordinator refuses this worker permanently.
    Refused(AgentError),
}

/// The sending and receiving state of the stream, kept across reconnects.
#[derive(Debug)]
pub(super) struct CoordinatorLink {
    coordinators: Endpoints,
    client: CoordinatorClient<Endpoints>,
    hello: watch::Receiver<Hello>,
    /// How long the coordinator may be silent.
    idle_timeout: watch::Receiver<Duration>,
    outgoing: mpsc::Receiver<WorkerMessage>,
    received: mpsc::Sender<LinkEvent>,
    outbox: Outbox<WorkerMessage>,
    inbox: Inbox,
    /// The highest coordinator epoch seen. Each failover raises it.
    epoch: Option<u64>,
    metrics: WorkerMetrics,
    /// The readings of the load; only with `processes: auto`.
    readings: Option<watch::Receiver<Load>>,
    /// The aggregators, if the coordinator is told of their outages.
    aggregators: Option<Replicas>,
    /// The outage that the current stream has announced.
    announced_outage: Option<String>,
}

/// Why one stream ended.
enum StreamEnd {
    AgentExited,
    /// The stream's statement about the ledger is outdated.
    OutageChanged,
    Failed(Status),
}

impl CoordinatorLink {
    pub(super) fn new(
        coordinators: Endpoints,
        hello: watch::Receiver<Hello>,
        idle_timeout: watch::Receiver<Duration>,
        outgoing: mpsc::Receiver<WorkerMessage>,
        received: mpsc::Sender<LinkEvent>,
        metrics: WorkerMetrics,
    ) -> Self {
        let limit = multibeam_proto::MAX_MESSAGE_BYTES;
        let client = CoordinatorClient::new(coordinators.clone())
            .max_decoding_message_size(limit)
            .max_encoding_message_size(limit);
        let outbox = Outbox::default();
        let inbox = Inbox::default();
        let epoch = None;
        Self {
            coordinators,
            client,
            hello,
            idle_timeout,
            outgoing,
            received,
            outbox,
            inbox,
            epoch,
            metrics,
            readings: None,
            aggregators: None,
            announced_outage: None,
        }
    }

    pub(super) fn with_load_readings(self, readings: Option<watch::Receiver<Load>>) -> Self {
        Self { readings, ..self }
    }

    pub(super) fn with_ledger_outages(self, aggregators: Option<Replicas>) -> Self {
        Self { aggregators, ..self }
    }

    fn latest_load(&self) -> Option<wire::Load> {
        self.readings.as_ref().map(|readings| (*readings.borrow()).into())
    }

    /// Runs until the agent exits, the worker's lease has expired, or all coordinators refuse the worker.
    pub(super) async fn run(mut self) {
        if let Some(aggregators) = &self.aggregators {
            aggregators.first_check().await;
        }
        let mut pause = RECONNECT_PAUSES.0;
        let mut refusals = Refusals::default();
        let started_at = Instant::now();
        let mut disconnected_at = started_at;
        loop {
            let url = self.coordinators.current_url().to_owned();
            let stream_end = match self.connect(disconnected_at.elapsed() >= STRANDED_TIME).await {
                Ok((stream, sender)) => {
                    pause = RECONNECT_PAUSES.0;
                    refusals = Refusals::default();
                    let stream_end = self.relay(stream, sender).await;
                    disconnected_at = Instant::now();
                    // A broken stream gives no hint of which coordinator is active now, so try the next one in the
                    // list.
                    if matches!(stream_end, StreamEnd::Failed(_)) {
                        self.coordinators.switch_to_next();
                    }
                    stream_end
                }
                Err(stream_end) => stream_end,
            };
            let status = match stream_end {
                StreamEnd::AgentExited => return,
                StreamEnd::OutageChanged => continue,
                StreamEnd::Failed(status) => status,
            };
            refusals.record(&url, status.clone());
            if let Some(error) = self.final_error(&status, &refusals) {
                let _ = self.received.send(LinkEvent::Refused(error)).await;
                return;
            }
            // The endpoints move on by themselves only from a server that is unavailable.
            if status.code() != Code::Unavailable && self.coordinators.current_url() == url {
                self.coordinators.avoid_current();
            }
            self.metrics.set_disconnected(refusals.to_string());
            if status.metadata().contains_key(multibeam_proto::STANDBY_METADATA_KEY) {
                pause = pause.min(STANDBY_PAUSE);
            }
            let code = status.code();
            let message = status.message();
            // This is normal at first, because services may start in any order.
            if self.epoch.is_none() && started_at.elapsed() < STARTUP_GRACE {
                tracing::info!(url, ?code, message, "no coordinator yet, trying again");
            } else {
                tracing::warn!(url, ?code, message, "no coordinator, trying again");
            }
            if self.buffer_for(pause).await.is_err() {
                return;
            }
            pause = (pause * 2).min(RECONNECT_PAUSES.1);
        }
    }

    /// Why the link has to end after `status`, if it has to. `FailedPrecondition` means that the active coordinator has
    /// expired this worker's lease.
    fn final_error(&self, status: &Status, refusals: &Refusals) -> Option<AgentError> {
        if status.code() == Code::FailedPrecondition {
            return Some(AgentError::GivenUp(status.message().to_owned()));
        }
        let is_denied = |status: &&Status| {
            matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated)
        };
        let are_all_denied =
            refusals.errors().filter(is_denied).count() == self.coordinators.each_server().count();
        are_all_denied.then(|| AgentError::Refused(refusals.to_string()))
    }

    async fn connect(
        &mut self,
        is_stranded: bool,
    ) -> Result<(Streaming<wire::CoordinatorMessage>, mpsc::Sender<wire::WorkerMessage>), StreamEnd>
    {
        let (sender, stream) = mpsc::channel(STREAM_QUEUE_CAPACITY);
        let hello = WorkerMessage::Hello(self.hello.borrow().clone());
        let hello = wire::WorkerMessage { load: self.latest_load(), ..hello.into() };
        sender.send(hello).await.expect("the receiver is in this function");
        let idle_timeout = *self.idle_timeout.borrow();
        let mut request = Request::new(ReceiverStream::new(stream));
        if is_stranded {
            request.metadata_mut().insert(STRANDED_WORKER_KEY, MetadataValue::from_static("true"));
        }
        let outage = self.aggregators.as_ref().and_then(Replicas::outage);
        self.announced_outage = outage.map(|outage| outage.message().to_owned());
        if let Some(reason) = &self.announced_outage {
            let reason = &reason[..reason.floor_char_boundary(MAX_OUTAGE_BYTES)];
            let reason = MetadataValue::from_bytes(reason.as_bytes());
            request.metadata_mut().insert_bin(LEDGER_OUTAGE_KEY, reason);
        }
        let stream = self.client.work(request);
        match tokio::time::timeout(idle_timeout, stream).await {
            Ok(stream) => Ok((stream.map_err(StreamEnd::Failed)?.into_inner(), sender)),
            Err(_) => {
                self.coordinators.switch_to_next();
                Err(StreamEnd::Failed(Status::deadline_exceeded("no answer")))
            }
        }
    }

    /// Relays messages in both directions until the stream breaks.
    async fn relay(
        &mut self,
        mut stream: Streaming<wire::CoordinatorMessage>,
        sender: mpsc::Sender<wire::WorkerMessage>,
    ) -> StreamEnd {
        let mut welcomed = false;
        let mut last_received = Instant::now();
        loop {
            let idle_deadline = last_received + *self.idle_timeout.borrow();
            tokio::select! {
                // Read pending messages before checking the idle deadline. Otherwise a worker that was suspended would
                // wrongly conclude that the coordinator is silent.
                biased;
                message = stream.message() => match message {
                    Ok(Some(message)) => match self.handle_frame(message, &sender).await {
                        Ok(is_welcome) => {
                            if is_welcome {
                                self.metrics.set_connected();
                            }
                            welcomed |= is_welcome;
                            last_received = Instant::now();
                        }
                        Err(stream_end) => return stream_end,
                    },
                    Ok(None) => return StreamEnd::Failed(Status::unavailable("the stream ended")),
                    Err(status) => return StreamEnd::Failed(status),
                },
                Some(_) = async {
                    Some(self.aggregators.as_ref()?.outage_changed(self.announced_outage.as_deref()).await)
                }, if welcomed => return StreamEnd::OutageChanged,
                // Send nothing before the coordinator's `Welcome`, which says which messages the coordinator already
                // has.
                message = self.outgoing.recv(), if welcomed => match message {
                    Some(message) => {
                        let frame = self.frame(message);
                        if sender.send(frame).await.is_err() {
                            return StreamEnd::Failed(Status::unavailable("the stream ended"));
                        }
                    }
                    None => return StreamEnd::AgentExited,
                },
                () = tokio::time::sleep_until(idle_deadline) => {
                    return StreamEnd::Failed(Status::deadline_exceeded("the coordinator is silent"));
                }
            }
        }
    }

    /// Handles one message from the coordinator. Returns whether it is the `Welcome`, after which the unacknowledged
    /// messages are resent.
    async fn handle_frame(
        &mut self,
        mut frame: wire::CoordinatorMessage,
        sender: &mpsc::Sender<wire::WorkerMessage>,
    ) -> Result<bool, StreamEnd> {
        self.outbox.acknowledge(frame.acknowledged);
        let number = frame.number;
        let contexts = std::mem::take(&mut frame.traceparents);
        let message = CoordinatorMessage::try_from(frame)
            .map_err(|error| StreamEnd::Failed(Status::invalid_argument(error.to_string())))?;
        let is_welcome = match &message {
            CoordinatorMessage::Welcome { epoch } => {
                if self.epoch.is_some_and(|highest| epoch.0 < highest) {
                    return Err(StreamEnd::Failed(Status::aborted(
                        "an older coordinator answered",
                    )));
                }
                if self.epoch.replace(epoch.0) != Some(epoch.0) {
                    tracing::info!(%epoch, "worker ready: connected to the active coordinator");
                    // A new coordinator starts numbering its messages from 1.
                    self.inbox = Inbox::default();
                }
                for (number, message) in self.outbox.unacknowledged() {
                    let frame = numbered_frame(message.clone(), number, self.inbox.last());
                    if sender.send(frame).await.is_err() {
                        return Err(StreamEnd::Failed(Status::unavailable("the stream ended")));
                    }
                }
                true
            }
            _ => false,
        };
        if number == 0 || self.inbox.accept(number) {
            let received =
                self.received.send(LinkEvent::Message { message, trace_contexts: contexts }).await;
            received.map_err(|_| StreamEnd::AgentExited)?;
        }
        Ok(is_welcome)
    }

    /// Builds the frame for a message, and keeps the message for resending. A stale heartbeat is useless, so heartbeats
    /// are not kept, and get sequence number 0.
    fn frame(&mut self, message: WorkerMessage) -> wire::WorkerMessage {
        let number = match message {
            WorkerMessage::Heartbeat { .. } => 0,
            _ => self.outbox.push(message.clone()),
        };
        let has_reading =
            matches!(message, WorkerMessage::Heartbeat { .. } | WorkerMessage::Prepared { .. });
        let load = if has_reading { self.latest_load() } else { None };
        wire::WorkerMessage { load, ..numbered_frame(message, number, self.inbox.last()) }
    }

    /// Sleeps for `pause`, and buffers the agent's outgoing messages meanwhile.
    async fn buffer_for(&mut self, pause: Duration) -> Result<(), ()> {
        let end = tokio::time::sleep(pause);
        tokio::pin!(end);
        loop {
            tokio::select! {
                () = &mut end => return Ok(()),
                message = self.outgoing.recv() => match message {
                    Some(WorkerMessage::Heartbeat { .. }) => {}
                    Some(message) => {
                        self.outbox.push(message);
                    }
                    None => return Err(()),
                },
            }
        }
    }
}

fn numbered_frame(message: WorkerMessage, number: u64, acknowledged: u64) -> wire::WorkerMessage {
    wire::WorkerMessage { number, acknowledged, ..message.into() }
}
