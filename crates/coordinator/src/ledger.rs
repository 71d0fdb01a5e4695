//! The coordinator's gRPC client for the ledger, which the aggregators serve.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use multibeam_history::History;
use multibeam_model::command::{Command, Refusal, Reply};
use multibeam_model::record::{RECORD_FORMAT, RunRecord};
use multibeam_model::{Epoch, RunId, TargetId};
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::aggregator::v1::{
    AttendRequest, Chunk, ListRunsRequest, ProposeRequest, ReadCatalogRequest, ReadHistoryRequest,
    ReadRunRequest, RunRow,
};
use multibeam_rt::backoff::{Backoff, random, retry, root_cause_message};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::trace::InjectTraceContext;
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::{Code, Status, Streaming};

use crate::clock::wall_time;

/// How long calls must fail before the aggregators count as unreachable. It is longer than a leader election.
const OUTAGE_THRESHOLD: Duration = Duration::from_secs(5);

/// A client of the ledger. Writes are retried until an aggregator answers; reads are not.
#[derive(Clone, Debug)]
pub(crate) struct Ledger {
    client: LedgerClient<InjectTraceContext<Endpoints>>,
    failure_streak: Arc<watch::Sender<FailureStreak>>,
    pub(crate) results_client: ResultsClient<Endpoints>,
    /// False for a single-process run, whose files go straight into its results directory.
    pub(crate) stores_attachments: bool,
}

/// A period in which no call was answered.
#[derive(Clone, Debug, Default)]
struct FailureStreak {
    since: Option<Instant>,
    reason: String,
    /// Whether the streak has lasted for [`OUTAGE_THRESHOLD`].
    is_outage: bool,
}

/// The name of the active coordinator, returned when a claim to the active role is refused.
pub(crate) struct ActiveCoordinatorName(pub(crate) String);

impl FailureStreak {
    fn message(&self) -> Option<String> {
        self.is_outage.then(|| format!("no aggregator answers: {}", self.reason))
    }
}

impl Ledger {
    pub(crate) fn new(channel: Endpoints) -> Self {
        let limit = multibeam_proto::MAX_MESSAGE_BYTES;
        let results = ResultsClient::new(channel.clone()).max_decoding_message_size(limit);
        let client = LedgerClient::new(InjectTraceContext::new(channel))
            .max_decoding_message_size(limit)
            .max_encoding_message_size(limit);
        Self {
            client,
            failure_streak: Arc::default(),
            results_client: results,
            stores_attachments: false,
        }
    }

    /// A client for a long-running coordinator service, which also stores attachments.
    pub(crate) fn for_service(channel: Endpoints) -> Self {
        Self { stores_attachments: true, ..Self::new(channel) }
    }

    /// Why the aggregators cannot be reached, as a message; `None` while they answer.
    pub(crate) fn outage(&self) -> Option<String> {
        self.failure_streak.borrow().message()
    }

    /// Waits until [`Ledger::outage`] differs from `previous`.
    pub(crate) async fn outage_changed(&self, previous: Option<&str>) -> Option<String> {
        let mut streak = self.failure_streak.subscribe();
        let changed = streak.wait_for(|streak| streak.message().as_deref() != previous).await;
        changed.ok().and_then(|streak| streak.message())
    }

    /// Keeps track of whether calls are answered.
    fn track_availability<T>(&self, answer: Result<T, Status>) -> Result<T, Status> {
        let unanswered = answer.as_ref().err().filter(|status| status.code() == Code::Unavailable);
        let reason = unanswered.map(root_cause_message);
        self.failure_streak.send_if_modified(|streak| {
            let before = streak.message();
            *streak = match reason {
                Some(reason) => {
                    let since = streak.since.unwrap_or_else(Instant::now);
                    let is_outage = since.elapsed() >= OUTAGE_THRESHOLD;
                    FailureStreak { since: Some(since), reason, is_outage }
                }
                None => FailureStreak::default(),
            };
            streak.message() != before
        });
        answer
    }

    /// Tracks availability for a call that is not retried, and adds the root cause to a connection error.
    fn track_and_explain<T>(&self, answer: Result<T, Status>) -> Result<T, Status> {
        self.track_availability(answer).map_err(|status| match status.code() {
            Code::Unavailable if status.source().is_some() => Status::unavailable(format!(
                "no aggregator answers: {}",
                root_cause_message(&status)
            )),
            _ => status,
        })
    }

    /// Applies commands to the ledger, in order. The ledger detects duplicates, so retries are safe.
    ///
    /// # Errors
    /// If the aggregator will never accept them.
    pub(crate) async fn propose(&self, commands: &[Command]) -> Result<Vec<Reply>, Status> {
        self.propose_encoded(commands.iter().map(|command| command.encode().into()).collect()).await
    }

    pub(crate) async fn propose_encoded(&self, encoded: Vec<Bytes>) -> Result<Vec<Reply>, Status> {
        let replies = retry(Backoff::SERVICE, random, || {
            let mut client = self.client.clone();
            let request = ProposeRequest { commands: encoded.clone() };
            async move { self.track_availability(client.propose(request).await) }
        });
        let replies = replies.await?.into_inner().replies;
        let replies: Result<Vec<Reply>, _> =
            replies.iter().map(|bytes| Reply::decode(bytes)).collect();
        match replies {
            Ok(replies) if replies.len() == encoded.len() => Ok(replies),
            _ => Err(Status::internal("the aggregator's answer cannot be read")),
        }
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
        let request = AttendRequest { epoch: epoch.0, leaves: false };
        let response = self.track_availability(self.client.clone().attend(request).await)?;
        Ok(Epoch(response.into_inner().newest))
    }

    /// Reports that the coordinator of this epoch is shutting down. After that it must not make decisions or grant
    /// leases, whether or not the call succeeds.
    pub(crate) async fn resign(&self, epoch: Epoch) -> Result<(), Status> {
        let request = AttendRequest { epoch: epoch.0, leaves: true };
        self.client.clone().attend(request).await.map(drop)
    }

    /// Reads a run's record, which includes every write that the ledger acknowledged before this call.
    pub(crate) async fn read_run_record(&self, run: &RunId) -> Result<RunRecord, Status> {
        let request =
            ReadRunRequest { run: run.0.clone(), stale: false, reads: RECORD_FORMAT.into() };
        let answer = self.track_and_explain(self.client.clone().read_run(request).await)?;
        let bytes = answer.into_inner().record;
        RunRecord::decode(&bytes).map_err(|error| Status::internal(error.to_string()))
    }

    /// Reads a target's catalog (its list of specs), still encoded.
    pub(crate) async fn catalog(&self, run: &RunId, target: TargetId) -> Result<Vec<u8>, Status> {
        let request = ReadCatalogRequest { run: run.0.clone(), target: target.0 };
        concatenate_chunks(
            self.track_and_explain(self.client.clone().read_catalog(request).await)?.into_inner(),
        )
        .await
    }

    /// How long specs took in earlier runs.
    pub(crate) async fn timing_history(&self) -> Result<History, Status> {
        let bytes = self.encoded_timing_history().await?;
        History::decode(&bytes).map_err(|error| Status::internal(error.to_string()))
    }

    /// How long specs took in earlier runs, still encoded.
    pub(crate) async fn encoded_timing_history(&self) -> Result<Vec<u8>, Status> {
        let request = ReadHistoryRequest { stale: false };
        concatenate_chunks(
            self.track_and_explain(self.client.clone().read_history(request).await)?.into_inner(),
        )
        .await
    }

    pub(crate) async fn list_runs(&self) -> Result<Vec<RunRow>, Status> {
        let answer = self.client.clone().list_runs(ListRunsRequest { stale: false }).await;
        Ok(self.track_and_explain(answer)?.into_inner().runs)
    }
}

/// Concatenates the chunks of a stream.
async fn concatenate_chunks(mut chunks: Streaming<Chunk>) -> Result<Vec<u8>, Status> {
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.message().await? {
        bytes.extend_from_slice(&chunk.data);
    }
    Ok(bytes)
}
