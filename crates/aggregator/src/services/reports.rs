//! Serves a whole target's spec reports to the `ReportAfterSuite` nodes of one session (one Ginkgo run on one cluster).
//!
//! The requesting session may wait for the target's other sessions to finish their specs. A waiting session still
//! occupies its cluster, so to avoid deadlock, it never waits for work that may need that cluster.

use std::sync::Arc;
use std::time::Duration;

use multibeam_ginkgo::report::cut::ReportTruncator;
use multibeam_model::plan::PlannedGroup;
use multibeam_model::record::{AttemptRecord, PayloadRef, RunRecord, SessionRecord};
use multibeam_model::{GroupId, ProcessId, RunId, SessionId};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::reports::reports_server::{Reports, ReportsServer};
use multibeam_proto::reports::{ReadRequest, ReadResponse};
use multibeam_rt::access::Peer;
use multibeam_rt::tasks::TaskGroup;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::{MAX_BUFFERED_CHUNKS, file_error_to_status, ledger_error_to_status};
use crate::handle::LedgerHandle;
use crate::render::{parse_run_spec, read_payload, read_stored_catalog};

/// How often a waiting session checks the other sessions.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A session stops waiting after this many consecutive polls in which specs are left but none is running. Those specs
/// may need the waiting session's cluster.
const MAX_IDLE_POLLS: u32 = 50;

type Sender = mpsc::Sender<Result<ReadResponse, Status>>;

/// Serves reports to workers.
#[derive(Debug)]
pub struct ReportsService {
    ledger: LedgerHandle,
    readers: TaskGroup,
}

/// The service, ready to be added to a server.
pub fn reports_server(ledger: LedgerHandle) -> ReportsServer<ReportsService> {
    ReportsServer::new(ReportsService { ledger, readers: TaskGroup::new() })
}

#[tonic::async_trait]
impl Reports for ReportsService {
    type ReadStream = ReceiverStream<Result<ReadResponse, Status>>;

    async fn read(
        &self,
        request: Request<ReadRequest>,
    ) -> Result<Response<Self::ReadStream>, Status> {
        let peer = request.extensions().get::<Peer>().cloned();
        let request = request.into_inner();
        let requester = RequestingSession::read(&self.ledger, &request).await?;
        let spec =
            parse_run_spec(&requester.record).map_err(|error| file_error_to_status(&error))?;
        let cluster = spec.clusters.get(requester.session().cluster.0 as usize);
        if !peer.zip(cluster).is_some_and(|(peer, cluster)| peer.may_serve_cluster(&cluster.name)) {
            return Err(Status::permission_denied("this session is one of another cluster"));
        }
        let (sender, stream) = mpsc::channel(MAX_BUFFERED_CHUNKS);
        let ledger = self.ledger.clone();
        self.readers.spawner().spawn("reports", async move {
            if let Err(status) =
                wait_and_send_reports(ledger, requester, request, spec.fail_fast, sender.clone())
                    .await
            {
                let _ = sender.send(Err(status)).await;
            }
        });
        Ok(Response::new(ReceiverStream::new(stream)))
    }
}

/// Waits for the target's other sessions if the request asks for that, then streams the reports that the requester
/// lacks. Oversized reports are truncated.
async fn wait_and_send_reports(
    ledger: LedgerHandle,
    mut requester: RequestingSession,
    request: ReadRequest,
    fails_fast: bool,
    sender: Sender,
) -> Result<(), Status> {
    if request.waits && requester.other_open_sessions().next().is_some() {
        let plan = requester.planned_groups(ledger.clone()).await?;
        let mut idle_polls = 0;
        while idle_polls < MAX_IDLE_POLLS && !sender.is_closed() && requester.may_wait(&plan) {
            if requester.others_are_busy() {
                idle_polls = 0;
            } else if fails_fast && requester.has_failure() {
                break;
            } else {
                idle_polls += 1;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            requester = RequestingSession::read(&ledger, &request).await?;
        }
    }
    let sent = spawn_blocking(move || {
        for reference in requester.reports(&request.known) {
            let mut report = read_payload(&ledger, reference)
                .map_err(|error| file_error_to_status(&error.into()))?;
            let mut truncator = ReportTruncator::of_spec(MAX_MESSAGE_BYTES / 2);
            if report.len() > MAX_MESSAGE_BYTES / 2 && truncator.push(&report).is_ok() {
                report = truncator.finish();
            }
            if sender.blocking_send(Ok(ReadResponse { report: report.into() })).is_err() {
                break;
            }
        }
        Ok(())
    });
    sent.await.map_err(|error| Status::internal(error.to_string()))?
}

/// The session that requests reports, with a snapshot of its run's record.
struct RequestingSession {
    record: Arc<RunRecord>,
    id: SessionId,
}

impl RequestingSession {
    async fn read(ledger: &LedgerHandle, request: &ReadRequest) -> Result<Self, Status> {
        ledger.wait_until_current().await.map_err(|error| ledger_error_to_status(&error))?;
        let id = SessionId(request.session);
        let record = ledger.run_record(&RunId(request.run.clone()));
        let record = record.filter(|record| record.sessions.contains_key(&id));
        Ok(Self {
            record: record.ok_or_else(|| Status::not_found("there is no such session"))?,
            id,
        })
    }

    fn session(&self) -> &SessionRecord {
        &self.record.sessions[&self.id]
    }

    async fn planned_groups(&self, ledger: LedgerHandle) -> Result<Vec<PlannedGroup>, Status> {
        let record = Arc::clone(&self.record);
        let target = self.session().target;
        let read = spawn_blocking(move || read_stored_catalog(&ledger, &record, target)).await;
        let read = read.map_err(|error| Status::internal(error.to_string()))?;
        Ok(read
            .map_err(|error| file_error_to_status(&error))?
            .map(|target_catalog| target_catalog.planned_groups())
            .unwrap_or_default())
    }

    /// The other open sessions of the target.
    fn other_open_sessions(&self) -> impl Iterator<Item = (&SessionId, &SessionRecord)> {
        self.record.sessions.iter().filter(|(id, other)| {
            **id != self.id && other.target == self.session().target && other.closed.is_none()
        })
    }

    /// Whether there is no need to wait for a spec group. A group that is running in this session counts as done,
    /// because its last report may be in transit. A skipped group that awaits a retry also counts as done, because the
    /// retry may need this session's cluster.
    fn is_done(&self, group: GroupId) -> bool {
        self.record.group(self.session().target, group).is_some_and(|group| match group.live() {
            Some(live) => live.process.session == self.id,
            None => {
                group.attempts.iter().any(AttemptRecord::counts_as_result)
                    || group.given_up.is_some()
            }
        })
    }

    /// Whether a session's live processes have unfinished serial groups. A process's `share` lists the serial groups
    /// assigned to it.
    fn has_serial_groups_left(&self, session: &SessionRecord) -> bool {
        let has_result_here = |group| {
            let group = self.record.group(session.target, group);
            group.is_some_and(|group_record| {
                self.record.clusters_with_result(group_record).contains(&session.cluster)
            })
        };
        let alive = session.processes.values().filter(|process| process.ended.is_none());
        let mut serial_groups = alive.flat_map(|process| &process.share);
        serial_groups.any(|group| !self.is_done(*group) && !has_result_here(*group))
    }

    /// Whether waiting can help: another session is open, some spec group is unfinished, and this session has no serial
    /// groups left to run.
    fn may_wait(&self, plan: &[PlannedGroup]) -> bool {
        self.other_open_sessions().next().is_some()
            && !self.has_serial_groups_left(self.session())
            && plan.iter().any(|group| !self.is_done(group.id))
    }

    /// Whether another open session is running specs, has serial groups left, or, unlike this session, has yet to start
    /// its first spec.
    fn others_are_busy(&self) -> bool {
        let has_started =
            |id| self.record.attempts().any(|(_, attempt)| attempt.process.session == id);
        self.other_open_sessions().any(|(id, other)| {
            self.record.live_attempts().any(|(_, attempt)| attempt.process.session == *id)
                || self.has_serial_groups_left(other)
                || has_started(self.id) && !has_started(*id)
        })
    }

    fn has_failure(&self) -> bool {
        self.record
            .attempts()
            .any(|(id, attempt)| id.target == self.session().target && attempt.has_failed())
    }

    /// The final reports in arrival order, except those from `known_processes`, which the caller already has.
    fn reports(&self, known_processes: &[String]) -> Vec<PayloadRef> {
        let target = self.record.targets.get(&self.session().target);
        let is_known = |process: ProcessId| known_processes.contains(&process.to_string());
        let specs = target.iter().flat_map(|target| target.groups.values()).flat_map(|group| {
            // If the caller already has a report for a spec, send the best report only if it outranks the caller's.
            let existing = group.attempts.iter().filter(|attempt| is_known(attempt.process));
            let existing: Vec<_> = existing.flat_map(|attempt| attempt.received.values()).collect();
            let best = group.best_reports().into_values();
            best.filter(move |(_, best)| {
                !existing.iter().any(|existing| {
                    existing.spec == best.spec && existing.precedence() >= best.precedence()
                })
            })
            .map(|(attempt, report)| (attempt.process, report.payload))
        });
        let nodes = self
            .session()
            .suite_nodes_for_verdict()
            .map(|(process, _, node)| (process, node.payload));
        let unknown = specs.chain(nodes).filter(|(process, _)| !is_known(*process));
        let mut reports: Vec<PayloadRef> = unknown.map(|(_, reference)| reference).collect();
        reports.sort_unstable();
        reports
    }
}
