//! The HTTP client for a registry and the hosts that it redirects to.

use std::time::Duration;

use bytes::Bytes;
use multibeam_text::root_cause;
use multibeam_trust::proxy::{check_proxy, reqwest_proxy};
use reqwest::header::{AUTHORIZATION, HeaderName, HeaderValue, LOCATION};
use reqwest::redirect::Policy;
use reqwest::{Client, Method, RequestBuilder, Response, Url};

use super::access::RegistryAccess;
use super::failure::{FailureKind, RegistryFailure};
use super::host::host_of;
use super::tls;
use crate::error::ImageError;

/// Time to connect, including TLS.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

const MAX_REDIRECTS: usize = 10;

/// Adds headers and a body to a request. It is called again after a redirect.
pub(super) type RequestCustomizer<'a> =
    &'a (dyn Fn(RequestBuilder) -> RequestBuilder + Send + Sync);

pub(super) struct RegistryHttpClient {
    registry: String,
    client: Client,
}

impl RegistryHttpClient {
    pub(super) fn new(access: &RegistryAccess, registry: &str) -> Result<Self, ImageError> {
        let tls = tls::client_config(access, registry)?;
        let client = Client::builder()
            .tls_backend_preconfigured(tls)
            .proxy(reqwest_proxy())
            .redirect(Policy::none())
            .connect_timeout(CONNECT_TIMEOUT)
            .user_agent(concat!("multibeam/", env!("CARGO_PKG_VERSION")))
            .build()
            .map_err(|error| ImageError::Unreachable {
                registry: registry.to_owned(),
                why: root_cause(&error),
                is_tls_failure: true,
            })?;
        Ok(Self { registry: registry.to_owned(), client })
    }

    /// Sends a request, and follows redirects. `authorization` is sent only to the origin of `base`.
    pub(super) async fn send(
        &self,
        method: &Method,
        mut url: Url,
        base: &Url,
        authorization: Option<&HeaderValue>,
        customize: RequestCustomizer<'_>,
    ) -> Result<Response, RegistryFailure> {
        for _ in 0..=MAX_REDIRECTS {
            check_proxy(&url).map_err(|error| {
                RegistryFailure::new(
                    FailureKind::Other,
                    format!("the proxy cannot be used: {error}"),
                )
            })?;
            let mut request = customize(self.client.request(method.clone(), url.clone()));
            if let Some(value) = authorization
                && url.origin() == base.origin()
            {
                request = request.header(AUTHORIZATION, value);
            }
            let response = request.send().await.map_err(|error| {
                let failure =
                    RegistryFailure::from_transport_error(&error.without_url(), &self.registry);
                with_redirect_host(failure, &url, base)
            })?;
            let should_follow = match response.status().as_u16() {
                307 | 308 => true,
                301..=303 => method.is_safe(),
                _ => false,
            };
            match location_url(&response) {
                Some(next) if should_follow => url = next,
                _ => return Ok(response),
            }
        }
        Err(RegistryFailure::new(
            FailureKind::Other,
            format!("more than {MAX_REDIRECTS} redirects"),
        ))
    }
}

/// If `url` is not on the registry at `base`, adds its host to the message. The user may have to allow that host in a
/// firewall too.
pub(super) fn with_redirect_host(
    failure: RegistryFailure,
    url: &Url,
    base: &Url,
) -> RegistryFailure {
    if url.origin() == base.origin() {
        return failure;
    }
    failure.with_prefix(&format!("it redirects to {}", host_of(url)))
}

pub(super) fn header_text(response: &Response, name: HeaderName) -> Option<&str> {
    response.headers().get(name)?.to_str().ok()
}

pub(super) fn location_url(response: &Response) -> Option<Url> {
    response.url().join(header_text(response, LOCATION)?).ok()
}

/// Reads a response body. Fails if it is longer than `max_bytes`.
pub(super) async fn read_body(
    mut response: Response,
    max_bytes: u64,
) -> Result<Bytes, RegistryFailure> {
    let mut content = Vec::new();
    let disconnected = |error: reqwest::Error| {
        RegistryFailure::new(FailureKind::Disconnected, root_cause(&error.without_url()))
    };
    while let Some(bytes) = response.chunk().await.map_err(disconnected)? {
        if (content.len() + bytes.len()) as u64 > max_bytes {
            let why = format!("expected an answer of at most {} KiB, got more", max_bytes >> 10);
            return Err(RegistryFailure::new(FailureKind::Other, why));
        }
        content.extend_from_slice(&bytes);
    }
    Ok(content.into())
}
