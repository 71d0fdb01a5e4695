//! Turns errors of the client library into [`ClusterError`]s that tell users what to do.

use std::error::Error;
use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use jiff::Timestamp;
use multibeam_text::internal::root_cause;
use rustls::{AlertDescription, CertificateError};
use serde::Deserialize;
use tokio::sync::watch;
use tower::BoxError;

use super::error::{ClusterError, Obstacle, Tries};
use super::redact::redact;

/// What is known about a cluster when one of its requests fails.
pub(crate) struct Facts {
    pub(crate) cluster: String,
    pub(crate) server: String,
    connect_timeout: Duration,
    /// Is true while its exec plugin waits for its user.
    pub(crate) awaits_login: watch::Sender<bool>,
    /// `notAfter` of the client certificate in use, if there is one that can be read.
    certificate_not_after: Mutex<Option<Timestamp>>,
}

impl Facts {
    pub(crate) fn new(cluster: &str, server: &str, connect_timeout: Duration) -> Self {
        Self {
            cluster: cluster.to_owned(),
            server: without_password(server),
            connect_timeout,
            awaits_login: watch::Sender::default(),
            certificate_not_after: Mutex::default(),
        }
    }

    /// Sets when the client certificate in use expires.
    pub(crate) fn certificate_ends(&self, not_after: Option<Timestamp>) {
        *self.certificate_not_after.lock().unwrap_or_else(PoisonError::into_inner) = not_after;
    }

    /// Explains why `operation` (an infinitive without `to`) failed.
    pub(crate) fn explain(&self, operation: &str, error: kube::Error) -> ClusterError {
        match error {
            kube::Error::Api(status) => self.refused(operation, status.code, &status.message),
            kube::Error::SerdeError(error) => {
                // serde's messages quote fields and values, which may be anything.
                let (line, column) = (error.line(), error.column());
                self.not_kubernetes(&format!("unexpected content at line {line}, column {column}"))
            }
            kube::Error::FromUtf8(_) | kube::Error::HttpError(_) => {
                self.not_kubernetes("the answer is not text")
            }
            kube::Error::Service(error) => self.failed(operation, error),
            other => self.explain_chain(&other),
        }
    }

    /// Explains an error from the layers below the client.
    fn failed(&self, operation: &str, error: BoxError) -> ClusterError {
        match error.downcast::<ClusterError>().map_err(|other| other.downcast::<GaveUp>()) {
            Ok(explained) => *explained,
            Err(Ok(gave_up)) => {
                let GaveUp { tries, last } = *gave_up;
                let error = match last {
                    Last::Error(error) => self.failed(operation, error),
                    Last::Answer { status, body } => {
                        self.refused(operation, status.as_u16(), &message(&body))
                    }
                };
                error.after(tries)
            }
            Err(Err(other)) => self.explain_chain(other.as_ref()),
        }
    }

    /// Explains a response with an error status.
    pub(crate) fn refused(&self, operation: &str, status: u16, message: &str) -> ClusterError {
        let cluster = self.cluster.clone();
        let message = redact(message, []);
        match status {
            401 => self.denied(),
            403 => ClusterError::Forbidden { cluster, operation: operation.to_owned(), message },
            _ => {
                let (operation, tries) = (operation.to_owned(), Tries::default());
                ClusterError::Api { cluster, operation, status, message, tries }
            }
        }
    }

    pub(crate) fn not_kubernetes(&self, detail: &str) -> ClusterError {
        let (cluster, server) = (self.cluster.clone(), self.server.clone());
        ClusterError::NotKubernetes { cluster, server, detail: detail.to_owned() }
    }

    /// Waits for a request. If that takes longer than `limit`, the server counts as unreachable.
    pub(crate) async fn within<T, E: From<ClusterError>>(
        &self,
        limit: Duration,
        request: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let answer = tokio::time::timeout(limit, request).await;
        answer.map_err(|_| self.unreachable(Obstacle::Timeout(limit)))?
    }

    pub(crate) fn unreachable(&self, obstacle: Obstacle) -> ClusterError {
        ClusterError::Unreachable {
            cluster: self.cluster.clone(),
            server: self.server.clone(),
            obstacle,
            tries: Tries::default(),
        }
    }

    fn denied(&self) -> ClusterError {
        let cluster = self.cluster.clone();
        match *self.certificate_not_after.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(expired_at) if expired_at < Timestamp::now() => {
                ClusterError::ExpiredCertificate { cluster, expired_at }
            }
            _ => ClusterError::Unauthorized { cluster, server: self.server.clone() },
        }
    }

    fn explain_chain(&self, error: &(dyn Error + 'static)) -> ClusterError {
        let mut found = None;
        visit(error, &mut |cause| {
            found = self.recognise(cause);
            found.is_some()
        });
        found.unwrap_or_else(|| self.unreachable(Obstacle::Broken(redact(&root_cause(error), []))))
    }

    fn recognise(&self, cause: &(dyn Error + 'static)) -> Option<ClusterError> {
        if let Some(tls) = cause.downcast_ref::<rustls::Error>() {
            return Some(self.tls(tls));
        }
        if let Some(io) = cause.downcast_ref::<io::Error>() {
            let obstacle = match io.kind() {
                io::ErrorKind::ConnectionRefused => Obstacle::Refused,
                io::ErrorKind::TimedOut => Obstacle::Timeout(self.connect_timeout),
                // Errors of the resolver can be recognised only by their text.
                _ if io.to_string().starts_with("failed to lookup address") => Obstacle::Dns,
                _ => return None,
            };
            return Some(self.unreachable(obstacle));
        }
        None
    }

    fn tls(&self, error: &rustls::Error) -> ClusterError {
        let obstacle = match error {
            rustls::Error::InvalidCertificate(certificate) => match certificate {
                CertificateError::UnknownIssuer => Obstacle::UnknownAuthority,
                CertificateError::NotValidForName
                | CertificateError::NotValidForNameContext { .. } => Obstacle::WrongName,
                CertificateError::Expired
                | CertificateError::ExpiredContext { .. }
                | CertificateError::NotValidYet
                | CertificateError::NotValidYetContext { .. } => Obstacle::ServerCertificateExpired,
                // The authority has the right name but another key.
                CertificateError::BadSignature => Obstacle::UnknownAuthority,
                CertificateError::Other(other)
                    if other.to_string().contains("CaUsedAsEndEntity") =>
                {
                    Obstacle::CertificateOfAuthority
                }
                other => Obstacle::Tls(other.to_string()),
            },
            rustls::Error::AlertReceived(
                AlertDescription::CertificateExpired
                | AlertDescription::CertificateRequired
                | AlertDescription::CertificateUnknown
                | AlertDescription::BadCertificate
                | AlertDescription::UnknownCA
                | AlertDescription::AccessDenied,
            ) => return self.denied(),
            other => Obstacle::Tls(other.to_string()),
        };
        self.unreachable(obstacle)
    }
}

/// Calls `look` with `error` and all its causes until it returns true. `source()` of an `io::Error` skips the
/// error that it wraps, so that one is visited as well.
fn visit(
    error: &(dyn Error + 'static),
    look: &mut dyn FnMut(&(dyn Error + 'static)) -> bool,
) -> bool {
    if let Some(inner) = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        let inner: &(dyn Error + 'static) = inner;
        if visit(inner, look) {
            return true;
        }
    }
    look(error) || error.source().is_some_and(|source| visit(source, look))
}

/// The message of an error without the cluster's name, with which every message begins.
pub(crate) fn said(error: &ClusterError) -> String {
    let text = error.to_string();
    text.split_once("`: ").map_or(text.as_str(), |(_, rest)| rest).to_owned()
}

/// The message in an error response: the one of a Kubernetes `Status`, or the plain text of another server.
pub(crate) fn message(body: &[u8]) -> String {
    #[derive(Deserialize)]
    struct Status {
        message: String,
    }
    let status = serde_json::from_slice::<Status>(body).map(|status| status.message);
    status.unwrap_or_else(|_| String::from_utf8_lossy(body).into_owned())
}

/// Whether an error is about certificates or another part of TLS.
pub(crate) fn is_tls(error: &(dyn Error + 'static)) -> bool {
    visit(error, &mut |cause| cause.is::<rustls::Error>())
}

/// Whether the same request will fail again for the same reason: the TLS handshake fails, or an explained
/// error is not transient.
pub(crate) fn is_refused_for_good(error: &(dyn Error + 'static)) -> bool {
    visit(error, &mut |cause| {
        let explained = cause.downcast_ref::<ClusterError>();
        cause.is::<rustls::Error>() || explained.is_some_and(|error| !error.is_transient())
    })
}

/// The cause of an error in a few words, for a log.
pub(crate) fn words(error: &(dyn Error + 'static)) -> String {
    match error.downcast_ref::<ClusterError>() {
        Some(ClusterError::Unreachable { obstacle, .. }) => obstacle.to_string(),
        _ => redact(&root_cause(error), []),
    }
}

/// `https://user:password@host` is a legal, if odd, `server`.
fn without_password(server: &str) -> String {
    match server.split_once("://") {
        Some((scheme, rest)) => {
            format!("{scheme}://{}", rest.rsplit_once('@').map_or(rest, |(_, host)| host))
        }
        None => server.to_owned(),
    }
}

/// A request that failed in spite of retries.
#[derive(Debug, thiserror::Error)]
#[error("{last}{tries}")]
pub(crate) struct GaveUp {
    pub(crate) tries: Tries,
    pub(crate) last: Last,
}

/// The result of the last try.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Last {
    #[error("the answer is {status}")]
    Answer { status: StatusCode, body: Bytes },
    #[error("{0}")]
    Error(BoxError),
}
