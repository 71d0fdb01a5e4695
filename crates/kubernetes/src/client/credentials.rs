//! Obtains the credentials that a kubeconfig specifies, with kubectl's order of precedence, and decides when to renew
//! them.

mod exec;
mod oidc;
pub(crate) mod prompt;

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::HeaderValue;
use jiff::{SignedDuration, Timestamp};
use kube::config::{AuthInfo, Cluster};
use multibeam_model::secrets::{Redactor, is_secret};
use multibeam_text::{ShownUrl, with_hint};
use secrecy::ExposeSecret;
use tokio::sync::watch;

pub(crate) use oidc::OidcTokenCache;

use super::bounded_file;
use super::error::ClusterError;
use super::kubeconfig::SelectedContext;
use super::tls::{ClientIdentity, ServerTrust};
use super::transport::basic_auth_header;

/// How often token files are read again. A kubelet renews them long before they expire.
const TOKEN_FILE_INTERVAL: SignedDuration = SignedDuration::from_secs(50);

/// The authorization header and client certificate that are sent to the API server.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Credentials {
    pub(crate) authorization: Option<HeaderValue>,
    pub(crate) identity: Option<ClientIdentity>,
    /// When to renew the credentials.
    pub(crate) renew_at: Option<Timestamp>,
    /// Whether the credentials may still be used if their renewal fails.
    pub(crate) usable_if_renewal_fails: bool,
    /// Whether an exec plugin provided the credentials. If so, clients such as kubectl can renew them on their own.
    pub(crate) is_from_plugin: bool,
    /// Whether the credentials required an interactive login.
    pub(crate) needed_login: bool,
}

impl Credentials {
    /// Whether `other` has a different authorization header or client certificate.
    pub(crate) fn differs_from(&self, other: &Self) -> bool {
        (&self.authorization, &self.identity) != (&other.authorization, &other.identity)
    }

    /// The secrets in these credentials, and in the kubeconfig that they are from.
    pub(crate) fn secrets(&self, selected: &SelectedContext) -> Vec<String> {
        let user = selected.user();
        let cluster = selected.cluster();
        let header = self.authorization.iter().filter_map(|header| header.to_str().ok());
        let header_secret = header.filter_map(|header| Some(header.split_once(' ')?.1));
        let key = self.identity.iter().filter_map(|identity| str::from_utf8(&identity.key).ok());
        let inline_secrets = [&user.token, &user.password].into_iter().flatten();
        let inline_secrets = inline_secrets.map(|secret| secret.expose_secret());

        let provider_settings =
            user.auth_provider.iter().flat_map(|provider_settings| &provider_settings.config);
        let variables = user.exec.iter().flat_map(|exec| exec.env.iter().flatten());
        let variables =
            variables.filter_map(|variable| variable.get("name").zip(variable.get("value")));
        let named_settings =
            provider_settings.chain(variables).map(|(name, value)| (name.as_str(), value));
        let named_secrets = named_settings.filter(|(name, value)| is_secret(name, value));
        let urls = [&cluster.server, &cluster.proxy_url].into_iter().flatten();
        let arguments = user.exec.as_ref().and_then(|exec| exec.args.as_deref());
        let arguments = Redactor::from_arguments(arguments.unwrap_or_default());
        let key_data = user.client_key_data.iter().map(|key| key.expose_secret());
        header_secret
            .chain(key)
            .chain(key_data)
            .chain(inline_secrets)
            .chain(named_secrets.map(|(_, value)| value.as_str()))
            .chain(urls.flat_map(|url| ShownUrl::new(url).hidden_parts()))
            .chain(arguments.secrets().iter().map(String::as_str))
            .map(str::to_owned)
            .collect()
    }
}

/// Gets credentials: reads files, runs an exec plugin, or has an identity provider renew a token.
pub(crate) struct CredentialSource<'a> {
    pub(crate) cluster: &'a str,
    pub(crate) selected: &'a SelectedContext,
    pub(crate) connect_timeout: Duration,
    /// How long an exec plugin or an identity provider may take.
    pub(crate) timeout: Duration,
    pub(crate) oidc_tokens: &'a OidcTokenCache,
    /// True while an exec plugin waits for the user to log in.
    pub(crate) awaits_login: &'a watch::Sender<bool>,
}

impl CredentialSource<'_> {
    /// Gets the credentials. If the kubeconfig has several kinds, the first one in kubectl's order is used.
    pub(crate) async fn fetch(&self) -> Result<Credentials, ClusterError> {
        let auth = self.selected.user();
        let identity = self.client_identity(&auth)?;
        if let Some(credentials) = self.static_credentials(&auth, identity.clone())? {
            return Ok(credentials);
        }
        match (&auth.auth_provider, &auth.exec) {
            (Some(provider), _) => {
                let credentials = oidc::fetch_credentials(self, provider).await?;
                Ok(Credentials { identity, ..credentials })
            }
            // A plugin is used only if there is no client certificate.
            (None, Some(exec)) if identity.is_none() => exec::fetch_credentials(self, exec).await,
            _ => Ok(Credentials { identity, ..Credentials::default() }),
        }
    }

    /// A token or a password from the kubeconfig, or from a file that it names.
    fn static_credentials(
        &self,
        auth: &AuthInfo,
        identity: Option<ClientIdentity>,
    ) -> Result<Option<Credentials>, ClusterError> {
        let token = auth.token.as_ref().map(|token| token.expose_secret().trim());
        let token = token.filter(|token| !token.is_empty());
        let file = auth.token_file.as_deref().filter(|file| !file.is_empty());
        let mut credentials = Credentials { identity, ..Credentials::default() };
        if let Some(file) = file {
            // Prefer the token file, which is more up to date than a token in the kubeconfig.
            let read = match bounded_file::read_text(file) {
                Ok(text) if text.trim().is_empty() => Err(std::io::Error::other("it is empty")),
                read => read.map(|text| text.trim().to_owned()),
            };
            let text = match (read, token) {
                (Ok(text), _) => text,
                (Err(_), Some(token)) => token.to_owned(),
                (Err(error), None) => {
                    return Err(
                        self.unusable_error(format!("cannot read the token file {file} ({error})"))
                    );
                }
            };
            credentials.authorization = Some(self.bearer_header(&text)?);
            credentials.renew_at = Some(Timestamp::now() + TOKEN_FILE_INTERVAL);
            credentials.usable_if_renewal_fails = true;
            return Ok(Some(credentials));
        }
        if let Some(token) = token {
            credentials.authorization = Some(self.bearer_header(token)?);
            return Ok(Some(credentials));
        }
        let user = auth.username.as_deref().filter(|user| !user.is_empty());
        let Some(user) = user else { return Ok(None) };
        let password = auth.password.as_ref().map(|secret| secret.expose_secret());
        let header = basic_auth_header(user, password.unwrap_or_default());
        credentials.authorization =
            Some(header.ok_or_else(|| self.unusable_error("the password cannot be sent"))?);
        Ok(Some(credentials))
    }

    fn client_identity(&self, auth: &AuthInfo) -> Result<Option<ClientIdentity>, ClusterError> {
        let certificate = self.data_or_file(
            "client-certificate",
            auth.client_certificate_data.as_deref(),
            auth.client_certificate.as_deref(),
        )?;
        let key = auth.client_key_data.as_ref().map(|key| key.expose_secret());
        let key = self.data_or_file("client-key", key, auth.client_key.as_deref())?;
        match (certificate, key) {
            (Some(certificate), Some(key)) => Ok(Some(ClientIdentity { certificate, key })),
            (Some(_), None) => Err(self.unusable_error(with_hint(
                "there is a `client-certificate` but no `client-key`",
                "kubectl needs both",
            ))),
            // kubectl ignores a key without a certificate.
            (None, _) => Ok(None),
        }
    }

    /// Which certificates to accept from the API server.
    pub(crate) fn server_trust(&self) -> Result<ServerTrust, ClusterError> {
        let cluster = self.selected.cluster();
        let authorities = self.ca_certificates(&cluster)?;
        match (authorities, cluster.insecure_skip_tls_verify.unwrap_or(false)) {
            (Some(_), true) => Err(self.unusable_error(with_hint(
                "`insecure-skip-tls-verify` cannot be combined with `certificate-authority`",
                "remove one of them; kubectl and the suite refuse this as well",
            ))),
            (Some(pem), false) => Ok(ServerTrust::Authorities(pem)),
            (None, true) => Ok(ServerTrust::Insecure),
            (None, false) => Ok(ServerTrust::System),
        }
    }

    fn ca_certificates(&self, cluster: &Cluster) -> Result<Option<Vec<u8>>, ClusterError> {
        self.data_or_file(
            "certificate-authority",
            cluster.certificate_authority_data.as_deref(),
            cluster.certificate_authority.as_deref(),
        )
    }

    /// Returns the decoded `data`, or else the content of `file`. These are the kubeconfig's fields `{name}-data` and
    /// `{name}`.
    fn data_or_file(
        &self,
        name: &str,
        data: Option<&str>,
        file: Option<&str>,
    ) -> Result<Option<Vec<u8>>, ClusterError> {
        if let Some(data) = data.filter(|data| !data.trim_ascii().is_empty()) {
            return decode_base64_field(data).map(Some).ok_or_else(|| {
                self.unusable_error(with_hint(
                    format!("`{name}-data` is not base64"),
                    "`base64 -w0 FILE`",
                ))
            });
        }
        let Some(file) = file.filter(|file| !file.is_empty()) else { return Ok(None) };
        bounded_file::read(file)
            .map(Some)
            .map_err(|error| self.unusable_error(format!("cannot read `{name}` {file} ({error})")))
    }

    pub(super) fn bearer_header(&self, token: &str) -> Result<HeaderValue, ClusterError> {
        let mut header = HeaderValue::try_from(format!("Bearer {token}")).map_err(|_| {
            self.unusable_error("the token has characters that HTTP headers do not allow")
        })?;
        header.set_sensitive(true);
        Ok(header)
    }

    /// The error for credentials that cannot be used. `detail` must not contain secrets.
    pub(crate) fn unusable_error(&self, detail: impl ToString) -> ClusterError {
        ClusterError::Credentials { cluster: self.cluster.to_owned(), detail: detail.to_string() }
    }
}

/// Decodes a `-data` field of a kubeconfig. kubectl accepts line breaks in its base64.
fn decode_base64_field(data: &str) -> Option<Vec<u8>> {
    STANDARD.decode(data.split_ascii_whitespace().collect::<String>()).ok()
}
