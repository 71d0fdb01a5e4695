//! Single requests to a registry, with the login or token that it asks for.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use reqwest::header::{HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE};
use reqwest::{Method, RequestBuilder, Response, StatusCode, Url};
use serde::Deserialize;
use tokio::sync::OnceCell;

use super::access::{PLAIN_HTTP, RegistryAccess};
use super::fault::{Fault, Kind, said};
use super::host::host_of;
use super::http::{Fill, Http, body, header, redirected};
use super::login::{Login, Logins};
use crate::error::ImageError;

/// The size of a token, or of the text of an error.
const SHORT_ANSWER: u64 = 1 << 20;

/// What a request needs the right to.
#[derive(Clone, Copy)]
pub(super) enum Scope<'a> {
    Pull(&'a str),
    Push(&'a str),
    /// To push to the first repository what the second one has.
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
    /// None: it has not asked for a login.
    challenge: Option<Challenge>,
    tokens: BTreeMap<Vec<String>, String>,
}

pub(super) struct Session {
    pub(super) host: String,
    pub(super) access: RegistryAccess,
    http: Http,
    /// The URL of `/v2/`.
    base: OnceCell<Url>,
    logins: OnceCell<Logins>,
    state: Mutex<State>,
}

// === impl Session ===

impl Session {
    pub(super) fn new(access: &RegistryAccess, host: &str) -> Result<Self, ImageError> {
        Ok(Self {
            http: Http::new(access, host)?,
            host: host.to_owned(),
            access: access.clone(),
            base: OnceCell::new(),
            logins: OnceCell::new(),
            state: Mutex::default(),
        })
    }

    /// The URL of `/v2/`. The first call finds out whether the registry has TLS, and how to log in.
    pub(super) async fn base(&self) -> Result<&Url, Fault> {
        self.base.get_or_try_init(|| self.greet()).await
    }

    /// The logins, if the registry asks for one. A helper program may take long to tell them.
    pub(super) async fn logins(&self) -> Option<&Logins> {
        self.state().challenge.as_ref()?;
        Some(self.logins.get_or_init(|| Logins::find(&self.access.login_files, &self.host)).await)
    }

    /// What is wrong with the stored login to a repository, if anything.
    pub(super) fn login_problem(&self, repository: &str) -> &'static str {
        let lacking =
            self.logins.get().filter(|logins| logins.for_repository(repository).is_none());
        lacking.map_or("", |logins| logins.problem)
    }

    /// Sends a request to a path below `/v2/`, or to a URL that the registry gave. An answer with an error is a
    /// fault.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        scope: Scope<'_>,
        fill: Fill<'_>,
    ) -> Result<Response, Fault> {
        let base = self.base().await?;
        let url = base.join(path).map_err(|error| Fault::new(Kind::Other, error))?;
        let send = async || {
            let authorization = self.authorization(base, scope).await?;
            self.http.send(&method, url.clone(), base, authorization.as_ref(), fill).await
        };
        let mut response = send().await?;
        // Tokens expire, and some registries ask for a login only for some requests.
        if self.note_challenge(&response, base) {
            self.state().tokens.remove(&scope.texts());
            response = send().await?;
        }
        if response.status().is_success() {
            return Ok(response);
        }
        Err(self.fault(response, base, Some(scope)).await)
    }

    async fn greet(&self) -> Result<Url, Fault> {
        let host = if self.host == "docker.io" { "index.docker.io" } else { &self.host };
        let over = async |scheme: &str| {
            let base = Url::parse(&format!("{scheme}://{host}/v2/"))
                .map_err(|error| Fault::new(Kind::Other, error))?;
            let response =
                self.http.send(&Method::GET, base.clone(), &base, None, &|request| request).await?;
            Ok::<_, Fault>((base, response))
        };
        let may_be_plain = self.access.allows_plain_http(&self.host);
        let mut answer = over(if may_be_plain { "http" } else { "https" }).await;
        // This is how servers with TLS answer a request without it.
        let may_want_tls = match &answer {
            Ok((_, response)) => response.status() == StatusCode::BAD_REQUEST,
            Err(fault) => fault.kind == Kind::Cut,
        };
        if may_be_plain && may_want_tls {
            match over("https").await {
                Err(fault) if fault.kind != Kind::Untrusted => {}
                secure => answer = secure,
            }
        }
        let (base, response) = answer?;
        let status = response.status();
        if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
            return Err(self.fault(response, &base, None).await);
        }
        // Whatever else is wrong shows at the first request for an image.
        self.note_challenge(&response, &base);
        Ok(base)
    }

    /// Whether the registry itself asks for a login.
    fn note_challenge(&self, response: &Response, base: &Url) -> bool {
        let is_own = response.url().origin() == base.origin();
        let asks = is_own && response.status() == StatusCode::UNAUTHORIZED;
        if asks {
            self.state().challenge = Some(Challenge::from_response(response));
        }
        asks
    }

    async fn authorization(
        &self,
        base: &Url,
        scope: Scope<'_>,
    ) -> Result<Option<HeaderValue>, Fault> {
        let login =
            self.logins().await.and_then(|logins| logins.for_repository(scope.repository()));
        let challenge = self.state().challenge.clone();
        let Some(Challenge::Bearer { realm, service }) = challenge else {
            return basic(login);
        };
        let known = self.state().tokens.get(&scope.texts()).cloned();
        let token = match known {
            Some(token) => token,
            None => {
                let token = self.token(base, &realm, service.as_deref(), scope, login).await;
                let token = token.map_err(|fault| {
                    if realm.origin() == base.origin() {
                        fault
                    } else {
                        fault.at(&format!("its logins are checked by {}", host_of(&realm)))
                    }
                })?;
                self.state().tokens.insert(scope.texts(), token.clone());
                token
            }
        };
        secret(&format!("Bearer {token}")).map(Some)
    }

    async fn token(
        &self,
        base: &Url,
        realm: &Url,
        service: Option<&str>,
        scope: Scope<'_>,
        login: Option<&Login>,
    ) -> Result<String, Fault> {
        #[derive(Deserialize)]
        struct Issued {
            token: Option<String>,
            access_token: Option<String>,
        }
        let host = host_of(realm);
        let is_downgrade = base.scheme() == "https" && realm.scheme() != "https";
        if login.is_some() && is_downgrade && !self.access.allows_plain_http(&host) {
            let why =
                format!("the password would be sent without TLS (hint: set {PLAIN_HTTP}={host})");
            return Err(Fault::new(Kind::Other, why));
        }
        let mut url = realm.clone();
        url.query_pairs_mut()
            .extend_pairs(service.map(|service| ("service", service)))
            .extend_pairs(scope.texts().iter().map(|scope| ("scope", scope)));
        let plain = |request: RequestBuilder| request;
        let response =
            self.http.send(&Method::GET, url, realm, basic(login)?.as_ref(), &plain).await?;
        if !response.status().is_success() {
            let fault = self.fault(response, realm, Some(scope)).await;
            let is_refusal = matches!(fault.kind, Kind::Gone | Kind::Other);
            return Err(if is_refusal { Fault { kind: Kind::Refused, ..fault } } else { fault });
        }
        let issued = serde_json::from_slice::<Issued>(&body(response, SHORT_ANSWER).await?).ok();
        let token = issued.and_then(|issued| {
            issued.token.filter(|token| !token.is_empty()).or(issued.access_token)
        });
        token.ok_or_else(|| Fault::new(Kind::Other, "expected a token in the answer to the login"))
    }

    /// What an answer with an error means. `own` is the server that was asked.
    async fn fault(&self, response: Response, own: &Url, scope: Option<Scope<'_>>) -> Fault {
        let (code, url) = (response.status().as_u16(), response.url().clone());
        let wait = header(&response, RETRY_AFTER).and_then(|seconds| seconds.parse().ok());
        let is_own = url.origin() == own.origin();
        // Storage services repeat the signature of a URL in their errors.
        let mut text = if is_own {
            said(&body(response, SHORT_ANSWER).await.unwrap_or_default())
        } else {
            String::new()
        };
        let login = scope.and_then(|scope| self.logins.get()?.for_repository(scope.repository()));
        let state = self.state();
        let secrets = login.into_iter().flat_map(|login| [&login.encoded, &login.password]);
        for secret in state.tokens.values().chain(secrets).filter(|secret| !secret.is_empty()) {
            text = text.replace(secret.as_str(), "***");
        }
        let has_logins = is_own && state.challenge.is_some();
        let fault = Fault::from_status(code, wait.map(Duration::from_secs), &text, has_logins);
        redirected(fault, &url, own)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn basic(login: Option<&Login>) -> Result<Option<HeaderValue>, Fault> {
    login.map(|login| secret(&format!("Basic {}", login.encoded))).transpose()
}

/// The value of a header that no log shows.
fn secret(text: &str) -> Result<HeaderValue, Fault> {
    let mut value = HeaderValue::from_str(text)
        .map_err(|_| Fault::new(Kind::Other, "its token cannot be sent in a header"))?;
    value.set_sensitive(true);
    Ok(value)
}

// === impl Scope ===

impl<'a> Scope<'a> {
    fn repository(self) -> &'a str {
        let (Self::Pull(repository) | Self::Push(repository) | Self::Mount(repository, _)) = self;
        repository
    }

    fn texts(self) -> Vec<String> {
        match self {
            Self::Pull(repository) => vec![format!("repository:{repository}:pull")],
            Self::Push(repository) => vec![format!("repository:{repository}:pull,push")],
            Self::Mount(to, from) => [Self::Push(to).texts(), Self::Pull(from).texts()].concat(),
        }
    }
}

// === impl Challenge ===

impl Challenge {
    fn from_response(response: &Response) -> Self {
        let values = response.headers().get_all(WWW_AUTHENTICATE).iter();
        let parsed =
            values.filter_map(|value| http_auth::parse_challenges(value.to_str().ok()?).ok());
        let mut bearers =
            parsed.flatten().filter(|challenge| challenge.scheme.eq_ignore_ascii_case("bearer"));
        let bearer = bearers.find_map(|challenge| {
            let value = |name: &str| {
                let found = challenge.params.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
                found.map(|(_, value)| value.to_unescaped())
            };
            let realm = response.url().join(&value("realm")?).ok()?;
            Some(Self::Bearer { realm, service: value("service") })
        });
        bearer.unwrap_or(Self::Basic)
    }
}
