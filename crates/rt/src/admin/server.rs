//! The HTTP/1 server for `/live`, `/ready`, and `/metrics`.

use std::convert::Infallible;
use std::net::TcpListener;
use std::time::Duration;

use bytes::Bytes;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::Readiness;
use crate::limits;
use crate::metrics::{self, Metrics};

/// How long responses that have started may take during shutdown.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(1);

/// How long to wait after a failed accept, for example when no file descriptors are left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

#[derive(Clone, Debug)]
pub(super) struct AdminHandler {
    pub(super) readiness: Readiness,
    pub(super) metrics: Metrics,
}

/// Serves until `stop` fires, or its sender is dropped.
pub(super) async fn serve(
    listener: TcpListener,
    handler: AdminHandler,
    mut stop: oneshot::Receiver<()>,
) {
    let listener = match tokio::net::TcpListener::from_std(listener) {
        Ok(listener) => listener,
        Err(error) => {
            tracing::error!(%error, "cannot serve the admin endpoints");
            return;
        }
    };
    let mut connections = JoinSet::new();
    let shutdown = GracefulShutdown::new();
    loop {
        tokio::select! {
            _ = &mut stop => break,
            Some(_) = connections.join_next() => {}
            accepted = listener.accept(), if connections.len() < limits::ADMIN_CONNECTIONS => {
                match accepted {
                    Ok((stream, _)) => {
                        connections.spawn(serve_client(stream, handler.clone(), shutdown.watcher()));
                    }
                    Err(error) => {
                        tracing::debug!(%error, "cannot accept on the admin port");
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                    }
                }
            }
        }
    }
    drop(listener);
    let _ = tokio::time::timeout(SHUTDOWN_GRACE, shutdown.shutdown()).await;
}

async fn serve_client(stream: TcpStream, handler: AdminHandler, shutdown: Watcher) {
    let answer = service_fn(move |request: Request<Incoming>| {
        let answer = handler.respond(&request);
        async move { Ok::<_, Infallible>(answer) }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        // This also limits how long a connection may stay idle, so that idle clients cannot use up all connections.
        .header_read_timeout(limits::ADMIN_TIMEOUT)
        .max_buf_size(limits::ADMIN_REQUEST_BYTES)
        .serve_connection(TokioIo::new(stream), answer);
    if let Err(error) = shutdown.watch(connection).await {
        tracing::debug!(%error, "a connection to the admin endpoints broke");
    }
}

impl AdminHandler {
    fn respond<B>(&self, request: &Request<B>) -> Response<Full<Bytes>> {
        if !matches!(*request.method(), Method::GET | Method::HEAD) {
            let mut response = text_response(StatusCode::METHOD_NOT_ALLOWED, "expected GET\n");
            response
                .headers_mut()
                .insert(http::header::ALLOW, HeaderValue::from_static("GET, HEAD"));
            return response;
        }
        match request.uri().path() {
            "/live" => text_response(StatusCode::OK, "live\n"),
            "/ready" => {
                let unready = self.readiness.unready();
                if unready.is_empty()
                    || request.uri().query() == Some("waiting=ok") && !self.readiness.has_problem()
                {
                    return text_response(StatusCode::OK, "ready\n");
                }
                let lines: String =
                    unready.iter().map(|component| format!("{component}\n")).collect();
                text_response(StatusCode::SERVICE_UNAVAILABLE, format!("not ready\n{lines}"))
            }
            "/metrics" => {
                let mut response = text_response(StatusCode::OK, self.metrics.encode());
                let content_type = HeaderValue::from_static(metrics::CONTENT_TYPE);
                response.headers_mut().insert(CONTENT_TYPE, content_type);
                response
            }
            _ => text_response(StatusCode::NOT_FOUND, "expected /live, /ready, or /metrics\n"),
        }
    }
}

fn text_response(status: StatusCode, body: impl Into<Bytes>) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
