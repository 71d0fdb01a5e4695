//! A client for web servers that follows redirects.

use std::str::FromStr as _;
use std::time::Duration;

use fluent_uri::UriRef;
use http::{Method, Request, Response, Uri, header};
use http_body_util::Empty;
use hyper::body::{Bytes, Incoming};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client as HyperClient;
use hyper_util::client::legacy::connect::{Connect, HttpConnector};
use hyper_util::rt::TokioExecutor;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::{Error, ErrorKind};

/// How long one URL may take, with all its redirects.
pub(super) const URL_TIMEOUT: Duration = Duration::from_secs(10);

/// Requests for one URL: the bot gives up at the tenth redirect.
const REQUESTS: usize = 10;

/// The largest head of a response, in bytes.
const HEAD_BYTES: usize = 64 << 10;

pub(super) type Client<C> = HyperClient<C, Empty<Bytes>>;

/// A client over connections of some kind.
pub(super) fn client<C>(connector: C) -> Client<C>
where
    C: Connect + Clone + Send + Sync + 'static,
{
    HyperClient::builder(TokioExecutor::new()).http1_max_buf_size(HEAD_BYTES).build(connector)
}

/// HTTP and HTTPS connections that trust the certificate authorities of this host.
///
/// # Errors
/// When these cannot be read.
pub(super) fn connector() -> std::io::Result<HttpsConnector<HttpConnector>> {
    let connector = HttpsConnectorBuilder::new().with_native_roots()?;
    Ok(connector.https_or_http().enable_http1().build())
}

/// Sends a request and follows redirects to the final response.
///
/// # Errors
/// When there is no response.
pub(super) async fn follow<C>(
    client: &Client<C>,
    method: &Method,
    url: &str,
) -> Result<Response<Incoming>, Error>
where
    C: Connect + Clone + Send + Sync + 'static,
{
    let mut uri = Uri::from_str(url).or_fail(ErrorKind::Environment)?;
    for _ in 0..REQUESTS {
        let request = Request::builder()
            .method(method)
            .uri(&uri)
            .header(header::USER_AGENT, concat!("multibeam/", env!("CARGO_PKG_VERSION")))
            .body(Empty::new())
            .or_fail(ErrorKind::Environment)?;
        let response = client.request(request).await.or_fail(ErrorKind::Environment)?;
        match redirect(&uri, &response) {
            Some(next) => uri = next?,
            None => return Ok(response),
        }
    }
    Err(Error::environment(format!("gave up after {REQUESTS} redirects")))
}

/// The target of a redirect; `None` when the response is not one.
fn redirect(from: &Uri, response: &Response<Incoming>) -> Option<Result<Uri, Error>> {
    let location = text(response, header::LOCATION);
    let leads_on = matches!(response.status().as_u16(), 301 | 302 | 303 | 307 | 308);
    if !leads_on || location.is_empty() {
        return None;
    }
    Some(resolve(from, &location))
}

/// Resolves the target of a redirect, which may be relative (RFC 3986, section 5.2).
fn resolve(from: &Uri, location: &str) -> Result<Uri, Error> {
    let wrong = |error: &dyn std::fmt::Display| {
        Error::environment(format!("invalid redirect to {location:?}: {error}"))
    };
    let reference = UriRef::parse(location).map_err(|error| wrong(&error))?;
    let from = from.to_string();
    let base = fluent_uri::Uri::parse(from.as_str()).map_err(|error| wrong(&error))?;
    let target = reference.resolve_against(&base).map_err(|error| wrong(&error))?;
    Uri::from_str(target.as_str()).map_err(|error| wrong(&error))
}

/// A header of a response; empty when it is absent.
pub(super) fn text(response: &Response<Incoming>, name: header::HeaderName) -> String {
    let value = response.headers().get(name);
    value.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned()).unwrap_or_default()
}
