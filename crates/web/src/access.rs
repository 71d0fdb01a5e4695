//! Authentication for the web UI.
//!
//! On a loopback address, every URL path must start with a secret token. A cookie is unsuitable, because it would be
//! sent to every other server on this host too. On other addresses, a user certificate is required.

use http::{Method, Request};
use multibeam_rt::identity::{Identity, Role};
use multibeam_rt::tls::ConnectInfo;
use multibeam_support::error::Error;
use sha2::{Digest as _, Sha256};

/// Sets a fixed token, so that URLs stay valid after a restart.
const TOKEN_ENV: &str = "MULTIBEAM_WEB_TOKEN";

/// The number of random bytes in a generated token, and the minimum length of a configured one.
const TOKEN_BYTES: usize = 16;

/// The credential that requests must present.
#[derive(Clone)]
pub(super) enum AuthMethod {
    Token(String),
    Certificate,
}

/// The name of a request's sender. It is recorded when a run is cancelled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AuthenticatedUser(pub(super) String);

impl AuthMethod {
    /// Token access, with the token from the environment or a newly generated one.
    pub(super) fn by_token() -> Result<Self, Error> {
        if let Some(token) = std::env::var_os(TOKEN_ENV).filter(|token| !token.is_empty()) {
            return Self::with_token(&token.to_string_lossy());
        }
        let mut bytes = [0; TOKEN_BYTES];
        getrandom::fill(&mut bytes)
            .map_err(|error| Error::environment(format!("cannot generate a token: {error}")))?;
        Ok(Self::Token(hex::encode(bytes)))
    }

    fn with_token(token: &str) -> Result<Self, Error> {
        let is_url_safe = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
        if token.len() < TOKEN_BYTES || !token.bytes().all(is_url_safe) {
            let message =
                format!("expected at least {TOKEN_BYTES} letters, digits, - or _ in {TOKEN_ENV}");
            return Err(Error::input(message).hint("`openssl rand -hex 16` generates a token"));
        }
        Ok(Self::Token(token.to_owned()))
    }

    /// The prefix of all URL paths.
    pub(super) fn path_prefix(&self) -> String {
        match self {
            Self::Token(token) => format!("/{token}"),
            Self::Certificate => String::new(),
        }
    }

    /// The prefix as it is printed. A token that the user has chosen outlasts this process, so it stays out of logs.
    pub(super) fn shown_path_prefix(&self) -> String {
        match self {
            Self::Token(token)
                if std::env::var_os(TOKEN_ENV).is_some_and(|chosen| chosen == **token) =>
            {
                format!("/${TOKEN_ENV}")
            }
            _ => self.path_prefix(),
        }
    }

    /// Authenticates a request. Returns its sender, or the reason for rejecting it.
    pub(super) fn authenticate<B>(
        &self,
        request: &Request<B>,
    ) -> Result<AuthenticatedUser, &'static str> {
        if !matches!(*request.method(), Method::GET | Method::HEAD) && is_cross_site(request) {
            return Err("Another web site has sent this request.");
        }
        match self {
            Self::Token(token) => {
                let given = request.uri().path().split('/').nth(1).unwrap_or_default();
                // Compare digests, so that the timing reveals nothing about the token.
                (Sha256::digest(given) == Sha256::digest(token))
                    .then(|| AuthenticatedUser("somebody in a browser".to_owned()))
                    .ok_or("The token is missing or wrong. Use the whole address that Multibeam printed when it started.")
            }
            Self::Certificate => client_identity(request)
                .filter(|identity| identity.role == Role::User)
                .map(|identity| AuthenticatedUser(identity.name))
                .ok_or(
                    "This is not a user certificate. Create one with `multibeam pki issue user`.",
                ),
        }
    }
}

fn client_identity<B>(request: &Request<B>) -> Option<Identity> {
    let certificates = request.extensions().get::<ConnectInfo>()?.certificates.as_ref()?;
    Identity::from_certificate(certificates.first()?).ok()
}

/// Detects cross-site request forgery. Certificates do not prevent it, because a browser also presents its certificate
/// when another site triggers the request. Clients other than browsers send neither `Sec-Fetch-Site` nor `Origin`, and
/// are accepted.
fn is_cross_site<B>(request: &Request<B>) -> bool {
    match request.headers().get("sec-fetch-site") {
        Some(site) => site != "same-origin",
        None => request.headers().contains_key(http::header::ORIGIN),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: &str = "0123456789abcdef";

    #[test]
    fn the_first_path_segment_must_be_the_whole_token() {
        let access = AuthMethod::with_token(TOKEN).unwrap();
        let is_allowed =
            |path: &str| access.authenticate(&Request::get(path).body(()).unwrap()).is_ok();
        assert!(is_allowed("/0123456789abcdef") && is_allowed("/0123456789abcdef/runs/a?b"));
        for path in ["/", "/0123456789abcde/", "/0123456789abcdef0/", "/x/0123456789abcdef/"] {
            assert!(!is_allowed(path), "{path}");
        }
        assert!(AuthMethod::Certificate.authenticate(&Request::new(())).is_err());
    }

    #[test]
    fn other_sites_cannot_change_anything() {
        let is_allowed = |name: &str, value: &str| {
            let request = Request::post(format!("/{TOKEN}/")).header(name, value).body(());
            AuthMethod::with_token(TOKEN).unwrap().authenticate(&request.unwrap()).is_ok()
        };
        assert!(is_allowed("sec-fetch-site", "same-origin") && is_allowed("user-agent", "curl"));
        assert!(
            !is_allowed("sec-fetch-site", "same-site")
                && !is_allowed("sec-fetch-site", "cross-site")
        );
        assert!(!is_allowed("origin", "null"));
    }

    #[test]
    fn short_or_non_url_safe_tokens_are_rejected() {
        for token in ["secret", "0123456789abcdef/", "{0123456789abcdef}"] {
            assert!(AuthMethod::with_token(token).is_err(), "{token}");
        }
    }
}
