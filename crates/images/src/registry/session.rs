//! Authenticates requests to a registry, with Basic authentication or bearer tokens.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use multibeam_text::with_hint;
use reqwest::header::{HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE};
use reqwest::{Method, RequestBuilder, Response, StatusCode, Url};
use serde::Deserialize;
use tokio::sync::OnceCell;

use super::access::{PLAIN_HTTP_VAR, RegistryAccess};
use super::failure::{FailureKind, RegistryFailure, error_message};
use super::host::host_of;
use super::http::{
    RegistryHttpClient, RequestCustomizer, header_text, read_body, with_redirect_host,
};
use super::login::{Login, Logins};
use crate::error::ImageError;

/// The size limit for token and error responses.
const MAX_SMALL_BODY_BYTES: u64 = 1 << 20;

/// The repository access that a request needs.
#[derive(Clone, Copy)]
pub(super) enum TokenScope<'a> {
    Pull(&'a str),
    Push(&'a str),
    /// Push to the first repository, and pull from the second.
    Mount(&'a str, &'a str),
}

/// How a registry wants clients to log in.
#[derive(Clone)]
enum Challenge {
    Basic,
    Bearer { realm: Url, service: Option<String> },
}

#[derive(Default)]
struct State {
    /// `None` until the registry asks for authentication.
    challenge: Option<Challenge>,
    tokens: BTreeMap<Vec<String>, String>,
}

/// The HTTP client, credentials, and cached tokens for one registry.
pub(super) struct Session {
    pub(super) host: String,
    pub(super) access: RegistryAccess,
    http: RegistryHttpClient,
    /// The URL of `/v2/`.
    base: OnceCell<Url>,
    logins: OnceCell<Logins>,
    state: Mutex<State>,
}

impl Session {
    pub(super) fn new(access: &RegistryAccess, host: &str) -> Result<Self, ImageError> {
        Ok(Self {
            http: RegistryHttpClient::new(access, host)?,
            host: host.to_owned(),
            access: access.clone(),
            base: OnceCell::new(),
            logins: OnceCell::new(),
            state: Mutex::default(),
        })
    }

    /// The URL of `/v2/`. The first call finds out whether the registry has TLS, and how to log in.
    pub(super) async fn base_url(&self) -> Result<&Url, RegistryFailure> {
        self.base.get_or_try_init(|| self.discover_base_url()).await
    }

    /// The stored credentials, if the registry asks for authentication. A credential helper may make this slow.
    pub(super) async fn logins(&self) -> Option<&Logins> {
        self.state().challenge.as_ref()?;
        Some(self.logins.get_or_init(|| Logins::find(&self.access.login_files, &self.host)).await)
    }

    /// Explains why there is no login for a repository. Empty if there is one.
    pub(super) fn missing_login_note(&self, repository: &str) -> &'static str {
        let lacking =
            self.logins.get().filter(|logins| logins.for_repository(repository).is_none());
        lacking.map_or("", |logins| logins.missing_login_note)
    }

    /// Sends a request to a path below `/v2/`, or to a URL that the registry returned. Fails on an error status.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        scope: TokenScope<'_>,
        customize: RequestCustomizer<'_>,
    ) -> Result<Response, RegistryFailure> {
        let base = self.base_url().await?;
        let url =
            base.join(path).map_err(|error| RegistryFailure::new(FailureKind::Other, error))?;
        let send = async || {
            let authorization = self.authorization(base, scope).await?;
            self.http.send(&method, url.clone(), base, authorization.as_ref(), customize).await
        };
        let mut response = send().await?;
        // After a 401, retry once with fresh authorization. The token may have expired, and some registries require a
        // login only for certain requests.
        if self.record_challenge(&response, base) {
            self.state().tokens.remove(&scope.token_scopes());
            response = send().await?;
        }
        if response.status().is_success() {
            return Ok(response);
        }
        Err(self.failure_from(response, base, Some(scope)).await)
    }

    /// Requests `/v2/` to choose between HTTPS and plain HTTP, and records the registry's authentication challenge.
    async fn discover_base_url(&self) -> Result<Url, RegistryFailure> {
        let host = if self.host == "docker.io" { "index.docker.io" } else { &self.host };
        let ping = async |scheme: &str| {
            let base = Url::parse(&format!("{scheme}://{host}/v2/"))
                .map_err(|error| RegistryFailure::new(FailureKind::Other, error))?;
            let response =
                self.http.send(&Method::GET, base.clone(), &base, None, &|request| request).await?;
            Ok::<_, RegistryFailure>((base, response))
        };
        let may_be_plain = self.access.allows_plain_http(&self.host);
        let mut result = ping(if may_be_plain { "http" } else { "https" }).await;
        // TLS servers react to plain HTTP with a 400, or by closing the connection.
        let may_want_tls = match &result {
            Ok((_, response)) => response.status() == StatusCode::BAD_REQUEST,
            Err(failure) => failure.kind == FailureKind::Disconnected,
        };
        if may_be_plain && may_want_tls {
            match ping("https").await {
                Err(failure) if failure.kind != FailureKind::Untrusted => {}
                secure => result = secure,
            }
        }
        let (base, response) = result?;
        let status = response.status();
        if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
            return Err(self.failure_from(response, &base, None).await);
        }
        // Any other problem surfaces with the first image request.
        self.record_challenge(&response, &base);
        Ok(base)
    }

    /// Stores the challenge and returns true if the registry itself responded with 401.
    fn record_challenge(&self, response: &Response, base: &Url) -> bool {
        let is_same_origin = response.url().origin() == base.origin();
        let is_challenge = is_same_origin && response.status() == StatusCode::UNAUTHORIZED;
        if is_challenge {
            self.state().challenge = Some(Challenge::from_response(response));
        }
        is_challenge
    }

    async fn authorization(
        &self,
        base: &Url,
        scope: TokenScope<'_>,
    ) -> Result<Option<HeaderValue>, RegistryFailure> {
        let login =
            self.logins().await.and_then(|logins| logins.for_repository(scope.repository()));
        let challenge = self.state().challenge.clone();
        let Some(Challenge::Bearer { realm, service }) = challenge else {
            return basic_auth_header(login);
        };
        let cached = self.state().tokens.get(&scope.token_scopes()).cloned();
        let token = match cached {
            Some(token) => token,
            None => {
                let token = self.fetch_token(base, &realm, service.as_deref(), scope, login).await;
                let token = token.map_err(|failure| {
                    if realm.origin() == base.origin() {
                        failure
                    } else {
                        failure
                            .with_prefix(&format!("its logins are checked by {}", host_of(&realm)))
                    }
                })?;
                self.state().tokens.insert(scope.token_scopes(), token.clone());
                token
            }
        };
        sensitive_header(&format!("Bearer {token}")).map(Some)
    }

    async fn fetch_token(
        &self,
        base: &Url,
        realm: &Url,
        service: Option<&str>,
        scope: TokenScope<'_>,
        login: Option<&Login>,
    ) -> Result<String, RegistryFailure> {
        #[derive(Deserialize)]
        struct IssuedToken {
            token: Option<String>,
            access_token: Option<String>,
        }
        let host = host_of(realm);
        let is_downgrade = base.scheme() == "https" && realm.scheme() != "https";
        if login.is_some() && is_downgrade && !self.access.allows_plain_http(&host) {
            let why = with_hint(
                "the password would be sent without TLS",
                format!("set {PLAIN_HTTP_VAR}={host}"),
            );
            return Err(RegistryFailure::new(FailureKind::Other, why));
        }
        let mut url = realm.clone();
        url.query_pairs_mut()
            .extend_pairs(service.map(|service| ("service", service)))
            .extend_pairs(scope.token_scopes().iter().map(|scope| ("scope", scope)));
        let plain = |request: RequestBuilder| request;
        let response = self
            .http
            .send(&Method::GET, url, realm, basic_auth_header(login)?.as_ref(), &plain)
            .await?;
        if !response.status().is_success() {
            let failure = self.failure_from(response, realm, Some(scope)).await;
            let is_refusal = matches!(failure.kind, FailureKind::NotFound | FailureKind::Other);
            return Err(if is_refusal {
                RegistryFailure { kind: FailureKind::Unauthorized, ..failure }
            } else {
                failure
            });
        }
        let issued = serde_json::from_slice::<IssuedToken>(
            &read_body(response, MAX_SMALL_BODY_BYTES).await?,
        )
        .ok();
        let token = issued.and_then(|issued| {
            issued.token.filter(|token| !token.is_empty()).or(issued.access_token)
        });
        token.ok_or_else(|| {
            RegistryFailure::new(FailureKind::Other, "expected a token in the answer to the login")
        })
    }

    /// Converts an error response, and redacts credentials from it. `base` is the server that was originally contacted.
    async fn failure_from(
        &self,
        response: Response,
        base: &Url,
        scope: Option<TokenScope<'_>>,
    ) -> RegistryFailure {
        let code = response.status().as_u16();
        let url = response.url().clone();
        let wait = header_text(&response, RETRY_AFTER)
            .and_then(|header| multibeam_text::parse_retry_after(header, jiff::Timestamp::now()));
        let is_same_origin = url.origin() == base.origin();
        // Ignore the body of an error from another host, because storage services echo the secret signature of a
        // pre-signed URL.
        let mut text = if is_same_origin {
            error_message(&read_body(response, MAX_SMALL_BODY_BYTES).await.unwrap_or_default())
        } else {
            String::new()
        };
        let login = scope.and_then(|scope| self.logins.get()?.for_repository(scope.repository()));
        let state = self.state();
        let secrets = login.into_iter().flat_map(|login| [&login.encoded, &login.password]);
        for secret in state.tokens.values().chain(secrets).filter(|secret| !secret.is_empty()) {
            text = text.replace(secret.as_str(), "***");
        }
        let has_auth = is_same_origin && state.challenge.is_some();
        let failure = RegistryFailure::from_status(code, wait, &text, has_auth);
        with_redirect_host(failure, &url, base)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn basic_auth_header(login: Option<&Login>) -> Result<Option<HeaderValue>, RegistryFailure> {
    login.map(|login| sensitive_header(&format!("Basic {}", login.encoded))).transpose()
}

/// Builds a header value that is hidden from logs.
fn sensitive_header(text: &str) -> Result<HeaderValue, RegistryFailure> {
    let mut value = HeaderValue::from_str(text).map_err(|_| {
        RegistryFailure::new(FailureKind::Other, "its token cannot be sent in a header")
    })?;
    value.set_sensitive(true);
    Ok(value)
}

impl<'a> TokenScope<'a> {
    fn repository(self) -> &'a str {
        let (Self::Pull(repository) | Self::Push(repository) | Self::Mount(repository, _)) = self;
        repository
    }

    fn token_scopes(self) -> Vec<String> {
        match self {
            Self::Pull(repository) => vec![format!("repository:{repository}:pull")],
            Self::Push(repository) => vec![format!("repository:{repository}:pull,push")],
            Self::Mount(to, from) => {
                [Self::Push(to).token_scopes(), Self::Pull(from).token_scopes()].concat()
            }
        }
    }
}

impl Challenge {
    fn from_response(response: &Response) -> Self {
        let values = response.headers().get_all(WWW_AUTHENTICATE).iter();
        let parsed =
            values.filter_map(|value| http_auth::parse_challenges(value.to_str().ok()?).ok());
        let mut bearers =
            parsed.flatten().filter(|challenge| challenge.scheme.eq_ignore_ascii_case("bearer"));
        let bearer = bearers.find_map(|challenge| {
            let value = |name: &str| {
                let param = challenge.params.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
                param.map(|(_, value)| value.to_unescaped())
            };
            let realm = response.url().join(&value("realm")?).ok()?;
            Some(Self::Bearer { realm, service: value("service") })
        });
        bearer.unwrap_or(Self::Basic)
    }
}
