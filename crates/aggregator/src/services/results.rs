//! Serves result files and live logs over gRPC. A blocking thread renders them, and waits for slow readers.

use std::io::{self, BufWriter, Write};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use multibeam_model::{RunId, TargetId};
use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::results_server::Results;
use multibeam_rt::background::spawn_for_reader;
use multibeam_rt::tasks::TaskGroup;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::{MAX_BUFFERED_CHUNKS, chunk, file_error_to_status, ledger_error_to_status};
use crate::error::LedgerError;
use crate::handle::LedgerHandle;
use crate::render::{LogFollower, render};

/// The approximate size limit of one message of a followed log.
const MAX_LOG_MESSAGE_BYTES: usize = 256 << 10;

/// After this time without a change, a followed log checks that this member still learns of changes.
const CURRENCY_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The gRPC service for result files and live logs.
#[derive(Clone, Debug)]
pub struct ResultsService {
    ledger: LedgerHandle,
    /// Tasks that feed followers of a log; they end with the service.
    followers: Arc<TaskGroup>,
}

impl ResultsService {
    /// Serves the files of this ledger.
    pub fn new(ledger: LedgerHandle) -> Self {
        Self { ledger, followers: Arc::new(TaskGroup::new()) }
    }
}

#[tonic::async_trait]
impl Results for ResultsService {
    type FetchStream = ReceiverStream<Result<wire::Chunk, Status>>;

    async fn fetch(
        &self,
        request: Request<wire::FetchRequest>,
    ) -> Result<Response<Self::FetchStream>, Status> {
        let wire::FetchRequest { run, target, file } = request.into_inner();
        self.ledger.wait_until_current().await.map_err(|error| ledger_error_to_status(&error))?;
        let (chunks, stream) = mpsc::channel(MAX_BUFFERED_CHUNKS);
        let ledger = self.ledger.clone();
        // Not joined: the task ends once the file is sent or the client disconnects.
        spawn_for_reader(move || {
            let out = ChunkWriter { chunks: chunks.clone() };
            let mut out = BufWriter::with_capacity(multibeam_proto::CHUNK_BYTES, out);
            let rendered = render(&ledger, &RunId(run), target.map(TargetId), &file, &mut out);
            let result = match rendered {
                Ok(()) => out.flush().map_err(|_| Status::cancelled("the client has disconnected")),
                Err(error) => {
                    // Discard the buffered output, so that dropping the writer does not send more of an incomplete
                    // file.
                    drop(out.into_parts());
                    Err(file_error_to_status(&error))
                }
            };
            if let Err(status) = result {
                let _ = chunks.blocking_send(Err(status));
            }
        })
        .await;
        Ok(Response::new(ReceiverStream::new(stream)))
    }

    type FollowStream = ReceiverStream<Result<wire::FollowResponse, Status>>;

    async fn follow(
        &self,
        request: Request<wire::FollowRequest>,
    ) -> Result<Response<Self::FollowStream>, Status> {
        let wire::FollowRequest { run, target, spec, until_now } = request.into_inner();
        self.ledger.wait_until_current().await.map_err(|error| ledger_error_to_status(&error))?;
        let follower = LogFollower::new(&self.ledger, &RunId(run), target.map(TargetId), spec);
        let follower = follower.map_err(|error| file_error_to_status(&error))?;
        let (lines, stream) = mpsc::channel(MAX_BUFFERED_CHUNKS);
        // The task ends when the log is complete, the ledger stops, or the client disconnects.
        self.followers
            .spawner()
            .spawn("follower", follow(self.ledger.clone(), follower, until_now, lines));
        Ok(Response::new(ReceiverStream::new(stream)))
    }
}

type LineSender = mpsc::Sender<Result<wire::FollowResponse, Status>>;

/// Streams a run's log as the ledger changes. With `until_now`, sends only the lines that exist so far.
async fn follow(ledger: LedgerHandle, mut follower: LogFollower, until_now: bool, out: LineSender) {
    let mut applied = ledger.watch_applied_index();
    loop {
        // Clear the change flag before reading, so that a change during the read triggers another iteration.
        applied.mark_unchanged();
        let send = out.clone();
        let step = spawn_for_reader(move || {
            let ended = follower.advance(|lines| {
                split_into_messages(lines)
                    .into_iter()
                    .all(|lines| send.blocking_send(Ok(wire::FollowResponse { lines })).is_ok())
            });
            (follower, ended)
        });
        let Ok((returned, ended)) = step.await.await else { return };
        follower = returned;
        match ended {
            Ok(ended) if ended || until_now => return,
            Ok(_) => {}
            Err(error) => {
                let _ = out.send(Err(file_error_to_status(&error))).await;
                return;
            }
        }
        let changed = tokio::select! {
            changed = wait_for_change(&ledger, &mut applied) => changed,
            () = out.closed() => return,
        };
        if let Err(error) = changed {
            let _ = out.send(Err(ledger_error_to_status(&error))).await;
            return;
        }
    }
}

/// Waits until this member has applied another entry. Fails if the member is cut off from its group, so that the reader
/// continues at another one.
async fn wait_for_change(
    ledger: &LedgerHandle,
    applied: &mut watch::Receiver<u64>,
) -> Result<(), LedgerError> {
    loop {
        match tokio::time::timeout(CURRENCY_CHECK_INTERVAL, applied.changed()).await {
            Ok(changed) => return changed.map_err(|_| LedgerError::Stopped),
            Err(_) => ledger.wait_until_current().await?,
        }
    }
}

/// Splits lines into messages of a limited size.
fn split_into_messages(lines: Vec<String>) -> Vec<Vec<String>> {
    let mut parts = vec![Vec::new()];
    let mut bytes = 0;
    for line in lines {
        if bytes > MAX_LOG_MESSAGE_BYTES {
            bytes = 0;
            parts.push(Vec::new());
        }
        bytes += line.len();
        if let Some(part) = parts.last_mut() {
            part.push(line);
        }
    }
    parts
}

/// A writer that streams its bytes to a client, and blocks while the client is behind.
struct ChunkWriter {
    chunks: mpsc::Sender<Result<wire::Chunk, Status>>,
}

impl Write for ChunkWriter {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let part = &data[..data.len().min(multibeam_proto::CHUNK_BYTES)];
        let sent = self.chunks.blocking_send(Ok(chunk(Bytes::copy_from_slice(part))));
        sent.map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe))?;
        Ok(part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
