//! Helpers for the web UI's request handlers: error pages, security headers, and query parameters.

use std::str::FromStr;

use axum::response::{Html, IntoResponse, Response};
use http::{HeaderValue, StatusCode, Uri};
use multibeam_support::error::{Error, ErrorKind};

use crate::pages::error_html;

/// Sent with every response. The rest of the content security policy is in each page's HTML.
const SECURITY_HEADERS: [(&str, &str); 4] = [
    ("cache-control", "no-store"),
    ("content-security-policy", "frame-ancestors 'none'"),
    ("referrer-policy", "no-referrer"),
    ("x-content-type-options", "nosniff"),
];

pub(super) type HandlerResult = Result<Response, HandlerError>;

/// An error that renders as an HTML page.
pub(super) struct HandlerError(Error);

impl<E: Into<Error>> From<E> for HandlerError {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl IntoResponse for HandlerError {
    fn into_response(self) -> Response {
        error_page(self.0.kind(), &self.0.to_string())
    }
}

/// The response to a failed request: 404 for invalid input, otherwise 503 with an automatic reload.
pub fn error_page(kind: ErrorKind, reason: &str) -> Response {
    let text = |headline| Html(error_html(headline, reason));
    if kind == ErrorKind::Input {
        return (StatusCode::NOT_FOUND, text("There is nothing to show here.")).into_response();
    }
    let text = text("This page cannot be shown at the moment. Trying again.");
    (StatusCode::SERVICE_UNAVAILABLE, [(http::header::REFRESH, "5")], text).into_response()
}

pub(super) fn html_response(text: String) -> Response {
    Html(text).into_response()
}

pub(super) fn forbidden(reason: &str) -> Response {
    (StatusCode::FORBIDDEN, Html(error_html("Access is denied.", reason))).into_response()
}

pub(super) fn with_security_headers(mut response: Response) -> Response {
    for (name, value) in SECURITY_HEADERS {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

/// All values of a query parameter, except the empty ones that forms send.
pub(super) fn query_values(uri: &Uri, name: &str) -> Vec<String> {
    let pairs = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    let named = pairs.filter(|(key, value)| key == name && !value.is_empty());
    named.map(|(_, value)| value.into_owned()).collect()
}

/// Parses the last value of a query parameter.
pub(super) fn query_value<T: FromStr>(uri: &Uri, name: &str) -> Result<Option<T>, Error> {
    let read = |text: String| {
        text.parse()
            .map_err(|_| Error::input(format!("`{name}` in the address cannot be {text:?}")))
    };
    query_values(uri, name).pop().map(read).transpose()
}
