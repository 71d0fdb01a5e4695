//! Tests gRPC within a process and over a Unix socket.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use tonic::Code;
use tonic::service::Routes;
use tonic::transport::Channel;

use crate::access::{Peer, RequireRole};
use crate::memory;
use crate::tasks::{Spawner, Task, TaskGroup};
use crate::tests::echo::Echo;
use crate::uds::{self, SocketError};

const GRACE: Duration = Duration::from_secs(60);

fn client(channel: Channel) -> LedgerClient<Channel> {
    LedgerClient::new(channel)
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES)
}

async fn assert_echoes(client: &mut LedgerClient<Channel>, bytes: usize) {
    let commands = vec![vec![1_u8; bytes].into(), b"two".to_vec().into()];
    let request = wire::ProposeRequest { commands: commands.clone() };
    let reply = client.propose(request).await.unwrap().into_inner();
    assert!(reply.replies == commands, "the echo differs");
}

async fn streamed_bytes(response: tonic::Response<tonic::Streaming<wire::Chunk>>) -> usize {
    let (mut stream, mut bytes) = (response.into_inner(), 0);
    while let Some(chunk) = stream.message().await.unwrap() {
        bytes += chunk.data.len();
    }
    bytes
}

fn serve_memory(spawner: &Spawner, echo: &Echo, incoming: memory::Incoming) -> Task {
    let drain = spawner.drain_signal();
    let server = memory::server()
        .layer(crate::tests::echo::rules())
        .add_service(echo.server())
        .serve_with_incoming_shutdown(incoming, drain.requested());
    spawner.spawn("ledger", async move { server.await.unwrap() })
}

#[tokio::test]
async fn memory_carries_small_large_and_streamed_messages() {
    let group = TaskGroup::new();
    let (connector, incoming) = memory::duplex();
    let echo = Echo::default();
    serve_memory(&group.spawner(), &echo, incoming);
    let mut client = client(connector.channel());

    assert_echoes(&mut client, 0).await;
    assert_echoes(&mut client, 20 << 20).await;
    let request = wire::ReadCatalogRequest { run: "run".to_owned(), target: 1_000_000 };
    assert_eq!(streamed_bytes(client.read_catalog(request).await.unwrap()).await, 1_000_000);
    assert_eq!(*echo.callers.lock().unwrap(), [Peer::Embedded, Peer::Embedded]);
    drop(client);
    assert_eq!(group.shutdown(GRACE).await, Ok(Vec::new()));
}

#[tokio::test]
async fn a_direct_call_passes_the_layers_and_the_encoding() {
    let echo = Echo::default();
    let client = |rules| LedgerClient::new(memory::direct(rules, Routes::new(echo.server())));
    let request = wire::ProposeRequest { commands: vec![b"one".to_vec().into()] };

    let mut allowed = client(crate::tests::echo::rules());
    let reply = allowed.propose(request.clone()).await.unwrap().into_inner();
    assert_eq!(reply.replies, request.commands);
    assert_eq!(*echo.callers.lock().unwrap(), [Peer::Embedded]);
    let catalog = wire::ReadCatalogRequest { run: "run".to_owned(), target: 1_000_000 };
    assert_eq!(streamed_bytes(allowed.read_catalog(catalog).await.unwrap()).await, 1_000_000);

    let refusal = client(RequireRole::new()).propose(request).await.unwrap_err();
    assert_eq!(refusal.code(), Code::Unimplemented);
}

#[tokio::test]
async fn many_calls_share_one_memory_connection() {
    let group = TaskGroup::new();
    let (connector, incoming) = memory::duplex();
    serve_memory(&group.spawner(), &Echo::default(), incoming);
    let channel = connector.channel();
    let calls = (0..64).map(|size| {
        let mut client = client(channel.clone());
        async move { assert_echoes(&mut client, size * 10_000).await }
    });
    futures::future::join_all(calls).await;
}

#[tokio::test]
async fn a_memory_channel_connects_again() {
    let group = TaskGroup::new();
    let (connector, mut incoming) = memory::duplex();
    let mut client = client(connector.channel());

    // A server that closes the connection of its first caller.
    let first = async {
        let connection = tokio_stream::StreamExt::next(&mut incoming).await;
        drop(connection);
    };
    let (broken, ()) =
        tokio::join!(client.list_runs(wire::ListRunsRequest { stale: false }), first);
    assert!(broken.is_err());

    let server = serve_memory(&group.spawner(), &Echo::default(), incoming);
    let retried = crate::backoff::retry(crate::backoff::Backoff::SERVICE, || {
        let mut client = client.clone();
        async move { client.list_runs(wire::ListRunsRequest { stale: false }).await }
    });
    tokio::time::timeout(GRACE, retried).await.unwrap().unwrap();

    // Without a server the call fails instead of hanging.
    server.abort();
    server.join().await;
    let error = client.list_runs(wire::ListRunsRequest { stale: false }).await;
    assert!(error.is_err());
}

async fn serve_socket(spawner: &Spawner, echo: &Echo, path: &Path) -> Task {
    let (incoming, file) = uds::listen(path).await.unwrap().into_incoming();
    let drain = spawner.drain_signal();
    let server = uds::server()
        .layer(crate::tests::echo::rules())
        .add_service(echo.server())
        .serve_with_incoming_shutdown(incoming, drain.requested());
    spawner.spawn("socket", async move {
        let _file = file;
        server.await.unwrap();
    })
}

#[tokio::test]
async fn a_socket_is_private_and_its_callers_are_users() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("run.sock");
    let group = TaskGroup::new();
    let echo = Echo::default();
    serve_socket(&group.spawner(), &echo, &path).await;
    let mode = path.symlink_metadata().unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    assert_eq!(dir.path().read_dir().unwrap().count(), 1, "only the socket");

    let mut client = client(uds::connect(&path).await.unwrap());
    client.list_runs(wire::ListRunsRequest { stale: false }).await.unwrap();
    assert_eq!(*echo.callers.lock().unwrap(), [Peer::Local]);
    let refused = client.propose(wire::ProposeRequest::default()).await;
    assert_eq!(refused.unwrap_err().code(), Code::PermissionDenied);

    assert!(matches!(uds::listen(&path).await, Err(SocketError::InUse { .. })));
    drop(client);
    group.shutdown(GRACE).await.unwrap();
    assert!(!path.exists(), "the socket goes with its server");
    assert!(matches!(uds::connect(&path).await, Err(SocketError::NotServed { .. })));
}

#[tokio::test]
async fn a_stale_socket_is_replaced_and_anything_else_is_not() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("run.sock");
    // The standard library leaves the file behind, as a killed process does.
    drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
    assert!(matches!(uds::connect(&path).await, Err(SocketError::NotServed { .. })));
    let group = TaskGroup::new();
    serve_socket(&group.spawner(), &Echo::default(), &path).await;
    let mut client = client(uds::connect(&path).await.unwrap());
    client.list_runs(wire::ListRunsRequest { stale: false }).await.unwrap();

    let file = dir.path().join("file");
    std::fs::write(&file, "precious").unwrap();
    assert!(matches!(uds::listen(&file).await, Err(SocketError::NotASocket { .. })));
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "precious");
}

#[tokio::test]
async fn a_sockets_path_may_be_longer_than_a_socket_address() {
    let dir = tempfile::tempdir().unwrap();
    let deep = dir.path().join("d".repeat(100)).join("e".repeat(100));
    std::fs::create_dir_all(&deep).unwrap();
    let path = deep.join("run.sock");
    let group = TaskGroup::new();
    serve_socket(&group.spawner(), &Echo::default(), &path).await;
    let mut client = client(uds::connect(&path).await.unwrap());
    client.list_runs(wire::ListRunsRequest { stale: false }).await.unwrap();
}

#[tokio::test]
async fn a_server_does_not_remove_its_successors_socket() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("run.sock");
    let (old, old_file) = uds::listen(&path).await.unwrap().into_incoming();
    drop(old);
    let (_new, _new_file) = uds::listen(&path).await.unwrap().into_incoming();
    drop(old_file);
    assert!(path.exists());
}
