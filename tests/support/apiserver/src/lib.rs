//! A small fake Kubernetes API server for tests. It has TLS, in-memory objects, resource versions with conflicts, and a
//! hook for injecting faults. Proxies can be put in front of it.

#![allow(clippy::unwrap_used, reason = "a part of test programs: they may panic")]

mod awkward;
pub mod healthy;
mod objects;
mod pods;
mod proxy;
mod select;
mod streams;

use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use http::{Method, Response};
use http_body_util::{BodyExt, Full};
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SignatureAlgorithm,
};
use rustls::RootCertStore;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};
use tokio_rustls::TlsAcceptor;

use awkward::Awkward;
pub use objects::Objects;
use pods::Kubelet;
pub use proxy::{Proxy, ProxyProtocol};
use streams::PodStreamRequest;

/// A request, as tests see it.
#[derive(Clone, Debug)]
pub struct ReceivedRequest {
    /// The HTTP method.
    pub method: Method,
    /// The path, without the query.
    pub path: String,
    /// The query string; empty if there is none.
    pub query: String,
    /// The `Authorization` header.
    pub authorization: Option<String>,
    /// The `User-Agent` header.
    pub user_agent: Option<String>,
    /// All headers.
    pub headers: http::HeaderMap,
    /// The body as JSON; null if it is not JSON.
    pub body: Value,
    /// The body as text.
    pub text: String,
}

/// A response of the fake server.
#[derive(Clone, Debug)]
pub struct Reply {
    /// The HTTP status.
    pub status: u16,
    /// The content.
    pub body: String,
    /// How long to wait before the answer is sent.
    pub delay: Duration,
    /// The header `Retry-After`.
    pub retry_after: Option<String>,
    /// Overrides the `Date` header.
    pub date: Option<String>,
    /// Whether the connection is closed instead.
    pub disconnects: bool,
}

impl Reply {
    /// An answer with JSON.
    pub fn json(status: u16, body: &Value) -> Self {
        Self::text(status, &body.to_string())
    }

    /// An answer with text.
    pub fn text(status: u16, body: &str) -> Self {
        let (delay, retry_after, date, disconnects) = (Duration::ZERO, None, None, false);
        Self { status, body: body.to_owned(), delay, retry_after, date, disconnects }
    }

    /// No answer: the connection is closed.
    pub fn disconnect() -> Self {
        Self { disconnects: true, ..Self::text(0, "") }
    }

    /// Adds a `Retry-After` header.
    pub fn retry_after(self, wait: &str) -> Self {
        Self { retry_after: Some(wait.to_owned()), ..self }
    }

    /// Sets the `Date` header to a time such as `Sat, 21 Nov 2026 03:03:51 GMT`.
    pub fn with_date(self, date: &str) -> Self {
        Self { date: Some(date.to_owned()), ..self }
    }

    /// An error in the format of Kubernetes.
    pub fn failure(code: u16, reason: &str, message: &str) -> Self {
        let status = json!({"kind": "Status", "apiVersion": "v1", "status": "Failure",
            "code": code, "reason": reason, "message": message});
        Self::json(code, &status)
    }

    /// Delays the reply.
    pub fn with_delay(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }
}

/// Intercepts every request. Returning `None` leaves the request to the default handlers.
pub type Hook = Box<dyn FnMut(&ReceivedRequest, &mut Objects) -> Option<Reply> + Send>;

struct State {
    objects: Objects,
    hook: Hook,
    log: Vec<ReceivedRequest>,
    awkward: Option<Awkward>,
    /// Runs pods, if enabled.
    kubelet: Option<Kubelet>,
    /// Breaks the connections to pods when it changes.
    cut: watch::Sender<u64>,
    /// For each of the next commands in pods, whether its connection breaks before its status.
    breaks: VecDeque<bool>,
}

/// A running fake API server with its CA.
pub struct FakeApiServer {
    /// The address that it listens on.
    pub address: SocketAddr,
    /// The directory with its kubeconfigs.
    pub dir: tempfile::TempDir,
    ca: CertifiedIssuer<'static, KeyPair>,
    keys: &'static SignatureAlgorithm,
    state: Arc<Mutex<State>>,
    /// Aborting this closes the listener and all connections.
    server: JoinHandle<()>,
}

impl Drop for FakeApiServer {
    fn drop(&mut self) {
        self.server.abort();
    }
}

/// TLS options of a [`FakeApiServer`].
pub struct Options {
    /// The names in the server's certificate.
    pub names: Vec<String>,
    /// Whether client certificates are checked in the TLS handshake. A real API server checks them later, but
    /// some load balancers check them there.
    pub verify_clients: bool,
    /// Whether the server's certificate has expired.
    pub server_expired: bool,
    /// The algorithm of all generated keys.
    pub keys: &'static SignatureAlgorithm,
    /// Whether the server presents the CA's own certificate instead of one that the CA has signed.
    pub serves_ca_certificate: bool,
}

impl Default for Options {
    fn default() -> Self {
        let names = vec!["127.0.0.1".to_owned(), "localhost".to_owned()];
        Self {
            names,
            verify_clients: false,
            server_expired: false,
            keys: &rcgen::PKCS_ECDSA_P256_SHA256,
            serves_ca_certificate: false,
        }
    }
}

impl FakeApiServer {
    /// Starts a server with default options.
    pub async fn start() -> Self {
        Self::start_with(Options::default()).await
    }

    /// Starts a server on a free port.
    pub async fn start_with(options: Options) -> Self {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let mut params = CertificateParams::new(options.names).unwrap();
        let ca = if options.serves_ca_certificate {
            generate_ca(params.clone(), options.keys)
        } else {
            generate_ca(CertificateParams::default(), options.keys)
        };
        let key = KeyPair::generate_for(options.keys).unwrap();
        if options.server_expired {
            params.not_before = rcgen::date_time_ymd(2019, 1, 1);
            params.not_after = rcgen::date_time_ymd(2020, 1, 1);
        }
        let certificate = params.signed_by(&key, &ca).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = rustls::ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .unwrap();
        let config = if options.verify_clients {
            let mut roots = RootCertStore::empty();
            roots.add(ca.der().clone()).unwrap();
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider)
                .build()
                .unwrap();
            config.with_client_cert_verifier(verifier)
        } else {
            config.with_no_client_auth()
        };
        let (server_certificate, key) = if options.serves_ca_certificate {
            (ca.der().clone(), ca.key().serialize_der())
        } else {
            (certificate.der().clone(), key.serialize_der())
        };
        let chain: Vec<CertificateDer<'static>> = vec![server_certificate];
        let key = PrivateKeyDer::try_from(key).unwrap();
        let acceptor = TlsAcceptor::from(Arc::new(config.with_single_cert(chain, key).unwrap()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let state = Arc::new(Mutex::new(State {
            objects: Objects::default(),
            hook: Box::new(|_, _| None),
            log: Vec::new(),
            awkward: std::env::var_os(awkward::VARIABLE).map(|_| Awkward::default()),
            kubelet: None,
            cut: watch::Sender::new(0),
            breaks: VecDeque::new(),
        }));
        #[expect(clippy::disallowed_methods, reason = "tests end their own tasks")]
        let server = tokio::spawn(serve(listener, acceptor, Arc::clone(&state)));
        Self { address, dir: tempfile::tempdir().unwrap(), ca, keys: options.keys, state, server }
    }

    /// Installs a hook.
    pub fn on(
        &self,
        hook: impl FnMut(&ReceivedRequest, &mut Objects) -> Option<Reply> + Send + 'static,
    ) {
        self.state.lock().unwrap().hook = Box::new(hook);
    }

    /// Turns the awkward mode on or off, whatever the environment says.
    pub fn set_awkward(&self, is_awkward: bool) {
        self.state.lock().unwrap().awkward = is_awkward.then(Awkward::default);
    }

    /// Gives access to the objects.
    pub fn objects<T>(&self, work: impl FnOnce(&mut Objects) -> T) -> T {
        work(&mut self.state.lock().unwrap().objects)
    }

    /// All requests so far.
    pub fn log(&self) -> Vec<ReceivedRequest> {
        self.state.lock().unwrap().log.clone()
    }

    /// The server's URL.
    pub fn url(&self) -> String {
        format!("https://{}", self.address)
    }

    /// Returns a client certificate from this server's CA, and its key, as PEM.
    pub fn client_certificate(&self, expiry_year: i32) -> (String, String) {
        let key = KeyPair::generate_for(self.keys).unwrap();
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.not_before = rcgen::date_time_ymd(2019, 1, 1);
        params.not_after = rcgen::date_time_ymd(expiry_year, 6, 7);
        (params.signed_by(&key, &self.ca).unwrap().pem(), key.serialize_pem())
    }

    /// The CA certificate that the kubeconfigs trust, as PEM.
    pub fn ca_pem(&self) -> String {
        self.ca.pem()
    }

    /// Writes a kubeconfig for `user` (a YAML flow mapping), and returns its path.
    pub fn kubeconfig(&self, user: &str) -> PathBuf {
        self.kubeconfig_to(&self.url(), user)
    }

    /// Writes a kubeconfig that reaches this server by another URL.
    pub fn kubeconfig_to(&self, server: &str, user: &str) -> PathBuf {
        std::fs::write(self.dir.path().join("ca.crt"), self.ca.pem()).unwrap();
        let text = format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: lab\n\
             contexts: [{{name: lab, context: {{cluster: lab, user: me}}}}]\n\
             clusters: [{{name: lab, cluster: {{server: '{server}', certificate-authority: ca.crt}}}}]\n\
             users: [{{name: me, user: {user}}}]\n"
        );
        let path: PathBuf = self.dir.path().join("kubeconfig");
        std::fs::write(&path, text).unwrap();
        path
    }

    /// A kubeconfig with a client certificate.
    pub fn kubeconfig_with_certificate(&self, expiry_year: i32) -> PathBuf {
        let (certificate, key) = self.client_certificate(expiry_year);
        std::fs::write(self.dir.path().join("me.crt"), certificate).unwrap();
        std::fs::write(self.dir.path().join("me.key"), key).unwrap();
        self.kubeconfig("{client-certificate: me.crt, client-key: me.key}")
    }

    /// Says for each of the next commands in pods whether its connection breaks after it has run, before its status.
    pub fn break_commands(&self, breaks: &[bool]) {
        self.state.lock().unwrap().breaks = breaks.iter().copied().collect();
    }

    /// Simulates a crash: closes the port and all connections.
    pub async fn die(&mut self) {
        self.cut_streams();
        self.server.abort();
        // The error only says that the task was cancelled. After this the listener is closed.
        let _ = (&mut self.server).await;
    }
}

fn generate_ca(
    mut params: CertificateParams,
    keys: &'static SignatureAlgorithm,
) -> CertifiedIssuer<'static, KeyPair> {
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(rcgen::DnType::CommonName, "stand-in CA");
    CertifiedIssuer::self_signed(params, KeyPair::generate_for(keys).unwrap()).unwrap()
}

fn serve(
    listener: TcpListener,
    acceptor: TlsAcceptor,
    state: Arc<Mutex<State>>,
) -> Pin<Box<dyn Future<Output = ()> + Send>> {
    Box::pin(async move {
        // When this task is aborted, this is dropped, which closes every connection.
        let mut connections = JoinSet::new();
        loop {
            let Ok((socket, _)) = listener.accept().await else {
                return;
            };
            while connections.try_join_next().is_some() {}
            let (acceptor, state) = (acceptor.clone(), Arc::clone(&state));
            connections.spawn(async move {
                let Ok(stream) = acceptor.accept(socket).await else {
                    return;
                };
                let service =
                    service_fn(move |request| handle_request(request, Arc::clone(&state)));
                let _ = hyper::server::conn::http1::Builder::new()
                    .serve_connection(TokioIo::new(stream), service)
                    .with_upgrades()
                    .await;
            });
        }
    })
}

async fn handle_request(
    request: http::Request<hyper::body::Incoming>,
    state: Arc<Mutex<State>>,
) -> io::Result<Response<Full<Bytes>>> {
    if request.headers().contains_key(http::header::UPGRADE)
        && let Some((path, stream_request)) =
            PodStreamRequest::read(request.uri().path(), request.uri().query().unwrap_or_default())
    {
        let (pod, cut, breaks) = {
            let mut state = state.lock().unwrap();
            (
                state.kubelet.as_ref().and_then(|kubelet| kubelet.pod(&path, &state.objects)),
                state.cut.subscribe(),
                matches!(stream_request, PodStreamRequest::Exec(..))
                    && state.breaks.pop_front() == Some(true),
            )
        };
        return Ok(match pod {
            Some(pod) => streams::answer(request, pod, stream_request, cut, breaks),
            None => {
                let reply = Reply::failure(404, "NotFound", &format!("{path} not found"));
                Response::builder().status(404).body(Full::new(Bytes::from(reply.body))).unwrap()
            }
        });
    }
    let (head, body) = request.into_parts();
    let body = body.collect().await.map(|body| body.to_bytes()).unwrap_or_default();
    let header = |name| {
        head.headers.get(name).and_then(|v: &http::HeaderValue| v.to_str().ok()).map(str::to_owned)
    };
    let received = ReceivedRequest {
        method: head.method,
        path: head.uri.path().to_owned(),
        query: head.uri.query().unwrap_or_default().to_owned(),
        authorization: header("authorization"),
        user_agent: header("user-agent"),
        headers: head.headers.clone(),
        body: serde_json::from_slice(&body).unwrap_or_default(),
        text: String::from_utf8_lossy(&body).into_owned(),
    };
    let reply = {
        let mut state = state.lock().unwrap();
        state.log.push(received.clone());
        let State { objects, hook, kubelet, awkward, .. } = &mut *state;
        hook(&received, objects)
            .or_else(|| kubelet.as_mut()?.answer(&received, objects))
            .or_else(|| Some(awkward.as_mut()?.answer(&received, objects)))
            .unwrap_or_else(|| objects.answer(&received))
    };
    tokio::time::sleep(reply.delay).await;
    if reply.disconnects {
        return Err(io::ErrorKind::ConnectionReset.into());
    }
    let mut response =
        Response::builder().status(reply.status).header("content-type", "application/json");
    if let Some(wait) = reply.retry_after {
        response = response.header("retry-after", wait);
    }
    if let Some(date) = reply.date {
        response = response.header("date", date);
    }
    Ok(response.body(Full::new(Bytes::from(reply.body))).unwrap())
}
