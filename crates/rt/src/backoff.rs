//! Exponential backoff, and the single definition of which errors are worth a retry.

use std::error::Error;
use std::future::Future;
use std::time::Duration;

use multibeam_text::causes;
use tonic::{Code, Status};

/// Delays that grow exponentially from `min` to `max`, plus random jitter.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Backoff {
    min: Duration,
    max: Duration,
    jitter: f64,
}

impl Backoff {
    /// The backoff for calls between services: 100 ms growing to 5 s, lengthened by up to half.
    pub const SERVICE: Self =
        Self { min: Duration::from_millis(100), max: Duration::from_secs(5), jitter: 0.5 };

    /// The backoff between two rounds of calls to the members of a group. It stays short, so that all clients notice
    /// the end of an outage at about the same time.
    pub(crate) const REPLICAS: Self = Self { max: Duration::from_secs(2), ..Self::SERVICE };

    /// Creates a backoff whose waits start at `min` and double each time up to `max`. Each wait is randomly lengthened
    /// by a fraction of at most `jitter`, so 0.5 adds up to 50%.
    pub const fn new(min: Duration, max: Duration, jitter: f64) -> Self {
        Self { min, max, jitter }
    }

    /// The wait after failure number `failures` (from 0). tower's backoff has no jitter at its longest wait, where the
    /// clients of a long outage need it.
    pub fn delay(&self, failures: u32) -> Duration {
        let base = self.min.saturating_mul(2_u32.saturating_pow(failures)).min(self.max);
        let random = crate::random::bits() as f64 / u64::MAX as f64;
        base + base.mul_f64(self.jitter * random)
    }
}

/// Whether a retry can help.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// A retry may succeed.
    Retry,
    /// A retry will fail again without outside intervention.
    GiveUp,
}

/// Errors that know whether a retry can help.
pub trait Recover {
    /// Whether a retry can help.
    fn recovery(&self) -> Recovery;
}

impl Recover for Status {
    fn recovery(&self) -> Recovery {
        // A rejected certificate is reported like a broken connection, but a retry cannot help.
        if causes(self).any(|cause| cause.is::<rustls::Error>()) {
            return Recovery::GiveUp;
        }
        match self.code() {
            Code::Unavailable
            | Code::DeadlineExceeded
            | Code::ResourceExhausted
            | Code::Aborted => Recovery::Retry,
            // These codes are permanent if the peer sent them. The transport also uses them for a broken connection,
            // and only then does the status have a source error.
            Code::Unknown | Code::Internal | Code::Cancelled if self.source().is_some() => {
                Recovery::Retry
            }
            _ => Recovery::GiveUp,
        }
    }
}

impl Recover for tonic::transport::Error {
    fn recovery(&self) -> Recovery {
        if causes(self).any(|cause| cause.is::<rustls::Error>()) {
            Recovery::GiveUp
        } else {
            Recovery::Retry
        }
    }
}

/// Whether a call failed because the server's certificate does not have the name that was dialled.
pub fn is_hostname_mismatch(status: &Status) -> bool {
    use rustls::CertificateError::{NotValidForName, NotValidForNameContext};
    causes(status).filter_map(|cause| cause.downcast_ref()).any(|cause| {
        matches!(
            cause,
            rustls::Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. })
        )
    })
}

/// Whether a call timed out. The server may be hung, and another server may take over.
pub fn is_timeout_status(status: &Status) -> bool {
    status.code() == Code::DeadlineExceeded
        || causes(status).any(|cause| {
            let io = cause.downcast_ref::<std::io::Error>();
            let http = cause.downcast_ref::<hyper::Error>();
            io.is_some_and(|error| error.kind() == std::io::ErrorKind::TimedOut)
                || http.is_some_and(hyper::Error::is_timeout)
        })
}

/// The message of the innermost error of a failed call. That error has the actionable detail, while the errors that
/// wrap it only say that the connection failed.
pub fn root_cause_message(status: &Status) -> String {
    match causes(status).skip(1).last() {
        Some(reason) => reason.to_string(),
        None => status.message().to_owned(),
    }
}

/// Calls `operation` until it succeeds or fails permanently, and waits in between as `backoff` says. There is
/// no time limit: the caller sets a timeout or drops the future.
///
/// # Errors
/// The first error that a retry cannot help.
pub async fn retry<T, E, F>(backoff: Backoff, mut operation: impl FnMut() -> F) -> Result<T, E>
where
    F: Future<Output = Result<T, E>>,
    E: Recover + std::fmt::Display,
{
    let mut failures = 0;
    loop {
        match operation().await {
            Ok(value) => return Ok(value),
            Err(error) if error.recovery() == Recovery::GiveUp => return Err(error),
            Err(error) => {
                let delay = backoff.delay(failures);
                tracing::debug!(%error, failures, ?delay, "trying again");
                tokio::time::sleep(delay).await;
                failures = failures.saturating_add(1);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEC: Duration = Duration::from_secs(1);

    #[test]
    fn waits_double_up_to_the_longest_and_jitter_only_lengthens() {
        let waits =
            |jitter| [0, 1, 2, 3, u32::MAX].map(|n| Backoff::new(SEC, 6 * SEC, jitter).delay(n));
        let plain = waits(0.0);
        assert_eq!(plain, [1, 2, 4, 6, 6].map(Duration::from_secs));
        for (wait, plain) in waits(0.5).into_iter().zip(plain) {
            assert!((plain..=plain.mul_f64(1.5)).contains(&wait), "{wait:?}");
        }
        assert!((0..20).any(|_| waits(0.5)[4] > plain[4]));
    }

    #[test]
    fn only_some_statuses_are_worth_a_retry() {
        assert_eq!(Status::unavailable("").recovery(), Recovery::Retry);
        assert_eq!(Status::not_found("").recovery(), Recovery::GiveUp);
        assert_eq!(Status::permission_denied("").recovery(), Recovery::GiveUp);
        // From the peer.
        assert_eq!(Status::internal("").recovery(), Recovery::GiveUp);
        // From the transport.
        let broken = Status::from_error(Box::new(std::io::Error::other("broken pipe")));
        assert_eq!(broken.code(), Code::Unknown);
        assert_eq!(broken.recovery(), Recovery::Retry);
        let refused = rustls::Error::InvalidCertificate(rustls::CertificateError::Expired);
        let refused = Status::from_error(Box::new(std::io::Error::other(refused)));
        assert_eq!(refused.recovery(), Recovery::GiveUp);
    }

    #[test]
    fn a_certificate_with_another_name_is_recognised() {
        let refused = |reason| {
            let refused = rustls::Error::InvalidCertificate(reason);
            is_hostname_mismatch(&Status::from_error(Box::new(std::io::Error::other(refused))))
        };
        assert!(refused(rustls::CertificateError::NotValidForName));
        assert!(!refused(rustls::CertificateError::Expired));
        assert!(!is_hostname_mismatch(&Status::unavailable("")));
    }

    #[tokio::test(start_paused = true)]
    async fn tries_again_until_it_succeeds_or_cannot() {
        let start = tokio::time::Instant::now();
        let mut failures_left = 3;
        let backoff = Backoff::new(SEC, 60 * SEC, 0.0);
        let result = retry(backoff, || {
            failures_left -= 1;
            let result =
                if failures_left == 0 { Ok(7) } else { Err(Status::unavailable("not yet")) };
            async move { result }
        });
        assert_eq!(result.await.unwrap(), 7);
        assert_eq!(start.elapsed(), 3 * SEC);

        let mut calls = 0;
        let result: Result<(), _> = retry(backoff, || {
            calls += 1;
            async { Err(Status::invalid_argument("never")) }
        })
        .await;
        assert_eq!(result.unwrap_err().code(), Code::InvalidArgument);
        assert_eq!(calls, 1);
    }
}
