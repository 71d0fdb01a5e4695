//! Accepts a gRPC server's TCP connections, with TLS handshakes and connection limits.

use std::fmt;
use std::future::Future;
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::task::AtomicWaker;
use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Sleep;
use tokio_rustls::TlsAcceptor;
use tokio_stream::Stream;
use tonic::transport::server::Connected;

use super::Credentials;
use crate::limits;
use crate::local_user::{Stranger, require_same_user};
use crate::reverse::Io;

/// How long to wait after a failed accept, for example when no file descriptors are left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Connections to a server, as a stream for `serve_with_incoming_shutdown`. TLS handshakes run in parallel,
/// each for at most `limits::HANDSHAKE_TIMEOUT`. Dropping this closes the port.
#[derive(Debug)]
pub struct Incoming {
    listener: TcpListener,
    credentials: Option<Credentials>,
    handshakes: JoinSet<io::Result<Connection>>,
    open_connections: Arc<ConnectionCounter>,
    close_requested: watch::Receiver<bool>,
    closer: Option<ConnectionCloser>,
    pause: Option<Pin<Box<Sleep>>>,
}

/// A guard that closes a server's remaining connections when the guard is dropped. The server's task should own it:
/// tonic serves connections in separate tasks, which would otherwise survive when the server's task is aborted.
#[derive(Debug)]
pub struct ConnectionCloser(watch::Sender<bool>);

impl Drop for ConnectionCloser {
    fn drop(&mut self) {
        self.0.send_replace(true);
    }
}

/// One connection to a server.
pub struct Connection {
    stream: Box<dyn Io>,
    info: ConnectInfo,
    trust: Option<TrustCheck>,
    close_requested: Pin<Box<dyn Future<Output = ()> + Send>>,
    _slot: ConnectionSlot,
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("info", &self.info).finish_non_exhaustive()
    }
}

/// State for verifying the peer's certificate again after this server's certificate files, which include the CA, were
/// reloaded. The check runs on the next read, and keep-alive pings ensure that one comes soon.
#[derive(Debug)]
struct TrustCheck {
    credentials: Credentials,
    /// The number of reloads at the time of the last check.
    renewals: u64,
}

/// Where a connection comes from. [`crate::access`] turns it into a [`crate::access::Peer`].
#[derive(Clone, Debug)]
pub struct ConnectInfo {
    /// The peer's address, unless it has already disconnected.
    pub remote: Option<SocketAddr>,
    /// The certificates that the handshake has accepted; `None` in plain text.
    pub certificates: Option<Arc<Vec<CertificateDer<'static>>>>,
    /// Set if a connection in plain text is neither from this process's user nor from root.
    pub stranger: Option<Stranger>,
}

/// The open connections, including handshakes.
#[derive(Debug, Default)]
struct ConnectionCounter {
    count: AtomicUsize,
    on_close: AtomicWaker,
}

/// Counts as one open connection until it is dropped.
#[derive(Debug)]
struct ConnectionSlot(Arc<ConnectionCounter>);

impl ConnectionSlot {
    fn take(open: &Arc<ConnectionCounter>) -> Self {
        open.count.fetch_add(1, Ordering::AcqRel);
        Self(Arc::clone(open))
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.0.count.fetch_sub(1, Ordering::AcqRel);
        self.0.on_close.wake();
    }
}

impl Incoming {
    pub(super) fn new(listener: TcpListener, credentials: Option<Credentials>) -> Self {
        let (closer, close_requested) = watch::channel(false);
        Self {
            listener,
            credentials,
            handshakes: JoinSet::new(),
            open_connections: Arc::default(),
            close_requested,
            closer: Some(ConnectionCloser(closer)),
            pause: None,
        }
    }

    /// Takes the [`ConnectionCloser`], so that the server's task can own it. If it is never taken, dropping this stream
    /// closes the connections.
    ///
    /// # Panics
    /// If it was taken before.
    pub fn take_closer(&mut self) -> ConnectionCloser {
        self.closer.take().expect("taken once, by the server's task")
    }

    /// Whether one more connection may be accepted; wakes the stream when that changes.
    fn has_capacity(&self, cx: &Context<'_>) -> bool {
        self.open_connections.on_close.register(cx.waker());
        self.handshakes.len() < limits::MAX_HANDSHAKES
            && self.open_connections.count.load(Ordering::Acquire) < limits::MAX_CONNECTIONS
    }

    fn poll_pause(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if let Some(pause) = &mut self.pause {
            ready!(pause.as_mut().poll(cx));
            self.pause = None;
        }
        Poll::Ready(())
    }
}

impl Stream for Incoming {
    type Item = io::Result<Connection>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        loop {
            match this.handshakes.poll_join_next(cx) {
                Poll::Ready(Some(Ok(Ok(connection)))) => return Poll::Ready(Some(Ok(connection))),
                Poll::Ready(Some(Ok(Err(error)))) => {
                    tracing::debug!(%error, "a TLS handshake failed");
                    continue;
                }
                Poll::Ready(Some(Err(error))) => {
                    tracing::error!(%error, "a TLS handshake panicked");
                    continue;
                }
                Poll::Ready(None) | Poll::Pending => {}
            }
            ready!(this.poll_pause(cx));
            if !this.has_capacity(cx) {
                return Poll::Pending;
            }
            let stream = match ready!(this.listener.poll_accept(cx)) {
                Ok((stream, _)) => stream,
                Err(error) if is_connection_error(&error) => continue,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept connections");
                    this.pause = Some(Box::pin(tokio::time::sleep(ACCEPT_PAUSE)));
                    continue;
                }
            };
            let slot = ConnectionSlot::take(&this.open_connections);
            let close_requested = this.close_requested.clone();
            match this.credentials.clone() {
                None => this.handshakes.spawn(Connection::plain(stream, close_requested, slot)),
                Some(credentials) => {
                    this.handshakes.spawn(handshake(credentials, stream, close_requested, slot))
                }
            };
        }
    }
}

async fn handshake(
    credentials: Credentials,
    stream: TcpStream,
    close_requested: watch::Receiver<bool>,
    slot: ConnectionSlot,
) -> io::Result<Connection> {
    stream.set_nodelay(true)?;
    let remote = stream.peer_addr().ok();
    // Read the counter before the certificates, so that a renewal in between is noticed.
    let renewals = credentials.renewals();
    // Get the TLS configuration anew for each connection, because the certificate files may have changed.
    let acceptor = TlsAcceptor::from(Arc::clone(&credentials.current_configs().server));
    let accepted = tokio::time::timeout(limits::HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await;
    let stream = accepted.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??;
    let certificates = stream.get_ref().1.peer_certificates();
    let certificates = Some(Arc::new(certificates.unwrap_or_default().to_vec()));
    Ok(Connection {
        stream: Box::new(stream),
        info: ConnectInfo { remote, certificates, stranger: None },
        trust: Some(TrustCheck { credentials, renewals }),
        close_requested: Box::pin(wait_for_close(close_requested)),
        _slot: slot,
    })
}

async fn wait_for_close(mut close_requested: watch::Receiver<bool>) {
    // An error means that the sender was dropped, so no close request can come.
    if close_requested.wait_for(|close_requested| *close_requested).await.is_err() {
        std::future::pending().await
    }
}

/// Whether an error of accept concerns one connection and not the listener.
fn is_connection_error(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionReset | Interrupted)
}

impl Connection {
    async fn plain(
        stream: TcpStream,
        close_requested: watch::Receiver<bool>,
        slot: ConnectionSlot,
    ) -> io::Result<Self> {
        stream.set_nodelay(true)?;
        let stranger = require_same_user(&stream).await.err();
        Ok(Self {
            info: ConnectInfo { remote: stream.peer_addr().ok(), certificates: None, stranger },
            stream: Box::new(stream),
            trust: None,
            close_requested: Box::pin(wait_for_close(close_requested)),
            _slot: slot,
        })
    }

    /// See [`ConnectInfo::stranger`].
    pub fn stranger(&self) -> Option<&Stranger> {
        self.info.stranger.as_ref()
    }

    /// Fails if the server has shut down, or the peer's certificate is no longer trusted.
    fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if self.close_requested.as_mut().poll(cx).is_ready() {
            // A finished future must not be polled again.
            self.close_requested = Box::pin(std::future::ready(()));
            return Err(io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "the server has shut down",
            ));
        }
        let Some(trust) = &mut self.trust else { return Ok(()) };
        let renewals = trust.credentials.renewals();
        if renewals != trust.renewals {
            trust.renewals = renewals;
            let chain = self.info.certificates.as_deref().map_or(&[][..], Vec::as_slice);
            if !trust.credentials.would_accept(chain) {
                tracing::warn!(remote = ?self.info.remote, "closed a connection: its certificate is no longer trusted");
                return Err(io::Error::new(
                    io::ErrorKind::ConnectionAborted,
                    "the peer's certificate is no longer trusted",
                ));
            }
        }
        Ok(())
    }
}

impl Connected for Connection {
    type ConnectInfo = ConnectInfo;

    fn connect_info(&self) -> ConnectInfo {
        self.info.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(cx)?;
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
