//! Downloads a small file over HTTP, with the same proxy and CA settings as for registries.

use std::io;
use std::time::Duration;

use reqwest::{Method, RequestBuilder, Url};
use tokio::time::timeout;

use super::access::RegistryAccess;
use super::host::host_of;
use super::http::{RegistryHttpClient, read_body};

/// How long the whole download may take.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(60);

/// Downloads a file of at most `max_bytes`.
///
/// # Errors
/// If the download fails or is too large. The message contains neither credentials nor the URL's query.
pub async fn download_small_file(url: &str, max_bytes: u64) -> io::Result<Vec<u8>> {
    let url = Url::parse(url).map_err(io::Error::other)?;
    if !["http", "https"].contains(&url.scheme()) {
        return Err(io::Error::other("expected a URL with http or https"));
    }
    let http = RegistryHttpClient::new(&RegistryAccess::from_environment(), &host_of(&url))
        .map_err(io::Error::other)?;
    let get = async {
        let plain = |request: RequestBuilder| request;
        let sent = http.send(&Method::GET, url.clone(), &url, None, &plain).await;
        let response = sent.map_err(|failure| io::Error::other(failure.message))?;
        if url.scheme() == "https" && response.url().scheme() != "https" {
            return Err(io::Error::other("it redirects to a server without TLS"));
        } else if !response.status().is_success() {
            return Err(io::Error::other(format!("status {}", response.status())));
        }
        read_body(response, max_bytes)
            .await
            .map(Vec::from)
            .map_err(|failure| io::Error::other(failure.message))
    };
    let timed_out =
        |_| io::Error::other(format!("no answer within {} s", DOWNLOAD_TIMEOUT.as_secs()));
    timeout(DOWNLOAD_TIMEOUT, get).await.map_err(timed_out)?
}
