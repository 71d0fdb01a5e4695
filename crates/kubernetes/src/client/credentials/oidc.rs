//! Tokens of an identity provider (`auth-provider: {name: oidc}`), renewed with the refresh token.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Request, StatusCode, Uri};
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use jiff::{SignedDuration, Timestamp};
use kube::config::AuthProviderConfig;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tower::{BoxError, ServiceExt};
use tracing::warn;

use super::{Credentials, Source};
use crate::client::error::ClusterError;
use crate::client::explain::words;
use crate::client::input::{self, ANSWER_BYTES};
use crate::client::kubeconfig::private::replace_texts;
use crate::client::proxy::{ProxyError, environment_proxy};
use crate::client::redact::redact;
use crate::client::tls::{self, TlsError, Trust};
use crate::client::transport::{self, ConnectOptions, Http, basic};

/// How long before their expiry tokens are renewed. Suites read them from a file once a minute.
const MARGIN: SignedDuration = SignedDuration::from_secs(120);

/// Renewed tokens, and the refresh token in the kubeconfig that they came from. That one may work only once,
/// and the kubeconfig may be read-only.
#[derive(Default)]
pub(crate) struct Renewed(Mutex<Option<(String, Tokens)>>);

/// Why tokens cannot be renewed.
#[derive(Debug, thiserror::Error)]
enum RenewError {
    #[error("`{0}` is missing")]
    Missing(&'static str),
    #[error("`idp-certificate-authority-data` is not base64")]
    AuthorityData,
    #[error("cannot read {file} ({source})")]
    AuthorityFile { file: String, source: std::io::Error },
    #[error("`idp-issuer-url` is not a valid URL")]
    IssuerUrl(#[from] http::uri::InvalidUri),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Proxy(#[from] ProxyError),
    #[error("{issuer} {source}")]
    Provider { issuer: String, source: ProviderError },
}

/// How the exchange with an identity provider has failed.
#[derive(Debug, thiserror::Error)]
enum ProviderError {
    #[error(transparent)]
    Request(#[from] http::Error),
    #[error("cannot be reached: {}", words(.0.as_ref()))]
    Unreachable(#[from] BoxError),
    #[error("did not answer within {} s", .0.as_secs_f64())]
    Timeout(Duration),
    #[error("answered more than the limit of {} MiB", ANSWER_BYTES >> 20)]
    TooLarge,
    #[error("answered {status} {reason}")]
    Refused { status: StatusCode, reason: String },
    #[error("does not answer like an OpenID provider")]
    NotOpenId,
    #[error("gave no id-token (hint: the login needs the scope `openid`)")]
    NoIdToken,
}

#[derive(Clone, Default)]
struct Tokens {
    id: String,
    refresh: String,
}

pub(super) async fn ask(
    source: &Source<'_>,
    provider: &AuthProviderConfig,
) -> Result<Credentials, ClusterError> {
    if provider.name != "oidc" {
        return Err(source.unusable(foreign(&provider.name)));
    }
    let field = |name: &str| provider.config.get(name).cloned().unwrap_or_default();
    let written = Tokens { id: field("id-token"), refresh: field("refresh-token") };
    let known = source.renewed.get(&written.refresh).unwrap_or(written.clone());
    let left = left(&known.id);
    if left.is_some_and(|left| left > MARGIN) {
        return credentials(source, &known.id);
    }
    match renew(source, &provider.config, &known).await {
        Ok(tokens) => {
            let changes = [
                (known.id.as_str(), tokens.id.as_str()),
                (known.refresh.as_str(), tokens.refresh.as_str()),
            ];
            if let Err(why) = replace_texts(&source.selected.files, &changes) {
                warn!(
                    cluster = source.cluster,
                    "cannot write the renewed tokens to the kubeconfig, so kubectl may need a new login: {why}"
                );
            }
            source.renewed.set(written.refresh, tokens.clone());
            credentials(source, &tokens.id)
        }
        // The old token is still valid for a moment.
        Err(_) if left.is_some_and(|left| left > SignedDuration::from_secs(10)) => {
            credentials(source, &known.id)
        }
        Err(why) => Err(source.unusable(format!(
            "the id-token has expired and cannot be renewed: {why} (hint: log in again)"
        ))),
    }
}

impl Renewed {
    fn get(&self, refresh: &str) -> Option<Tokens> {
        let renewed = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        renewed.as_ref().filter(|(from, _)| from == refresh).map(|(_, tokens)| tokens.clone())
    }

    fn set(&self, from: String, tokens: Tokens) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some((from, tokens));
    }
}

/// Why a provider of another kind is refused.
fn foreign(name: &str) -> String {
    let instead = match name {
        "gcp" => "install gke-gcloud-auth-plugin, then `gcloud container clusters get-credentials`",
        "azure" => "install kubelogin, then `kubelogin convert-kubeconfig`",
        _ => "use an exec plugin",
    };
    format!(
        "kubectl and suites have not supported the authentication provider `{name}` since v1.26, expected `oidc` (hint: {instead})"
    )
}

fn credentials(source: &Source<'_>, id: &str) -> Result<Credentials, ClusterError> {
    let due = left(id).map(|left| Timestamp::now() + (left - MARGIN).max(left / 2));
    let authorization = Some(source.bearer(id)?);
    Ok(Credentials { authorization, due, ..Credentials::default() })
}

/// How long a token is still valid; `None` if it does not say.
fn left(token: &str) -> Option<SignedDuration> {
    #[derive(Deserialize)]
    struct Claims {
        exp: f64,
    }
    let payload = token.split('.').nth(1)?.trim_end_matches('=');
    let claims: Claims = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(payload).ok()?).ok()?;
    let expires = Timestamp::from_second(claims.exp as i64).ok()?;
    Some(expires.duration_since(Timestamp::now()))
}

async fn renew(
    source: &Source<'_>,
    config: &HashMap<String, String>,
    known: &Tokens,
) -> Result<Tokens, RenewError> {
    #[derive(Deserialize)]
    struct Provider {
        token_endpoint: String,
    }
    #[derive(Deserialize)]
    struct Answer {
        id_token: Option<String>,
        refresh_token: Option<String>,
    }
    let field = |name: &str| config.get(name).map(String::as_str).filter(|text| !text.is_empty());
    let wanted = |name| field(name).ok_or(RenewError::Missing(name));
    let (issuer, client) = (wanted("idp-issuer-url")?, wanted("client-id")?);
    if known.refresh.is_empty() {
        return Err(RenewError::Missing("refresh-token"));
    }
    let trust = match (field("idp-certificate-authority-data"), field("idp-certificate-authority"))
    {
        (Some(data), _) => {
            Trust::Authorities(super::decode(data).ok_or(RenewError::AuthorityData)?)
        }
        (None, Some(file)) => Trust::Authorities(
            input::read(file)
                .map_err(|source| RenewError::AuthorityFile { file: file.to_owned(), source })?,
        ),
        (None, None) => Trust::System,
    };
    let discovery = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
    let address: Uri = discovery.parse()?;
    let http = transport::client(ConnectOptions {
        tls: tls::config(&trust, None)?,
        server_name: None,
        proxy: environment_proxy(&address)?,
        connect_timeout: source.connect_timeout,
    })?;
    let exchange = async {
        let provider: Provider = send(&http, Request::get(address).body(Full::default())?).await?;
        let secret = field("client-secret").unwrap_or_default();
        let form = |with_client: bool| {
            let mut form = form_urlencoded::Serializer::new(String::new());
            form.append_pair("grant_type", "refresh_token");
            form.append_pair("refresh_token", &known.refresh);
            if with_client {
                form.append_pair("client_id", client);
                if !secret.is_empty() {
                    form.append_pair("client_secret", secret);
                }
            }
            form.finish()
        };
        let post = |login: Option<HeaderValue>, form: String| {
            let mut post = Request::post(&provider.token_endpoint)
                .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
            if let Some(login) = login {
                post = post.header(AUTHORIZATION, login);
            }
            post.body(Full::from(form))
        };
        // Some providers want the client's secret in the header, others in the form, and none says which.
        let encode =
            |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
        if !secret.is_empty()
            && let Ok(answer) =
                send(&http, post(basic(&encode(client), &encode(secret)), form(false))?).await
        {
            return Ok(answer);
        }
        send::<Answer>(&http, post(None, form(true))?).await
    };
    let failed = |source| RenewError::Provider { issuer: issuer.to_owned(), source };
    let answer = tokio::time::timeout(source.timeout, exchange).await;
    let answer = answer.unwrap_or(Err(ProviderError::Timeout(source.timeout))).map_err(failed)?;
    let id = answer.id_token.ok_or_else(|| failed(ProviderError::NoIdToken))?;
    let refresh = answer.refresh_token.filter(|token| !token.is_empty());
    Ok(Tokens { id, refresh: refresh.unwrap_or_else(|| known.refresh.clone()) })
}

async fn send<T: DeserializeOwned>(
    http: &Http,
    request: Request<Full<Bytes>>,
) -> Result<T, ProviderError> {
    #[derive(Deserialize)]
    struct Refusal {
        error: String,
    }
    let answer = http.clone().oneshot(request).await?;
    let status = answer.status();
    let body = match Limited::new(answer.into_body(), ANSWER_BYTES).collect().await {
        Err(error) if error.is::<LengthLimitError>() => return Err(ProviderError::TooLarge),
        body => body?.to_bytes(),
    };
    if !status.is_success() {
        let refusal = serde_json::from_slice::<Refusal>(&body).map(|refusal| refusal.error);
        let reason = redact(&refusal.unwrap_or_default(), []);
        return Err(ProviderError::Refused { status, reason });
    }
    serde_json::from_slice(&body).map_err(|_| ProviderError::NotOpenId)
}
