//! An in-memory ledger for tests: the real state machine behind the real gRPC service, without a log.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};

use multibeam_ledger::Ledger as State;
use multibeam_model::RunId;
use multibeam_model::attachment::Attachment;
use multibeam_model::command::{Command, Reply};
use multibeam_model::record::RunRecord;
use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::ledger_server::{Ledger as Service, LedgerServer};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::memory;
use multibeam_rt::tasks::Spawner;
use tokio_stream::Stream;
use tonic::{Request, Response, Status};

/// An in-memory ledger that also records the calls it receives.
#[derive(Clone, Default)]
pub(crate) struct FakeLedger {
    inner: Arc<Mutex<Inner>>,
}

#[derive(Default)]
struct Inner {
    state: State,
    /// How often a run was read.
    reads: u64,
    /// Whether only version 1 of the command format is accepted, as if some aggregators were not yet upgraded.
    is_old_version: bool,
    /// The epochs whose coordinators have resigned.
    resigned_epochs: Vec<u64>,
    /// How many of the next proposals fail with "no leader".
    failing_proposals: u32,
    /// How many attachments have arrived.
    attachments: usize,
}

impl FakeLedger {
    /// Serves the fake ledger in the background, and returns its endpoints.
    pub(crate) fn spawn_server(&self, spawner: &Spawner) -> Endpoints {
        let (connector, incoming) = memory::duplex();
        let server = memory::server().add_service(LedgerServer::new(self.clone()));
        let serving =
            server.serve_with_incoming_shutdown(incoming, spawner.drain_signal().requested());
        spawner.spawn("ledger", async move { serving.await.unwrap() });
        connector.channel().into()
    }

    /// Applies a command directly, as if another client had proposed it.
    pub(crate) fn apply(&self, command: &Command) -> Reply {
        let state = &mut self.inner().state;
        state.apply(state.applied_index() + 1, command)
    }

    /// Makes the ledger accept only version 1 of the command format.
    pub(crate) fn simulate_old_version(&self) {
        self.inner().is_old_version = true;
    }

    /// Makes the next `proposals` proposals fail for lack of a leader.
    pub(crate) fn fail_next_proposals(&self, proposals: u32) {
        self.inner().failing_proposals = proposals;
    }

    pub(crate) fn attachment_count(&self) -> usize {
        self.inner().attachments
    }

    pub(crate) fn specs_in_history(&self) -> usize {
        self.inner().state.history().spec_count()
    }

    pub(crate) fn run_read_count(&self) -> u64 {
        self.inner().reads
    }

    pub(crate) fn resigned_epochs(&self) -> Vec<u64> {
        self.inner().resigned_epochs.clone()
    }

    pub(crate) fn run_record(&self, run: &RunId) -> Arc<RunRecord> {
        self.inner().state.run(run).unwrap()
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap()
    }
}

#[tonic::async_trait]
impl Service for FakeLedger {
    type ReadCatalogStream = Pin<Box<dyn Stream<Item = Result<wire::Chunk, Status>> + Send>>;

    async fn propose(
        &self,
        request: Request<wire::ProposeRequest>,
    ) -> Result<Response<wire::ProposeResponse>, Status> {
        let commands = request.into_inner().commands;
        if self.inner().is_old_version && commands.iter().any(|bytes| bytes[0] > 1) {
            return Err(Status::failed_precondition("not accepted yet"));
        }
        if self.inner().failing_proposals > 0 {
            self.inner().failing_proposals -= 1;
            return Err(Status::unavailable("no leader"));
        }
        let reply = |entry: &[u8]| {
            if Attachment::is_attachment(entry) {
                self.inner().attachments += 1;
                return Reply::Done;
            }
            self.apply(&Command::decode(entry).unwrap())
        };
        let replies = commands.iter().map(|entry| reply(entry).encode().into()).collect();
        Ok(Response::new(wire::ProposeResponse { replies }))
    }

    async fn report(
        &self,
        _: Request<wire::ReportRequest>,
    ) -> Result<Response<wire::ReportResponse>, Status> {
        Err(Status::unimplemented("workers report through `apply`"))
    }

    /// Returns a run's record. The request's `reads` field is the newest record format that the client can decode.
    async fn read_run(
        &self,
        request: Request<wire::ReadRunRequest>,
    ) -> Result<Response<wire::ReadRunResponse>, Status> {
        let wire::ReadRunRequest { run, stale, reads } = request.into_inner();
        assert!(!stale, "decisions need an up-to-date record");
        let mut inner = self.inner();
        inner.reads += 1;
        let record =
            inner.state.run(&RunId(run)).ok_or_else(|| Status::not_found("no such run"))?;
        Ok(Response::new(wire::ReadRunResponse { record: record.encode_for(reads).into() }))
    }

    async fn read_catalog(
        &self,
        _: Request<wire::ReadCatalogRequest>,
    ) -> Result<Response<Self::ReadCatalogStream>, Status> {
        Err(Status::not_found("payloads are not kept"))
    }

    type ReadHistoryStream = Self::ReadCatalogStream;

    async fn read_history(
        &self,
        _: Request<wire::ReadHistoryRequest>,
    ) -> Result<Response<Self::ReadHistoryStream>, Status> {
        let data = self.inner().state.history().encode().into();
        Ok(Response::new(Box::pin(tokio_stream::iter([Ok(wire::Chunk { data })]))))
    }

    async fn list_runs(
        &self,
        _: Request<wire::ListRunsRequest>,
    ) -> Result<Response<wire::ListRunsResponse>, Status> {
        Ok(Response::new(wire::ListRunsResponse::default()))
    }

    /// Handles the active coordinator's heartbeat, or its resignation if `leaves` is set.
    async fn attend(
        &self,
        request: Request<wire::AttendRequest>,
    ) -> Result<Response<wire::AttendResponse>, Status> {
        let wire::AttendRequest { epoch, leaves } = request.into_inner();
        let mut inner = self.inner();
        if leaves {
            inner.resigned_epochs.push(epoch);
        }
        let newest = inner.state.epoch().0;
        Ok(Response::new(wire::AttendResponse { newest }))
    }
}
