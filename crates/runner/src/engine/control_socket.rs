//! The Unix socket through which other commands control a run in this process. The socket is open for as long as this
//! process holds the lock on the run's directory.
//!
//! The control service is always available. While the run has a coordinator, new connections go to the coordinator's
//! server, which includes the control service.

use std::future::{pending, ready};
use std::io;
use std::time::Duration;

use futures::StreamExt as _;
use futures::channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use multibeam_proto::control::control_server::{self, ControlServer};
use multibeam_proto::control::{CancelRequest, Empty};
use multibeam_rt::server::serve;
use multibeam_rt::tasks::{Spawner, TaskGroup};
use multibeam_rt::uds;
use multibeam_run_dir::{Activity, Phase, observe_phase};
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::disk::FILE_SYSTEM_HINT;
use multibeam_runs::grpc::server::spawn_server;
use multibeam_support::error::{Error, ErrorKind};
use tokio::net::UnixStream;
use tokio::sync::{Mutex, mpsc, oneshot, watch};
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use crate::run::Control;

/// How long in-flight responses may take when the socket closes.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

type Connection = io::Result<UnixStream>;
type WriteRequest = oneshot::Sender<Result<(), Error>>;
type RpcResult = Result<Response<Empty>, Status>;

/// The open socket.
#[derive(Debug)]
pub(crate) struct ControlSocket {
    service: ControlService,
    /// Where new connections are sent while the run has a coordinator.
    coordinator: watch::Sender<Option<UnboundedSender<Connection>>>,
    write_requests: Mutex<mpsc::Receiver<WriteRequest>>,
    tasks: TaskGroup,
    file: uds::SocketFile,
}

/// Passes the requests of commands on to the run.
#[derive(Clone, Debug)]
pub(super) struct ControlService {
    directory: RunDirectory,
    control: Control,
    write_requests: mpsc::Sender<WriteRequest>,
    spawner: Spawner,
}

impl ControlSocket {
    pub(crate) async fn open(directory: &RunDirectory, control: &Control) -> Result<Self, Error> {
        let listener = uds::listen(&directory.socket()).await.map_err(|error| {
            let is_unsupported = matches!(&error, uds::SocketError::Io { source, .. } if source.kind() != io::ErrorKind::StorageFull);
            let error = Error::from_source(ErrorKind::Environment, error);
            if is_unsupported { error.hint(FILE_SYSTEM_HINT) } else { error }
        })?;
        let (connections, file) = listener.into_incoming();
        let (coordinator, current_route) =
            watch::channel::<Option<UnboundedSender<Connection>>>(None);
        let control_connections = connections.filter_map(move |connection| {
            ready(match &*current_route.borrow() {
                Some(server) => server
                    .unbounded_send(connection)
                    .err()
                    .map(|send_error| send_error.into_inner()),
                None => Some(connection),
            })
        });
        let tasks = TaskGroup::new();
        let (writes, requests) = mpsc::channel(1);
        let spawner = tasks.spawner();
        let service = ControlService {
            directory: directory.clone(),
            control: control.clone(),
            write_requests: writes,
            spawner: spawner.clone(),
        };
        let routes = Routes::new(ControlServer::new(service.clone()));
        let drained = spawner.drain_signal().requested();
        let server = serve(uds::server(), (), routes, control_connections, drained);
        spawn_server(&spawner, "control socket", (), server);
        Ok(Self { service, coordinator, write_requests: Mutex::new(requests), tasks, file })
    }

    /// Routes new connections to the coordinator's server. Returns the stream of connections, and the control service
    /// that the coordinator's server must include.
    pub(super) fn route_to_coordinator(
        &self,
    ) -> (UnboundedReceiver<Connection>, ControlServer<ControlService>) {
        let (sender, connections) = unbounded();
        self.coordinator.send_replace(Some(sender));
        (connections, ControlServer::new(self.service.clone()))
    }

    /// Routes new connections to the control-only server again. Call this before the coordinator shuts down.
    pub(super) fn stop_routing_to_coordinator(&self) {
        self.coordinator.send_replace(None);
    }

    /// Runs `work`, and meanwhile calls `write` whenever a command requests the run's files. A `write` that is still in
    /// progress when `work` finishes is cancelled, so that it cannot overwrite files that later steps write.
    pub(crate) async fn serve_file_requests_during<T, W>(
        &self,
        work: impl Future<Output = T>,
        write: impl Fn() -> W,
    ) -> T
    where
        W: Future<Output = Result<(), Error>>,
    {
        let serve = async {
            let mut requests = self.write_requests.lock().await;
            while let Some(request) = requests.recv().await {
                // The command may have exited.
                let _ = request.send(write().await);
            }
            pending().await
        };
        tokio::select! { value = work => value, never = serve => never }
    }

    pub(crate) async fn close(self) {
        drop((self.file, self.write_requests));
        if let Err(error) = self.tasks.shutdown(CLOSE_TIMEOUT).await {
            tracing::error!(%error, "the control socket has failed");
        }
    }
}

#[tonic::async_trait]
impl control_server::Control for ControlService {
    async fn ping(&self, _: Request<Empty>) -> RpcResult {
        to_response(Ok(()))
    }

    async fn stop(&self, _: Request<Empty>) -> RpcResult {
        self.control.stop();
        to_response(Ok(()))
    }

    async fn cancel(&self, request: Request<CancelRequest>) -> RpcResult {
        let CancelRequest { by, force } = request.into_inner();
        let cancellation = self.control.cancel_as(by, force);
        match observe_phase(&self.directory) {
            Phase::Active(Activity::Running) => return to_response(cancellation.await),
            Phase::Active(start @ (Activity::Starting | Activity::Resuming)) => {
                if start == Activity::Starting {
                    // The run is new and has not started yet, so abort its startup.
                    self.control.stop();
                }
                self.spawner.spawn_until_drain("cancel", async { drop(cancellation.await) });
            }
            // The remaining steps see the request through `Control`.
            Phase::Active(Activity::Finishing(_)) => {}
            Phase::Prepared
            | Phase::Died(_)
            | Phase::Stopped
            | Phase::Cancelled { .. }
            | Phase::Ended => return Err(run_ended_error()),
        }
        to_response(Ok(()))
    }

    async fn write(&self, _: Request<Empty>) -> RpcResult {
        loop {
            let (request, write_result) = oneshot::channel();
            self.write_requests.send(request).await.map_err(|_| run_ended_error())?;
            // The request is dropped if the run moves to its next step. Then send it again.
            if let Ok(write_result) = write_result.await {
                return to_response(write_result);
            }
        }
    }
}

fn to_response(result: Result<(), Error>) -> RpcResult {
    result.map(|()| Response::new(Empty {})).map_err(|error| Status::internal(error.to_string()))
}

fn run_ended_error() -> Status {
    Status::unavailable("the run has just ended")
}
