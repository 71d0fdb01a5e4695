//! The audit webhook: an HTTP server to which API servers post lists of audit events. The events show which API
//! endpoints the tests cover. The webhook serves no data.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Once};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::header::{AUTHORIZATION, ORIGIN};
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use hyper::body::Incoming as Body;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use multibeam_coverage::events::redact_to_log_lines;
use multibeam_rt::local_user::Stranger;
use multibeam_rt::tls::{Incoming, Security};
use multibeam_support::error::{Error, ErrorKind};
use multibeam_text::{Hinted, with_hint};
use sha2::{Digest as _, Sha256};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio_stream::StreamExt as _;

/// The size limit for one posted list of events. For comparison, 400 events without request bodies take half a
/// megabyte.
const MAX_BODY_BYTES: usize = 32 << 20;

/// How many lists are in memory at once.
const MAX_CONCURRENT_REQUESTS: usize = 3;

/// How long a list may take to arrive. API servers give up after the same time.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// The variable with the password of an API server that runs as another user of this host.
const TOKEN_ENV: &str = "MULTIBEAM_AUDIT_TOKEN";

/// The minimum length of that password.
const MIN_TOKEN_LEN: usize = 16;

/// The status and message for a rejected event list. API servers log them.
pub type Refusal = (StatusCode, String);

/// The webhook cannot listen.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum WebhookError {
    /// Other hosts could reach the webhook without TLS.
    #[message("{address} is not a loopback address, expected --ca, --cert, and --key")]
    #[hint("`multibeam coverage policy --for webhook` explains how to generate them")]
    NeedsTls {
        /// The listen address.
        address: SocketAddr,
    },
    /// The password is easy to guess.
    #[message("expected at least {MIN_TOKEN_LEN} characters in {TOKEN_ENV}")]
    #[hint("`openssl rand -hex 16` generates a token")]
    ShortToken,
    /// The address cannot be used.
    #[message("cannot listen for audit events on {address}")]
    Bind {
        /// The listen address.
        address: SocketAddr,
        /// The OS error.
        source: io::Error,
    },
}

/// A running webhook. It listens until it is dropped.
#[derive(Debug)]
pub struct Webhook {
    /// The URL at which the webhook listens.
    pub url: String,
    batches: mpsc::Receiver<AuditEventBatch>,
    _server: JoinSet<()>,
}

/// A received list of audit events. The API server waits until [`AuditEventBatch::answer`] is called.
#[derive(Debug)]
pub struct AuditEventBatch {
    /// The path that the list was posted to.
    pub path: String,
    /// The events as lines of a log, without anything that may be a secret.
    pub lines: String,
    reply: oneshot::Sender<Result<(), Refusal>>,
}

/// The state shared by all connections.
struct RequestHandler {
    batches: mpsc::Sender<AuditEventBatch>,
    permits: Semaphore,
    /// The value of [`TOKEN_ENV`].
    token: Option<String>,
    /// Only the first refusal is passed to `warn`, because API servers send a list every second.
    warning: Once,
    warn: Box<dyn Fn(&str) + Send + Sync>,
}

impl Webhook {
    /// Starts listening. `warn` is called for the first rejected request.
    ///
    /// # Errors
    /// When the address cannot be used, or other hosts could reach it without TLS.
    pub async fn listen(
        address: SocketAddr,
        security: &Security,
        warn: impl Fn(&str) + Send + Sync + 'static,
    ) -> Result<Self, WebhookError> {
        security.check_listen(address).map_err(|_| WebhookError::NeedsTls { address })?;
        let token = std::env::var(TOKEN_ENV).ok().filter(|token| !token.is_empty());
        if token.as_ref().is_some_and(|token| token.len() < MIN_TOKEN_LEN) {
            return Err(WebhookError::ShortToken);
        }
        let listener = bind(address).await?;
        let scheme = if security.credentials().is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{}", listener.local_addr().unwrap_or(address));
        let (sender, batches) = mpsc::channel(1);
        let handler = RequestHandler {
            batches: sender,
            permits: Semaphore::new(MAX_CONCURRENT_REQUESTS),
            token,
            warning: Once::new(),
            warn: Box::new(warn),
        };
        Ok(Self { url, batches, _server: spawn_server(security.incoming(listener), handler) })
    }

    /// Waits for the next list.
    pub async fn next(&mut self) -> Option<AuditEventBatch> {
        self.batches.recv().await
    }
}

impl AuditEventBatch {
    /// Tells the API server whether the events were accepted.
    pub fn answer(self, result: Result<(), Refusal>) {
        let _ = self.reply.send(result);
    }
}

/// Opens the port.
///
/// # Errors
/// When the address cannot be used.
pub async fn bind(address: SocketAddr) -> Result<TcpListener, WebhookError> {
    TcpListener::bind(address).await.map_err(|source| WebhookError::Bind { address, source })
}

impl From<WebhookError> for Error {
    fn from(error: WebhookError) -> Self {
        let is_input = !matches!(error, WebhookError::Bind { .. });
        Self::from_hinted(ErrorKind::input_if(is_input), error)
    }
}

/// Not async, so that the HTTP server is compiled in this crate.
fn spawn_server(incoming: Incoming, handler: RequestHandler) -> JoinSet<()> {
    let mut server = JoinSet::new();
    server.spawn(serve(incoming, Arc::new(handler)));
    server
}

async fn serve(mut incoming: Incoming, handler: Arc<RequestHandler>) {
    let mut connections = JoinSet::new();
    while let Some(connection) = incoming.next().await {
        while connections.try_join_next().is_some() {}
        let Ok(connection) = connection else { continue };
        let handler = Arc::clone(&handler);
        connections.spawn(async move {
            let mut server = auto::Builder::new(TokioExecutor::new());
            server.http1().timer(TokioTimer::new()).header_read_timeout(4 * BODY_TIMEOUT);
            // Keep each stream's window small. Requests that are still waiting for a permit could otherwise fill the
            // connection's flow-control window, and stall the requests that are being read.
            server
                .http2()
                .max_concurrent_streams(16)
                .initial_stream_window_size(64 << 10)
                .initial_connection_window_size(2 << 20);
            let stranger = connection.stranger().cloned();
            let service =
                service_fn(move |request| Arc::clone(&handler).respond(request, stranger.clone()));
            if let Err(error) = server.serve_connection(TokioIo::new(connection), service).await {
                tracing::debug!(%error, "a connection to the audit webhook broke");
            }
        });
    }
}

impl RequestHandler {
    async fn respond(
        self: Arc<Self>,
        request: Request<Body>,
        stranger: Option<Stranger>,
    ) -> Result<Response<String>, Infallible> {
        let mut response = Response::default();
        if let Err((status, reason)) = self.receive_events(request, stranger).await {
            self.warning.call_once(|| {
                (self.warn)(&format!("the audit webhook refuses a request: {reason}"))
            });
            *response.status_mut() = status;
            *response.body_mut() = reason + "\n";
        }
        Ok(response)
    }

    /// Whether a request has the token as its password. Over plain HTTP, an API server sends no credentials but those in
    /// its URL.
    fn has_token(&self, request: &Request<Body>) -> bool {
        let header = request.headers().get(AUTHORIZATION);
        let login = header
            .and_then(|header| STANDARD.decode(header.as_bytes().strip_prefix(b"Basic ")?).ok());
        let password =
            login.as_ref().and_then(|login| login.splitn(2, |byte| *byte == b':').nth(1));
        // Compare digests, so that the timing reveals nothing about the token.
        password
            .zip(self.token.as_ref())
            .is_some_and(|(given, token)| Sha256::digest(given) == Sha256::digest(token))
    }

    async fn receive_events(
        &self,
        request: Request<Body>,
        stranger: Option<Stranger>,
    ) -> Result<(), Refusal> {
        let refuse = |status, reason: &str| (status, reason.to_owned());
        if let Some(stranger) = stranger
            && !self.has_token(&request)
        {
            let hint = format!(
                "an API server of another user needs {TOKEN_ENV}: see `multibeam coverage policy --for webhook`"
            );
            return Err((StatusCode::FORBIDDEN, with_hint(stranger, hint)));
        }
        if request.method() != Method::POST {
            return Err(refuse(
                StatusCode::METHOD_NOT_ALLOWED,
                "expected a POST with audit events",
            ));
        }
        // Reject browsers, which send `Origin`. Otherwise any web page could post fake events to a loopback address.
        if request.headers().contains_key(ORIGIN) {
            return Err(refuse(StatusCode::FORBIDDEN, "expected an API server, not a browser"));
        }
        let path = request.uri().path().to_owned();
        let _permit = self.permits.acquire().await;
        let body = Limited::new(request.into_body(), MAX_BODY_BYTES).collect();
        let body = match tokio::time::timeout(BODY_TIMEOUT, body).await {
            Ok(Ok(body)) => body.to_bytes(),
            Ok(Err(error)) if error.is::<LengthLimitError>() => {
                let reason = with_hint("the list is too large", "the level Metadata is enough");
                return Err(refuse(StatusCode::PAYLOAD_TOO_LARGE, &reason));
            }
            _ => return Err(refuse(StatusCode::BAD_REQUEST, "the list did not arrive whole")),
        };
        let lines = redact_to_log_lines(&body)
            .map_err(|problem| (StatusCode::BAD_REQUEST, problem.to_string()))?;
        if lines.is_empty() {
            return Ok(());
        }
        let (reply, reply_receiver) = oneshot::channel();
        let _ = self.batches.send(AuditEventBatch { path, lines, reply }).await;
        // If the batch is dropped without an answer, respond with 500, which makes the API server send the list again.
        reply_receiver.await.unwrap_or_else(|_| {
            Err(refuse(StatusCode::INTERNAL_SERVER_ERROR, "the webhook is ending"))
        })
    }
}
