//! Writes a run's attachments, such as failure evidence and its timeline, to the ledger, and reads them back.
//!
//! The ledger is served by aggregators. Aggregators of earlier releases do not support attachments, so until all are
//! upgraded, evidence and timelines stay on the coordinator that received them.

use std::time::Duration;

use multibeam_model::attachment::{
    ATTACHMENTS_FILE_NAME, Attachment, AttachmentKey, MAX_PAYLOAD_BYTES, RUN_ATTACHMENT_QUOTA,
};
use multibeam_model::command::{Refusal, Reply};
use multibeam_model::tested_clusters::TestedClusters;
use multibeam_model::timeline::Timeline;
use multibeam_model::{RunId, TargetId};
use multibeam_proto::MAX_FILE_BYTES;
use multibeam_proto::aggregator::v1::FetchRequest;
use multibeam_rt::endpoints::Endpoints;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tonic::{Code, Status};

use crate::ledger::Ledger;
use crate::proxy::results_client;

/// Timeout for writing an attachment. It is longer than a leader election.
const LEDGER_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum size of an uncompressed attachment: a file plus its path.
const MAX_CONTENT_BYTES: usize = MAX_FILE_BYTES + (4 << 10);

/// An attachment that is waiting to be compressed and stored.
#[derive(Debug)]
pub(crate) struct UncompressedAttachment {
    /// Identifies the attachment within its run.
    pub(crate) subject: AttachmentKey,
    pub(crate) version: u64,
    pub(crate) bytes: Vec<u8>,
}

/// The result of trying to store an attachment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AttachOutcome {
    Stored,
    NoSpace,
    /// The aggregators are too old, or did not answer in time.
    NotStored,
}

impl Ledger {
    /// Stores an attachment, but gives up after `LEDGER_TIMEOUT`.
    pub(crate) async fn attach_with_timeout(
        &self,
        run: &RunId,
        content: UncompressedAttachment,
    ) -> AttachOutcome {
        timeout(LEDGER_TIMEOUT, self.attach(run, content)).await.unwrap_or(AttachOutcome::NotStored)
    }

    /// Stores an attachment, waiting until an aggregator answers. If no other coordinator could take over the run, only
    /// the identities of its clusters are stored: everything else is in the run's directory.
    pub(crate) async fn attach(
        &self,
        run: &RunId,
        content: UncompressedAttachment,
    ) -> AttachOutcome {
        if !self.is_service && content.subject != TestedClusters::KEY {
            return AttachOutcome::NotStored;
        }
        let UncompressedAttachment { subject, version, bytes } = content;
        let Ok(Ok(payload)) = spawn_blocking(move || zstd::bulk::compress(&bytes, 3)).await else {
            return AttachOutcome::NotStored;
        };
        if payload.len() > MAX_PAYLOAD_BYTES {
            return AttachOutcome::NoSpace;
        }
        let entry = Attachment { run: run.clone(), key: subject, version, payload }.encode();
        let replies = self.propose_encoded(&[entry.into()]).await;
        match replies.as_deref() {
            Ok([Reply::Done | Reply::Duplicate]) => AttachOutcome::Stored,
            Ok([Reply::Refused(Refusal::Conflict)]) => AttachOutcome::NoSpace,
            _ => {
                tracing::info!(%run, ?subject, ?replies, "the ledger did not take an attachment");
                AttachOutcome::NotStored
            }
        }
    }

    /// The attachments of a target or of the whole run, the oldest first.
    pub(crate) async fn attachments(
        &self,
        run: &RunId,
        target: Option<TargetId>,
    ) -> Result<Vec<Attachment>, Status> {
        if self.is_service { self.read_attachments(run, target).await } else { Ok(Vec::new()) }
    }

    /// The identities that the run's clusters have had.
    pub(crate) async fn tested_clusters(&self, run: &RunId) -> Result<TestedClusters, Status> {
        let attachments = self.read_attachments(run, TestedClusters::KEY.target()).await?;
        match attachments.iter().find(|attachment| attachment.key == TestedClusters::KEY) {
            Some(stored) => TestedClusters::decode(&decompress_attachment(stored)?)
                .map_err(attachment_read_error),
            None => Ok(TestedClusters::default()),
        }
    }

    async fn read_attachments(
        &self,
        run: &RunId,
        target: Option<TargetId>,
    ) -> Result<Vec<Attachment>, Status> {
        let target = target.map(|target| target.0);
        let request =
            FetchRequest { run: run.0.clone(), target, file: ATTACHMENTS_FILE_NAME.to_owned() };
        let fetch = |server| fetch_attachments(server, request.clone());
        let bytes = match self.aggregators.try_call(fetch).await {
            Err(status) if matches!(status.code(), Code::InvalidArgument | Code::NotFound) => {
                Vec::new()
            }
            fetched => fetched?,
        };
        let mut attachments = Vec::new();
        let mut undecoded = &bytes[..];
        while !undecoded.is_empty() {
            let (attachment, remainder) =
                Attachment::decode(undecoded).map_err(attachment_read_error)?;
            attachments.push(attachment);
            undecoded = remainder;
        }
        Ok(attachments)
    }

    /// Merges the timeline parts that the run's coordinators have stored.
    pub(crate) async fn timeline(&self, run: &RunId) -> Result<Timeline, Status> {
        let mut timeline = Timeline::default();
        for attachment in self.attachments(run, None).await? {
            timeline.add(parse_json_attachment(&attachment)?);
        }
        Ok(timeline)
    }
}

async fn fetch_attachments(server: Endpoints, request: FetchRequest) -> Result<Vec<u8>, Status> {
    let mut chunks = results_client(&server).fetch(request).await?.into_inner();
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.message().await? {
        bytes.extend_from_slice(&chunk.data);
        // The limit is twice the quota, to leave room for the attachments' headers.
        if bytes.len() > 2 * RUN_ATTACHMENT_QUOTA {
            return Err(attachment_read_error("there are too many"));
        }
    }
    Ok(bytes)
}

/// Decompresses an attachment's payload.
pub(crate) fn decompress_attachment(attachment: &Attachment) -> Result<Vec<u8>, Status> {
    multibeam_rt::packed::decompress_bounded(&attachment.payload, MAX_CONTENT_BYTES)
        .map_err(attachment_read_error)
}

/// Decompresses an attachment's payload and parses it as JSON.
pub(crate) fn parse_json_attachment<T: serde::de::DeserializeOwned>(
    attachment: &Attachment,
) -> Result<T, Status> {
    serde_json::from_slice(&decompress_attachment(attachment)?).map_err(attachment_read_error)
}

pub(crate) fn attachment_read_error(reason: impl std::fmt::Display) -> Status {
    Status::internal(format!("the attachments of the run cannot be read: {reason}"))
}
