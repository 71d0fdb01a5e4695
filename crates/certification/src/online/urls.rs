//! Whether the URLs of a PRODUCT.yaml lead somewhere, as the CNCF's bot finds out: by a HEAD request, with
//! redirects followed. Unlike the bot, it verifies certificates.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_conformance::{Online, UrlAnswer};
use multibeam_runner::Error;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use reqwest::{Client, header};

use super::client::{URL_TIMEOUT, builder, follow, text};

/// Asks for each URL once, one after the other.
///
/// # Errors
/// When the system's certificates cannot be read.
pub(crate) async fn ask(urls: BTreeSet<String>) -> reqwest::Result<Online> {
    Ok(ask_with(&builder().build()?, urls, URL_TIMEOUT).await)
}

/// Asks for each URL with `client`, with a time limit for each.
pub(super) async fn ask_with(client: &Client, urls: BTreeSet<String>, timeout: Duration) -> Online {
    let mut online = Online::default();
    for url in urls {
        let answer = match tokio::time::timeout(timeout, answer(client, &url)).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(why)) => UrlAnswer::Failed(why.to_string()),
            Err(_) => UrlAnswer::Failed(format!("no answer within {} s", timeout.as_secs_f64())),
        };
        online.answers.insert(url, answer);
    }
    online
}

/// The answer for one URL, after all redirects.
async fn answer(client: &Client, url: &str) -> Result<UrlAnswer, Error> {
    let response = follow(client.head(escaped(url))).await?;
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
