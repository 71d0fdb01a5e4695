//! Exponential backoff, and the single definition of which errors are worth a retry.

use std::error::Error;
use std::future::Future;
use std::time::Duration;

use tonic::{Code, Status};

/// Delays that grow exponentially from `min` to `max`, plus random jitter.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Backoff {
    min: Duration,
    max: Duration,
    jitter: f64,
}

/// A backoff that would not work.
#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
pub enum InvalidBackoff {
    /// Retries without a wait would keep a CPU busy.
    #[error("the shortest wait is zero, expected more")]
    ZeroMin,
    /// The bounds are the wrong way round.
    #[error("the longest wait ({max:?}) is shorter than the shortest ({min:?})")]
    MaxBelowMin {
        /// The shortest wait.
        min: Duration,
        /// The longest wait.
        max: Duration,
    },
    /// The jitter is out of range.
    #[error("the jitter is {jitter}, expected 0 to 1")]
    Jitter {
        /// The jitter.
        jitter: f64,
    },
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
    ///
    /// # Errors
    /// Bounds that contradict each other, a `min` of zero, or a `jitter` that is not between 0 and 1.
    pub fn new(min: Duration, max: Duration, jitter: f64) -> Result<Self, InvalidBackoff> {
        if min.is_zero() {
            Err(InvalidBackoff::ZeroMin)
        } else if max < min {
            Err(InvalidBackoff::MaxBelowMin { min, max })
        } else if !(0.0..=1.0).contains(&jitter) {
            Err(InvalidBackoff::Jitter { jitter })
        } else {
            Ok(Self { min, max, jitter })
        }
    }

    /// The wait after failure number `failures` (from 0); `random` is in `0.0..1.0`.
    pub fn delay(&self, failures: u32, random: f64) -> Duration {
        let factor = 2_u32.saturating_pow(failures.min(31));
        let base = self.min.saturating_mul(factor).min(self.max);
        base + base.mul_f64(self.jitter * random.clamp(0.0, 1.0))
    }
}

/// A low-quality random number in `0.0..1.0`, suitable only for jitter.
pub fn random() -> f64 {
    (crate::random::bits() >> 11) as f64 / (1_u64 << 53) as f64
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

/// `error` and its chain of causes. Includes an error that is wrapped in an `io::Error`, which `source()` would skip.
fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| match error.downcast_ref::<std::io::Error>() {
        Some(io) => io.get_ref().map(|inner| inner as &(dyn Error + 'static)),
        None => error.source(),
    })
}

/// Calls `operation` until it succeeds or fails permanently, and waits in between as `backoff` says. There is
/// no time limit: the caller sets a timeout or drops the future.
///
/// # Errors
/// The first error that a retry cannot help.
pub async fn retry<T, E, F>(
    backoff: Backoff,
    mut random: impl FnMut() -> f64,
    mut operation: impl FnMut() -> F,
) -> Result<T, E>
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
                let delay = backoff.delay(failures, random());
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
    fn invalid_settings_are_refused() {
        assert_eq!(Backoff::new(Duration::ZERO, SEC, 0.0), Err(InvalidBackoff::ZeroMin));
        assert_eq!(
            Backoff::new(2 * SEC, SEC, 0.0),
            Err(InvalidBackoff::MaxBelowMin { min: 2 * SEC, max: SEC })
        );
        for jitter in [-0.1, 1.1, f64::INFINITY] {
            assert_eq!(Backoff::new(SEC, SEC, jitter), Err(InvalidBackoff::Jitter { jitter }));
        }
        assert!(Backoff::new(SEC, SEC, f64::NAN).is_err());
        assert!(Backoff::new(SEC, SEC, 1.0).is_ok());
    }

    #[test]
    fn waits_double_up_to_the_longest_and_jitter_only_lengthens() {
        let backoff = Backoff::new(SEC, 6 * SEC, 0.5).unwrap();
        let waits: Vec<u64> = (0..5).map(|n| backoff.delay(n, 0.0).as_secs()).collect();
        assert_eq!(waits, [1, 2, 4, 6, 6]);
        assert_eq!(backoff.delay(u32::MAX, 1.0), 9 * SEC);
        assert_eq!(backoff.delay(0, 7.0), Duration::from_millis(1500));
    }

    #[test]
    fn random_numbers_differ_and_stay_in_range() {
        let numbers: Vec<f64> = (0..100).map(|_| random()).collect();
        assert!(numbers.iter().all(|n| (0.0..1.0).contains(n)));
        assert!(numbers.windows(2).any(|pair| pair[0] != pair[1]));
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
        let backoff = Backoff::new(SEC, 60 * SEC, 0.0).unwrap();
        let result = retry(
            backoff,
            || 0.0,
            || {
                failures_left -= 1;
                let result =
                    if failures_left == 0 { Ok(7) } else { Err(Status::unavailable("not yet")) };
                async move { result }
            },
        );
        assert_eq!(result.await.unwrap(), 7);
        assert_eq!(start.elapsed(), 3 * SEC);

        let mut calls = 0;
        let result: Result<(), _> = retry(
            backoff,
            || 0.0,
            || {
                calls += 1;
                async { Err(Status::invalid_argument("never")) }
            },
        )
        .await;
        assert_eq!(result.unwrap_err().code(), Code::InvalidArgument);
        assert_eq!(calls, 1);
    }
}
