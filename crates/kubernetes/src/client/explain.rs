//! Turns errors of the client library into [`ClusterError`]s that tell users what to do.

use std::error::Error;
use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use jiff::Timestamp;
use multibeam_text::ShownUrl;
use multibeam_text::root_cause;
use rustls::{AlertDescription, CertificateError};
use serde::Deserialize;
use tokio::sync::watch;
use tower::BoxError;

use super::error::{ClusterError, RequestAttempts, UnreachableReason};
use super::redact::redact;

/// Details of a connection that its error messages need.
pub(crate) struct ConnectionInfo {
    pub(crate) cluster: String,
    pub(crate) server: String,
    connect_timeout: Duration,
    /// True while the exec plugin waits for the user to log in.
    pub(crate) awaits_login: watch::Sender<bool>,
    /// `notAfter` of the client certificate in use, if there is one that can be read.
    certificate_not_after: Mutex<Option<Timestamp>>,
}

impl ConnectionInfo {
    pub(crate) fn new(cluster: &str, server: &str, connect_timeout: Duration) -> Self {
        Self {
            cluster: cluster.to_owned(),
            server: ShownUrl::new(server).to_string(),
            connect_timeout,
            awaits_login: watch::Sender::default(),
            certificate_not_after: Mutex::default(),
        }
    }

    pub(crate) fn set_certificate_expiry(&self, not_after: Option<Timestamp>) {
        *self.certificate_not_after.lock().unwrap_or_else(PoisonError::into_inner) = not_after;
    }

    /// Explains why `operation`, a verb phrase such as `list pods`, failed.
    pub(crate) fn explain_error(&self, operation: &str, error: kube::Error) -> ClusterError {
        match error {
            kube::Error::Api(status) => {
                self.explain_status(operation, status.code, &status.message)
            }
            kube::Error::SerdeError(error) => {
                // serde's messages quote fields and values, which may be anything.
                let line = error.line();
                let column = error.column();
                self.not_kubernetes_error(&format!(
                    "unexpected content at line {line}, column {column}"
                ))
            }
            kube::Error::FromUtf8(_) | kube::Error::HttpError(_) => {
                self.not_kubernetes_error("the answer is not text")
            }
            kube::Error::Service(error) => self.explain_service_error(operation, error),
            other => self.explain_cause_chain(&other),
        }
    }

    /// Explains an error from the tower services beneath the `kube` client: retries, credentials, and transport.
    fn explain_service_error(&self, operation: &str, error: BoxError) -> ClusterError {
        match error.downcast::<ClusterError>().map_err(|other| other.downcast::<RetriesExhausted>())
        {
            Ok(explained) => *explained,
            Err(Ok(exhausted)) => {
                let RetriesExhausted { tries, last } = *exhausted;
                let error = match last {
                    LastFailure::Error(error) => self.explain_service_error(operation, error),
                    LastFailure::Answer { status, body } => {
                        self.explain_status(operation, status.as_u16(), &status_message(&body))
                    }
                };
                error.with_attempts(tries)
            }
            Err(Err(other)) => self.explain_cause_chain(other.as_ref()),
        }
    }

    /// Explains a response with an error status.
    pub(crate) fn explain_status(
        &self,
        operation: &str,
        status: u16,
        message: &str,
    ) -> ClusterError {
        let cluster = self.cluster.clone();
        let message = redact(message, []);
        match status {
            401 => self.authentication_error(),
            403 => ClusterError::Forbidden { cluster, operation: operation.to_owned(), message },
            _ => {
                let operation = operation.to_owned();
                let tries = RequestAttempts::default();
                ClusterError::Api { cluster, operation, status, message, tries }
            }
        }
    }

    pub(crate) fn not_kubernetes_error(&self, detail: &str) -> ClusterError {
        let cluster = self.cluster.clone();
        let server = self.server.clone();
        ClusterError::NotKubernetes { cluster, server, detail: detail.to_owned() }
    }

    /// Waits for a request. If that takes longer than `limit`, the server counts as unreachable.
    pub(crate) async fn with_timeout<T, E: From<ClusterError>>(
        &self,
        limit: Duration,
        request: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let result = tokio::time::timeout(limit, request).await;
        result.map_err(|_| self.unreachable_error(UnreachableReason::Timeout(limit)))?
    }

    pub(crate) fn unreachable_error(&self, reason: UnreachableReason) -> ClusterError {
        ClusterError::Unreachable {
            cluster: self.cluster.clone(),
            server: self.server.clone(),
            obstacle: reason,
            tries: RequestAttempts::default(),
        }
    }

    fn authentication_error(&self) -> ClusterError {
        let cluster = self.cluster.clone();
        match *self.certificate_not_after.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(expired_at) if expired_at < Timestamp::now() => {
                ClusterError::ExpiredCertificate { cluster, expired_at }
            }
            _ => ClusterError::Unauthorized { cluster, server: self.server.clone() },
        }
    }

    fn explain_cause_chain(&self, error: &(dyn Error + 'static)) -> ClusterError {
        let mut recognised = None;
        any_cause(error, &mut |cause| {
            recognised = self.explain_known_cause(cause);
            recognised.is_some()
        });
        recognised.unwrap_or_else(|| {
            self.unreachable_error(UnreachableReason::Broken(redact(&root_cause(error), [])))
        })
    }

    fn explain_known_cause(&self, cause: &(dyn Error + 'static)) -> Option<ClusterError> {
        if let Some(tls) = cause.downcast_ref::<rustls::Error>() {
            return Some(self.explain_tls(tls));
        }
        if let Some(io) = cause.downcast_ref::<io::Error>() {
            let reason = match io.kind() {
                io::ErrorKind::ConnectionRefused => UnreachableReason::Refused,
                io::ErrorKind::TimedOut => UnreachableReason::Timeout(self.connect_timeout),
                _ => {
                    // Errors of the resolver can be recognised only by their text.
                    if !io.to_string().starts_with("failed to lookup address") {
                        return None;
                    }
                    UnreachableReason::Dns
                }
            };
            return Some(self.unreachable_error(reason));
        }
        None
    }

    fn explain_tls(&self, error: &rustls::Error) -> ClusterError {
        let reason = match error {
            rustls::Error::InvalidCertificate(certificate) => match certificate {
                CertificateError::UnknownIssuer => UnreachableReason::UnknownAuthority,
                CertificateError::NotValidForName
                | CertificateError::NotValidForNameContext { .. } => UnreachableReason::WrongName,
                CertificateError::Expired
                | CertificateError::ExpiredContext { .. }
                | CertificateError::NotValidYet
                | CertificateError::NotValidYetContext { .. } => {
                    UnreachableReason::ServerCertificateExpired
                }
                // The CA has the right name but a different key.
                CertificateError::BadSignature => UnreachableReason::UnknownAuthority,
                CertificateError::Other(other)
                    if other.to_string().contains("CaUsedAsEndEntity") =>
                {
                    UnreachableReason::CertificateOfAuthority
                }
                other => UnreachableReason::Tls(other.to_string()),
            },
            rustls::Error::AlertReceived(
                AlertDescription::CertificateExpired
                | AlertDescription::CertificateRequired
                | AlertDescription::CertificateUnknown
                | AlertDescription::BadCertificate
                | AlertDescription::UnknownCA
                | AlertDescription::AccessDenied,
            ) => return self.authentication_error(),
            other => UnreachableReason::Tls(other.to_string()),
        };
        self.unreachable_error(reason)
    }
}

/// Whether `predicate` holds for `error` or any of its causes. The error inside an `io::Error` is visited explicitly,
/// because `io::Error::source` skips it.
fn any_cause(
    error: &(dyn Error + 'static),
    predicate: &mut dyn FnMut(&(dyn Error + 'static)) -> bool,
) -> bool {
    if let Some(inner) = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        let inner: &(dyn Error + 'static) = inner;
        if any_cause(inner, predicate) {
            return true;
        }
    }
    predicate(error) || error.source().is_some_and(|source| any_cause(source, predicate))
}

/// The error's message without the leading cluster name.
pub(crate) fn message_without_cluster(error: &ClusterError) -> String {
    let text = error.to_string();
    text.split_once("`: ").map_or(text.as_str(), |(_, rest)| rest).to_owned()
}

/// Extracts the message of a Kubernetes `Status`. Any other body is returned as text.
pub(crate) fn status_message(body: &[u8]) -> String {
    #[derive(Deserialize)]
    struct Status {
        message: String,
    }
    let status = serde_json::from_slice::<Status>(body).map(|status| status.message);
    status.unwrap_or_else(|_| String::from_utf8_lossy(body).into_owned())
}

/// Whether an error is about certificates or another part of TLS.
pub(crate) fn is_tls_error(error: &(dyn Error + 'static)) -> bool {
    any_cause(error, &mut |cause| cause.is::<rustls::Error>())
}

/// Whether a retry is pointless, because the cause is a TLS error or a [`ClusterError`] that is not transient.
pub(crate) fn is_permanent_error(error: &(dyn Error + 'static)) -> bool {
    any_cause(error, &mut |cause| {
        let explained = cause.downcast_ref::<ClusterError>();
        cause.is::<rustls::Error>() || explained.is_some_and(|error| !error.is_transient())
    })
}

/// The cause of an error in a few words, for a log.
pub(crate) fn short_cause(error: &(dyn Error + 'static)) -> String {
    match error.downcast_ref::<ClusterError>() {
        Some(ClusterError::Unreachable { obstacle: reason, .. }) => reason.to_string(),
        _ => redact(&root_cause(error), []),
    }
}

/// A request that failed in spite of retries.
#[derive(Debug, thiserror::Error)]
#[error("{last}{tries}")]
pub(crate) struct RetriesExhausted {
    pub(crate) tries: RequestAttempts,
    pub(crate) last: LastFailure,
}

/// The result of the last attempt.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LastFailure {
    #[error("the answer is {status}")]
    Answer { status: StatusCode, body: Bytes },
    #[error("{0}")]
    Error(BoxError),
}
