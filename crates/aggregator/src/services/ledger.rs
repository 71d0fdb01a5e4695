//! The gRPC service through which coordinators and workers read and write the ledger.

use std::sync::Arc;

use bytes::Bytes;
use multibeam_ledger::RunSummary;
use multibeam_model::attachment::Attachment;
use multibeam_model::command::{Change, Command, Reply};
use multibeam_model::link::SessionFact;
use multibeam_model::record::RunRecord;
use multibeam_model::{Epoch, RunId, TargetId};
use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::ledger_server::Ledger;
use multibeam_proto::cancelled_runs::CancelledRuns;
use multibeam_rt::access::Peer;
use multibeam_rt::identity::{Identity, Role};
use multibeam_text::with_hint;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Request, Response, Status};

use super::clusters::{ClusterNameCache, cluster_of_change};
use super::forward::{LeaderForwarder, handle_or_forward};
use super::verdicts::correct_verdict;
use super::{chunk, ledger_error_to_status};
use crate::error::LedgerError;
use crate::handle::LedgerHandle;

/// Serves the ledger.
#[derive(Clone, Debug)]
pub struct LedgerService {
    ledger: LedgerHandle,
    forward: Option<LeaderForwarder>,
    cluster_names: ClusterNameCache,
    /// Whether the ledger stores the data that `SynchronizedBeforeSuite` returns, which often contains credentials. The
    /// data is needed only when a coordinator takes over running suites. A resumed run executes
    /// `SynchronizedBeforeSuite` again.
    keeps_suite_data: bool,
}

impl LedgerService {
    /// Serves this ledger. `forward` passes calls to the leader, if the group has other members.
    pub fn new(ledger: LedgerHandle, forward: Option<LeaderForwarder>) -> Self {
        Self { ledger, forward, cluster_names: ClusterNameCache::default(), keeps_suite_data: true }
    }

    /// Serves a ledger that exits together with its coordinator, so that no takeover is possible.
    pub(super) fn embedded(ledger: LedgerHandle) -> Self {
        Self { keeps_suite_data: false, ..Self::new(ledger, None) }
    }

    /// Returns a command and its encoding for the log. Strips `SynchronizedBeforeSuite` data unless `keeps_suite_data`
    /// is set.
    fn storable_entry(&self, mut command: Command, bytes: Bytes) -> (Command, Bytes) {
        if !self.keeps_suite_data
            && let Command::Run { change: Change::Fact { fact, .. }, .. } = &mut command
            && let SessionFact::BeforeSuite { data, .. } = fact
            && data.take().is_some()
        {
            let bytes = command.encode().into();
            return (command, bytes);
        }
        (command, bytes)
    }

    fn ledger_and_forwarder(&self) -> (&LedgerHandle, Option<&LeaderForwarder>) {
        (&self.ledger, self.forward.as_ref())
    }

    async fn commit(
        &self,
        commands: Vec<Bytes>,
        authorize: impl Fn(&Command) -> Result<(), LedgerError>,
    ) -> Result<Vec<Bytes>, LedgerError> {
        let decode = |bytes: Bytes| match Command::decode(&bytes) {
            Ok(command) => authorize(&command).map(|()| self.storable_entry(command, bytes)),
            Err(error) => Err(LedgerError::Command(error)),
        };
        let mut entries = commands.into_iter().map(decode).collect::<Result<Vec<_>, _>>()?;
        for (command, bytes) in &mut entries {
            if correct_verdict(&self.ledger, command).await? {
                *bytes = command.encode().into();
            }
        }
        self.ledger.propose_with_encodings(entries).await.map(encode_replies)
    }

    /// Makes sure that the next read is up to date, unless the caller accepts `stale` data.
    async fn ensure_current(&self, stale: bool) -> Result<(), Status> {
        if stale {
            return Ok(());
        }
        self.ledger.wait_until_current().await.map_err(|error| ledger_error_to_status(&error))
    }

    /// Checks that a worker sends only spec reports, suite node reports, and facts (such as the `BeforeSuite` result),
    /// and only for its own cluster. Unknown attempts and sessions pass here, because the ledger refuses them later.
    fn authorize_report(&self, peer: Option<&Peer>, command: &Command) -> Result<(), LedgerError> {
        let Command::Run {
            run,
            change:
                change @ (Change::Report(_)
                | Change::SuiteNode(_)
                | Change::Fact { .. }
                | Change::Part(_)),
        } = command
        else {
            let reason = "only spec reports, suite nodes, and session facts are accepted here";
            return Err(LedgerError::Forbidden { reason: reason.to_owned() });
        };
        let (cluster, spec) = self.ledger.read(|ledger| {
            let record = ledger.run(run);
            let cluster = record.as_ref().and_then(|record| cluster_of_change(record, change));
            // Cluster names come from the run's configuration, which never changes, so copy it only on a cache miss.
            let spec = match record {
                Some(record) if !self.cluster_names.contains(run) => Some(record.spec.clone()),
                _ => None,
            };
            (cluster, spec)
        });
        let Some(cluster) = cluster else { return Ok(()) };
        let name = self.cluster_names.name(run, cluster, spec.as_deref());
        match name.filter(|name| peer.is_some_and(|peer| peer.may_serve_cluster(name))) {
            Some(_) => Ok(()),
            None => Err(LedgerError::Forbidden {
                reason: with_hint(
                    format!(
                        "this certificate may not report for the cluster of this session of run {run}"
                    ),
                    "each worker needs the certificate of its own cluster",
                ),
            }),
        }
    }

    fn find_run(&self, run: String) -> Result<Arc<RunRecord>, Status> {
        let run = RunId(run);
        self.ledger
            .run_record(&run)
            .ok_or_else(|| Status::not_found(format!("there is no run {run}")))
    }
}

#[tonic::async_trait]
impl Ledger for LedgerService {
    async fn propose(
        &self,
        request: Request<wire::ProposeRequest>,
    ) -> Result<Response<wire::ProposeResponse>, Status> {
        let handle_locally = async |message: wire::ProposeRequest| {
            let replies = match &message.commands[..] {
                [only] if Attachment::is_attachment(only) => {
                    encode_replies(self.ledger.propose_attachment(only.clone()).await?)
                }
                _ => self.commit(message.commands, authorize_proposal).await?,
            };
            Ok(wire::ProposeResponse { replies })
        };
        handle_or_forward(
            self.ledger_and_forwarder(),
            request,
            handle_locally,
            async |forward, leader, request| forward.ledger_client(leader)?.propose(request).await,
        )
        .await
    }

    async fn report(
        &self,
        request: Request<wire::ReportRequest>,
    ) -> Result<Response<wire::ReportResponse>, Status> {
        let peer = original_sender(request.extensions().get::<Peer>(), request.metadata());
        let cluster = peer.as_ref().and_then(cluster_name);
        let handle_locally = async |message: wire::ReportRequest| {
            let authorize = |command: &Command| self.authorize_report(peer.as_ref(), command);
            let replies = self.commit(message.commands, authorize).await?;
            Ok(wire::ReportResponse { replies })
        };
        handle_or_forward(
            self.ledger_and_forwarder(),
            request,
            handle_locally,
            async |forward, leader, mut request| {
                if let Some(cluster) = &cluster {
                    let cluster = MetadataValue::from_bytes(cluster.as_bytes());
                    request.metadata_mut().insert_bin(CLUSTER_KEY, cluster);
                }
                forward.ledger_client(leader)?.report(request).await
            },
        )
        .await
    }

    /// Handles the active coordinator's heartbeat, or its resignation if `leaves` is set.
    async fn attend(
        &self,
        request: Request<wire::AttendRequest>,
    ) -> Result<Response<wire::AttendResponse>, Status> {
        let handle_locally = async |message: wire::AttendRequest| {
            let epoch = Epoch(message.epoch);
            let newest = if message.leaves {
                self.ledger.resign_coordinator(epoch).await?
            } else {
                self.ledger.heartbeat(epoch).await?
            };
            Ok(wire::AttendResponse { newest: newest.0 })
        };
        handle_or_forward(
            self.ledger_and_forwarder(),
            request,
            handle_locally,
            async |forward, leader, request| forward.ledger_client(leader)?.attend(request).await,
        )
        .await
    }

    async fn read_run(
        &self,
        request: Request<wire::ReadRunRequest>,
    ) -> Result<Response<wire::ReadRunResponse>, Status> {
        let wire::ReadRunRequest { run, stale, reads: client_format } = request.into_inner();
        self.ensure_current(stale).await?;
        let record = self.find_run(run)?;
        let answer = wire::ReadRunResponse { record: record.encode_for(client_format).into() };
        Ok(with_stale_flag(answer, stale))
    }

    type ReadCatalogStream = futures::stream::BoxStream<'static, Result<wire::Chunk, Status>>;

    async fn read_catalog(
        &self,
        request: Request<wire::ReadCatalogRequest>,
    ) -> Result<Response<Self::ReadCatalogStream>, Status> {
        let request = request.into_inner();
        self.ensure_current(false).await?;
        let record = self.find_run(request.run)?;
        let target = record.targets.get(&TargetId(request.target));
        let catalog = target.and_then(|target| target.catalog.as_ref());
        let reference = catalog.map(|catalog| catalog.payload);
        let reference = reference.ok_or_else(|| Status::not_found("this target has no catalog"))?;
        let ledger = self.ledger.clone();
        let read = tokio::task::spawn_blocking(move || ledger.payload(reference)).await;
        let payload = read.unwrap_or(Err(LedgerError::Stopped));
        let payload = payload.map_err(|error| ledger_error_to_status(&error))?;
        Ok(Response::new(in_chunks(payload)))
    }

    type ReadHistoryStream = futures::stream::BoxStream<'static, Result<wire::Chunk, Status>>;

    async fn read_history(
        &self,
        request: Request<wire::ReadHistoryRequest>,
    ) -> Result<Response<Self::ReadHistoryStream>, Status> {
        let stale = request.into_inner().stale;
        self.ensure_current(stale).await?;
        let history = self.ledger.read(|ledger| ledger.history().clone());
        let encoded = tokio::task::spawn_blocking(move || history.encode()).await;
        let encoded = encoded.map_err(|error| Status::internal(error.to_string()))?;
        Ok(with_stale_flag(in_chunks(encoded), stale))
    }

    async fn list_runs(
        &self,
        request: Request<wire::ListRunsRequest>,
    ) -> Result<Response<wire::ListRunsResponse>, Status> {
        let stale = request.into_inner().stale;
        self.ensure_current(stale).await?;
        let row = |run: RunSummary| (run_row(&run), run.entry.cancelled);
        let mut rows: Vec<_> = self.ledger.runs().into_iter().map(row).collect();
        rows.sort_by_key(|(run, _)| run.created_ns);
        let (runs, cancelled): (_, Vec<_>) = rows.into_iter().unzip();
        let mut response = with_stale_flag(wire::ListRunsResponse { runs }, stale);
        CancelledRuns::new(&cancelled).write(response.metadata_mut());
        Ok(response)
    }
}

fn encode_replies(replies: Vec<Reply>) -> Vec<Bytes> {
    replies.iter().map(|reply| reply.encode().into()).collect()
}

fn in_chunks(bytes: Vec<u8>) -> futures::stream::BoxStream<'static, Result<wire::Chunk, Status>> {
    let chunks = multibeam_proto::chunks(bytes.into()).map(|data| Ok(chunk(data)));
    Box::pin(futures::stream::iter(chunks))
}

/// Marks a response that may be out of date.
fn with_stale_flag<T>(answer: T, stale: bool) -> Response<T> {
    let mut response = Response::new(answer);
    if stale {
        response.metadata_mut().insert("multibeam-stale", MetadataValue::from_static("true"));
    }
    response
}

/// The metadata key under which a forwarding member passes on the cluster name from the worker's certificate.
const CLUSTER_KEY: &str = "multibeam-cluster-bin";

/// The original sender of a report: the caller, or the worker on whose behalf another member forwards it.
fn original_sender(peer: Option<&Peer>, metadata: &MetadataMap) -> Option<Peer> {
    match peer {
        Some(Peer::Certified(identity)) if identity.role == Role::Aggregator => {
            let cluster = metadata.get_bin(CLUSTER_KEY)?.to_bytes().ok()?;
            let name = String::from_utf8(cluster.to_vec()).ok()?;
            Some(Peer::Certified(Identity { role: Role::Worker, name }))
        }
        peer => peer.cloned(),
    }
}

/// The cluster that a worker's certificate names.
fn cluster_name(peer: &Peer) -> Option<String> {
    match peer {
        Peer::Certified(identity) if identity.role == Role::Worker => Some(identity.name.clone()),
        _ => None,
    }
}

/// Rejects the commands that only the Raft leader may propose: state hash checks (`Witness`), format upgrades
/// (`Raise`), the ledger's id (`Identify`), and the deletion of old runs (`Expire`). Coordinators may propose all others.
fn authorize_proposal(command: &Command) -> Result<(), LedgerError> {
    match command {
        Command::Witness { .. }
        | Command::Raise { .. }
        | Command::Identify { .. }
        | Command::Expire { .. } => {
            let reason = "only aggregators may propose this command".to_owned();
            Err(LedgerError::Forbidden { reason })
        }
        Command::Claim { .. }
        | Command::CreateRun { .. }
        | Command::Run { .. }
        | Command::Learn(_)
        | Command::Plan { .. }
        | Command::Note { .. } => Ok(()),
    }
}

fn run_row(RunSummary { entry: summary, name, .. }: &RunSummary) -> wire::RunRow {
    let state = match (summary.ended, summary.cancelled) {
        (Some(_), _) => wire::RunState::Ended,
        (None, true) => wire::RunState::Cancelling,
        (None, false) => wire::RunState::Running,
    };
    let verdict = if summary.ended.is_some() { summary.verdict } else { None };
    wire::RunRow {
        run: summary.run.0.clone(),
        name: name.clone(),
        created_ns: summary.created.0,
        ended_ns: summary.ended.map(|ended| ended.0),
        state: state.into(),
        verdict: verdict.map(|verdict| wire::Verdict::from(verdict).into()),
        waits_for: None,
    }
}
