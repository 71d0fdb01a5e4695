//! The coordinator's gRPC client for the ledger, which the aggregators serve.

use std::convert::Infallible;

use bytes::Bytes;
use multibeam_durations::History;
use multibeam_model::command::{Command, Refusal, Reply};
use multibeam_model::record::{RECORD_FORMAT, RunRecord};
use multibeam_model::{Epoch, RunId, TargetId};
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use multibeam_proto::aggregator::v1::{
    AttendRequest, Chunk, ListRunsRequest, ProposeRequest, ProposeResponse, ReadCatalogRequest,
    ReadHistoryRequest, ReadRunRequest, RunRow,
};
use multibeam_proto::cancelled_runs::CancelledRuns;
use multibeam_proto::{LEDGER_OUTAGE_KEY, MAX_MESSAGE_BYTES};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::replicas::Replicas;
use multibeam_rt::trace::InjectTraceContext;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Code, Response, Status, Streaming};

use crate::clock::wall_time;

/// A client of the ledger. Writes wait for the end of an outage, unless their name starts with `try`. Reads fail in one.
#[derive(Clone, Debug)]
pub(crate) struct Ledger {
    pub(crate) aggregators: Replicas,
    /// False for a single-process run, which no other coordinator can take over.
    pub(crate) is_service: bool,
}

/// The name of the active coordinator, returned when a claim to the active role is refused.
pub(crate) struct ActiveCoordinatorName(pub(crate) String);

impl Ledger {
    pub(crate) fn new(channel: Endpoints) -> Self {
        Self { aggregators: Replicas::new("aggregator", channel), is_service: false }
    }

    /// A client for a long-running coordinator service.
    pub(crate) fn for_service(channel: Endpoints) -> Self {
        Self { is_service: true, ..Self::new(channel) }
    }

    /// Why the ledger cannot be used, as a message; `None` while it can.
    pub(crate) fn outage(&self) -> Option<String> {
        self.aggregators.outage().map(|outage| outage.message().to_owned())
    }

    /// Adds to an answer for a client which ledger this coordinator has, or that it cannot reach it.
    pub(crate) fn describe_in(&self, metadata: &mut MetadataMap) {
        if let Some(outage) =
            self.aggregators.outage().filter(|outage| outage.code() == Code::Unavailable)
        {
            metadata.insert_bin(
                LEDGER_OUTAGE_KEY,
                MetadataValue::from_bytes(outage.message().as_bytes()),
            );
        } else if let Some(position) = self.aggregators.confirmed_position() {
            position.write(metadata.as_mut());
        }
    }

    /// Keeps [`Ledger::outage`] current. An empty proposal asks whether the ledger would accept reports.
    pub(crate) async fn monitor(&self) -> Infallible {
        self.aggregators.monitor(|server| propose_to(server, &[])).await
    }

    /// Applies commands to the ledger, in order. The ledger detects duplicates, so retries are safe.
    ///
    /// # Errors
    /// If the aggregators will never accept them.
    pub(crate) async fn propose(&self, commands: &[Command]) -> Result<Vec<Reply>, Status> {
        self.propose_encoded(&encode(commands)).await
    }

    pub(crate) async fn propose_encoded(&self, encoded: &[Bytes]) -> Result<Vec<Reply>, Status> {
        self.aggregators.call(|server| propose_to(server, encoded)).await
    }

    /// Like [`Ledger::propose`], but fails in an outage. The commands may then still take effect.
    pub(crate) async fn try_propose(&self, commands: &[Command]) -> Result<Vec<Reply>, Status> {
        let encoded = encode(commands);
        self.aggregators.try_call(|server| propose_to(server, &encoded)).await
    }

    /// Asks to become the active coordinator. With `take_over`, the claim replaces even a live coordinator. The inner
    /// result holds the new epoch or, if another coordinator is active (`InOffice`), that coordinator's name.
    pub(crate) async fn claim_active_role(
        &self,
        coordinator: &str,
        take_over: bool,
    ) -> Result<Result<Epoch, ActiveCoordinatorName>, Status> {
        let claim =
            Command::Claim { coordinator: coordinator.to_owned(), at: wall_time(), take_over };
        match self.propose(&[claim]).await?.pop() {
            Some(Reply::Claimed(epoch)) => Ok(Ok(epoch)),
            Some(Reply::Refused(Refusal::InOffice { coordinator })) => {
                Ok(Err(ActiveCoordinatorName(coordinator)))
            }
            other => {
                Err(Status::internal(format!("the aggregator answers a claim with {other:?}")))
            }
        }
    }

    /// Sends a heartbeat (the `attend` RPC) for the coordinator of this epoch. Returns the newest epoch.
    pub(crate) async fn heartbeat(&self, epoch: Epoch) -> Result<Epoch, Status> {
        self.attend(AttendRequest { epoch: epoch.0, leaves: false }).await
    }

    /// Reports that the coordinator of this epoch is shutting down. After that it must not make decisions or grant
    /// leases, whether or not the call succeeds.
    pub(crate) async fn resign(&self, epoch: Epoch) -> Result<(), Status> {
        self.attend(AttendRequest { epoch: epoch.0, leaves: true }).await.map(drop)
    }

    async fn attend(&self, request: AttendRequest) -> Result<Epoch, Status> {
        let attend = |server| async move { client(server).attend(request).await };
        Ok(Epoch(self.aggregators.try_call(attend).await?.into_inner().newest))
    }

    /// Reads a run's record, which includes every write that the ledger acknowledged before this call.
    pub(crate) async fn read_run_record(&self, run: &RunId) -> Result<RunRecord, Status> {
        let request =
            &ReadRunRequest { run: run.0.clone(), stale: false, reads: RECORD_FORMAT.into() };
        let read = |server| async move { client(server).read_run(request.clone()).await };
        let bytes = self.aggregators.try_call(read).await?.into_inner().record;
        RunRecord::decode(&bytes).map_err(|error| Status::internal(error.to_string()))
    }

    /// Reads a target's catalog (its list of specs), still encoded.
    pub(crate) async fn catalog(&self, run: &RunId, target: TargetId) -> Result<Vec<u8>, Status> {
        let request = &ReadCatalogRequest { run: run.0.clone(), target: target.0 };
        let read = |server| async move {
            concatenate_chunks(client(server).read_catalog(request.clone()).await?).await
        };
        self.aggregators.try_call(read).await
    }

    /// How long specs took in earlier runs.
    pub(crate) async fn timing_history(&self) -> Result<History, Status> {
        let bytes = self.encoded_timing_history().await?;
        History::decode(&bytes).map_err(|error| Status::internal(error.to_string()))
    }

    /// How long specs took in earlier runs, still encoded.
    pub(crate) async fn encoded_timing_history(&self) -> Result<Vec<u8>, Status> {
        let request = ReadHistoryRequest { stale: false };
        let read = |server| async move {
            concatenate_chunks(client(server).read_history(request).await?).await
        };
        self.aggregators.try_call(read).await
    }

    pub(crate) async fn list_runs(&self) -> Result<(Vec<RunRow>, CancelledRuns), Status> {
        let request = ListRunsRequest { stale: false };
        let read = |server| async move { client(server).list_runs(request).await };
        let (metadata, list, _) = self.aggregators.try_call(read).await?.into_parts();
        Ok((list.runs, CancelledRuns::read(&metadata)))
    }
}

fn client(server: Endpoints) -> LedgerClient<InjectTraceContext<Endpoints>> {
    LedgerClient::new(InjectTraceContext::new(server))
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES)
}

fn encode(commands: &[Command]) -> Vec<Bytes> {
    commands.iter().map(|command| command.encode().into()).collect()
}

async fn propose_to(server: Endpoints, encoded: &[Bytes]) -> Result<Vec<Reply>, Status> {
    let response = client(server).propose(ProposeRequest { commands: encoded.to_vec() }).await?;
    let ProposeResponse { replies } = response.into_inner();
    let replies: Result<Vec<Reply>, _> = replies.iter().map(|bytes| Reply::decode(bytes)).collect();
    match replies {
        Ok(replies) if replies.len() == encoded.len() => Ok(replies),
        _ => Err(Status::internal("the aggregator's answer cannot be read")),
    }
}

/// Concatenates the chunks of a stream.
async fn concatenate_chunks(response: Response<Streaming<Chunk>>) -> Result<Vec<u8>, Status> {
    let mut chunks = response.into_inner();
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.message().await? {
        bytes.extend_from_slice(&chunk.data);
    }
    Ok(bytes)
}
