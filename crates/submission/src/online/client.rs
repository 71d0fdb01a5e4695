//! The HTTP client for online checks. It trusts this host's CAs, and uses the environment's proxies.

use std::time::Duration;

use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_trust::proxy::{check_proxy, reqwest_proxy};
use reqwest::header::{HeaderName, LOCATION};
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, RequestBuilder, Response};

/// How long one URL may take, with all its redirects.
pub(super) const URL_TIMEOUT: Duration = Duration::from_secs(10);

/// The CNCF's verification bot gives up at the tenth redirect.
const MAX_REQUESTS_PER_URL: usize = 10;

/// The settings of the client.
pub(super) fn http_client_builder() -> ClientBuilder {
    let redirects = Policy::custom(|attempt| {
        if attempt.previous().len() < MAX_REQUESTS_PER_URL {
            attempt.follow()
        } else {
            attempt.error(format!("gave up after {MAX_REQUESTS_PER_URL} redirects"))
        }
    });
    let agent = concat!("multibeam/", env!("CARGO_PKG_VERSION"));
    Client::builder().proxy(reqwest_proxy()).redirect(redirects).referer(false).user_agent(agent)
}

/// Sends a request and follows redirects to the final response.
///
/// # Errors
/// When there is no response.
pub(super) async fn send_following_redirects(request: RequestBuilder) -> Result<Response, Error> {
    let (client, request) = request.build_split();
    let request = request.map_err(reqwest::Error::without_url).or_fail(ErrorKind::Environment)?;
    check_proxy(request.url())
        .map_err(|error| Error::environment(format!("the proxy cannot be used: {error}")))?;
    let sent = client.execute(request).await.map_err(reqwest::Error::without_url);
    let response = sent.or_fail(ErrorKind::Environment)?;
    // The client returns a redirect that it cannot parse as if it were the final response.
    let location = header_text(&response, LOCATION);
    if matches!(response.status().as_u16(), 301..=303 | 307 | 308) && !location.is_empty() {
        return Err(Error::environment(format!(
            "invalid redirect to {location:?}: expected a URL"
        )));
    }
    Ok(response)
}

/// A header of a response; empty when it is absent.
pub(super) fn header_text(response: &Response, name: HeaderName) -> String {
    let value = response.headers().get(name);
    value.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned()).unwrap_or_default()
}
