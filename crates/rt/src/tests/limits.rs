//! Tests the protection against peers that hang, send too much, or disappear.

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use multibeam_proto::aggregator::v1::ledger_server::{Ledger, LedgerServer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_stream::Stream;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

use crate::backoff::{Recover, Recovery};
use crate::deadline::Deadlines;
use crate::limits;
use crate::tasks::{Spawner, TaskGroup};
use crate::tests::echo::Echo;
use crate::tls::Security;

type Chunks = Pin<Box<dyn Stream<Item = Result<wire::Chunk, Status>> + Send>>;

/// A ledger that never answers, and counts the callers that wait.
#[derive(Clone)]
struct HangingService {
    waiting: Arc<watch::Sender<usize>>,
}

impl Default for HangingService {
    fn default() -> Self {
        Self { waiting: Arc::new(watch::Sender::new(0)) }
    }
}

struct PendingCallGuard(Arc<watch::Sender<usize>>);

impl Drop for PendingCallGuard {
    fn drop(&mut self) {
        self.0.send_modify(|waiting| *waiting -= 1);
    }
}

impl HangingService {
    fn track_call(&self) -> PendingCallGuard {
        self.waiting.send_modify(|waiting| *waiting += 1);
        PendingCallGuard(Arc::clone(&self.waiting))
    }

    async fn hang<T>(&self) -> T {
        let _guard = self.track_call();
        std::future::pending().await
    }

    /// A stream that starts at once and then stays silent.
    fn silent_stream(&self) -> Chunks {
        let this = self.clone();
        Box::pin(futures::stream::once(async move { this.hang().await }))
    }

    async fn wait_for_pending_calls(&self, expected: usize) {
        self.waiting.subscribe().wait_for(|waiting| *waiting == expected).await.unwrap();
    }
}

#[tonic::async_trait]
impl Ledger for HangingService {
    type ReadCatalogStream = Chunks;
    type ReadHistoryStream = Chunks;

    async fn propose(
        &self,
        _: Request<wire::ProposeRequest>,
    ) -> Result<Response<wire::ProposeResponse>, Status> {
        self.hang().await
    }

    async fn report(
        &self,
        _: Request<wire::ReportRequest>,
    ) -> Result<Response<wire::ReportResponse>, Status> {
        self.hang().await
    }

    async fn read_run(
        &self,
        _: Request<wire::ReadRunRequest>,
    ) -> Result<Response<wire::ReadRunResponse>, Status> {
        self.hang().await
    }

    async fn read_catalog(
        &self,
        _: Request<wire::ReadCatalogRequest>,
    ) -> Result<Response<Chunks>, Status> {
        Ok(Response::new(self.silent_stream()))
    }

    async fn read_history(
        &self,
        _: Request<wire::ReadHistoryRequest>,
    ) -> Result<Response<Chunks>, Status> {
        Ok(Response::new(self.silent_stream()))
    }

    async fn list_runs(
        &self,
        _: Request<wire::ListRunsRequest>,
    ) -> Result<Response<wire::ListRunsResponse>, Status> {
        self.hang().await
    }

    async fn attend(
        &self,
        _: Request<wire::AttendRequest>,
    ) -> Result<Response<wire::AttendResponse>, Status> {
        self.hang().await
    }
}

async fn serve<L: Ledger>(
    spawner: &Spawner,
    server: LedgerServer<L>,
    deadlines: Deadlines,
) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let router = Security::Plaintext
        .server()
        .layer(deadlines)
        .layer(crate::tests::echo::rules().accept_plaintext(true))
        .add_service(server);
    let mut incoming = Security::Plaintext.incoming(listener);
    let closer = incoming.take_closer();
    spawner.spawn("server", async move {
        let _closer = closer;
        router.serve_with_incoming(incoming).await.unwrap();
    });
    address
}

fn connect(address: SocketAddr) -> LedgerClient<Channel> {
    LedgerClient::new(Security::Plaintext.channel(&format!("http://{address}")).unwrap())
}

/// Starts a call in the background.
fn spawn_call(mut client: LedgerClient<Channel>) -> JoinSet<Result<(), Status>> {
    let mut call = JoinSet::new();
    call.spawn(async move { client.propose(wire::ProposeRequest::default()).await.map(|_| ()) });
    call
}

/// Starts a proxy to `server`. Sending `true` stops all forwarding without notifying either side.
async fn breakable_proxy(
    spawner: &Spawner,
    server: SocketAddr,
) -> (SocketAddr, watch::Sender<bool>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (cut, mut is_cut) = watch::channel(false);
    spawner.spawn("line", async move {
        let (mut client, _) = listener.accept().await.unwrap();
        let mut server = TcpStream::connect(server).await.unwrap();
        let cut = async { is_cut.wait_for(|cut| *cut).await.is_ok() };
        tokio::select! {
            _ = tokio::io::copy_bidirectional(&mut client, &mut server) => return,
            _ = cut => {}
        }
        // Both sockets stay open.
        std::future::pending().await
    });
    (address, cut)
}

#[tokio::test(start_paused = true)]
async fn a_call_that_hangs_is_ended_at_its_deadline() {
    let (group, service) = (TaskGroup::new(), HangingService::default());
    let deadlines =
        Deadlines::new().set("/multibeam.aggregator.v1.Ledger/ReadRun", Duration::from_secs(100));
    let server = LedgerServer::new(service.clone());
    let mut client = connect(serve(&group.spawner(), server, deadlines).await);
    let mut other = client.clone();
    let started = Instant::now();
    let status = client.propose(wire::ProposeRequest::default()).await.unwrap_err();
    assert_eq!(status.code(), Code::DeadlineExceeded);
    assert!(status.message().starts_with("no answer within 30 s (hint: "), "{status}");
    assert_eq!(status.recovery(), Recovery::Retry);
    assert_eq!(started.elapsed().as_secs(), limits::CALL_DEADLINE.as_secs());
    // The server has dropped the handler.
    service.wait_for_pending_calls(0).await;

    let started = Instant::now();
    let status = other.read_run(wire::ReadRunRequest::default()).await.unwrap_err();
    assert_eq!(status.code(), Code::DeadlineExceeded);
    assert_eq!(started.elapsed().as_secs(), 100);
}

#[tokio::test(start_paused = true)]
async fn a_stream_has_no_deadline() {
    let (group, service) = (TaskGroup::new(), HangingService::default());
    let server = LedgerServer::new(service.clone());
    let mut client = connect(serve(&group.spawner(), server, Deadlines::new()).await);
    let request = wire::ReadCatalogRequest::default();
    let mut stream = client.read_catalog(request).await.unwrap().into_inner();
    let silent = tokio::time::timeout(limits::CALL_DEADLINE * 100, stream.message()).await;
    assert!(silent.is_err(), "the stream must go on: {silent:?}");
}

#[tokio::test(start_paused = true)]
async fn both_sides_notice_a_broken_connection() {
    let (group, service) = (TaskGroup::new(), HangingService::default());
    let spawner = group.spawner();
    let server = LedgerServer::new(service.clone());
    let deadlines = Deadlines::new().without_deadline("/multibeam.aggregator.v1.Ledger/Propose");
    let (address, cut) = breakable_proxy(&spawner, serve(&spawner, server, deadlines).await).await;
    let client = connect(address);
    let mut call = spawn_call(client);
    service.wait_for_pending_calls(1).await;
    // A connection that is only silent stays open.
    tokio::time::sleep(Duration::from_secs(100)).await;
    assert_eq!(*service.waiting.borrow(), 1);

    let started = Instant::now();
    cut.send_replace(true);
    let status = call.join_next().await.unwrap().unwrap().unwrap_err();
    assert_eq!(status.recovery(), Recovery::Retry, "{status:?}");
    let slack = limits::KEEP_ALIVE_INTERVAL + Duration::from_secs(1);
    assert!(started.elapsed() <= limits::KEEP_ALIVE_TIMEOUT + slack, "{:?}", started.elapsed());
    service.wait_for_pending_calls(0).await;
    let elapsed = started.elapsed();
    assert!(elapsed <= limits::SERVER_KEEP_ALIVE_TIMEOUT + slack, "{elapsed:?}");
}

#[tokio::test(start_paused = true)]
async fn connections_close_with_their_server() {
    let (group, service) = (TaskGroup::new(), HangingService::default());
    let server = LedgerServer::new(service.clone());
    let client = connect(serve(&group.spawner(), server, Deadlines::new()).await);
    let mut call = spawn_call(client);
    service.wait_for_pending_calls(1).await;
    assert_eq!(group.shutdown(Duration::from_secs(1)).await, Ok(vec!["server".to_owned()]));
    call.join_next().await.unwrap().unwrap().unwrap_err();
    service.wait_for_pending_calls(0).await;
}

#[tokio::test]
async fn too_large_a_message_is_refused_with_both_sizes() {
    let group = TaskGroup::new();
    let server = LedgerServer::new(Echo::default()).max_decoding_message_size(1000);
    let mut client = connect(serve(&group.spawner(), server, Deadlines::new()).await);
    let request = |bytes| wire::ProposeRequest { commands: vec![vec![0_u8; bytes].into()] };
    let status = client.propose(request(1001)).await.unwrap_err();
    assert_eq!(status.code(), Code::OutOfRange);
    assert!(status.message().contains("1000 bytes"), "{status}");
    assert_eq!(status.recovery(), Recovery::GiveUp);
    // The connection stays open.
    client.propose(request(900)).await.unwrap();
}

#[tokio::test]
async fn too_many_headers_are_refused() {
    let group = TaskGroup::new();
    let server = Echo::default().server();
    let mut client = connect(serve(&group.spawner(), server, Deadlines::new()).await);
    let mut request = Request::new(wire::ProposeRequest::default());
    let long = "x".repeat(limits::REQUEST_HEADER_BYTES as usize);
    request.metadata_mut().insert("x", long.parse().unwrap());
    client.propose(request).await.unwrap_err();
    client.propose(wire::ProposeRequest::default()).await.unwrap();
}
