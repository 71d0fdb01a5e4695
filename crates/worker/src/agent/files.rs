//! Sends files to the results of a target, through the coordinator.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use multibeam_model::incident::OutputCut;
use multibeam_model::{RunId, TargetId};
use multibeam_proto::coordinator::v1::files_client::FilesClient;
use multibeam_proto::coordinator::v1::{PutFileRequest, TargetFile};
use multibeam_proto::{MAX_FILE_BYTES, MAX_MESSAGE_BYTES};
use multibeam_rt::backoff::{Backoff, Recover as _, Recovery, random};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::limits::UPLOAD_DEADLINE;
use multibeam_rt::walk::files_below;
use tokio::io::AsyncReadExt as _;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Status};

/// For how long a file is sent again while no coordinator answers. The end of its process waits meanwhile.
pub(super) const UPLOAD_TIMEOUT: Duration = Duration::from_secs(15);

/// The same for evidence, which has to last through a takeover. No spec waits for it.
pub(super) const EVIDENCE_TIMEOUT: Duration = Duration::from_secs(60);

/// Sends files. They are taken only while their run is in progress.
#[derive(Clone, Debug)]
pub(super) struct Uploader {
    client: FilesClient<Endpoints>,
}

/// Files that were not sent: their size, and why the first one was not.
pub(super) type LeftOut = OutputCut;

/// Two such losses as one, because a run keeps only one for each process.
pub(super) fn both(one: LeftOut, other: LeftOut) -> LeftOut {
    LeftOut { bytes: one.bytes + other.bytes, error: format!("{}; {}", one.error, other.error) }
}

impl Uploader {
    pub(super) fn new(coordinator: Endpoints) -> Self {
        Self { client: FilesClient::new(coordinator).max_encoding_message_size(MAX_MESSAGE_BYTES) }
    }

    /// Sends a file. Its path is that in the directory of the target, such as `evidence/events.json`.
    pub(super) async fn send(
        &self,
        run: &RunId,
        target: TargetId,
        path: &str,
        data: Bytes,
        limit: Duration,
    ) -> Result<(), Status> {
        let file = Some(TargetFile { path: path.to_owned(), data });
        let request = PutFileRequest { run: run.0.clone(), target: target.0, file };
        let (begun, mut failures, mut client) = (Instant::now(), 0, self.client.clone());
        loop {
            let sent = timeout(UPLOAD_DEADLINE, client.put(request.clone())).await;
            match sent.unwrap_or_else(|_| Err(Status::deadline_exceeded("it took too long"))) {
                Err(status) if status.recovery() == Recovery::Retry && begun.elapsed() < limit => {}
                sent => return sent.map(drop),
            }
            sleep(Backoff::SERVICE.delay(failures, random())).await;
            failures += 1;
        }
    }

    /// Sends the regular files below `from` to a folder of the target.
    pub(super) async fn send_folder(
        &self,
        run: &RunId,
        target: TargetId,
        from: &Path,
        folder: &str,
    ) -> Result<(), LeftOut> {
        let (mut left, mut is_given_up) = (None::<LeftOut>, false);
        for name in files_below(from) {
            let (file, path) = (from.join(&name), format!("{folder}/{}", name.display()));
            let sent = async {
                if is_given_up {
                    return Err(Status::unavailable(""));
                }
                self.send(run, target, &path, read(&file).await?, UPLOAD_TIMEOUT).await
            };
            let Err(status) = sent.await else { continue };
            // Other failures would be the same for each file.
            is_given_up =
                !matches!(status.code(), Code::InvalidArgument | Code::FailedPrecondition);
            let why = match status.code() {
                Code::Unimplemented => "the coordinator is too old to take files",
                _ => status.message(),
            };
            let error = format!("files stay on the worker, first of all {}: {why}", file.display());
            left.get_or_insert(LeftOut { bytes: 0, error }).bytes +=
                std::fs::metadata(&file).map_or(0, |meta| meta.len());
        }
        left.map_or(Ok(()), Err)
    }
}

async fn read(file: &Path) -> Result<Bytes, Status> {
    let mut bytes = Vec::new();
    let read = async {
        let file = tokio::fs::File::open(file).await?;
        file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes).await
    };
    if read.await.map_err(|error| Status::invalid_argument(error.to_string()))? > MAX_FILE_BYTES {
        let why = format!("it is larger than {} MiB", MAX_FILE_BYTES >> 20);
        return Err(Status::invalid_argument(why));
    }
    Ok(bytes.into())
}
