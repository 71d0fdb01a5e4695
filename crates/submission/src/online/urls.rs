//! Checks the URLs of a PRODUCT.yaml as the CNCF's verification bot does: with a HEAD request, following redirects.
//! Unlike the bot, this module verifies TLS certificates.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_conformance::{LinkResponses, UrlAnswer};
use multibeam_support::error::Error;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use reqwest::{Client, header};

use super::client::{URL_TIMEOUT, header_text, http_client_builder, send_following_redirects};

/// Requests each URL once, sequentially.
///
/// # Errors
/// When the system's certificates cannot be read.
pub(crate) async fn check_urls(urls: BTreeSet<String>) -> reqwest::Result<LinkResponses> {
    Ok(check_urls_with(&http_client_builder().build()?, urls, URL_TIMEOUT).await)
}

/// Like [`check_urls`], with a given client and timeout per URL.
pub(super) async fn check_urls_with(
    client: &Client,
    urls: BTreeSet<String>,
    timeout: Duration,
) -> LinkResponses {
    let mut responses = LinkResponses::default();
    for url in urls {
        let answer = match tokio::time::timeout(timeout, check_url(client, &url)).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(error)) => UrlAnswer::Failed(error.to_string()),
            Err(_) => UrlAnswer::Failed(format!("no answer within {} s", timeout.as_secs_f64())),
        };
        responses.answers.insert(url, answer);
    }
    responses
}

/// The answer for one URL, after all redirects.
async fn check_url(client: &Client, url: &str) -> Result<UrlAnswer, Error> {
    let response = send_following_redirects(client.head(escaped(url))).await?;
    let status = response.status();
    let content_type = header_text(&response, header::CONTENT_TYPE);
    Ok(if status.is_client_error() || status.is_server_error() {
        UrlAnswer::Refused { kind: content_type, why: format!("the server says {status}") }
    } else {
        UrlAnswer::ContentType(content_type)
    })
}

/// Escapes a URL as the bot does: everything that is not allowed in a request, and `#`, which the bot takes
/// for a part of the path.
fn escaped(url: &str) -> String {
    const ESCAPED: &AsciiSet = &CONTROLS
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
    utf8_percent_encode(url, ESCAPED).to_string()
}
