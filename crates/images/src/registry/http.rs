//! HTTP to a registry, and to the hosts that it sends its clients to.

use std::time::Duration;

use bytes::Bytes;
use multibeam_text::internal::root_cause;
use reqwest::header::{AUTHORIZATION, HeaderName, HeaderValue, LOCATION};
use reqwest::redirect::Policy;
use reqwest::{Client, Method, RequestBuilder, Response, Url};

use super::access::RegistryAccess;
use super::fault::{Fault, Kind};
use super::host::{host_of, is_loopback};
use super::tls;
use crate::error::ImageError;

/// Time to connect, including TLS.
const CONNECT: Duration = Duration::from_secs(10);

/// How many redirects a request follows.
const REDIRECTS: usize = 10;

/// Adds headers and a body to a request. It is called again after a redirect.
pub(super) type Fill<'a> = &'a (dyn Fn(RequestBuilder) -> RequestBuilder + Send + Sync);

pub(super) struct Http {
    registry: String,
    /// No proxy can reach a server on this machine, whatever `HTTP_PROXY` says.
    direct: Client,
    proxied: Client,
}

impl Http {
    pub(super) fn new(access: &RegistryAccess, registry: &str) -> Result<Self, ImageError> {
        let tls = tls::config(access, registry)?;
        let builder = || {
            Client::builder()
                .tls_backend_preconfigured(tls.clone())
                .redirect(Policy::none())
                .connect_timeout(CONNECT)
                .user_agent(concat!("multibeam/", env!("CARGO_PKG_VERSION")))
        };
        let failed = |error: reqwest::Error| ImageError::Unreachable {
            registry: registry.to_owned(),
            why: root_cause(&error),
        };
        Ok(Self {
            registry: registry.to_owned(),
            direct: builder().no_proxy().build().map_err(failed)?,
            proxied: builder().build().map_err(failed)?,
        })
    }

    /// Sends a request, and follows redirects. Only the server of `own` gets the authorization.
    pub(super) async fn send(
        &self,
        method: &Method,
        mut url: Url,
        own: &Url,
        authorization: Option<&HeaderValue>,
        fill: Fill<'_>,
    ) -> Result<Response, Fault> {
        for _ in 0..=REDIRECTS {
            let client = if is_loopback(&host_of(&url)) { &self.direct } else { &self.proxied };
            let mut request = fill(client.request(method.clone(), url.clone()));
            if let Some(value) = authorization.filter(|_| url.origin() == own.origin()) {
                request = request.header(AUTHORIZATION, value);
            }
            let response = request.send().await.map_err(|error| {
                let fault = Fault::unanswered(&error.without_url(), &self.registry);
                redirected(fault, &url, own)
            })?;
            let leads_on = match response.status().as_u16() {
                307 | 308 => true,
                301..=303 => method.is_safe(),
                _ => false,
            };
            match location(&response).filter(|_| leads_on) {
                Some(next) => url = next,
                None => return Ok(response),
            }
        }
        Err(Fault::new(Kind::Other, format!("more than {REDIRECTS} redirects")))
    }
}

/// Names the host of a fault, if that is not the server of `own`. A firewall has to let it through as well.
pub(super) fn redirected(fault: Fault, url: &Url, own: &Url) -> Fault {
    if url.origin() == own.origin() {
        return fault;
    }
    fault.at(&format!("it redirects to {}", host_of(url)))
}

pub(super) fn header(response: &Response, name: HeaderName) -> Option<&str> {
    response.headers().get(name)?.to_str().ok()
}

pub(super) fn location(response: &Response) -> Option<Url> {
    response.url().join(header(response, LOCATION)?).ok()
}

/// Reads the body of an answer. One of more than `most` bytes is an error.
pub(super) async fn body(mut response: Response, most: u64) -> Result<Bytes, Fault> {
    let mut all = Vec::new();
    let cut = |error: reqwest::Error| Fault::new(Kind::Cut, root_cause(&error.without_url()));
    while let Some(bytes) = response.chunk().await.map_err(cut)? {
        if (all.len() + bytes.len()) as u64 > most {
            let why = format!("expected an answer of at most {} KiB, got more", most >> 10);
            return Err(Fault::new(Kind::Other, why));
        }
        all.extend_from_slice(&bytes);
    }
    Ok(all.into())
}
