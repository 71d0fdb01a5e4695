//! Uploads spec reports to the ledger, the run's durable record, and retries until the aggregator service has stored
//! them. Also checks whether it would store them.

use std::cell::Cell;
use std::convert::Infallible;

use bytes::Bytes;
use multibeam_model::RunId;
use multibeam_model::command::{
    Change, Command, PART_BYTES, PayloadPart, Refusal, Reply, ReportId,
};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::aggregator::v1::ReportRequest;
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::replicas::Replicas;
use multibeam_rt::trace::InjectTraceContext;
use multibeam_text::{Hinted, with_hint};
use tonic::Status;
use zstd::bulk::Compressor;

use crate::blocking;
use crate::driver::LedgerUpload;
use crate::metrics::WorkerMetrics;

/// The zstd level: fast, and good enough for reports, which are text.
const COMPRESSION_LEVEL: i32 = 1;

thread_local! {
    /// Reused, because creating a compressor takes longer than compressing a small report.
    static COMPRESSOR: Cell<Option<Compressor<'static>>> = const { Cell::new(None) };
}

/// Sends one run's reports and `BeforeSuite` results to the ledger.
#[derive(Clone, Debug)]
pub(super) struct LedgerUploader {
    aggregators: Replicas,
    run: RunId,
    metrics: WorkerMetrics,
}

/// Why a report or a `BeforeSuite` result can never be stored.
#[derive(Debug, thiserror::Error, Hinted)]
pub(super) enum LedgerUploadError {
    /// The aggregators refuse the request.
    #[message("the aggregator refuses reports of this worker: {_0}")]
    Refused(String),
    /// The aggregator's answer cannot be read.
    #[message("the aggregator's answer cannot be read")]
    #[hint("run the same version of multibeam everywhere")]
    UnreadableReply,
    /// The report cannot be compressed.
    #[message("cannot compress a report: {_0}")]
    Compress(#[from] std::io::Error),
}

impl LedgerUploader {
    pub(super) fn new(aggregators: Replicas, run: RunId, metrics: WorkerMetrics) -> Self {
        Self { aggregators, run, metrics }
    }

    /// Uploads a report, or a `BeforeSuite` result (which the ledger calls a fact). Retries until the upload is durable
    /// or permanently refused. The ledger ignores duplicates.
    pub(super) async fn upload(
        &self,
        upload: LedgerUpload,
        session: multibeam_model::SessionId,
    ) -> Result<Reply, LedgerUploadError> {
        let pending = self.metrics.track_report();
        let change = match upload {
            LedgerUpload::Report(mut report) => {
                let parent = ReportId::Report { attempt: report.attempt, ordinal: report.ordinal };
                let payload = compress(report.payload)?;
                report.payload = self.upload_parts(parent, payload).await?;
                Change::Report(report)
            }
            LedgerUpload::SuiteNode(mut node) => {
                let parent = ReportId::SuiteNode { process: node.process, ordinal: node.ordinal };
                let payload = compress(node.payload)?;
                node.payload = self.upload_parts(parent, payload).await?;
                Change::SuiteNode(node)
            }
            LedgerUpload::Fact(fact) => Change::Fact { session, fact },
        };
        let reply = self.propose(change).await?;
        pending.mark_stored();
        Ok(reply)
    }

    /// Splits a large payload into parts, and uploads all but the last. Returns the last part, which the caller sends
    /// inside the report.
    async fn upload_parts(
        &self,
        parent: ReportId,
        mut payload: Vec<u8>,
    ) -> Result<Vec<u8>, LedgerUploadError> {
        for number in 0.. {
            if payload.len() <= PART_BYTES {
                break;
            }
            let rest = payload.split_off(PART_BYTES);
            // The reply can be ignored: if a part is refused, the report that follows is refused too.
            self.propose(Change::Part(PayloadPart { of: parent, number, payload })).await?;
            payload = rest;
        }
        Ok(payload)
    }

    /// Asks the ledger to store one change, and retries after transient errors.
    async fn propose(&self, change: Change) -> Result<Reply, LedgerUploadError> {
        let command = Command::Run { run: self.run.clone(), change };
        let bytes = Bytes::from(command.encode());
        let store = |server| async {
            let replies = report(server, vec![bytes.clone()]).await?;
            match replies.first().and_then(|bytes| Reply::decode(bytes).ok()) {
                // The coordinator's ledger has every run that is under way.
                Some(Reply::Refused(Refusal::NoSuchRun)) => Err(Status::unavailable(with_hint(
                    format!("it has no run {}", self.run),
                    "give the worker the aggregators of its coordinator",
                ))),
                reply => Ok(reply),
            }
        };
        match self.aggregators.upload(bytes.len(), store).await {
            Ok(reply) => reply.ok_or(LedgerUploadError::UnreadableReply),
            Err(status) => Err(LedgerUploadError::Refused(status.message().to_owned())),
        }
    }
}

/// Keeps the outage of `aggregators` current. An empty request asks whether the ledger would accept reports.
pub async fn monitor_ledger(aggregators: &Replicas) -> Infallible {
    aggregators.monitor(|server| report(server, Vec::new())).await
}

/// Sends encoded commands to one aggregator, and returns the encoded replies.
async fn report(server: Endpoints, commands: Vec<Bytes>) -> Result<Vec<Bytes>, Status> {
    let mut client = LedgerClient::new(InjectTraceContext::new(server))
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    Ok(client.report(ReportRequest { commands }).await?.into_inner().replies)
}

fn compress(payload: Vec<u8>) -> std::io::Result<Vec<u8>> {
    blocking::compute(payload.len(), || {
        let mut compressor =
            COMPRESSOR.take().map_or_else(|| Compressor::new(COMPRESSION_LEVEL), Ok)?;
        let compressed = compressor.compress(&payload)?;
        COMPRESSOR.set(Some(compressor));
        Ok(compressed)
    })
}
