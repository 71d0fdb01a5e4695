//! The socket of a run in this process. It is open from the claim of the directory to the last write.
//!
//! The control service answers at all times. While the run has a coordinator, new connections go to the server of
//! that, which has the control service too.

use std::future::{pending, ready};
use std::io;
use std::time::Duration;

use futures::StreamExt as _;
use futures::channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use multibeam_proto::control::control_server::{self, ControlServer};
use multibeam_proto::control::{CancelRequest, Empty};
use multibeam_results::layout::RunDirectory;
use multibeam_rt::tasks::{Spawner, TaskGroup};
use multibeam_rt::uds;
use multibeam_state::{Activity, Phase, observe};
use tokio::net::UnixStream;
use tokio::sync::{Mutex, mpsc, oneshot, watch};
use tonic::{Request, Response, Status};

use super::disk::OTHER_DIRECTORY;
use super::server::spawn_server;
use crate::run::Control;
use crate::support::error::{Error, ErrorKind};

/// How long answers that are on their way may take when the socket closes.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

type Connection = io::Result<UnixStream>;
type WriteRequest = oneshot::Sender<Result<(), Error>>;
type Answer = Result<Response<Empty>, Status>;

/// The open socket.
#[derive(Debug)]
pub(crate) struct ControlSocket {
    service: Service,
    coordinator: watch::Sender<Option<UnboundedSender<Connection>>>,
    writes: Mutex<mpsc::Receiver<WriteRequest>>,
    tasks: TaskGroup,
    file: uds::SocketFile,
}

/// Passes the requests of commands on to the run.
#[derive(Clone, Debug)]
pub(super) struct Service {
    directory: RunDirectory,
    control: Control,
    writes: mpsc::Sender<WriteRequest>,
    spawner: Spawner,
}

impl ControlSocket {
    pub(crate) async fn open(directory: &RunDirectory, control: &Control) -> Result<Self, Error> {
        let listener = uds::listen(&directory.socket()).await.map_err(|error| {
            let is_unsupported = matches!(&error, uds::SocketError::Io { source, .. } if source.kind() != io::ErrorKind::StorageFull);
            let error = Error::from_source(ErrorKind::Environment, error);
            if is_unsupported { error.hint(OTHER_DIRECTORY) } else { error }
        })?;
        let (connections, file) = listener.into_incoming();
        let (coordinator, current) = watch::channel(None::<UnboundedSender<Connection>>);
        let own = connections.filter_map(move |connection| {
            ready(match &*current.borrow() {
                Some(other) => other.unbounded_send(connection).err().map(|gone| gone.into_inner()),
                None => Some(connection),
            })
        });
        let (tasks, (writes, requests)) = (TaskGroup::new(), mpsc::channel(1));
        let spawner = tasks.spawner();
        let service = Service {
            directory: directory.clone(),
            control: control.clone(),
            writes,
            spawner: spawner.clone(),
        };
        let router = uds::server().add_service(ControlServer::new(service.clone()));
        spawn_server(
            &spawner,
            "control socket",
            (),
            router.serve_with_incoming_shutdown(own, spawner.drain().requested()),
        );
        Ok(Self { service, coordinator, writes: Mutex::new(requests), tasks, file })
    }

    /// Gives the coordinator's server all new connections, and the service that it has to include.
    pub(super) fn lend(&self) -> (UnboundedReceiver<Connection>, ControlServer<Service>) {
        let (sender, connections) = unbounded();
        self.coordinator.send_replace(Some(sender));
        (connections, ControlServer::new(self.service.clone()))
    }

    /// Takes new connections again, because the coordinator is about to end.
    pub(super) fn take_back(&self) {
        self.coordinator.send_replace(None);
    }

    /// Does some work, and meanwhile lets `write` answer commands that ask for the run's files. Both run in one task, and
    /// a write ends with the work. So none can replace what the run writes later.
    pub(crate) async fn writing_during<T, W>(
        &self,
        work: impl Future<Output = T>,
        write: impl Fn() -> W,
    ) -> T
    where
        W: Future<Output = Result<(), Error>>,
    {
        let answer = async {
            let mut requests = self.writes.lock().await;
            while let Some(request) = requests.recv().await {
                // The command may be gone.
                let _ = request.send(write().await);
            }
            pending().await
        };
        tokio::select! { done = work => done, never = answer => never }
    }

    pub(crate) async fn close(self) {
        drop((self.file, self.writes));
        if let Err(error) = self.tasks.shutdown(CLOSE_TIMEOUT).await {
            tracing::error!(%error, "the control socket has failed");
        }
    }
}

#[tonic::async_trait]
impl control_server::Control for Service {
    async fn ping(&self, _: Request<Empty>) -> Answer {
        answer(Ok(()))
    }

    async fn stop(&self, _: Request<Empty>) -> Answer {
        self.control.stop();
        answer(Ok(()))
    }

    async fn cancel(&self, request: Request<CancelRequest>) -> Answer {
        let CancelRequest { by, force } = request.into_inner();
        let in_ledger = self.control.cancel_as(by, force);
        match observe(&self.directory) {
            Phase::Active(Activity::Running) => return answer(in_ledger.await),
            Phase::Active(start @ (Activity::Starting | Activity::Resuming)) => {
                if start == Activity::Starting {
                    // A new run need not start at all.
                    self.control.stop();
                }
                self.spawner.spawn_until_drain("cancel", async { drop(in_ledger.await) });
            }
            // The remaining steps have seen the request.
            Phase::Active(Activity::Finishing(_)) => {}
            Phase::Prepared
            | Phase::Died(_)
            | Phase::Stopped
            | Phase::Cancelled { .. }
            | Phase::Ended => return Err(over()),
        }
        answer(Ok(()))
    }

    async fn write(&self, _: Request<Empty>) -> Answer {
        loop {
            let (request, written) = oneshot::channel();
            self.writes.send(request).await.map_err(|_| over())?;
            // Without an answer, the run has gone on to its next step.
            if let Ok(written) = written.await {
                return answer(written);
            }
        }
    }
}

fn answer(result: Result<(), Error>) -> Answer {
    result.map(|()| Response::new(Empty {})).map_err(|error| Status::internal(error.to_string()))
}

fn over() -> Status {
    Status::unavailable("the run has just ended")
}
