//! Uploads files to a target's results directory, through the coordinator.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use multibeam_files::files_below;
use multibeam_model::incident::OutputCut;
use multibeam_model::{RunId, TargetId};
use multibeam_proto::coordinator::v1::files_client::FilesClient;
use multibeam_proto::coordinator::v1::{PutFileRequest, TargetFile};
use multibeam_proto::{MAX_FILE_BYTES, MAX_MESSAGE_BYTES};
use multibeam_rt::backoff::{Backoff, Recover as _, Recovery};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::limits::UPLOAD_DEADLINE;
use tokio::io::AsyncReadExt as _;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Status};

/// How long an upload is retried while no coordinator answers. It is short, because a suite process's exit is reported
/// only after its uploads.
pub(super) const UPLOAD_RETRY_WINDOW: Duration = Duration::from_secs(15);

/// How long an upload of failure evidence is retried: long enough for a coordinator failover. These uploads do not
/// delay any spec.
pub(super) const EVIDENCE_RETRY_WINDOW: Duration = Duration::from_secs(60);

/// Uploads files. The coordinator accepts them only while their run is in progress.
#[derive(Clone, Debug)]
pub(super) struct FileUploader {
    client: FilesClient<Endpoints>,
}

/// Files that were not uploaded: their total size, and the first error.
pub(super) type OmittedFiles = OutputCut;

/// Merges two records of omitted files, because a run stores only one per process.
pub(super) fn merge_omitted_files(first: OmittedFiles, second: OmittedFiles) -> OmittedFiles {
    OmittedFiles {
        bytes: first.bytes + second.bytes,
        error: format!("{}; {}", first.error, second.error),
    }
}

impl FileUploader {
    pub(super) fn new(coordinator: Endpoints) -> Self {
        Self { client: FilesClient::new(coordinator).max_encoding_message_size(MAX_MESSAGE_BYTES) }
    }

    /// Uploads a file. `path` is relative to the target's directory, such as `evidence/events.json`.
    pub(super) async fn upload(
        &self,
        run: &RunId,
        target: TargetId,
        path: &str,
        data: Bytes,
        retry_for: Duration,
    ) -> Result<(), Status> {
        let file = Some(TargetFile { path: path.to_owned(), data });
        let request = PutFileRequest { run: run.0.clone(), target: target.0, file };
        let started_at = Instant::now();
        let mut failures = 0;
        let mut client = self.client.clone();
        loop {
            let result = timeout(UPLOAD_DEADLINE, client.put(request.clone())).await;
            match result.unwrap_or_else(|_| Err(Status::deadline_exceeded("it took too long"))) {
                Err(status)
                    if status.recovery() == Recovery::Retry && started_at.elapsed() < retry_for => {
                }
                result => return result.map(drop),
            }
            sleep(Backoff::SERVICE.delay(failures)).await;
            failures += 1;
        }
    }

    /// Uploads the regular files below `source` to a subdirectory of the target's directory.
    pub(super) async fn upload_directory(
        &self,
        run: &RunId,
        target: TargetId,
        source: &Path,
        subdirectory: &str,
    ) -> Result<(), OmittedFiles> {
        let mut omitted: Option<OmittedFiles> = None;
        let mut has_given_up = false;
        for name in files_below(source) {
            let file = source.join(&name);
            let path = format!("{subdirectory}/{}", name.display());
            let upload = async {
                if has_given_up {
                    return Err(Status::unavailable(""));
                }
                self.upload(run, target, &path, read_bounded(&file).await?, UPLOAD_RETRY_WINDOW)
                    .await
            };
            let Err(status) = upload.await else { continue };
            // These two codes concern one file only. Any other error would recur for each remaining file.
            has_given_up =
                !matches!(status.code(), Code::InvalidArgument | Code::FailedPrecondition);
            let reason = status.message();
            let error =
                format!("files stay on the worker, first of all {}: {reason}", file.display());
            omitted.get_or_insert(OmittedFiles { bytes: 0, error }).bytes +=
                std::fs::metadata(&file).map_or(0, |meta| meta.len());
        }
        omitted.map_or(Ok(()), Err)
    }
}

async fn read_bounded(file: &Path) -> Result<Bytes, Status> {
    let mut bytes = Vec::new();
    let read = async {
        let file = tokio::fs::File::open(file).await?;
        file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes).await
    };
    if read.await.map_err(|error| Status::invalid_argument(error.to_string()))? > MAX_FILE_BYTES {
        let message = format!("it is larger than {} MiB", MAX_FILE_BYTES >> 20);
        return Err(Status::invalid_argument(message));
    }
    Ok(bytes.into())
}
