//! Workers whose specs pass at once, without a suite process, for the benchmark `year`. They claim to have the suite of
//! the ledger's first run, and connect without TLS.
//!
//! ```console
//! instant-workers COORDINATOR AGGREGATOR CLUSTER...
//! ```

#[allow(dead_code, reason = "only typical reports are needed")]
#[path = "../reports.rs"]
mod reports;

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use multibeam_forecast::{PendingOrders, ProcessAction};
use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_model::command::{Change, Command, Reply, Report};
use multibeam_model::link::{
    CoordinatorMessage, DiscoverySummary, Hello, ORDER_FORMAT, ProcessEvent, ProcessOrder,
    WorkerMessage,
};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{
    AttemptId, Epoch, GroupId, Moment, ProcessId, RunId, SpecIndex, SpecState, WorkerId,
};
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use multibeam_proto::aggregator::v1::{ListRunsRequest, ReadCatalogRequest, ReportRequest};
use multibeam_proto::coordinator::v1 as wire;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_rt::tls::Security;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::transport::Channel;

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

const PROCESSES: u32 = 8;
const HEARTBEAT: Duration = Duration::from_secs(5);

/// What all workers share.
struct Suite {
    /// The compressed catalog, as it is sent.
    catalog: Bytes,
    /// The digest of its binary.
    digest: String,
    /// The only selected spec of each group, and its compressed report.
    specs: BTreeMap<GroupId, (SpecIndex, Vec<u8>)>,
}

/// A suite process.
struct Process {
    suite: Arc<Suite>,
    ledger: LedgerClient<Channel>,
    events: mpsc::UnboundedSender<WorkerMessage>,
    run: RunId,
    id: ProcessId,
}

#[tokio::main]
async fn main() -> Outcome<()> {
    let args = Vec::from_iter(std::env::args().skip(1));
    let [coordinator, aggregator, clusters @ ..] = &args[..] else {
        return Err(
            "expected the URLs of a coordinator and an aggregator, and names of clusters".into()
        );
    };
    let ledger = LedgerClient::new(Security::Plaintext.channel(aggregator)?);
    let suite = Arc::new(read_suite(ledger.clone()).await?);
    let mut workers = JoinSet::new();
    for cluster in clusters {
        let coordinator = CoordinatorClient::new(Security::Plaintext.channel(coordinator)?);
        workers.spawn(work(cluster.clone(), Arc::clone(&suite), coordinator, ledger.clone()));
    }
    workers.join_next().await.map_or(Ok(()), |ended| ended?)
}

async fn read_suite(mut ledger: LedgerClient<Channel>) -> Outcome<Suite> {
    let runs = ledger.list_runs(ListRunsRequest::default()).await?.into_inner().runs;
    let run = runs.into_iter().next().ok_or("the ledger has no run")?.run;
    let chunks = ledger.read_catalog(ReadCatalogRequest { run, target: 0 }).await?.into_inner();
    let chunks: Vec<_> = chunks.collect::<Result<_, _>>().await?;
    let catalog = Bytes::from_iter(chunks.into_iter().flat_map(|chunk| chunk.data));
    let decoded = DiscoveryRecord::decode_catalog(&zstd::decode_all(&catalog[..])?)?;
    let groups = decoded.planned_groups();
    let reports = reports::typical(1, groups.len())?;
    let specs = groups
        .iter()
        .zip(reports)
        .map(|(group, report)| (group.id, (group.selected[0], report.compressed)));
    Ok(Suite { catalog, digest: decoded.suite_digest, specs: specs.collect() })
}

async fn work(
    cluster: String,
    suite: Arc<Suite>,
    mut coordinator: CoordinatorClient<Channel>,
    ledger: LedgerClient<Channel>,
) -> Outcome<()> {
    let (frames, stream) = mpsc::unbounded_channel();
    let worker = WorkerId(format!("{cluster}-worker-7d9f8c6b5-x2x4z-0badcafe-1"));
    let (epoch, host, processes) = (Epoch(0), "bench".to_owned(), Vec::new());
    let hello =
        Hello { worker, cluster, slots: PROCESSES, epoch, host, processes, format: ORDER_FORMAT };
    frames.send(wire::WorkerMessage::from(WorkerMessage::Hello(hello)))?;
    let mut received = coordinator.work(UnboundedReceiverStream::new(stream)).await?.into_inner();
    let (events, mut to_send) = mpsc::unbounded_channel();
    let (mut inboxes, mut tasks, mut heartbeat) =
        (BTreeMap::new(), JoinSet::new(), tokio::time::interval(HEARTBEAT));
    let (digest, mut acknowledged) = (&suite.digest, 0);
    loop {
        let frame = tokio::select! {
            frame = received.message() => frame?.ok_or("the coordinator has ended the stream")?,
            Some(message) = to_send.recv() => {
                // The stream never breaks, so its messages need no numbers.
                frames.send(wire::WorkerMessage { acknowledged, ..WorkerMessage::into(message) })?;
                continue;
            }
            Some(ended) = tasks.join_next() => {
                ended??;
                continue;
            }
            _ = heartbeat.tick() => {
                events.send(WorkerMessage::Heartbeat { sent_at: Moment(0), leaves: false })?;
                continue;
            }
        };
        acknowledged = frame.number.max(acknowledged);
        match CoordinatorMessage::try_from(frame)? {
            CoordinatorMessage::Welcome { epoch } => {
                events.send(WorkerMessage::Inventory { epoch, processes: Vec::new() })?
            }
            CoordinatorMessage::Prepare(order) => {
                let summary = DiscoverySummary {
                    suite_digest: digest.clone(),
                    catalog_digest: digest.clone(),
                    cluster: None,
                };
                events.send(WorkerMessage::Prepared {
                    run: order.run,
                    target: order.target,
                    result: Ok(summary),
                })?;
            }
            CoordinatorMessage::SendCatalog { run, target } => {
                let request = |data| wire::UploadCatalogRequest {
                    run: run.0.clone(),
                    target: target.0,
                    digest: digest.clone(),
                    data,
                };
                let requests =
                    Vec::from_iter(multibeam_proto::chunks(suite.catalog.clone()).map(request));
                coordinator.upload_catalog(tokio_stream::iter(requests)).await?;
            }
            CoordinatorMessage::Process { run, process: id, order: ProcessOrder::Start(_) } => {
                let (inbox, orders) = mpsc::unbounded_channel();
                inboxes.insert(id, inbox);
                let (suite, ledger, events) = (Arc::clone(&suite), ledger.clone(), events.clone());
                tasks.spawn(Process { suite, ledger, events, run, id }.run(orders));
            }
            CoordinatorMessage::Process { process, order, .. } => {
                // The process may have ended.
                drop(inboxes.get(&process).map(|inbox| inbox.send(order)));
            }
            _ => {}
        }
    }
}

impl Process {
    async fn run(mut self, mut inbox: mpsc::UnboundedReceiver<ProcessOrder>) -> Outcome<()> {
        let mut orders = PendingOrders::default();
        loop {
            match orders.next(self.id.number.is_first()) {
                ProcessAction::Ask => self.send(ProcessEvent::WantsGroup)?,
                ProcessAction::Wait => {
                    let order = inbox.recv().await.ok_or("a process was dropped")?;
                    orders.apply(order).map(|event| self.send(event)).transpose()?;
                }
                ProcessAction::Begin { attempt, asks } => {
                    self.send(ProcessEvent::Started { attempt })?;
                    asks.then(|| self.send(ProcessEvent::WantsGroup)).transpose()?;
                    self.pass(attempt).await?;
                }
                ProcessAction::Skip { .. } => return Err("a process was stopped too early".into()),
                ProcessAction::Finish => {
                    let end = ProcessEnd::Exit(0);
                    return self.send(ProcessEvent::Ended {
                        end,
                        complete: true,
                        last_output: String::new(),
                    });
                }
            }
        }
    }

    async fn pass(&mut self, attempt: AttemptId) -> Outcome<()> {
        let ((spec, payload), state) =
            (self.suite.specs[&attempt.group].clone(), SpecState::Passed);
        let report = Report {
            attempt,
            ordinal: 0,
            spec,
            state,
            explained: false,
            cluster_lost: false,
            payload,
        };
        let command = Command::Run { run: self.run.clone(), change: Change::Report(report) };
        let answer =
            self.ledger.report(ReportRequest { commands: vec![command.encode().into()] }).await?;
        match Reply::decode(&answer.into_inner().replies.concat())? {
            Reply::Sealed => {}
            other => return Err(format!("the reply to a report is {other:?}").into()),
        }
        self.send(ProcessEvent::SpecDone {
            attempt,
            spec,
            state,
            run_time_us: 1_000_000,
            message: String::new(),
        })?;
        self.send(ProcessEvent::Sealed { attempt, failed: false })
    }

    fn send(&self, news: ProcessEvent) -> Outcome<()> {
        Ok(self.events.send(WorkerMessage::Process {
            run: self.run.clone(),
            process: self.id,
            news,
        })?)
    }
}
