//! Whether the URLs of a PRODUCT.yaml lead somewhere, as the CNCF's bot finds out: by a HEAD request, with
//! redirects followed. Unlike the bot, it verifies certificates.

use std::collections::BTreeSet;
use std::time::Duration;

use http::{Method, header};
use hyper_util::client::legacy::connect::Connect;
use multibeam_conformance::{Online, UrlAnswer};
use multibeam_runner::Error;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use super::client::{Client, URL_TIMEOUT, client, connector, follow, text};

/// Asks for each URL once, one after the other.
///
/// # Errors
/// When the system's certificates cannot be read.
pub(crate) async fn ask(urls: BTreeSet<String>) -> std::io::Result<Online> {
    Ok(ask_over(connector()?, urls, URL_TIMEOUT).await)
}

/// Asks for each URL through `connector`, with a time limit for each.
pub(super) async fn ask_over<C>(connector: C, urls: BTreeSet<String>, timeout: Duration) -> Online
where
    C: Connect + Clone + Send + Sync + 'static,
{
    let client = client(connector);
    let mut online = Online::default();
    for url in urls {
        let answer = match tokio::time::timeout(timeout, answer(&client, &url)).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(why)) => UrlAnswer::Failed(why.to_string()),
            Err(_) => UrlAnswer::Failed(format!("no answer within {} s", timeout.as_secs_f64())),
        };
        online.answers.insert(url, answer);
    }
    online
}

/// The answer for one URL, after all redirects.
async fn answer<C>(client: &Client<C>, url: &str) -> Result<UrlAnswer, Error>
where
    C: Connect + Clone + Send + Sync + 'static,
{
    let response = follow(client, &Method::HEAD, &escaped(url)).await?;
    let (status, kind) = (response.status(), text(&response, header::CONTENT_TYPE));
    Ok(if status.is_client_error() || status.is_server_error() {
        UrlAnswer::Refused { kind, why: format!("the server says {status}") }
    } else {
        UrlAnswer::ContentType(kind)
    })
}

/// Escapes a URL as the bot does: everything that is not allowed in a request, and `#`, which the bot takes
/// for a part of the path.
fn escaped(url: &str) -> String {
    const REFUSED: &AsciiSet = &CONTROLS
        .add(b' ')
        .add(b'"')
        .add(b'#')
        .add(b'<')
        .add(b'>')
        .add(b'\\')
        .add(b'^')
        .add(b'`')
        .add(b'{')
        .add(b'|')
        .add(b'}');
    utf8_percent_encode(url, REFUSED).to_string()
}
