//! Helpers for the web UI's request handlers: error pages, security headers, and query parameters.

use std::str::FromStr;

use axum::extract::State;
use axum::response::{Html, IntoResponse, Response};
use http::{HeaderValue, StatusCode, Uri};
use multibeam_support::error::{Error, ErrorKind};

use crate::pages::{PageUrls, error_html, with_menu};

/// Sent with every response. The rest of the content security policy is in each page's HTML.
const SECURITY_HEADERS: [(&str, &str); 4] = [
    ("cache-control", "no-store"),
    ("content-security-policy", "frame-ancestors 'none'"),
    ("referrer-policy", "no-referrer"),
    ("x-content-type-options", "nosniff"),
];

pub(super) type HandlerResult = Result<Response, HandlerError>;

/// The failure of a request: 404 for invalid input, otherwise 503.
pub(super) struct HandlerError(Error);

impl<E: Into<Error>> From<E> for HandlerError {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl IntoResponse for HandlerError {
    fn into_response(self) -> Response {
        let status = match self.0.kind() {
            ErrorKind::Input => StatusCode::NOT_FOUND,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        (status, self.0.to_string()).into_response()
    }
}

/// Turns the text of a failed request, from a handler or from the router, into a page with the menu. After a failure
/// of the server, the page reloads itself.
pub(super) async fn with_error_page(State(urls): State<PageUrls>, response: Response) -> Response {
    let status = response.status();
    let headline = match status.as_u16() {
        ..400 => return response,
        400..500 => "There is nothing to show here.",
        _ => "This page cannot be shown at the moment. Trying again.",
    };
    let reason = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap_or_default();
    let reason = if reason.is_empty() {
        status.to_string()
    } else {
        String::from_utf8_lossy(&reason).into_owned()
    };
    let page = with_menu(&error_html(headline, &reason), &urls, None);
    let refresh = status.is_server_error().then_some([(http::header::REFRESH, "5")]);
    (status, refresh, Html(page)).into_response()
}

pub(super) fn html_response(text: String) -> Response {
    Html(text).into_response()
}

/// This page has no menu, because its links would give the token away.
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
