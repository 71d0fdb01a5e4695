//! Asking Kubernetes which of its releases is the newest.

use std::fmt::Display;
use std::time::Duration;

use http::Method;
use http_body_util::{BodyExt as _, Limited};
use hyper_util::client::legacy::connect::Connect;
use multibeam_conformance::Minor;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::{Error, ErrorKind};

use super::client::{Client, URL_TIMEOUT, client, connector, follow};

/// The address that Kubernetes' own tools use.
const STABLE: &str = "https://dl.k8s.io/release/stable.txt";

/// The largest response, in bytes. A normal one is as short as `v1.37.4`.
const BODY_BYTES: usize = 4 << 10;

/// The newest release of Kubernetes.
///
/// # Errors
/// When it is not known.
pub(crate) async fn newest_release() -> Result<Minor, Error> {
    let connector = connector().or_fail(ErrorKind::Environment)?;
    newest_over(connector, STABLE, URL_TIMEOUT).await
}

pub(super) async fn newest_over<C>(
    connector: C,
    url: &str,
    timeout: Duration,
) -> Result<Minor, Error>
where
    C: Connect + Clone + Send + Sync + 'static,
{
    let client = client(connector);
    let asked = tokio::time::timeout(timeout, text(&client, url)).await;
    let failed = |why: &dyn Display| Error::environment(format!("{url}: {why}"));
    let late = |_| failed(&format_args!("no answer within {} s", timeout.as_secs_f64()));
    let text = asked.map_err(late)?.map_err(|why| failed(&why))?;
    let release = Minor::parse(text.trim());
    release.ok_or_else(|| failed(&format_args!("expected a release such as v1.37.4, got {text:?}")))
}

/// The body of the final response.
async fn text<C>(client: &Client<C>, url: &str) -> Result<String, Error>
where
    C: Connect + Clone + Send + Sync + 'static,
{
    let response = follow(client, &Method::GET, url).await?;
    if !response.status().is_success() {
        return Err(Error::environment(format!("the server says {}", response.status())));
    }
    let body = Limited::new(response.into_body(), BODY_BYTES).collect().await;
    let body = body.map_err(|error| Error::of(ErrorKind::Environment, &*error))?;
    Ok(String::from_utf8_lossy(&body.to_bytes()).into_owned())
}
