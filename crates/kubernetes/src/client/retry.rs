//! The retry policy for requests to the API server.
//!
//! Kubernetes' own clients honor `Retry-After`, and retry reads when a connection breaks. This module retries after
//! every transient failure. However, a request that may have taken effect is retried only if it is idempotent.

use std::time::Duration;

use bytes::Bytes;
use http::header::RETRY_AFTER;
use http::{Method, Request, Response, StatusCode};
use tokio::time::{Instant, Sleep, sleep_until};
use tower::BoxError;
use tower::retry::Policy;
use tower::retry::backoff::{Backoff, ExponentialBackoff, ExponentialBackoffMaker, MakeBackoff};
use tower::util::rng::HasherRng;
use tracing::warn;

use super::error::RequestAttempts;
use super::explain::{LastFailure, RetriesExhausted, is_permanent_error, short_cause};

const MIN_BACKOFF: Duration = Duration::from_millis(250);
const MAX_BACKOFF: Duration = Duration::from_secs(5);

/// How long temporary problems are retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RetryBudget {
    /// Retry only if the server throttles the request and says when to try again. The caller needs its current state.
    None,
    /// Retry only briefly, because a user is waiting or the caller has its own retry loop.
    Short,
    /// Retry for long enough to outlast a restart of the API server.
    Full,
}

/// Caps the delay in a `Retry-After` header, so that adding it to an `Instant` cannot overflow.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(24 * 60 * 60);

/// The error of an attempt that got no HTTP response.
#[derive(Debug)]
pub(crate) struct SendError(pub(crate) BoxError);

pub(crate) type AttemptResult = Result<Response<Bytes>, SendError>;

/// A problem that may be temporary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TransientFailure {
    /// The server did not get the request.
    NotDelivered,
    /// The server has too many requests, and says when to try again.
    Throttled,
    /// The server did not process the request, or sent `Retry-After`.
    Busy,
    /// The request may have taken effect.
    MaybeApplied,
}

/// Retries one request.
#[derive(Clone)]
pub(crate) struct RetryPolicy {
    started_at: Instant,
    /// How long to keep retrying if the server is reachable but busy.
    busy_limit: Duration,
    /// How long to keep retrying at least if the server throttles the request, and says when to try again.
    throttled_limit: Duration,
    /// How long to keep retrying after other transient failures.
    default_limit: Duration,
    tries: u32,
    backoff: ExponentialBackoff,
}

impl RetryPolicy {
    /// Creates the policy for one request. `request_timeout` limits each attempt.
    pub(crate) fn new(retry_budget: RetryBudget, request_timeout: Duration) -> Self {
        let (busy_limit, default_limit) = match retry_budget {
            RetryBudget::None => (Duration::ZERO, Duration::ZERO),
            RetryBudget::Short => (request_timeout / 3, request_timeout / 3),
            RetryBudget::Full => (request_timeout * 2, request_timeout),
        };
        let backoff =
            ExponentialBackoffMaker::new(MIN_BACKOFF, MAX_BACKOFF, 0.5, HasherRng::default())
                .expect("the bounds are in order")
                .make_backoff();
        let throttled_limit = busy_limit.max(request_timeout / 3);
        Self {
            started_at: Instant::now(),
            busy_limit,
            throttled_limit,
            default_limit,
            tries: 0,
            backoff,
        }
    }

    /// Wraps the last result in [`RetriesExhausted`] if the request was retried.
    fn give_up(&self, outcome: &mut AttemptResult) {
        if self.tries < 2 {
            return;
        }
        let last = match outcome {
            Ok(response) => {
                LastFailure::Answer { status: response.status(), body: response.body().clone() }
            }
            Err(SendError(error)) => {
                LastFailure::Error(std::mem::replace(error, "repeated".into()))
            }
        };
        let tries = RequestAttempts { count: self.tries, over: self.started_at.elapsed() };
        *outcome = Err(SendError(Box::new(RetriesExhausted { tries, last })));
    }
}

impl Policy<Request<Bytes>, Response<Bytes>, SendError> for RetryPolicy {
    type Future = Sleep;

    fn retry(
        &mut self,
        request: &mut Request<Bytes>,
        outcome: &mut AttemptResult,
    ) -> Option<Sleep> {
        self.tries += 1;
        let failure = classify_failure(outcome)?;
        let limit = match failure {
            TransientFailure::Throttled => self.throttled_limit,
            TransientFailure::Busy => self.busy_limit,
            _ => self.default_limit,
        };
        let backoff_until = self.backoff.next_backoff().deadline();
        let requested_until =
            retry_after(outcome).map(|wait| Instant::now() + wait.min(MAX_RETRY_AFTER));
        let next_attempt_at = requested_until
            .map_or(backoff_until, |requested_until| requested_until.max(backoff_until));
        let may_retry =
            failure != TransientFailure::MaybeApplied || is_idempotent(request.method());
        if !may_retry || next_attempt_at > self.started_at + limit {
            self.give_up(outcome);
            return None;
        }
        let reason = match outcome {
            Ok(response) => format!("answered {}", response.status()),
            Err(SendError(error)) => short_cause(error.as_ref()),
        };
        let wait = next_attempt_at.saturating_duration_since(Instant::now()).as_secs_f32();
        let method = request.method();
        let path = request.uri().path();
        warn!("the API server did not serve {method} {path}, retrying in {wait:.1} s: {reason}");
        Some(sleep_until(next_attempt_at))
    }

    fn clone_request(&mut self, request: &Request<Bytes>) -> Option<Request<Bytes>> {
        Some(request.clone())
    }
}

/// Returns `None` for a success or a permanent failure.
fn classify_failure(outcome: &AttemptResult) -> Option<TransientFailure> {
    match outcome {
        Ok(response) => match response.status() {
            StatusCode::TOO_MANY_REQUESTS if response.headers().contains_key(RETRY_AFTER) => {
                Some(TransientFailure::Throttled)
            }
            StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => {
                Some(TransientFailure::Busy)
            }
            // Kubernetes' own clients retry any method in this case.
            status if status.is_server_error() && response.headers().contains_key(RETRY_AFTER) => {
                Some(TransientFailure::Busy)
            }
            StatusCode::NOT_IMPLEMENTED | StatusCode::HTTP_VERSION_NOT_SUPPORTED => None,
            // Any other server error, such as an etcd timeout, may occur after the write was applied.
            status if status.is_server_error() => Some(TransientFailure::MaybeApplied),
            _ => None,
        },
        Err(SendError(error)) if is_permanent_error(error.as_ref()) => None,
        Err(SendError(error)) => {
            let client_error = error.downcast_ref::<hyper_util::client::legacy::Error>();
            let is_connect_error =
                client_error.is_some_and(hyper_util::client::legacy::Error::is_connect);
            Some(if is_connect_error {
                TransientFailure::NotDelivered
            } else {
                TransientFailure::MaybeApplied
            })
        }
    }
}

/// Whether a request can be sent twice without harm. This crate sends only merge patches, which are idempotent.
fn is_idempotent(method: &Method) -> bool {
    method.is_idempotent() || method == Method::PATCH
}

fn retry_after(outcome: &AttemptResult) -> Option<Duration> {
    let header = outcome.as_ref().ok()?.headers().get(RETRY_AFTER)?.to_str().ok()?;
    multibeam_text::parse_retry_after(header, jiff::Timestamp::now())
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::collections::VecDeque;
    use std::rc::Rc;

    use tower::retry::Retry;
    use tower::{ServiceExt, service_fn};

    use super::*;

    const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

    fn answer(status: u16, wait: Option<&str>) -> AttemptResult {
        let mut answer = Response::builder().status(status);
        if let Some(wait) = wait {
            answer = answer.header(RETRY_AFTER, wait);
        }
        Ok(answer.body(Bytes::from_static(b"said")).unwrap())
    }

    /// Sends a request to a server that gives these answers, and then the last one forever. Returns the
    /// result, the number of tries, and how long it took.
    async fn send_with_retries(
        method: Method,
        retry_budget: RetryBudget,
        answers: Vec<AttemptResult>,
    ) -> (AttemptResult, usize, Duration) {
        let (answers, count) = (Rc::new(RefCell::new(VecDeque::from(answers))), Rc::default());
        let server = service_fn(|_: Request<Bytes>| {
            *RefCell::borrow_mut(&count) += 1_usize;
            let mut answers = RefCell::borrow_mut(&answers);
            let answer = answers.pop_front().expect("an answer is left");
            if answers.is_empty() {
                answers.push_back(match &answer {
                    Ok(answer) => Ok(answer.clone()),
                    Err(SendError(error)) => Err(SendError(error.to_string().into())),
                });
            }
            std::future::ready(answer)
        });
        let started_at = Instant::now();
        let request = Request::builder().method(method).body(Bytes::new()).unwrap();
        let result = Retry::new(RetryPolicy::new(retry_budget, REQUEST_TIMEOUT), server)
            .oneshot(request)
            .await;
        let count = *count.borrow();
        (result, count, started_at.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn retry_after_of_a_busy_server_is_honored() {
        let answers = [(429, Some("7")), (503, Some("0")), (504, Some("0")), (200, None)];
        let answers = answers.map(|(status, wait)| answer(status, wait)).into();
        let (result, count, took) =
            send_with_retries(Method::POST, RetryBudget::Full, answers).await;
        assert_eq!((result.unwrap().status().as_u16(), count), (200, 4));
        assert!((7..9).contains(&took.as_secs()), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_that_may_have_taken_effect_is_retried_only_if_idempotent() {
        for (method, expected) in [
            (Method::GET, 2),
            (Method::PUT, 2),
            (Method::DELETE, 2),
            (Method::PATCH, 2),
            (Method::POST, 1),
        ] {
            for failure in
                [answer(500, None), answer(504, None), Err(SendError("connection reset".into()))]
            {
                let answers = vec![failure, answer(200, None)];
                let (_, count, _) =
                    send_with_retries(method.clone(), RetryBudget::Full, answers).await;
                assert_eq!(count, expected, "{method}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_error_says_how_often_it_was_tried() {
        for (status, retry_budget, longest) in [
            (429, RetryBudget::Full, 60),
            (500, RetryBudget::Full, 30),
            (429, RetryBudget::Short, 10),
        ] {
            let (result, count, took) =
                send_with_retries(Method::GET, retry_budget, vec![answer(status, None)]).await;
            let SendError(error) = result.unwrap_err();
            let gave_up = error.downcast_ref::<RetriesExhausted>().unwrap();
            assert_eq!(usize::try_from(gave_up.tries.count).unwrap(), count);
            assert!(count > 3 && took.as_secs() <= longest, "{count} in {took:?}");
            assert!(took.as_secs() + 6 > longest, "{took:?}");
            assert!(
                matches!(&gave_up.last, LastFailure::Answer { body, .. } if body == "said"),
                "{error}"
            );
        }
        let hour = vec![answer(429, Some("3600"))];
        let (result, count, took) = send_with_retries(Method::GET, RetryBudget::Full, hour).await;
        assert_eq!((result.unwrap().status().as_u16(), count, took), (429, 1, Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn permanent_errors_and_requests_without_a_retry_budget_are_not_retried() {
        for status in [200, 400, 401, 403, 404, 409, 422, 501] {
            let (_, count, _) =
                send_with_retries(Method::GET, RetryBudget::Full, vec![answer(status, None)]).await;
            assert_eq!(count, 1, "{status}");
        }
        let (_, count, _) =
            send_with_retries(Method::GET, RetryBudget::None, vec![answer(503, Some("0"))]).await;
        assert_eq!(count, 1);
        let throttled = vec![answer(429, Some("1")), answer(200, None)];
        assert_eq!(send_with_retries(Method::GET, RetryBudget::None, throttled).await.1, 2);
    }

    #[test]
    fn retry_after_may_be_a_date() {
        let later = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(100);
        let date =
            jiff::fmt::rfc2822::DateTimePrinter::new().timestamp_to_rfc9110_string(&later).unwrap();
        let wait = retry_after(&answer(503, Some(&date))).unwrap();
        assert!((90..=100).contains(&wait.as_secs()), "{wait:?}");
        let past = Some("Sat, 21 Nov 2020 03:03:51 GMT");
        assert_eq!(retry_after(&answer(503, past)), Some(Duration::ZERO));
    }
}
