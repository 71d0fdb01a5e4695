//! Tests gRPC over connections that the server opens.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use tokio::io::DuplexStream;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tonic::Code;

use crate::access::Peer;
use crate::backoff::{Backoff, retry};
use crate::endpoints::Endpoints;
use crate::identity::{Identity, Role};
use crate::reverse::{self, OpenConnection, ReverseListener};
use crate::tasks::TaskGroup;
use crate::tests::echo::Echo;

const GRACE: Duration = Duration::from_secs(60);

/// A server that opens connections to a client, and serves them.
struct ReverseServer {
    echo: Echo,
    tasks: TaskGroup,
    opened: Arc<AtomicUsize>,
    /// Breaks every connection that is open when it changes.
    cut: watch::Sender<u64>,
}

fn worker() -> Identity {
    Identity { role: Role::Worker, name: "east".to_owned() }
}

impl ReverseServer {
    /// Starts to connect to this port.
    fn start(port: u16) -> Self {
        let (echo, tasks) = (Echo::default(), TaskGroup::new());
        let (opener, incoming) = reverse::connections();
        let server = reverse::server()
            .layer(crate::tests::echo::rules())
            .add_service(echo.server())
            .serve_with_incoming_shutdown(incoming, tasks.spawner().drain_signal().requested());
        tasks.spawner().spawn("ledger", async move { server.await.unwrap() });
        let (opened, cut) = (Arc::<AtomicUsize>::default(), watch::Sender::new(0));
        let dialer = BreakableDialer { port, opened: Arc::clone(&opened), cut: cut.clone() };
        tasks.spawner().spawn_until_drain("connections", opener.keep_open(worker(), dialer));
        Self { echo, tasks, opened, cut }
    }
}

/// Opens connections to `port` that break when `cut` changes.
struct BreakableDialer {
    port: u16,
    opened: Arc<AtomicUsize>,
    cut: watch::Sender<u64>,
}

impl OpenConnection for BreakableDialer {
    type Io = DuplexStream;
    type Error = io::Error;

    async fn open(&mut self) -> io::Result<DuplexStream> {
        let mut socket = TcpStream::connect(("127.0.0.1", self.port)).await?;
        let (stream, mut proxy_end) = tokio::io::duplex(64 << 10);
        let mut cut = self.cut.subscribe();
        #[expect(clippy::disallowed_methods, reason = "it ends with its connection")]
        tokio::spawn(async move {
            tokio::select! {
                _ = tokio::io::copy_bidirectional(&mut proxy_end, &mut socket) => {}
                _ = cut.changed() => {}
            }
        });
        self.opened.fetch_add(1, Ordering::Relaxed);
        Ok(stream)
    }
}

async fn report(client: &Endpoints) -> Result<(), tonic::Status> {
    let request = wire::ReportRequest { commands: vec![vec![7; 1 << 20].into()] };
    let answer = LedgerClient::new(client.clone())
        .max_decoding_message_size(2 << 20)
        .report(request.clone())
        .await?;
    assert!(answer.into_inner().replies == request.commands, "the echo differs");
    Ok(())
}

#[tokio::test]
async fn a_listening_client_recovers_from_every_broken_connection() {
    let client_tasks = TaskGroup::new();
    let listener = ReverseListener::listen(0, &client_tasks.spawner()).await.unwrap();
    let server = ReverseServer::start(listener.port());
    // Each client has its own connection.
    let (first, second) = (listener.endpoints(), listener.endpoints());
    tokio::try_join!(report(&first), report(&second)).unwrap();
    for _ in 0..3 {
        server.cut.send_modify(|cuts| *cuts += 1);
        for client in [&first, &second] {
            let retried = retry(Backoff::SERVICE, || report(client));
            tokio::time::timeout(GRACE, retried).await.unwrap().unwrap();
        }
    }
    assert!(
        server.echo.callers.lock().unwrap().iter().all(|peer| *peer == Peer::Reached(worker()))
    );
    let refused = LedgerClient::new(first).propose(wire::ProposeRequest::default()).await;
    assert_eq!(refused.unwrap_err().code(), Code::PermissionDenied, "it is only a worker");
    // The server's shutdown does not wait for idle connections.
    assert_eq!(server.tasks.shutdown(GRACE).await, Ok(Vec::new()));
}

#[tokio::test]
async fn a_client_reconnects_to_a_server_that_comes_back() {
    let client_tasks = TaskGroup::new();
    let listener = ReverseListener::listen(0, &client_tasks.spawner()).await.unwrap();
    let client = listener.endpoints();
    for _ in 0..2 {
        let server = ReverseServer::start(listener.port());
        let retried = retry(Backoff::SERVICE, || report(&client));
        tokio::time::timeout(GRACE, retried).await.unwrap().unwrap();
        // The server always keeps one spare connection open.
        while server.opened.load(Ordering::Relaxed) < 2 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        drop(server);
    }
}

#[tokio::test]
async fn a_port_in_use_is_refused() {
    let client_tasks = TaskGroup::new();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let error = ReverseListener::listen(port, &client_tasks.spawner()).await.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::AddrInUse);
}
