//! The server for Ginkgo's parallel protocol, on the loopback interface.
//!
//! With RPC, a server has only one process (see `rpc`).
//! With HTTP, every process has its own URL, `http://127.0.0.1:PORT/TOKEN/NUMBER`. The number is needed because `GET
//! /counter` does not name the process. Only connections of this user are accepted, and the token keeps out
//! web pages in this user's browser. The server makes no decisions: it turns requests into [`IncomingRequest`], and writes the answers.
//!
//! A wrong or missing answer does harm. For example, a broken connection makes process 1 start its serial
//! specs at once. So requests that get no answer are held open. End the processes first, and then the server.
//!
//! Rejecting a message does harm too, because Ginkgo continues as if it had arrived. So oversized reports are truncated
//! instead. After any other invalid message, the caller should kill the process: see
//! `Server::subscribe_message_errors`.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::{Future, pending};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Body as _, Incoming as Body};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Response, StatusCode};
use hyper_util::rt::TokioIo;
use multibeam_ginkgo::protocol::rpc::{Codec, NewerFieldsPolicy};
use multibeam_ginkgo::protocol::{
    self, Answer, Message, MessageError, PeerProtocol, ReceivedBody, Request,
};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use super::rpc::RpcConnection;
use super::secrets::SecretTracker;
use super::socket::own_connections;
use crate::blocking;

/// The largest request body that is kept whole, in bytes. This is generous, because a report contains all
/// output of its spec. A larger report is cut.
pub(crate) const DEFAULT_BODY_LIMIT: usize = 256 << 20;

/// How a suite process talks to its server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Http,
    /// Ginkgo's default. It does not pass through Go's `http.DefaultTransport`, which a suite may have replaced.
    Rpc(NewerFieldsPolicy),
}

impl Protocol {
    /// The environment variable that selects Ginkgo's protocol.
    pub(crate) const ENV_VARIABLE: &str = "GINKGO_PARALLEL_PROTOCOL";

    /// The value of [`Self::ENV_VARIABLE`].
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Http => "HTTP",
            Self::Rpc(_) => "RPC",
        }
    }
}

/// A request of a suite process.
#[derive(Debug)]
pub struct IncomingRequest {
    /// The process number in the URL.
    pub process: u32,
    /// The request itself.
    pub request: Request,
    /// The channel for the answer, which the process waits for. If the sender is dropped, the request stays unanswered
    /// until the connection closes.
    ///
    /// Go's client repeats a GET if its kept-alive connection broke. So a process can send [`Request::Counter`] twice
    /// for one group, and must then get the same index. Such a repetition arrives as a second request of the same
    /// process before any [`Request::DidRun`].
    pub reply: oneshot::Sender<Answer>,
}

/// A server that has a port but does not serve yet.
#[derive(Debug)]
pub struct Server {
    listener: TcpListener,
    address: SocketAddr,
    token: Arc<str>,
    body_limit: usize,
    message_errors: Option<mpsc::Sender<MessageError>>,
    /// Wrapped to keep `Server` unwind safe. A panic cannot leave the secrets half updated.
    redactor: AssertUnwindSafe<SecretTracker>,
    /// Set if the server speaks RPC: the number of its only process, and the policy for report fields of newer Ginkgo
    /// versions.
    rpc: Option<(u32, NewerFieldsPolicy)>,
}

/// Makes the URLs for processes. It can still be used after the server was started.
#[derive(Debug, Clone)]
pub struct Urls {
    address: SocketAddr,
    token: Arc<str>,
}

impl Urls {
    /// The URL of a process, without a slash at the end.
    pub fn for_process(&self, process: u32) -> String {
        format!("http://{}/{}/{process}", self.address, self.token)
    }
}

impl Server {
    /// Binds a free port on 127.0.0.1, and makes a random token of 128 bits.
    ///
    /// # Errors
    /// If there is no free port, or no source of randomness.
    pub async fn bind() -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let token = random_token()?.into();
        Ok(Self {
            listener,
            address,
            token,
            body_limit: DEFAULT_BODY_LIMIT,
            message_errors: None,
            redactor: AssertUnwindSafe::default(),
            rpc: None,
        })
    }

    /// Sets the largest request body, in bytes.
    #[must_use]
    pub fn body_limit(mut self, limit: usize) -> Self {
        self.body_limit = limit;
        self
    }

    /// Redacts reports with a set of secrets that may grow.
    pub(crate) fn with_secrets(self, redactor: SecretTracker) -> Self {
        Self { redactor: AssertUnwindSafe(redactor), ..self }
    }

    /// Subscribes to errors about invalid messages. Such messages then get no answer, so that their process waits until
    /// it is killed. Without a subscriber they get an error status.
    pub(crate) fn subscribe_message_errors(&mut self) -> mpsc::Receiver<MessageError> {
        let (sender, receiver) = mpsc::channel(1);
        self.message_errors = Some(sender);
        receiver
    }

    /// URLs of this server.
    pub fn urls(&self) -> Urls {
        Urls { address: self.address, token: Arc::clone(&self.token) }
    }

    /// Prepares the server for one process, and returns the `--ginkgo.parallel.host` of that process.
    pub(crate) fn expect_process(&mut self, process: u32, protocol: Protocol) -> String {
        let Protocol::Rpc(fields) = protocol else { return self.urls().for_process(process) };
        self.rpc = Some((process, fields));
        self.address.to_string()
    }

    /// Serves until `shutdown` is ready, then drops all connections.
    pub async fn run(
        self,
        incoming: mpsc::Sender<IncomingRequest>,
        shutdown: impl Future<Output = ()>,
    ) {
        let handler = Arc::new(RequestHandler {
            token: self.token,
            body_limit: self.body_limit,
            incoming,
            message_errors: self.message_errors,
            redactor: self.redactor.0,
            peers: Mutex::default(),
            log_unknown_message_once: Once::new(),
        });
        let mut connections = JoinSet::new();
        let mut accepted = if let Some((process, fields)) = self.rpc {
            let codec = Codec::new(self.body_limit, fields);
            connections.spawn(serve_rpc(self.listener, codec, process, Arc::clone(&handler)));
            futures::stream::pending().boxed()
        } else {
            own_connections(self.listener)
        };
        tokio::pin!(shutdown);
        loop {
            tokio::select! {
                Some(stream) = accepted.next() => {
                    connections.spawn(serve_http(stream, Arc::clone(&handler)));
                }
                Some(ended) = connections.join_next() => {
                    if let Err(error) = ended && error.is_panic() {
                        std::panic::resume_unwind(error.into_panic());
                    }
                }
                () = &mut shutdown => return,
            }
        }
    }
}

fn random_token() -> io::Result<String> {
    use std::io::Read as _;

    let mut random = [0u8; 16];
    std::fs::File::open("/dev/urandom")?.read_exact(&mut random)?;
    Ok(hex::encode(random))
}

struct RequestHandler {
    token: Arc<str>,
    body_limit: usize,
    incoming: mpsc::Sender<IncomingRequest>,
    message_errors: Option<mpsc::Sender<MessageError>>,
    redactor: SecretTracker,
    /// The protocol state of each process that has started its suite, by process number.
    peers: Mutex<BTreeMap<u32, PeerProtocol>>,
    log_unknown_message_once: Once,
}

async fn serve_rpc(
    listener: TcpListener,
    codec: Codec,
    process: u32,
    handler: Arc<RequestHandler>,
) {
    let mut connection = RpcConnection::accept(listener, codec).await;
    if let Err(error) = handler.answer_calls(&mut connection, process).await {
        // Keep `connection` open during this call, so that the process stays blocked until it is killed.
        handler.refuse(process, error).await;
    }
}

async fn serve_http(stream: TcpStream, handler: Arc<RequestHandler>) {
    let service = service_fn(move |request| {
        let handler = Arc::clone(&handler);
        async move { Ok::<_, Infallible>(handler.answer(request).await) }
    });
    // `writev(false)` puts head and body into one buffer, so that an answer is one write.
    let connection =
        http1::Builder::new().writev(false).serve_connection(TokioIo::new(stream), service);
    if let Err(error) = connection.await {
        // This is normal if a process is killed.
        tracing::debug!(%error, "connection of a suite process ended");
    }
}

impl RequestHandler {
    async fn answer(&self, request: hyper::Request<Body>) -> Response<Full<Bytes>> {
        let Some((process, path)) = self.route(request.uri().path()) else {
            return empty_response(StatusCode::NOT_FOUND);
        };
        let path = path.to_owned();
        let method = request.method().clone();
        let answer = match self.read_body(&path, request.into_body()).await {
            Ok(Some(body)) => self.handle_message(process, method.as_str(), &path, body).await,
            // The process has disconnected.
            Ok(None) => Ok(None),
            Err(error) => Err(error),
        };
        match answer {
            Ok(answer) => answer.map_or_else(|| empty_response(StatusCode::BAD_REQUEST), respond),
            Err(error) => self.refuse(process, error).await,
        }
    }

    /// Answers the calls of a process until it closes its connection. Several calls can wait at once.
    async fn answer_calls(
        &self,
        connection: &mut RpcConnection,
        process: u32,
    ) -> Result<(), MessageError> {
        self.forward(process, Request::Up).await;
        let mut waiting = FuturesUnordered::new();
        loop {
            tokio::select! {
                // A call is passed on before the next one is read, so that they keep their order.
                biased;
                Some((call, answer)) = waiting.next() => {
                    let answer: Result<Option<Answer>, MessageError> = answer;
                    connection.answer(call, answer?.unwrap_or(Answer::Gone)).await?;
                }
                next = connection.next_call() => {
                    let Some((call, body)) = next? else { return Ok(()) };
                    let answer = self.handle_message(process, call.method, call.path, body);
                    waiting.push(async move { (call, answer.await) });
                }
            }
        }
    }

    /// The answer to a message. `None` for an unknown notification, which is safe to ignore.
    async fn handle_message(
        &self,
        process: u32,
        method: &str,
        path: &str,
        ReceivedBody { bytes, cut_at }: ReceivedBody,
    ) -> Result<Option<Answer>, MessageError> {
        let mut peer = self.peers().get(&process).copied().unwrap_or_default();
        let message = blocking::compute(bytes.len(), || {
            let has_reports = protocol::carries_report(path);
            let bytes = if has_reports { self.redactor.redact_report(bytes) } else { bytes };
            peer.read(method, path, bytes)
        });
        let request = match message? {
            Message::Request(request) => request,
            Message::Notice => return Ok(Some(Answer::Ok)),
            Message::UnknownNotice => {
                self.log_unknown_message_once.call_once(|| {
                    tracing::info!(process, path, "ignoring an unknown message of a suite process");
                });
                return Ok(None);
            }
        };
        match (&request, cut_at) {
            (Request::SuiteWillBegin(_), _) => {
                self.peers().insert(process, peer);
            }
            (Request::EmitOutput(output), _) => self.redactor.add_masks_of_text(output),
            (Request::DidRun(report), Some(limit)) => tracing::error!(
                "the report of [{}] {} is larger than {} MiB, so its long texts and lists are cut; the report says which",
                report.header.leaf_node_type,
                report.header.key(),
                limit >> 20
            ),
            _ => {}
        }
        let is_counter = matches!(request, Request::Counter);
        let answer = self.forward(process, request).await;
        Ok(Some(if is_counter { peer.adapt_counter_answer(answer) } else { answer }))
    }

    /// Forwards a request to the server's owner. Without an answer, this waits forever.
    async fn forward(&self, process: u32, request: Request) -> Answer {
        let (reply, answer) = oneshot::channel();
        // If the receiver is closed, `reply` is dropped.
        let _ = self.incoming.send(IncomingRequest { process, request, reply }).await;
        match answer.await {
            Ok(answer) => answer,
            Err(_) => pending().await,
        }
    }

    /// The body of a request; `None` if the connection closes before the body is complete.
    async fn read_body(
        &self,
        path: &str,
        mut body: Body,
    ) -> Result<Option<ReceivedBody>, MessageError> {
        let announced = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
        let mut received = protocol::BodyBuffer::new(path, self.body_limit, announced)?;
        while let Some(frame) = body.frame().await {
            let Ok(frame) = frame else { return Ok(None) };
            if let Some(bytes) = frame.data_ref() {
                received.push(bytes)?;
            }
        }
        Ok(Some(received.finish()))
    }

    async fn refuse(&self, process: u32, error: MessageError) -> Response<Full<Bytes>> {
        if let Some(message_errors) = &self.message_errors {
            // If the receiver is closed, the process is already being killed.
            let _ = message_errors.send(error).await;
            return pending().await;
        }
        tracing::error!(process, %error, "cannot use a message of a suite process");
        empty_response(match error {
            MessageError::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            _ => StatusCode::BAD_REQUEST,
        })
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<u32, PeerProtocol>> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The process number and the path after it; `None` if the token is wrong.
    fn route<'a>(&self, path: &'a str) -> Option<(u32, &'a str)> {
        let (token, rest) = path.strip_prefix('/')?.split_once('/')?;
        let slash = rest.find('/')?;
        let (process, path) = rest.split_at(slash);
        // Compare in constant time, to prevent timing attacks on the token.
        let differs = token.len() != self.token.len()
            || token.bytes().zip(self.token.bytes()).fold(0, |acc, (a, b)| acc | (a ^ b)) != 0;
        if differs { None } else { Some((process.parse().ok()?, path)) }
    }
}

fn respond(answer: Answer) -> Response<Full<Bytes>> {
    let status = StatusCode::from_u16(answer.status()).expect("answers have valid status codes");
    let mut response = Response::new(Full::new(answer.into_body()));
    *response.status_mut() = status;
    response
}

fn empty_response(status: StatusCode) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::default());
    *response.status_mut() = status;
    response
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::time::Duration;

    use super::*;

    #[test]
    fn other_tasks_run_while_reports_are_processed() {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).enable_all().build().unwrap();
        let secrets = SecretTracker::default();
        let server = runtime.block_on(Server::bind()).unwrap().with_secrets(secrets.clone());
        let (Urls { address, token }, (incoming, _requests)) = (server.urls(), mpsc::channel(1));
        runtime.spawn(server.run(incoming, pending()));
        // The redaction of a report cannot end while the masks are locked.
        secrets.add_masks(|_| {
            let _processes = [1 << 20, 1].map(|bytes| {
                let head = format!("POST /{token}/1/did-run HTTP/1.1\r\nContent-Length: {bytes}");
                let mut process = std::net::TcpStream::connect(address).unwrap();
                write!(process, "{head}\r\n\r\n{}", " ".repeat(bytes)).unwrap();
                process
            });
            let (done, heartbeats) = std::sync::mpsc::channel();
            runtime.spawn(async move {
                for _ in 0..50 {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
                done.send(())
            });
            heartbeats.recv_timeout(Duration::from_secs(120)).expect("the runtime is blocked");
            false
        });
    }
}
