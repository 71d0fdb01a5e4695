//! Authenticates requests to the API server, and renews credentials when they expire or are rejected. A *session* is an
//! HTTP client with one set of credentials.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex as StdMutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{Request, Response, StatusCode, Uri};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use jiff::Timestamp;
use kube::Config;
use kube::client::ConfigExt;
use multibeam_trust::certificate_expiry;
use tokio::sync::Mutex;
use tokio::time::Instant;
use tower::{BoxError, ServiceBuilder, ServiceExt};
use tracing::{info, warn};

use super::credentials::{CredentialSource, Credentials, OidcTokenCache};
use super::error::{ClusterError, UnreachableReason};
use super::explain::{ConnectionInfo, is_tls_error};
use super::kubeconfig::{ClusterAccess, SelectedContext, private};
use super::login::{self, CredentialReplacements};
use super::tls::{self, ServerTrust};
use super::transport::{self, ConnectOptions, HttpClient};

/// How long to wait before renewing again, after a renewal failed or the server rejected the new credentials. Renewals
/// are throttled because an exec plugin may open a browser each time.
const RENEWAL_PAUSE: Duration = Duration::from_secs(10);

/// Requests that every user may make. If one gets a 403 or a redirect after it has worked, the login has expired: some
/// proxies say so in this way.
const PATHS_OF_ALL_USERS: [&str; 2] = ["/api", "/version"];

/// How many secrets of earlier sessions are remembered, so that they can still be redacted.
const MAX_SECRETS: usize = 32;

/// Only one renewal at a time, because a refresh token may work only once.
static RENEWAL_LOCK: Mutex<()> = Mutex::const_new(());

/// A request extension that overrides the default timeout. Time spent renewing credentials is not counted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestTimeout(pub(crate) Duration);

/// Holds the current [`Session`] for one API server, and replaces it when its credentials need renewal.
pub(crate) struct SessionManager {
    access: ClusterAccess,
    info: Arc<ConnectionInfo>,
    timeouts: Timeouts,
    current: Mutex<Arc<Session>>,
    /// When a renewal last failed to produce credentials that the server accepts.
    last_refusal: StdMutex<Option<Instant>>,
    /// The time and error of the last renewal, if it failed.
    last_failure: StdMutex<Option<(Instant, ClusterError)>>,
    credential_replacements: StdMutex<CredentialReplacements>,
    /// For each of [`PATHS_OF_ALL_USERS`], whether it has ever worked.
    has_worked: [AtomicBool; 2],
    /// Whether the exec plugin has to succeed again before the next request, although its credentials have not expired.
    is_check_requested: AtomicBool,
    oidc_tokens: OidcTokenCache,
    /// The directory with the suite processes' copy of the kubeconfig.
    suite_kubeconfig_dir: StdMutex<Option<PathBuf>>,
    /// The secrets of recent sessions, oldest first.
    secrets: StdMutex<Vec<String>>,
}

/// An HTTP client with one set of credentials.
pub(crate) struct Session {
    selected: SelectedContext,
    credentials: Credentials,
    trust: ServerTrust,
    http: HttpClient,
    /// Whether this session has been counted in [`CredentialReplacements::replacements`].
    is_counted: AtomicBool,
}

impl SessionManager {
    /// Gets credentials. Does not connect yet.
    pub(crate) async fn open(
        access: ClusterAccess,
        selected: SelectedContext,
        info: Arc<ConnectionInfo>,
        timeouts: Timeouts,
    ) -> Result<Self, ClusterError> {
        // Pin the context by name, so that a later change of the current context does not switch clusters.
        let access = ClusterAccess { context: Some(selected.context.clone()), ..access };
        let oidc_tokens = OidcTokenCache::default();
        let first = new_session(&access, selected, &info, timeouts, &oidc_tokens).await?;
        Ok(Self {
            access,
            info,
            timeouts,
            secrets: StdMutex::new(first.credentials.secrets(&first.selected)),
            credential_replacements: StdMutex::default(),
            has_worked: Default::default(),
            is_check_requested: AtomicBool::new(false),
            current: Mutex::new(Arc::new(first)),
            last_failure: StdMutex::default(),
            last_refusal: StdMutex::default(),
            oidc_tokens,
            suite_kubeconfig_dir: StdMutex::default(),
        })
    }

    /// Sends a request and awaits the complete response. If the server rejects the credentials and new ones are
    /// available, sends the request once more. That is safe, because a rejected request was not processed.
    pub(crate) async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, BoxError> {
        let session = self.current().await?;
        let path = request.uri().path().to_owned();
        let outcome = self.send_and_read_body(&session, request.clone()).await;
        if !self.is_denied(&path, &outcome) {
            return outcome;
        }
        let Some(next) = self.replacement_for(&session).await? else { return outcome };
        let was_without_401 =
            outcome.is_ok_and(|response| response.status() != StatusCode::UNAUTHORIZED);
        let outcome = self.send_and_read_body(&next, request).await;
        let is_denied = self.is_denied(&path, &outcome);
        *self.last_refusal() = is_denied.then(Instant::now);
        // Count a replacement only if the new credentials helped. If they are rejected too, the 401 may come from a
        // kubelet behind the API server, and the old credentials may have been fine.
        if !is_denied {
            self.count_replacement(&next);
        }
        // client-go asks its exec plugin again only after a 401.
        if was_without_401 {
            self.replacements().last_was_automatic = false;
        }
        outcome
    }

    /// Whether the server rejected the credentials, or presented an untrusted certificate. In both cases, rereading the
    /// kubeconfig may help.
    fn is_denied(&self, path: &str, outcome: &Result<Response<Bytes>, BoxError>) -> bool {
        match outcome {
            Ok(response) => self.note_status(path, response.status().as_u16()),
            Err(error) => is_tls_error(error.as_ref()),
        }
    }

    /// Notes the status of a response. Returns whether it refuses the login, and not just one operation.
    pub(crate) fn note_status(&self, path: &str, status: u16) -> bool {
        let index = PATHS_OF_ALL_USERS.iter().position(|known| *known == path);
        let has_worked = index.is_some_and(|index| {
            self.has_worked[index].fetch_or((200..300).contains(&status), Ordering::Relaxed)
        });
        status == 401 || matches!(status, 300..400 | 403) && has_worked
    }

    /// Makes the next request run the exec plugin, as a newly started kubectl would. If that fails, so do all requests,
    /// until the plugin works again.
    pub(crate) fn request_plugin_check(&self) {
        self.is_check_requested.store(true, Ordering::Relaxed);
    }

    /// Sends a request once, and returns as soon as the response headers arrive.
    pub(crate) async fn send_streaming(
        &self,
        request: Request<Bytes>,
    ) -> Result<Response<Incoming>, BoxError> {
        let session = self.current().await?;
        self.info.with_timeout(self.timeouts.request, session.send(request)).await
    }

    async fn send_and_read_body(
        &self,
        session: &Session,
        request: Request<Bytes>,
    ) -> Result<Response<Bytes>, BoxError> {
        let limit = request
            .extensions()
            .get()
            .map_or(self.timeouts.request, |RequestTimeout(limit)| *limit);
        let response = async {
            let (head, body) = session.send(request).await?.into_parts();
            Ok(Response::from_parts(head, body.collect().await?.to_bytes()))
        };
        self.info.with_timeout(limit, response).await
    }

    /// Returns the current session, after renewing its credentials if they are due.
    async fn current(&self) -> Result<Arc<Session>, ClusterError> {
        let mut current = self.current.lock().await;
        if current.credentials.renew_at.is_some_and(|due| due <= Timestamp::now()) {
            match self.renew(&current).await {
                Ok(next) => *current = Arc::new(next),
                Err(error) if current.credentials.usable_if_renewal_fails => {
                    warn!(%error, "cannot renew the credentials, using the old ones");
                }
                Err(error) => return Err(error),
            }
        } else if self.is_check_requested.load(Ordering::Relaxed)
            && current.credentials.is_from_plugin
            && let Some(next) = self.check_plugin(&current).await?
        {
            *current = Arc::new(next);
        }
        self.is_check_requested.store(false, Ordering::Relaxed);
        Ok(Arc::clone(&current))
    }

    /// Does what a newly started kubectl does. Returns the new session only if that needed a login, or is refused.
    /// Otherwise the present one stays, because its credentials are as old as those of the suite's processes, and will
    /// show when those expire.
    async fn check_plugin(&self, current: &Session) -> Result<Option<Session>, ClusterError> {
        let is_first_check = self.last_failure().is_none();
        let mut next = self.fetch_session(current).await;
        // A single failure, such as a throttled request, is no outage.
        if next.is_err() && is_first_check {
            *self.last_failure() = None;
            next = self.fetch_session(current).await;
        }
        let next = next?;
        if next.credentials.needed_login {
            self.count_replacement(&next);
            return Ok(Some(next));
        }
        let path = PATHS_OF_ALL_USERS[0];
        let mut request = Request::new(Bytes::new());
        *request.uri_mut() = Uri::from_static(path);
        request.extensions_mut().insert(RequestTimeout(self.timeouts.connect));
        Ok(self.is_denied(path, &self.send_and_read_body(&next, request).await).then_some(next))
    }

    /// Returns a session to use instead of `refused`, or `None` if no different credentials are available.
    async fn replacement_for(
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
        let next = self.renew(refused).await?;
        if !next.differs_from(refused) {
            *self.last_refusal() = Some(Instant::now());
            return Ok(None);
        }
        info!(
            cluster = self.info.cluster,
            "the API server refused the credentials, using new ones"
        );
        if !next.credentials.is_from_plugin {
            self.count_replacement(&next);
        }
        *current = Arc::new(next);
        Ok(Some(Arc::clone(&current)))
    }

    /// Creates the session that replaces `previous`.
    async fn renew(&self, previous: &Session) -> Result<Session, ClusterError> {
        let had_failed = self.last_failure().is_some();
        let next = self.fetch_session(previous).await?;
        if next.credentials.needed_login
            || had_failed && !previous.credentials.usable_if_renewal_fails
        {
            self.count_replacement(&next);
        }
        Ok(next)
    }

    /// Gets fresh credentials. Rereads the kubeconfig, as kubectl does, because the user may have logged in again.
    async fn fetch_session(&self, previous: &Session) -> Result<Session, ClusterError> {
        if let Some((at, error)) = &*self.last_failure()
            && at.elapsed() < RENEWAL_PAUSE
            && let Some(error) = error.clone_credentials_error()
        {
            return Err(error);
        }
        let selected = reread(&self.access, &previous.selected);
        let next =
            new_session(&self.access, selected, &self.info, self.timeouts, &self.oidc_tokens).await;
        let failure = next.as_ref().err().and_then(ClusterError::clone_credentials_error);
        *self.last_failure() = failure.map(|error| (Instant::now(), error));
        let next = next?;
        self.remember_secrets(next.credentials.secrets(&next.selected));
        let kubeconfig_dir =
            self.suite_kubeconfig_dir.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some(dir) = kubeconfig_dir
            && let Err(error) = next.write_suite_kubeconfig(&self.info.cluster, &dir)
        {
            warn!(%error, "cannot pass the new credentials to the suite's processes");
        }
        Ok(next)
    }

    /// Records that `session` replaced credentials that had stopped working. Each session is counted at most once.
    fn count_replacement(&self, session: &Session) {
        if !session.is_counted.swap(true, Ordering::Relaxed) {
            let mut history = self.replacements();
            history.replacements += 1;
            let Credentials { is_from_plugin, needed_login, .. } = session.credentials;
            history.last_was_automatic = is_from_plugin && !needed_login;
        }
    }

    pub(crate) fn credential_replacements(&self) -> CredentialReplacements {
        *self.replacements()
    }

    fn replacements(&self) -> std::sync::MutexGuard<'_, CredentialReplacements> {
        self.credential_replacements.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Advice for the user when the credentials are rejected; `None` if the kubeconfig cannot be read.
    pub(crate) fn login_advice(&self) -> Option<String> {
        self.access.load_context().ok().as_ref().map(login::login_advice)
    }

    fn remember_secrets(&self, newest: Vec<String>) {
        let mut secrets = self.secrets.lock().unwrap_or_else(PoisonError::into_inner);
        secrets.retain(|secret| !newest.contains(secret));
        let surplus = secrets.len().saturating_sub(MAX_SECRETS);
        secrets.drain(..surplus);
        secrets.extend(newest);
    }

    pub(crate) fn secrets(&self) -> Vec<String> {
        self.secrets.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn last_failure(&self) -> std::sync::MutexGuard<'_, Option<(Instant, ClusterError)>> {
        self.last_failure.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn last_refusal(&self) -> std::sync::MutexGuard<'_, Option<Instant>> {
        self.last_refusal.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes a kubeconfig for the suite's processes into `dir`, and updates it after each new login.
    pub(crate) async fn write_suite_kubeconfig(&self, dir: &Path) -> Result<PathBuf, ClusterError> {
        let current = self.current.lock().await;
        let path = current.write_suite_kubeconfig(&self.info.cluster, dir)?;
        *self.suite_kubeconfig_dir.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(dir.to_owned());
        Ok(path)
    }
}

impl Session {
    async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Incoming>, BoxError> {
        if let Some(header) = &self.credentials.authorization {
            request.headers_mut().insert(AUTHORIZATION, header.clone());
        }
        self.http.clone().oneshot(request.map(Full::from)).await
    }

    fn differs_from(&self, other: &Self) -> bool {
        self.credentials.differs_from(&other.credentials) || self.trust != other.trust
    }

    /// Writes the kubeconfig for the suite's processes. A token goes into a separate file, which the processes reread
    /// regularly. They must not renew the token themselves, because that would invalidate the shared refresh token.
    fn write_suite_kubeconfig(&self, cluster: &str, dir: &Path) -> Result<PathBuf, ClusterError> {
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
        private::write_kubeconfig(cluster, &copy, dir)
    }
}

/// Reloads the context. Falls back to `last` if that fails or the server has changed.
fn reread(access: &ClusterAccess, last: &SelectedContext) -> SelectedContext {
    let reloaded = access.load_context().ok().filter(|reloaded| reloaded.server == last.server);
    reloaded.unwrap_or_else(|| last.clone())
}

/// Gets credentials, and prepares connections with them.
async fn new_session(
    access: &ClusterAccess,
    mut selected: SelectedContext,
    info: &ConnectionInfo,
    timeouts: Timeouts,
    oidc_tokens: &OidcTokenCache,
) -> Result<Session, ClusterError> {
    // Serialize OIDC renewals. The guard is held until this function returns.
    let renewal_guard = if selected.user().auth_provider.is_some() {
        Some(RENEWAL_LOCK.lock().await)
    } else {
        None
    };
    if renewal_guard.is_some() {
        // Another connection may have renewed the tokens in the meantime.
        selected = reread(access, &selected);
    }
    let url = transport::parse_server_url(&selected.server).ok_or_else(|| {
        ClusterError::IncompleteContext {
            cluster: info.cluster.clone(),
            context: selected.context.clone(),
            missing: "its `server` is not a valid URL".to_owned(),
        }
    })?;
    let source = CredentialSource {
        cluster: &info.cluster,
        selected: &selected,
        connect_timeout: timeouts.connect,
        timeout: timeouts.exec_plugin,
        oidc_tokens,
        awaits_login: &info.awaits_login,
    };
    // Like kubectl: no secrets over plain HTTP.
    let secure = url.scheme_str() == Some("https");
    let mut credentials = if secure { source.fetch().await? } else { Credentials::default() };
    if let (None, Some((user, password))) =
        (&credentials.authorization, transport::url_credentials(&url))
    {
        credentials.authorization = transport::basic_auth_header(&user, &password);
    }
    let trust = if secure { source.server_trust()? } else { ServerTrust::Insecure };
    let cluster = selected.cluster();
    let unusable = |error: tls::TlsError| source.unusable_error(error);
    let http = transport::http_client(ConnectOptions {
        tls: tls::client_config(&trust, credentials.identity.as_ref()).map_err(unusable)?,
        server_name: cluster.tls_server_name.as_deref().filter(|name| !name.is_empty()),
        proxy: multibeam_trust::proxy::select_proxy(cluster.proxy_url.as_deref(), &url)
            .map_err(|error| info.unreachable_error(UnreachableReason::Proxy(error.to_string())))?,
        connect_timeout: timeouts.connect,
    })
    .map_err(unusable)?;
    info.set_certificate_expiry(
        credentials
            .identity
            .as_ref()
            .and_then(|identity| certificate_expiry(&identity.certificate)),
    );
    let http =
        with_base_uri_and_impersonation(http, &transport::without_credentials(&url), &selected)
            .map_err(|_| {
                source.unusable_error("the user to impersonate cannot be sent in HTTP headers")
            })?;
    Ok(Session { selected, credentials, trust, http, is_counted: AtomicBool::new(false) })
}

/// Adds the server's address and the user to impersonate to requests.
fn with_base_uri_and_impersonation(
    http: HttpClient,
    url: &Uri,
    selected: &SelectedContext,
) -> kube::Result<HttpClient> {
    let mut config = Config::new(url.clone());
    config.auth_info = selected.user();
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .layer(config.extra_headers_layer()?)
        .service(http);
    Ok(HttpClient::new(service))
}

/// How long to wait for an API server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// The timeout for establishing a connection, including the TLS handshake.
    pub connect: Duration,
    /// The timeout for one request, from sending it to the end of the response. Transient failures are retried for up
    /// to this duration, or twice as long if the server reports that it is busy.
    pub request: Duration,
    /// The timeout for an exec plugin to print a credential, and for an identity provider to renew a token.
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
