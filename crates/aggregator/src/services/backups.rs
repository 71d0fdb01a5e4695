//! Backs up a running ledger, and replaces one that has no runs with a backup.

use std::io::{self, BufWriter, Read, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use multibeam_model::{Epoch, Timestamp};
use multibeam_proto::CHUNK_BYTES;
use multibeam_proto::backups::backups_server::{Backups, BackupsServer};
use multibeam_proto::backups::restore_request::Step;
use multibeam_proto::backups::{
    DescribeRequest, Description, RestoreRequest, SaveRequest, SaveResponse,
};
use multibeam_rt::tasks::Spawner;
use multibeam_text::{format_error_chain, with_hint};
use tokio::runtime::Handle;
use tokio::sync::{Mutex, mpsc};
use tokio::task::spawn_blocking;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::{MAX_BUFFERED_CHUNKS, ledger_error_to_status};
use crate::handle::LedgerHandle;
use crate::store::{Identity, PeerIdentities, Replacement, StoreError};

/// How long a restore waits for the next part of the backup, and for the decision once the ledger has stopped.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(60);

/// Serves backups and restores to operators.
#[derive(Clone, Debug)]
pub struct BackupService {
    ledger: LedgerHandle,
    dir: PathBuf,
    identity: Identity,
    identities: Arc<PeerIdentities>,
    spawner: Spawner,
    /// Held during a restore.
    restoring: Arc<Mutex<()>>,
}

impl BackupService {
    /// The service for the ledger in `dir`. A restore stops that ledger, and the caller has to open it again after
    /// [`Self::restore_ended`].
    pub fn new(
        ledger: LedgerHandle,
        dir: PathBuf,
        identity: Identity,
        identities: Arc<PeerIdentities>,
        spawner: Spawner,
    ) -> Self {
        Self { ledger, dir, identity, identities, spawner, restoring: Arc::default() }
    }

    /// The service, ready to be added to a server.
    pub fn server(&self) -> BackupsServer<Self> {
        BackupsServer::new(self.clone())
    }

    /// Waits until no restore is in progress.
    pub async fn restore_ended(&self) {
        drop(self.restoring.lock().await);
    }

    async fn wait_until_current(&self) -> Result<(), Status> {
        self.ledger.wait_until_current().await.map_err(|error| ledger_error_to_status(&error))
    }

    fn description(&self) -> Description {
        self.ledger.read(|ledger| Description {
            node: self.identity.node.0,
            members: ledger
                .members()
                .iter()
                .map(|(id, member)| (id.0, member.address.clone()))
                .collect(),
            coordinator: ledger.claim().map(|claim| claim.coordinator.clone()),
            epoch: ledger.epoch().0,
            runs: ledger.runs().len() as u64,
            unfinished: ledger.unfinished_runs().map(ToString::to_string).collect(),
        })
    }

    /// The description of a ledger that a restore may replace.
    fn require_no_runs(&self) -> Result<Description, Status> {
        let description = self.description();
        if description.runs > 0 {
            return Err(Status::failed_precondition(with_hint(
                "this ledger has runs, which a restore would lose",
                "restore into aggregators with empty volumes or directories",
            )));
        }
        Ok(description)
    }

    /// Takes this member through the steps of a restore, and answers each.
    async fn follow_restore(
        self,
        mut steps: Streaming<RestoreRequest>,
        answers: &mpsc::Sender<Result<Description, Status>>,
    ) -> Result<(), Status> {
        let _restoring = self.restoring.try_lock().map_err(|_| {
            Status::aborted(with_hint(
                "another restore is in progress",
                "wait for its end, and name each member only once",
            ))
        })?;
        // If the client has vanished, reading its next step fails.
        let answer = async |description| drop(answers.send(Ok(description)).await);
        self.wait_until_current().await?;
        let members = self.ledger.read(|ledger| ledger.members().clone());
        answer(self.require_no_runs()?).await;

        let dir = self.dir.clone();
        let identity = self.identity.clone();
        let runtime = Handle::current();
        let replacement;
        (replacement, steps) = blocking(move || {
            let mut upload = Upload { steps, chunk: Bytes::new(), runtime };
            Ok((Replacement::prepare(&mut upload, &dir, identity, members)?, upload.steps))
        })
        .await?;
        answer(self.require_no_runs()?).await;

        // This waits for the slowest member's check, however long that takes.
        let Some(Step::Stop(_)) = steps.message().await?.and_then(|request| request.step) else {
            return Err(unexpected_step());
        };
        tracing::info!("stopping the ledger for a restore");
        self.ledger.shutdown().await.map_err(|error| ledger_error_to_status(&error))?;
        answer(self.require_no_runs()?).await;

        let Step::Replace(decision) = next_step(&mut steps).await? else {
            return Err(unexpected_step());
        };
        let identities = Arc::clone(&self.identities);
        blocking(move || {
            replacement.decide(
                &identities,
                decision.origin,
                (Epoch(decision.epoch), Timestamp(decision.at_ns)),
            )
        })
        .await?;
        tracing::info!("a backup replaces the ledger");
        answer(self.description()).await;
        Ok(())
    }
}

#[tonic::async_trait]
impl Backups for BackupService {
    type SaveStream = ReceiverStream<Result<SaveResponse, Status>>;
    type RestoreStream = ReceiverStream<Result<Description, Status>>;

    async fn describe(&self, _: Request<DescribeRequest>) -> Result<Response<Description>, Status> {
        self.wait_until_current().await?;
        Ok(Response::new(self.description()))
    }

    async fn save(
        &self,
        request: Request<SaveRequest>,
    ) -> Result<Response<Self::SaveStream>, Status> {
        if !request.get_ref().stale {
            self.wait_until_current().await?;
        }
        let backup = self.ledger.live_backup(request.get_ref().stale);
        let identity = self.identity.clone();
        if backup.base.index == 0 {
            return Err(Status::unavailable("this aggregator has not joined a group yet"));
        }
        let (chunks, stream) = mpsc::channel(MAX_BUFFERED_CHUNKS);
        let runs = Some(backup.ledger.runs().len() as u64);
        self.spawner.spawn_until_drain("backup", async move {
            let out = BufWriter::with_capacity(CHUNK_BYTES, Download(chunks.clone()));
            let written = blocking(move || backup.write(identity, out)).await;
            let _ = chunks.send(written.map(|()| SaveResponse { data: Bytes::new(), runs })).await;
        });
        Ok(Response::new(ReceiverStream::new(stream)))
    }

    async fn restore(
        &self,
        request: Request<Streaming<RestoreRequest>>,
    ) -> Result<Response<Self::RestoreStream>, Status> {
        let service = self.clone();
        let (answers, stream) = mpsc::channel(1);
        self.spawner.spawn_until_drain("restore", async move {
            if let Err(status) = service.follow_restore(request.into_inner(), &answers).await {
                tracing::warn!(
                    reason = status.message(),
                    "a restore has failed, and the ledger stays as it is"
                );
                let _ = answers.send(Err(status)).await;
            }
        });
        Ok(Response::new(ReceiverStream::new(stream)))
    }
}

async fn next_step(steps: &mut Streaming<RestoreRequest>) -> Result<Step, Status> {
    let request = tokio::time::timeout(CLIENT_TIMEOUT, steps.message()).await;
    request.unwrap_or(Ok(None))?.and_then(|request| request.step).ok_or_else(unexpected_step)
}

fn unexpected_step() -> Status {
    Status::aborted("the client did not continue the restore")
}

/// Runs work that waits for the disk. Only operators see its errors, so they may name files.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, Status> {
    let result = spawn_blocking(work).await.map_err(|error| Status::internal(error.to_string()))?;
    result.map_err(|error| Status::aborted(format_error_chain(&error)))
}

/// Writes a backup to a client.
struct Download(mpsc::Sender<Result<SaveResponse, Status>>);

impl Write for Download {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let data = Bytes::copy_from_slice(&bytes[..bytes.len().min(CHUNK_BYTES)]);
        let length = data.len();
        let sent = self.0.blocking_send(Ok(SaveResponse { data, runs: None }));
        sent.map(|()| length).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads a backup from a client, on a thread that may block.
struct Upload {
    steps: Streaming<RestoreRequest>,
    chunk: Bytes,
    runtime: Handle,
}

impl Read for Upload {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            match self.runtime.block_on(next_step(&mut self.steps)).map_err(io::Error::other)? {
                Step::Data(data) => self.chunk = data,
                _ => return Ok(0),
            }
        }
        (&mut self.chunk).reader().read(buffer)
    }
}
