//! A worker with simulated suite processes. It uses the real coordinator and the real ledger, but decides
//! itself how long its groups take.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;
use multibeam_model::link::{
    CoordinatorMessage, DiscoverySummary, Hello, ORDER_FORMAT, ProcessEvent, ProcessOrder,
    WorkerMessage,
};
use multibeam_model::relay::Inbox;
use multibeam_model::{AttemptId, Epoch, Moment, ProcessId, RunId, SpecIndex, SpecState, WorkerId};
use multibeam_proto::coordinator::v1 as wire;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_rt::endpoints::Endpoints;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::process::{Process, RequestTiming};
use super::suite::Suite;
use super::times::Times;
use crate::Outcome;
use crate::group::Ledger;
use crate::runs::report;
use crate::store::Store as _;

/// How many messages may wait to be written to the stream.
const QUEUE: usize = 64;

/// The default interval between heartbeats.
const HEARTBEAT: Duration = Duration::from_secs(5);

/// The state that all workers share.
pub(super) struct SharedWorkload {
    pub(super) suite: Suite,
    /// Compressed reports, which are used in turn.
    pub(super) reports: Vec<Bytes>,
    pub(super) times: Times,
    /// How long a group takes on average. The times have an exponential distribution, so the processes ask at
    /// random moments, however long the answers take.
    pub(super) pace: watch::Sender<Duration>,
    pub(super) request_timing: RequestTiming,
}

/// One worker.
pub(super) struct Worker {
    shared: Arc<SharedWorkload>,
    coordinator: CoordinatorClient<Endpoints>,
    ledger: Ledger,
    sender: mpsc::Sender<wire::WorkerMessage>,
    sent: u64,
    inbox: Inbox,
    rng: Rng,
    started: Instant,
    processes: BTreeMap<ProcessId, Process>,
    /// Reports on their way.
    reports: JoinSet<Outcome<(ProcessId, AttemptId)>>,
}

impl Worker {
    /// Connects, and works until its coordinator or the ledger fails.
    pub(super) async fn run(
        shared: Arc<SharedWorkload>,
        hello: Hello,
        coordinator: Endpoints,
        ledger: Ledger,
        seed: u64,
    ) -> Outcome<()> {
        let (sender, stream) = mpsc::channel(QUEUE);
        let mut coordinator = CoordinatorClient::new(coordinator);
        sender.send(WorkerMessage::Hello(hello).into()).await?;
        let stream = coordinator.work(ReceiverStream::new(stream)).await?.into_inner();
        let this = Self {
            shared,
            coordinator,
            ledger,
            sender,
            sent: 0,
            inbox: Inbox::default(),
            rng: Rng::with_seed(seed),
            started: Instant::now(),
            processes: BTreeMap::new(),
            reports: JoinSet::new(),
        };
        this.work(stream).await
    }

    async fn work(mut self, mut stream: Streaming<wire::CoordinatorMessage>) -> Outcome<()> {
        let mut pace = self.shared.pace.subscribe();
        let mut beat = interval(HEARTBEAT);
        beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let due = self.processes.values().filter_map(Process::due).min();
            let due = due.unwrap_or_else(|| Instant::now() + HEARTBEAT);
            tokio::select! {
                frame = stream.message() => {
                    let mut frame = frame?.ok_or("the coordinator has ended a stream")?;
                    let number = frame.number;
                    frame.traceparents.clear();
                    if number == 0 || self.inbox.accept(number) {
                        self.handle_message(CoordinatorMessage::try_from(frame)?).await?;
                    }
                }
                () = sleep_until(due) => self.end_groups(),
                Some(sealed) = self.reports.join_next() => {
                    let (process, attempt) = sealed??;
                    self.sealed(process, attempt).await?;
                }
                changed = pace.changed() => {
                    changed?;
                    self.resample_end_times();
                }
                _ = beat.tick() => {
                    let sent_at = Moment(self.started.elapsed().as_micros() as u64);
                    self.send(WorkerMessage::Heartbeat { sent_at, leaves: false }).await?;
                }
            }
        }
    }

    async fn handle_message(&mut self, message: CoordinatorMessage) -> Outcome<()> {
        match message {
            CoordinatorMessage::Welcome { epoch } => self.send_inventory(epoch).await,
            CoordinatorMessage::Prepare(prepare) => {
                let digest = || Suite::DIGEST.to_owned();
                let (suite_digest, catalog_digest) = (digest(), digest());
                let result = Ok(DiscoverySummary { suite_digest, catalog_digest, cluster: None });
                let (run, target) = (prepare.run, prepare.target);
                self.send(WorkerMessage::Prepared { run, target, result }).await
            }
            CoordinatorMessage::SendCatalog { run, target } => {
                let digest = Suite::DIGEST.to_owned();
                let chunks = multibeam_proto::chunks(self.shared.suite.admission.clone());
                let requests = chunks.map(|data| wire::UploadCatalogRequest {
                    run: run.0.clone(),
                    target: target.0,
                    digest: digest.clone(),
                    data,
                });
                let requests = tokio_stream::iter(requests.collect::<Vec<_>>());
                self.coordinator.upload_catalog(requests).await?;
                Ok(())
            }
            CoordinatorMessage::Process { run, process, order } => {
                self.handle_order(run, process, order).await
            }
            CoordinatorMessage::HeartbeatAck { .. }
            | CoordinatorMessage::Fact { .. }
            | CoordinatorMessage::CleanUp { .. }
            | CoordinatorMessage::Forget { .. } => Ok(()),
        }
    }

    async fn send_inventory(&mut self, epoch: Epoch) -> Outcome<()> {
        self.send(WorkerMessage::Inventory { epoch, processes: Vec::new() }).await
    }

    async fn handle_order(
        &mut self,
        run: RunId,
        id: ProcessId,
        order: ProcessOrder,
    ) -> Outcome<()> {
        if let ProcessOrder::Start(_) = order {
            self.processes.insert(id, Process::new(run.clone()));
            return self.send_event(run, id, ProcessEvent::WantsGroup).await;
        }
        let Some(process) = self.processes.get_mut(&id) else { return Ok(()) };
        match order {
            ProcessOrder::HandOut { attempt } => {
                if let Some(since) = process.take(attempt) {
                    self.shared.times.handed_out(since.elapsed());
                    self.start_group(id, attempt);
                    self.report_start(id).await?;
                }
                Ok(())
            }
            ProcessOrder::TakeBack { attempt } => {
                if process.give_back(attempt) {
                    self.send_event(run, id, ProcessEvent::GivenBack { attempt }).await
                } else {
                    Ok(())
                }
            }
            ProcessOrder::NoMoreGroups | ProcessOrder::SerialPhase { .. } => {
                process.finish();
                Ok(())
            }
            ProcessOrder::Stop(_) => Err("a process was stopped too early".into()),
            ProcessOrder::Start(_) => Ok(()),
        }
    }

    fn start_group(&mut self, id: ProcessId, attempt: AttemptId) {
        let until = self.random_end_time();
        if let Some(process) = self.processes.get_mut(&id) {
            process.start_group(attempt, until);
        }
    }

    /// Reports that a group has started, as soon as that is allowed, and asks for the next one.
    async fn report_start(&mut self, id: ProcessId) -> Outcome<()> {
        let Some(process) = self.processes.get_mut(&id) else { return Ok(()) };
        let run = process.run.clone();
        if let Some(attempt) = process.take_unreported_start() {
            self.send_event(run.clone(), id, ProcessEvent::Started { attempt }).await?;
            if self.shared.request_timing == RequestTiming::Ahead {
                self.send_event(run, id, ProcessEvent::WantsGroup).await?;
            }
        }
        Ok(())
    }

    /// Reports the groups that have finished, and starts the next ones.
    fn end_groups(&mut self) {
        let now = Instant::now();
        let due =
            self.processes.iter().filter(|(_, process)| process.due().is_some_and(|at| at <= now));
        for id in due.map(|(id, _)| *id).collect::<Vec<_>>() {
            let Some(process) = self.processes.get_mut(&id) else { continue };
            let run = process.run.clone();
            let Some((attempt, since, next)) = process.finish_group() else { continue };
            if let Some(next) = next {
                self.shared.times.handed_out(since.elapsed());
                self.start_group(id, next);
            }
            let payload =
                &self.shared.reports[attempt.group.0 as usize % self.shared.reports.len()];
            let report = report(run, attempt, payload);
            let (ledger, shared) = (self.ledger.clone(), Arc::clone(&self.shared));
            self.reports.spawn(async move {
                ledger.put(vec![report]).await?;
                shared.times.reported(now.elapsed());
                Ok((id, attempt))
            });
        }
    }

    async fn sealed(&mut self, id: ProcessId, attempt: AttemptId) -> Outcome<()> {
        let late = self.shared.request_timing == RequestTiming::Late;
        let Some(process) = self.processes.get_mut(&id) else { return Ok(()) };
        process.reported(late);
        let (run, waits) = (process.run.clone(), process.is_waiting());
        let (spec, state) = (SpecIndex(attempt.group.0), SpecState::Passed);
        let message = String::new();
        let done = ProcessEvent::SpecDone { attempt, spec, state, run_time_us: 0, message };
        self.send_event(run.clone(), id, done).await?;
        self.send_event(run.clone(), id, ProcessEvent::Sealed { attempt, failed: false }).await?;
        if late && waits {
            self.send_event(run, id, ProcessEvent::WantsGroup).await?;
        }
        self.report_start(id).await
    }

    /// A random end time for a group that starts now.
    fn random_end_time(&mut self) -> Instant {
        let mean = *self.shared.pace.borrow();
        Instant::now() + mean.mul_f64(-(1.0 - self.rng.f64()).ln())
    }

    /// Chooses new random ends for all running groups, because the pace has changed. That is correct, because
    /// the rest of an exponentially distributed time has the same distribution.
    fn resample_end_times(&mut self) {
        let running = self.processes.values_mut().filter_map(Process::end_time_mut).count();
        let mut drawn: Vec<Instant> = (0..running).map(|_| self.random_end_time()).collect();
        for until in self.processes.values_mut().filter_map(Process::end_time_mut) {
            if let Some(next) = drawn.pop() {
                *until = next;
            }
        }
    }

    async fn send_event(
        &mut self,
        run: RunId,
        process: ProcessId,
        event: ProcessEvent,
    ) -> Outcome<()> {
        self.send(WorkerMessage::Process { run, process, news: event }).await
    }

    async fn send(&mut self, message: WorkerMessage) -> Outcome<()> {
        let number = match message {
            WorkerMessage::Heartbeat { .. } => 0,
            _ => {
                self.sent += 1;
                self.sent
            }
        };
        let acknowledged = self.inbox.last();
        let frame = wire::WorkerMessage { number, acknowledged, ..message.into() };
        Ok(self.sender.send(frame).await?)
    }
}

/// The first message of a worker.
pub(super) fn hello(number: usize, cluster: &str, slots: u32) -> Hello {
    Hello {
        worker: WorkerId(format!("worker-{cluster}-{number:04}")),
        cluster: cluster.to_owned(),
        slots,
        epoch: Epoch(0),
        host: "bench".to_owned(),
        processes: Vec::new(),
        format: ORDER_FORMAT,
    }
}
