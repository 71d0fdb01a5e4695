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
use multibeam_text::{Hinted, with_hint};
use multibeam_trust::proxy::{ProxyError, environment_proxy};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tower::{BoxError, ServiceExt};
use tracing::warn;

use super::{CredentialSource, Credentials};
use crate::client::bounded_file::{self, MAX_RESPONSE_BYTES};
use crate::client::error::ClusterError;
use crate::client::explain::short_cause;
use crate::client::kubeconfig::private::replace_in_kubeconfigs;
use crate::client::redact::redact;
use crate::client::tls::{self, ServerTrust, TlsError};
use crate::client::transport::{self, ConnectOptions, HttpClient, basic_auth_header};

/// How long before its expiry a token is renewed. The margin gives suite processes, which reread their token file once
/// a minute, time to pick up the new token.
const RENEWAL_MARGIN: SignedDuration = SignedDuration::from_secs(120);

/// The most recently renewed tokens, keyed by the refresh token in the kubeconfig. A refresh token may be single-use,
/// so if the kubeconfig is read-only, this cache holds the only refresh token that still works.
#[derive(Default)]
pub(crate) struct OidcTokenCache(Mutex<Option<(String, Tokens)>>);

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
#[derive(Debug, thiserror::Error, Hinted)]
enum ProviderError {
    #[error(transparent)]
    #[message("{_0}")]
    Request(#[from] http::Error),
    #[message("cannot be reached: {}", short_cause(_0.as_ref()))]
    Unreachable(#[from] BoxError),
    #[message("did not answer within {} s", _0.as_secs_f64())]
    Timeout(Duration),
    #[message("answered more than the limit of {} MiB", MAX_RESPONSE_BYTES >> 20)]
    TooLarge,
    #[message("answered {status} {reason}")]
    Refused { status: StatusCode, reason: String },
    #[message("does not answer like an OpenID provider")]
    NotOpenId,
    #[message("gave no id-token")]
    #[hint("the login needs the scope `openid`")]
    NoIdToken,
}

#[derive(Clone, Default)]
struct Tokens {
    id: String,
    refresh: String,
}

/// Returns the current ID token as credentials. Renews the token first if it is about to expire.
pub(super) async fn fetch_credentials(
    source: &CredentialSource<'_>,
    provider: &AuthProviderConfig,
) -> Result<Credentials, ClusterError> {
    if provider.name != "oidc" {
        return Err(source.unusable_error(unsupported_provider_message(&provider.name)));
    }
    let field = |name: &str| provider.config.get(name).cloned().unwrap_or_default();
    let configured = Tokens { id: field("id-token"), refresh: field("refresh-token") };
    let current = source.oidc_tokens.get(&configured.refresh).unwrap_or(configured.clone());
    let remaining = remaining_lifetime(&current.id);
    if remaining.is_some_and(|remaining| remaining > RENEWAL_MARGIN) {
        return credentials(source, &current.id);
    }
    match renew(source, &provider.config, &current).await {
        Ok(tokens) => {
            let changes = [
                (current.id.as_str(), tokens.id.as_str()),
                (current.refresh.as_str(), tokens.refresh.as_str()),
            ];
            if let Err(error) = replace_in_kubeconfigs(&source.selected.files, &changes) {
                warn!(
                    cluster = source.cluster,
                    "cannot write the renewed tokens to the kubeconfig, so kubectl may need a new login: {error}"
                );
            }
            source.oidc_tokens.set(configured.refresh, tokens.clone());
            credentials(source, &tokens.id)
        }
        // The renewal failed, but the old token has not expired yet, so keep using it.
        Err(_) if remaining.is_some_and(|remaining| remaining > SignedDuration::from_secs(10)) => {
            credentials(source, &current.id)
        }
        Err(error) => Err(source.unusable_error(with_hint(
            format!("the id-token has expired and cannot be renewed: {error}"),
            "log in again",
        ))),
    }
}

impl OidcTokenCache {
    fn get(&self, refresh: &str) -> Option<Tokens> {
        let renewed = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        renewed.as_ref().filter(|(key, _)| key == refresh).map(|(_, tokens)| tokens.clone())
    }

    fn set(&self, refresh_token: String, tokens: Tokens) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some((refresh_token, tokens));
    }
}

/// The error message for an auth provider other than `oidc`.
fn unsupported_provider_message(name: &str) -> String {
    let hint = match name {
        "gcp" => "install gke-gcloud-auth-plugin, then `gcloud container clusters get-credentials`",
        "azure" => "install kubelogin, then `kubelogin convert-kubeconfig`",
        _ => "use an exec plugin",
    };
    with_hint(
        format!(
            "kubectl and suites have not supported the authentication provider `{name}` since v1.26, expected `oidc`"
        ),
        hint,
    )
}

fn credentials(source: &CredentialSource<'_>, id_token: &str) -> Result<Credentials, ClusterError> {
    let renew_at = remaining_lifetime(id_token)
        .map(|remaining| Timestamp::now() + (remaining - RENEWAL_MARGIN).max(remaining / 2));
    let authorization = Some(source.bearer_header(id_token)?);
    Ok(Credentials { authorization, renew_at, ..Credentials::default() })
}

/// Returns `None` if the token has no readable `exp` claim.
fn remaining_lifetime(token: &str) -> Option<SignedDuration> {
    #[derive(Deserialize)]
    struct Claims {
        exp: f64,
    }
    let payload = token.split('.').nth(1)?.trim_end_matches('=');
    let claims: Claims = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(payload).ok()?).ok()?;
    let expires = Timestamp::from_second(claims.exp as i64).ok()?;
    Some(expires.duration_since(Timestamp::now()))
}

/// Exchanges the refresh token for new tokens at the token endpoint that the provider's discovery document names.
async fn renew(
    source: &CredentialSource<'_>,
    config: &HashMap<String, String>,
    current: &Tokens,
) -> Result<Tokens, RenewError> {
    #[derive(Deserialize)]
    struct Provider {
        token_endpoint: String,
    }
    #[derive(Deserialize)]
    struct TokenResponse {
        id_token: Option<String>,
        refresh_token: Option<String>,
    }
    let field = |name: &str| config.get(name).map(String::as_str).filter(|text| !text.is_empty());
    let required = |name| field(name).ok_or(RenewError::Missing(name));
    let issuer = required("idp-issuer-url")?;
    let client_id = required("client-id")?;
    if current.refresh.is_empty() {
        return Err(RenewError::Missing("refresh-token"));
    }
    let trust = match (field("idp-certificate-authority-data"), field("idp-certificate-authority"))
    {
        (Some(data), _) => ServerTrust::Authorities(
            super::decode_base64_field(data).ok_or(RenewError::AuthorityData)?,
        ),
        (None, Some(file)) => ServerTrust::Authorities(
            bounded_file::read(file)
                .map_err(|source| RenewError::AuthorityFile { file: file.to_owned(), source })?,
        ),
        (None, None) => ServerTrust::System,
    };
    let discovery = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
    let address: Uri = discovery.parse()?;
    let http = transport::http_client(ConnectOptions {
        tls: tls::client_config(&trust, None)?,
        server_name: None,
        proxy: environment_proxy(&address)?,
        connect_timeout: source.connect_timeout,
    })?;
    let exchange = async {
        let provider: Provider = send(&http, Request::get(address).body(Full::default())?).await?;
        let secret = field("client-secret").unwrap_or_default();
        let form = |include_client_credentials: bool| {
            let mut form = form_urlencoded::Serializer::new(String::new());
            form.append_pair("grant_type", "refresh_token");
            form.append_pair("refresh_token", &current.refresh);
            if include_client_credentials {
                form.append_pair("client_id", client_id);
                if !secret.is_empty() {
                    form.append_pair("client_secret", secret);
                }
            }
            form.finish()
        };
        let post = |authorization: Option<HeaderValue>, form: String| {
            let mut post = Request::post(&provider.token_endpoint)
                .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
            if let Some(authorization) = authorization {
                post = post.header(AUTHORIZATION, authorization);
            }
            post.body(Full::from(form))
        };
        // Some providers expect the client secret in the `Authorization` header, and others in the form. Try the header
        // first.
        let encode =
            |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
        if !secret.is_empty()
            && let Ok(response) = send(
                &http,
                post(basic_auth_header(&encode(client_id), &encode(secret)), form(false))?,
            )
            .await
        {
            return Ok(response);
        }
        send::<TokenResponse>(&http, post(None, form(true))?).await
    };
    let provider_error = |source| RenewError::Provider { issuer: issuer.to_owned(), source };
    let response = tokio::time::timeout(source.timeout, exchange).await;
    let response =
        response.unwrap_or(Err(ProviderError::Timeout(source.timeout))).map_err(provider_error)?;
    let id = response.id_token.ok_or_else(|| provider_error(ProviderError::NoIdToken))?;
    let refresh = response.refresh_token.filter(|token| !token.is_empty());
    Ok(Tokens { id, refresh: refresh.unwrap_or_else(|| current.refresh.clone()) })
}

async fn send<T: DeserializeOwned>(
    http: &HttpClient,
    request: Request<Full<Bytes>>,
) -> Result<T, ProviderError> {
    #[derive(Deserialize)]
    struct Refusal {
        error: String,
    }
    let response = http.clone().oneshot(request).await?;
    let status = response.status();
    let body = match Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect().await {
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
