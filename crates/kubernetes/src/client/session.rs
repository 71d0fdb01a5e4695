//! Requests with credentials, which are renewed before they expire and when the server refuses them.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex as Sync, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{Request, Response, StatusCode, Uri};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use jiff::Timestamp;
use kube::Config;
use kube::client::ConfigExt;
use multibeam_trust::not_after;
use tokio::sync::Mutex;
use tokio::time::Instant;
use tower::{BoxError, ServiceBuilder, ServiceExt};
use tracing::{info, warn};

use super::credentials::{Credentials, Renewed, Source};
use super::error::{ClusterError, Obstacle};
use super::explain::{Facts, is_tls};
use super::kubeconfig::{Access, Selected, private};
use super::login::{self, Login};
use super::proxy;
use super::tls::{self, Trust};
use super::transport::{self, ConnectOptions, Http};

/// How long to wait before getting new credentials again when that has failed, or new ones were refused: a plugin may
/// open a browser.
const RENEWAL_PAUSE: Duration = Duration::from_secs(10);

/// How many secrets of earlier sessions are remembered.
const MAX_SECRETS: usize = 32;

/// Only one renewal at a time, because a refresh token may work only once.
static RENEWAL: Mutex<()> = Mutex::const_new(());

/// How long one request may take, if it is not the usual time. The time for renewing credentials first does
/// not count.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limit(pub(crate) Duration);

/// What all requests to one API server share.
pub(crate) struct Sessions {
    access: Access,
    facts: Arc<Facts>,
    timeouts: Timeouts,
    current: Mutex<Arc<Session>>,
    last_refusal: Sync<Option<Instant>>,
    /// When and why the last try to get credentials has failed, unless one has succeeded since.
    last_failure: Sync<Option<(Instant, ClusterError)>>,
    login: Sync<Login>,
    renewed: Renewed,
    /// Where the suite's processes have their copy of the kubeconfig.
    shared: Sync<Option<PathBuf>>,
    /// The secrets of all sessions, those of the newest one last.
    secrets: Sync<Vec<String>>,
}

/// Connections with the same credentials.
pub(crate) struct Session {
    selected: Selected,
    credentials: Credentials,
    trust: Trust,
    http: Http,
    /// Whether it has been counted in [`Login::replacements`].
    is_counted: AtomicBool,
}

impl Sessions {
    /// Gets credentials. Does not connect yet.
    pub(crate) async fn open(
        access: Access,
        selected: Selected,
        facts: Arc<Facts>,
        timeouts: Timeouts,
    ) -> Result<Self, ClusterError> {
        // The cluster stays the same, even if the current context changes later.
        let access = Access { context: Some(selected.context.clone()), ..access };
        let renewed = Renewed::default();
        let first = new_session(&access, selected, &facts, timeouts, &renewed).await?;
        Ok(Self {
            access,
            facts,
            timeouts,
            secrets: Sync::new(first.credentials.secrets(&first.selected)),
            login: Sync::default(),
            current: Mutex::new(Arc::new(first)),
            last_failure: Sync::default(),
            last_refusal: Sync::default(),
            renewed,
            shared: Sync::default(),
        })
    }

    /// Sends a request and awaits the complete response. If the server refuses the credentials and there are
    /// new ones, the request is sent once more: the server has not processed it.
    pub(crate) async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, BoxError> {
        let session = self.current().await?;
        let outcome = self.exchange(&session, request.clone()).await;
        if !is_denied(&outcome) {
            return outcome;
        }
        let Some(next) = self.others_than(&session).await? else { return outcome };
        let outcome = self.exchange(&next, request).await;
        *self.last_refusal() = is_denied(&outcome).then(Instant::now);
        // A 401 can also come from a kubelet behind the API server. Then it comes again, and proves nothing.
        if !is_denied(&outcome) {
            self.count_replacement(&next);
        }
        outcome
    }

    /// Sends a request once, and returns as soon as the response begins.
    pub(crate) async fn begin_answer(
        &self,
        request: Request<Bytes>,
    ) -> Result<Response<Incoming>, BoxError> {
        let session = self.current().await?;
        self.facts.within(self.timeouts.request, session.ask(request)).await
    }

    async fn exchange(
        &self,
        session: &Session,
        request: Request<Bytes>,
    ) -> Result<Response<Bytes>, BoxError> {
        let limit = request.extensions().get().map_or(self.timeouts.request, |Limit(limit)| *limit);
        let whole = async {
            let (head, body) = session.ask(request).await?.into_parts();
            Ok(Response::from_parts(head, body.collect().await?.to_bytes()))
        };
        self.facts.within(limit, whole).await
    }

    async fn current(&self) -> Result<Arc<Session>, ClusterError> {
        let mut current = self.current.lock().await;
        if current.credentials.due.is_some_and(|due| due <= Timestamp::now()) {
            match self.begin(&current).await {
                Ok(next) => *current = Arc::new(next),
                Err(error) if current.credentials.lasting => {
                    warn!(%error, "cannot renew the credentials, using the old ones");
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Arc::clone(&current))
    }

    /// Other credentials than those of `refused`, if there are any.
    async fn others_than(
        &self,
        refused: &Arc<Session>,
    ) -> Result<Option<Arc<Session>>, ClusterError> {
        let mut current = self.current.lock().await;
        if !Arc::ptr_eq(&current, refused) {
            return Ok(Some(Arc::clone(&current)));
        }
        if self.last_refusal().is_some_and(|since| since.elapsed() < RENEWAL_PAUSE) {
            return Ok(None);
        }
        let next = self.begin(refused).await?;
        if !next.differs_from(refused) {
            *self.last_refusal() = Some(Instant::now());
            return Ok(None);
        }
        info!(
            cluster = self.facts.cluster,
            "the API server refused the credentials, using new ones"
        );
        if !next.credentials.is_from_plugin {
            self.count_replacement(&next);
        }
        *current = Arc::new(next);
        Ok(Some(Arc::clone(&current)))
    }

    /// Reads the kubeconfig again, as kubectl does each time: somebody may have logged in again.
    async fn begin(&self, last: &Session) -> Result<Session, ClusterError> {
        let last_failure = || self.last_failure.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((at, error)) = &*last_failure()
            && let Some(error) =
                error.copy_if_of_credentials().filter(|_| at.elapsed() < RENEWAL_PAUSE)
        {
            return Err(error);
        }
        let selected = reread(&self.access, &last.selected);
        let next =
            new_session(&self.access, selected, &self.facts, self.timeouts, &self.renewed).await;
        let failure = next.as_ref().err().and_then(ClusterError::copy_if_of_credentials);
        let failure = failure.map(|error| (Instant::now(), error));
        let had_failed = std::mem::replace(&mut *last_failure(), failure).is_some();
        let next = next?;
        if next.credentials.needed_login || had_failed && !last.credentials.lasting {
            self.count_replacement(&next);
        }
        self.remember(next.credentials.secrets(&next.selected));
        let shared = self.shared.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some(dir) = shared
            && let Err(error) = next.write_copy(&self.facts.cluster, &dir)
        {
            warn!(%error, "cannot pass the new credentials to the suite's processes");
        }
        Ok(next)
    }

    /// Counts a session as the replacement of one that did not work any more, unless it was counted before.
    fn count_replacement(&self, session: &Session) {
        if !session.is_counted.swap(true, Ordering::Relaxed) {
            let mut login = self.login.lock().unwrap_or_else(PoisonError::into_inner);
            login.replacements += 1;
            let Credentials { is_from_plugin, needed_login, .. } = session.credentials;
            login.is_routine = is_from_plugin && !needed_login;
        }
    }

    pub(crate) fn login(&self) -> Login {
        *self.login.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What the user can do about refused credentials; `None` if the kubeconfig cannot be read.
    pub(crate) fn login_advice(&self) -> Option<String> {
        self.access.select().ok().as_ref().map(login::advice)
    }

    fn remember(&self, newest: Vec<String>) {
        let mut secrets = self.secrets.lock().unwrap_or_else(PoisonError::into_inner);
        secrets.retain(|secret| !newest.contains(secret));
        let surplus = secrets.len().saturating_sub(MAX_SECRETS);
        secrets.drain(..surplus);
        secrets.extend(newest);
    }

    pub(crate) fn secrets(&self) -> Vec<String> {
        self.secrets.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn last_refusal(&self) -> std::sync::MutexGuard<'_, Option<Instant>> {
        self.last_refusal.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes a kubeconfig for the suite's processes into `dir`, and updates it after each new login.
    pub(crate) async fn share(&self, dir: &Path) -> Result<PathBuf, ClusterError> {
        let current = self.current.lock().await;
        let path = current.write_copy(&self.facts.cluster, dir)?;
        *self.shared.lock().unwrap_or_else(PoisonError::into_inner) = Some(dir.to_owned());
        Ok(path)
    }
}

impl Session {
    async fn ask(&self, mut request: Request<Bytes>) -> Result<Response<Incoming>, BoxError> {
        if let Some(header) = &self.credentials.authorization {
            request.headers_mut().insert(AUTHORIZATION, header.clone());
        }
        self.http.clone().oneshot(request.map(Full::from)).await
    }

    fn differs_from(&self, other: &Self) -> bool {
        self.credentials.differ(&other.credentials) || self.trust != other.trust
    }

    /// Writes the kubeconfig for the suite's processes. A token goes into a file of its own, which they read
    /// regularly, because it may be renewed. If one of them renewed it itself, the refresh token of the
    /// others would become invalid.
    fn write_copy(&self, cluster: &str, dir: &Path) -> Result<PathBuf, ClusterError> {
        let mut copy = self.selected.kubeconfig.clone();
        let user = copy.auth_infos.first_mut().and_then(|named| named.auth_info.as_mut());
        let header = self.credentials.authorization.as_ref().map(|header| header.as_bytes());
        let token = header.and_then(|header| header.strip_prefix(b"Bearer "));
        if let (Some(user), Some(token)) = (user, token)
            && (user.auth_provider.is_some() || user.token.is_some())
            && user.token_file.as_deref().unwrap_or_default().is_empty()
        {
            let file = dir.join("token");
            private::replace_file(&file, token, 0o600).map_err(|source| {
                ClusterError::WriteKubeconfig {
                    cluster: cluster.to_owned(),
                    path: file.clone(),
                    source,
                }
            })?;
            user.auth_provider = None;
            user.token = None;
            user.token_file = Some(file.display().to_string());
        }
        private::write(cluster, &copy, dir)
    }
}

/// The same context in the current kubeconfig, if it still leads to the same server.
fn reread(access: &Access, last: &Selected) -> Selected {
    let found = access.select().ok().filter(|found| found.server == last.server);
    found.unwrap_or_else(|| last.clone())
}

/// Gets credentials, and prepares connections with them.
async fn new_session(
    access: &Access,
    mut selected: Selected,
    facts: &Facts,
    timeouts: Timeouts,
    renewed: &Renewed,
) -> Result<Session, ClusterError> {
    // The lock is held until this function ends.
    let turn =
        if selected.user().auth_provider.is_some() { Some(RENEWAL.lock().await) } else { None };
    if turn.is_some() {
        // Somebody else may have renewed the tokens in the meantime.
        selected = reread(access, &selected);
    }
    let url =
        transport::server(&selected.server).ok_or_else(|| ClusterError::IncompleteContext {
            cluster: facts.cluster.clone(),
            context: selected.context.clone(),
            missing: "its `server` is not a valid URL".to_owned(),
        })?;
    let source = Source {
        cluster: &facts.cluster,
        selected: &selected,
        connect_timeout: timeouts.connect,
        timeout: timeouts.exec_plugin,
        renewed,
        awaits_login: &facts.awaits_login,
    };
    // Like kubectl: no secrets over plain HTTP.
    let secure = url.scheme_str() == Some("https");
    let mut credentials = if secure { source.ask().await? } else { Credentials::default() };
    if let (None, Some((user, password))) = (&credentials.authorization, transport::login(&url)) {
        credentials.authorization = transport::basic(&user, &password);
    }
    let trust = if secure { source.trust()? } else { Trust::Everybody };
    let cluster = selected.cluster();
    let unusable = |error: tls::TlsError| source.unusable(error);
    let http = transport::client(ConnectOptions {
        tls: tls::config(&trust, credentials.identity.as_ref()).map_err(unusable)?,
        server_name: cluster.tls_server_name.as_deref().filter(|name| !name.is_empty()),
        proxy: proxy::choose(cluster.proxy_url.as_deref(), &url)
            .map_err(|error| facts.unreachable(Obstacle::Proxy(error.to_string())))?,
        connect_timeout: timeouts.connect,
    })
    .map_err(unusable)?;
    facts.certificate_ends(
        credentials.identity.as_ref().and_then(|shown| not_after(&shown.certificate)),
    );
    let http = addressed(http, &transport::address(&url), &selected)
        .map_err(|_| source.unusable("the user to impersonate cannot be sent in HTTP headers"))?;
    Ok(Session { selected, credentials, trust, http, is_counted: AtomicBool::new(false) })
}

/// Adds the server's address and the user to impersonate to requests.
fn addressed(http: Http, url: &Uri, selected: &Selected) -> kube::Result<Http> {
    let mut config = Config::new(url.clone());
    config.auth_info = selected.user();
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .layer(config.extra_headers_layer()?)
        .service(http);
    Ok(Http::new(service))
}

/// Whether a server refuses the credentials, or presents a certificate that is not trusted. Either may have
/// been renewed.
fn is_denied(outcome: &Result<Response<Bytes>, BoxError>) -> bool {
    match outcome {
        Ok(answer) => answer.status() == StatusCode::UNAUTHORIZED,
        Err(error) => is_tls(error.as_ref()),
    }
}

/// How long to wait for an API server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// For a connection, TLS included.
    pub connect: Duration,
    /// For one request, from sending it to the end of the response. Temporary problems are retried for as
    /// long, and for twice as long while the server says that it is busy.
    pub request: Duration,
    /// For an exec plugin to print a credential, and for an identity provider to renew one.
    pub exec_plugin: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(10),
            request: Duration::from_secs(30),
            // Some plugins start a cloud provider's command line tool, which can be slow.
            exec_plugin: Duration::from_secs(60),
        }
    }
}
