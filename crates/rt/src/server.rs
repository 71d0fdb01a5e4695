//! Runs a gRPC server on any transport.
//!
//! tonic's server is generic over its connections, its layers, and its shutdown signal, so each combination would be
//! compiled again in the crate that polls it. [`serve`] erases those types, and there is only the copy in this crate.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt as _, Stream, StreamExt as _};
use http::{Extensions, Request, Response};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::body::Body;
use tonic::service::Routes;
use tonic::transport::server::Connected;
use tonic::transport::{Error, Server};
use tower::util::BoxCloneService;
use tower::{BoxError, Layer, Service, ServiceExt as _};

use crate::reverse::Io;

/// Serves `routes` on `connections` until `shutdown` completes and the open calls have ended. `layers` is a tuple, with
/// the outermost layer first.
pub fn serve<L, C, E>(
    server: Server,
    layers: L,
    routes: Routes,
    connections: impl Stream<Item = Result<C, E>> + Send + 'static,
    shutdown: impl Future<Output = ()> + Send + 'static,
) -> BoxFuture<'static, Result<(), Error>>
where
    L: Layer<Routes>,
    L::Service: Service<Request<Body>, Response = Response<Body>> + Clone + Send + 'static,
    <L::Service as Service<Request<Body>>>::Future: Send,
    <L::Service as Service<Request<Body>>>::Error: Into<BoxError>,
    C: Io + Connected,
    E: Into<BoxError>,
{
    let service = layers.layer(routes.prepare()).map_err(Into::into);
    let connections = connections.map(|connection| {
        let io = connection.map_err(Into::into)?;
        let mut info = Extensions::new();
        info.insert(io.connect_info());
        Ok(Connection { io: Box::new(io), info: ConnectionInfo(info) })
    });
    serve_boxed(server, BoxCloneService::new(service), connections.boxed(), shutdown.boxed())
}

fn serve_boxed(
    server: Server,
    service: BoxCloneService<Request<Body>, Response<Body>, BoxError>,
    connections: BoxStream<'static, Result<Connection, BoxError>>,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, Result<(), Error>> {
    server
        .serve_with_incoming_shutdown(service.map_request(unpack_info), connections, shutdown)
        .boxed()
}

/// Gives a request the information about its connection under the transport's own type, by which callers are identified.
fn unpack_info(mut request: Request<Body>) -> Request<Body> {
    if let Some(ConnectionInfo(info)) = request.extensions_mut().remove() {
        request.extensions_mut().extend(info);
    }
    request
}

/// A connection of any transport.
struct Connection {
    io: Box<dyn Io>,
    info: ConnectionInfo,
}

#[derive(Clone)]
struct ConnectionInfo(Extensions);

impl Connected for Connection {
    type ConnectInfo = ConnectionInfo;

    fn connect_info(&self) -> ConnectionInfo {
        self.info.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}
