//! Classifies failed registry requests, and decides whether and when to retry them.

use std::time::Duration;

use multibeam_text::{causes, root_cause, with_hint};
use rustls::{AlertDescription, CertificateError, InvalidMessage};
use serde::Deserialize;

use super::access::{EXTRA_CA_VAR, PLAIN_HTTP_VAR};

/// Attempts after a server error or a broken connection.
const MAX_ATTEMPTS: u32 = 6;

/// Attempts if connecting fails immediately.
const MAX_CONNECT_ATTEMPTS: u32 = 5;

/// Attempts after a timeout.
const MAX_TIMEOUT_ATTEMPTS: u32 = 2;

/// Attempts when rate-limited. The back-off between them must outlast the 30 s rate-limit window of registry.k8s.io.
const MAX_THROTTLED_ATTEMPTS: u32 = 9;

/// The delay before the first retry. It doubles each time.
const INITIAL_BACKOFF: Duration = Duration::from_millis(250);

/// The limit for all delays of one request. A longer `Retry-After` fails the request.
const MAX_TOTAL_BACKOFF: Duration = Duration::from_secs(180);

/// How much of an error response is shown.
const MAX_MESSAGE_CHARS: usize = 400;

/// Why a request failed.
#[derive(Debug)]
pub(super) struct RegistryFailure {
    pub(super) kind: FailureKind,
    /// The message, which contains no URLs.
    pub(super) message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FailureKind {
    /// Status 404.
    NotFound,
    /// The login is missing or wrong.
    Unauthorized,
    /// Forbidden by a server that offers no authentication.
    Blocked,
    /// Status 429, with the delay from the `Retry-After` header.
    Throttled(Option<Duration>),
    ServerError,
    /// There is no connection.
    Unreachable,
    /// Connecting or waiting for the response timed out.
    Timeout,
    /// One side does not accept the certificate of the other.
    Untrusted,
    /// The server does not speak TLS.
    NoTls,
    /// The connection broke.
    Disconnected,
    /// Everything else.
    Other,
}

/// The failed attempts and total delay of one request.
#[derive(Default)]
pub(super) struct RetryState {
    failed_attempts: u32,
    total_delay: Duration,
}

impl RegistryFailure {
    pub(super) fn new(kind: FailureKind, message: impl ToString) -> Self {
        Self { kind, message: message.to_string() }
    }

    pub(super) fn timed_out(kind: FailureKind, limit: Duration) -> Self {
        Self::new(kind, format!("no answer within {} s", limit.as_secs()))
    }

    /// Classifies a request that got no HTTP response. The request may have gone to the registry, its token service, or
    /// a redirect target.
    pub(super) fn from_transport_error(error: &reqwest::Error, registry: &str) -> Self {
        // The outer errors only describe client internals, and contain URLs.
        let cause = root_cause(error);
        let (problem, hint) = match causes(error).find_map(|cause| cause.downcast_ref()) {
            Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
                let hint = format!(
                    "set {PLAIN_HTTP_VAR}={registry} to allow plain HTTP for this registry"
                );
                return Self::new(FailureKind::NoTls, with_hint("it answers without TLS", hint));
            }
            Some(rustls::Error::InvalidCertificate(reason)) => match reason {
                reason if is_untrusted(reason) => {
                    let hint = format!(
                        "set {EXTRA_CA_VAR} to a file with the certificate or its CA, or copy that to \
                         /etc/docker/certs.d/{registry}/ca.crt"
                    );
                    ("its certificate is not trusted".to_owned(), hint)
                }
                CertificateError::NotValidForName
                | CertificateError::NotValidForNameContext { .. } => {
                    (cause, "it needs this name or address in its subjectAltName".to_owned())
                }
                _ => (cause, "check the certificate of the registry, and the clock".to_owned()),
            },
            Some(rustls::Error::AlertReceived(
                AlertDescription::CertificateRequired
                | AlertDescription::BadCertificate
                | AlertDescription::UnsupportedCertificate
                | AlertDescription::CertificateRevoked
                | AlertDescription::CertificateExpired
                | AlertDescription::CertificateUnknown,
            )) => {
                let hint =
                    format!("put client.cert and client.key into /etc/docker/certs.d/{registry}");
                (format!("it requires a trusted client certificate: {cause}"), hint)
            }
            _ => {
                return match (error.is_connect(), error.is_timeout()) {
                    (true, true) => Self::new(FailureKind::Timeout, "no connection in time"),
                    (true, false) => Self::new(FailureKind::Unreachable, cause),
                    (false, _) => Self::new(FailureKind::Disconnected, cause),
                };
            }
        };
        Self::new(FailureKind::Untrusted, with_hint(problem, hint))
    }

    /// Classifies an error response. `has_auth` is whether the server uses authentication.
    pub(super) fn from_status(
        code: u16,
        retry_after: Option<Duration>,
        text: &str,
        has_auth: bool,
    ) -> Self {
        let kind = match code {
            404 => FailureKind::NotFound,
            401 | 403 if has_auth => FailureKind::Unauthorized,
            403 => FailureKind::Blocked,
            429 => FailureKind::Throttled(retry_after),
            408 | 500 | 502..=599 => FailureKind::ServerError,
            _ => FailureKind::Other,
        };
        let text: String = text.chars().take(MAX_MESSAGE_CHARS).collect();
        let text = if text.is_empty() { text } else { format!(", {text}") };
        let wait_note = retry_after.map(|time| format!(" (it asks to wait {} s)", time.as_secs()));
        Self::new(kind, format!("status {code}{text}{}", wait_note.unwrap_or_default()))
    }

    /// Prefixes the message, for example with the host that failed if that was not the registry itself.
    pub(super) fn with_prefix(self, prefix: &str) -> Self {
        Self { message: format!("{prefix}: {}", self.message), ..self }
    }
}

impl RetryState {
    /// Counts a failure, and gives the pause before the next try, if there should be one.
    pub(super) fn next_retry_delay(&mut self, kind: FailureKind) -> Option<Duration> {
        let max_attempts = match kind {
            FailureKind::ServerError | FailureKind::Disconnected => MAX_ATTEMPTS,
            FailureKind::Unreachable => MAX_CONNECT_ATTEMPTS,
            FailureKind::Timeout => MAX_TIMEOUT_ATTEMPTS,
            FailureKind::Throttled(_) => MAX_THROTTLED_ATTEMPTS,
            _ => 1,
        };
        self.failed_attempts += 1;
        if self.failed_attempts >= max_attempts {
            return None;
        }
        let retry_after =
            if let FailureKind::Throttled(retry_after) = kind { retry_after } else { None };
        let pause = (INITIAL_BACKOFF * (1 << (self.failed_attempts - 1)))
            .max(retry_after.unwrap_or_default());
        self.total_delay = self.total_delay.saturating_add(pause);
        (self.total_delay <= MAX_TOTAL_BACKOFF).then_some(pause)
    }
}

/// Whether no trusted authority has issued a certificate. A self-signed one is usually marked as an authority itself.
fn is_untrusted(reason: &CertificateError) -> bool {
    match reason {
        CertificateError::Other(other) => {
            other.0.downcast_ref() == Some(&webpki::Error::CaUsedAsEndEntity)
        }
        reason => *reason == CertificateError::UnknownIssuer,
    }
}

/// Formats a registry's error body as one line. Empty for an HTML page.
pub(super) fn error_message(body: &[u8]) -> String {
    #[derive(Deserialize)]
    struct Envelope {
        errors: Vec<Entry>,
    }
    #[derive(Deserialize)]
    struct Entry {
        code: Option<String>,
        message: Option<String>,
        detail: Option<serde_json::Value>,
    }
    let text = match serde_json::from_slice::<Envelope>(body) {
        Ok(Envelope { errors }) => {
            let format_entry = |entry: Entry| {
                let detail = entry.detail.and_then(|detail| Some(detail.as_str()?.to_owned()));
                let parts = [entry.code, entry.message, detail].into_iter().flatten();
                parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ")
            };
            errors.into_iter().map(format_entry).collect::<Vec<_>>().join("; ")
        }
        Err(_) if body.trim_ascii_start().starts_with(b"<") => String::new(),
        Err(_) => String::from_utf8_lossy(body).into_owned(),
    };
    let words = text.split(|c: char| c.is_whitespace() || c.is_control());
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pauses(kind: FailureKind) -> Vec<Duration> {
        let mut tries = RetryState::default();
        std::iter::from_fn(|| tries.next_retry_delay(kind)).collect()
    }

    #[test]
    fn only_transient_failures_are_retried_and_only_up_to_a_limit() {
        let total: Duration = pauses(FailureKind::ServerError).iter().sum();
        assert_eq!(total, Duration::from_millis(7750));
        assert!(
            pauses(FailureKind::Throttled(None)).iter().sum::<Duration>() > Duration::from_secs(60)
        );
        let asking = |seconds| pauses(FailureKind::Throttled(Some(Duration::from_secs(seconds))));
        assert_eq!(asking(90), [Duration::from_secs(90); 2]);
        assert!(asking(u64::MAX).is_empty());
        for kind in [
            FailureKind::NotFound,
            FailureKind::Unauthorized,
            FailureKind::Blocked,
            FailureKind::Untrusted,
            FailureKind::NoTls,
        ] {
            assert!(pauses(kind).is_empty());
        }
    }

    #[test]
    fn errors_are_shown_on_one_line_and_pages_not_at_all() {
        let json =
            br#"{"errors":[{"code":"DENIED","message":"no\nroom","detail":{}},{"detail":"x"}]}"#;
        assert_eq!(error_message(json), "DENIED: no room; x");
        assert_eq!(error_message(b"slow \x1b down\n"), "slow down");
        assert_eq!(error_message(b"\n<html>403</html>"), "");
    }
}
