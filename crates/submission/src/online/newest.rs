//! Fetches the newest stable Kubernetes release from dl.k8s.io.

use std::fmt::Display;
use std::time::Duration;

use http_body_util::{BodyExt as _, Limited};
use multibeam_conformance::MinorRelease;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use reqwest::{Body, Client};

use super::client::{URL_TIMEOUT, http_client_builder, send_following_redirects};

/// The address that Kubernetes' own tools use.
const STABLE_URL: &str = "https://dl.k8s.io/release/stable.txt";

/// The largest response, in bytes. A normal one is as short as `v1.37.4`.
const MAX_BODY_BYTES: usize = 4 << 10;

/// The newest release of Kubernetes.
///
/// # Errors
/// If the request fails, or the response is not a version.
pub(crate) async fn newest_release() -> Result<MinorRelease, Error> {
    let client = http_client_builder().build().or_fail(ErrorKind::Environment)?;
    fetch_newest_release_from(&client, STABLE_URL, URL_TIMEOUT).await
}

pub(super) async fn fetch_newest_release_from(
    client: &Client,
    url: &str,
    timeout: Duration,
) -> Result<MinorRelease, Error> {
    let result = tokio::time::timeout(timeout, fetch_text(client, url)).await;
    let failed = |reason: &dyn Display| Error::environment(format!("{url}: {reason}"));
    let timed_out = |_| failed(&format_args!("no answer within {} s", timeout.as_secs_f64()));
    let text = result.map_err(timed_out)?.map_err(|reason| failed(&reason))?;
    let release = MinorRelease::parse(text.trim());
    release.ok_or_else(|| failed(&format_args!("expected a release such as v1.37.4, got {text:?}")))
}

/// The body of the final response.
async fn fetch_text(client: &Client, url: &str) -> Result<String, Error> {
    let response = send_following_redirects(client.get(url)).await?;
    if !response.status().is_success() {
        return Err(Error::environment(format!("the server says {}", response.status())));
    }
    let body = Limited::new(Body::from(response), MAX_BODY_BYTES).collect().await;
    let body = body.map_err(|error| Error::from_error_text(ErrorKind::Environment, &*error))?;
    Ok(String::from_utf8_lossy(&body.to_bytes()).into_owned())
}
