//! gRPC over reverse connections, which the server opens to the client.
//!
//! A worker in a pod cannot reach its gRPC server, which may run on a laptop behind a firewall. But the gRPC server can
//! reach the pod, through the Kubernetes API server. So the worker listens, and is the gRPC client on every connection
//! that it accepts ([`ReverseListener`]). The gRPC server opens the connections, and serves them
//! ([`ReverseConnector`]).
//!
//! The server always keeps one spare connection open, so a client that needs a new one gets it at once.

use std::fmt::Display;
use std::future::Future;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_stream::Stream;
use tonic::transport::server::Connected;
use tonic::transport::{Channel, Endpoint, Server, Uri};

use crate::backoff::Backoff;
use crate::endpoints::{Dial, Endpoints};
use crate::identity::Identity;
use crate::tasks::Spawner;
use crate::transport;

/// How long a spare connection is kept before it is replaced, because a proxy may have dropped it.
const SPARE_LIFETIME: Duration = Duration::from_secs(15);

/// How many new connections may wait for the server.
const BACKLOG: usize = 16;

/// How long to wait after a failed accept, for example when no file descriptors are left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

// --- the client's side ---------------------------------------------------------------------------------------

/// Accepts connections from a server, and provides them to gRPC clients; cheap to clone.
#[derive(Clone, Debug)]
pub struct ReverseListener {
    shared: Arc<ListenerState>,
    port: u16,
}

#[derive(Debug, Default)]
struct ListenerState {
    /// The latest accepted connection, until a client uses it.
    newest: Mutex<Option<TcpStream>>,
    /// How many connections have been accepted.
    count: watch::Sender<u64>,
}

impl ReverseListener {
    /// Listens on `port` at `127.0.0.1` and `::1`, or whichever of them the machine has. With port 0, the system picks
    /// one. Any local process that connects is trusted.
    ///
    /// # Errors
    /// If the port cannot be used.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub async fn listen(port: u16, spawner: &Spawner) -> io::Result<Self> {
        let ipv4 = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
        let chosen = match &ipv4 {
            Ok(listener) => listener.local_addr()?.port(),
            Err(_) => port,
        };
        let ipv6 = TcpListener::bind((Ipv6Addr::LOCALHOST, chosen)).await;
        let is_taken = |error: &io::Error| error.kind() == io::ErrorKind::AddrInUse;
        let listeners = match (ipv4, ipv6) {
            // Fail if another process has the port on either address, because it would get some of the connections.
            (Err(error), _) if is_taken(&error) => return Err(error),
            (Ok(_), Err(error)) if port != 0 && is_taken(&error) => return Err(error),
            (Err(error), Err(_)) => return Err(error),
            (ipv4, ipv6) => ipv4.into_iter().chain(ipv6),
        };
        let this = Self { shared: Arc::default(), port: chosen };
        for listener in listeners {
            spawner.spawn_until_drain("accepted connections", this.clone().accept(listener));
        }
        Ok(this)
    }

    /// The port.
    pub fn port(&self) -> u16 {
        self.port
    }

    async fn accept(self, listener: TcpListener) {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => {
                    // Small messages such as heartbeats must not wait for more data.
                    let _ = stream.set_nodelay(true);
                    // This closes any older spare connection, which the server is replacing.
                    *self.newest() = Some(stream);
                    self.shared.count.send_modify(|count| *count += 1);
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    /// Endpoints for calling the server at the other end. They use a new connection whenever the last one has failed.
    pub fn endpoints(&self) -> Endpoints {
        let this = self.clone();
        let dial: Dial = Arc::new(move || this.channel());
        Endpoints::from_dialers([("an accepted connection".to_owned(), dial)])
    }

    fn channel(&self) -> Channel {
        let this = self.clone();
        let connect = tower::service_fn(move |_: Uri| {
            let this = this.clone();
            async move { Ok::<_, io::Error>(TokioIo::new(this.next_connection().await)) }
        });
        transport::configure_endpoint(Endpoint::from_static("http://accepted"))
            .connect_with_connector_lazy(connect)
    }

    /// Waits until no connection has arrived for `idle_timeout`. A live server opens one at least every 15 s.
    pub async fn wait_until_idle_for(&self, idle_timeout: Duration) {
        let mut count = self.shared.count.subscribe();
        while let Ok(Ok(())) = tokio::time::timeout(idle_timeout, count.changed()).await {}
    }

    /// Waits for the next connection.
    pub async fn wait_for_connection(&self) {
        // This cannot fail, because `self` holds the sender.
        let _ = self.shared.count.subscribe().changed().await;
    }

    /// Takes the spare connection, or waits for one to arrive.
    async fn next_connection(&self) -> TcpStream {
        let mut count = self.shared.count.subscribe();
        loop {
            count.borrow_and_update();
            if let Some(stream) = self.newest().take() {
                return stream;
            }
            // This cannot fail, because `self` holds the sender.
            let _ = count.changed().await;
        }
    }

    fn newest(&self) -> MutexGuard<'_, Option<TcpStream>> {
        self.shared.newest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

// --- the server's side ---------------------------------------------------------------------------------------

/// A connection that can be served.
pub trait Io: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Io for T {}

/// Opens connections to one client.
pub trait OpenConnection: Send {
    /// A connection.
    type Io: Io;
    /// The error if a connection cannot be opened.
    type Error: Display + Send;

    /// Opens a connection.
    fn open(&mut self) -> impl Future<Output = Result<Self::Io, Self::Error>> + Send;
}

/// Opens connections to clients, and passes them to the gRPC server through [`Incoming`]; cheap to clone.
#[derive(Clone, Debug)]
pub struct ReverseConnector {
    opened: mpsc::Sender<ReverseConnection>,
}

/// The connections as a stream for `serve_with_incoming_shutdown`.
#[derive(Debug)]
pub struct Incoming {
    opened: mpsc::Receiver<ReverseConnection>,
}

/// A connection that the server has opened to a client.
pub struct ReverseConnection {
    io: Box<dyn Io>,
    client: Identity,
    spare: Option<SpareState>,
}

/// The channels that link an unused connection to its [`SpareHandle`].
struct SpareState {
    used: oneshot::Sender<()>,
    /// Completes when the [`SpareHandle`] is dropped.
    dropped: oneshot::Receiver<()>,
}

/// A handle to a connection that is not in use yet. Dropping the handle closes the connection if it is still unused.
#[derive(Debug)]
struct SpareHandle {
    used: oneshot::Receiver<()>,
    _open: oneshot::Sender<()>,
}

/// The identity of the client on a reverse connection. Services find it in the request's extensions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReverseConnectInfo(pub Identity);

/// Creates the server's side of the transport.
pub fn connections() -> (ReverseConnector, Incoming) {
    let (sender, receiver) = mpsc::channel(BACKLOG);
    (ReverseConnector { opened: sender }, Incoming { opened: receiver })
}

/// A server with the settings that fit this transport.
pub fn server() -> Server {
    transport::server_builder()
}

impl ReverseConnector {
    /// Keeps one spare connection to a client open, in addition to those in use. Failures are retried with backoff.
    /// Returns when the server stops.
    pub async fn keep_open(self, client: Identity, mut dialer: impl OpenConnection) {
        let mut spare: Option<SpareHandle> = None;
        let mut failures = 0;
        loop {
            match dialer.open().await {
                Ok(stream) => {
                    let Some(next) = self.serve(stream, &client).await else { return };
                    // The client closes the previous spare connection when it gets a newer one.
                    let used = &mut spare.insert(next).used;
                    match tokio::time::timeout(SPARE_LIFETIME, used).await {
                        Ok(Ok(())) | Err(_) => failures = 0,
                        Ok(Err(_)) => {
                            tracing::debug!(%client, "a connection was closed before its use");
                            failures += 1;
                        }
                    }
                }
                Err(error) => {
                    tracing::info!(%client, %error, "cannot open a connection");
                    failures += 1;
                }
            }
            if failures > 0 {
                tokio::time::sleep(Backoff::SERVICE.delay(failures - 1)).await;
            }
        }
    }

    /// Passes a connection to the server. `None` if the server has stopped.
    async fn serve(&self, stream: impl Io, client: &Identity) -> Option<SpareHandle> {
        let (used_tx, used) = oneshot::channel();
        let (open, dropped) = oneshot::channel();
        let spare = Some(SpareState { used: used_tx, dropped });
        let opened = ReverseConnection { io: Box::new(stream), client: client.clone(), spare };
        self.opened.send(opened).await.ok()?;
        Some(SpareHandle { used, _open: open })
    }
}

impl Stream for Incoming {
    type Item = io::Result<ReverseConnection>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.opened.poll_recv(cx).map(|opened| opened.map(Ok))
    }
}

impl Connected for ReverseConnection {
    type ConnectInfo = ReverseConnectInfo;

    fn connect_info(&self) -> ReverseConnectInfo {
        ReverseConnectInfo(self.client.clone())
    }
}

impl AsyncRead for ReverseConnection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let read = Pin::new(&mut self.io).poll_read(cx, buf);
        let Some(spare) = &mut self.spare else { return read };
        if read.is_pending() {
            // Report EOF once the handle of an unused connection is dropped.
            return Pin::new(&mut spare.dropped).poll(cx).map(|_| Ok(()));
        }
        ready!(read)?;
        // The client sends first, so any data means that the connection is in use.
        if buf.filled().len() > before
            && let Some(spare) = self.spare.take()
        {
            let _ = spare.used.send(());
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for ReverseConnection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

impl std::fmt::Debug for ReverseConnection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Opened").field("client", &self.client).finish_non_exhaustive()
    }
}
