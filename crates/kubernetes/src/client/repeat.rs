//! Which requests are retried, and for how long.
//!
//! Kubernetes' own clients retry when the server says when to come back, and retry reads when a connection
//! breaks. This module retries after every temporary problem. But it sends a request that may have been
//! carried out again only if it is idempotent.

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

use super::error::Tries;
use super::explain::{GaveUp, Last, is_refused_for_good, words};

const FIRST_WAIT: Duration = Duration::from_millis(250);
const LONGEST_WAIT: Duration = Duration::from_secs(5);

/// How long temporary problems are retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Patience {
    /// Not at all: the caller wants to know how the server is now.
    None,
    /// For a moment: somebody is waiting, or the caller tries again anyway.
    Short,
    /// As long as a server takes to restart.
    Full,
}

/// An upper limit for waits that a server asks for, so that adding them to a time cannot overflow.
const A_DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// An error instead of a response.
#[derive(Debug)]
pub(crate) struct Failed(pub(crate) BoxError);

/// The result of one try.
pub(crate) type Outcome = Result<Response<Bytes>, Failed>;

/// A problem that may be temporary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trouble {
    /// The server did not get the request.
    Unreached,
    /// The server did not carry out the request, or says when to send it again.
    Busy,
    /// The request may have been carried out.
    Unsure,
}

/// Retries one request.
#[derive(Clone)]
pub(crate) struct Repeat {
    begin: Instant,
    /// The limit for a server that can be reached and is busy.
    busy: Duration,
    /// The limit for everything else.
    other: Duration,
    tries: u32,
    backoff: ExponentialBackoff,
}

impl Repeat {
    /// Begins the tries of a request. `one` is how long each may take.
    pub(crate) fn new(patience: Patience, one: Duration) -> Self {
        let (busy, other) = match patience {
            Patience::None => (Duration::ZERO, Duration::ZERO),
            Patience::Short => (one / 3, one / 3),
            Patience::Full => (one * 2, one),
        };
        let backoff =
            ExponentialBackoffMaker::new(FIRST_WAIT, LONGEST_WAIT, 0.5, HasherRng::default())
                .expect("the bounds are in order")
                .make_backoff();
        Self { begin: Instant::now(), busy, other, tries: 0, backoff }
    }

    /// Adds to the last result how often it was tried.
    fn end(&self, outcome: &mut Outcome) {
        if self.tries < 2 {
            return;
        }
        let last = match outcome {
            Ok(answer) => Last::Answer { status: answer.status(), body: answer.body().clone() },
            Err(Failed(error)) => Last::Error(std::mem::replace(error, "repeated".into())),
        };
        let tries = Tries { count: self.tries, over: self.begin.elapsed() };
        *outcome = Err(Failed(Box::new(GaveUp { tries, last })));
    }
}

impl Policy<Request<Bytes>, Response<Bytes>, Failed> for Repeat {
    type Future = Sleep;

    fn retry(&mut self, request: &mut Request<Bytes>, outcome: &mut Outcome) -> Option<Sleep> {
        self.tries += 1;
        let trouble = trouble(outcome)?;
        let limit = if trouble == Trouble::Busy { self.busy } else { self.other };
        let backoff = self.backoff.next_backoff().deadline();
        let asked = wait_asked_for(outcome).map(|wait| Instant::now() + wait.min(A_DAY));
        let next = asked.map_or(backoff, |asked| asked.max(backoff));
        let may = trouble != Trouble::Unsure || is_idempotent(request.method());
        if !may || next > self.begin + limit {
            self.end(outcome);
            return None;
        }
        let why = match outcome {
            Ok(answer) => format!("answered {}", answer.status()),
            Err(Failed(error)) => words(error.as_ref()),
        };
        let wait = next.saturating_duration_since(Instant::now()).as_secs_f32();
        let (method, path) = (request.method(), request.uri().path());
        warn!("the API server did not serve {method} {path}, retrying in {wait:.1} s: {why}");
        Some(sleep_until(next))
    }

    fn clone_request(&mut self, request: &Request<Bytes>) -> Option<Request<Bytes>> {
        Some(request.clone())
    }
}

/// The problem in a result, if it has one that may be temporary.
fn trouble(outcome: &Outcome) -> Option<Trouble> {
    match outcome {
        Ok(answer) => match answer.status() {
            StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => Some(Trouble::Busy),
            // Kubernetes' own clients send every request again then.
            status if status.is_server_error() && answer.headers().contains_key(RETRY_AFTER) => {
                Some(Trouble::Busy)
            }
            StatusCode::NOT_IMPLEMENTED | StatusCode::HTTP_VERSION_NOT_SUPPORTED => None,
            // Including timeouts of etcd.
            status if status.is_server_error() => Some(Trouble::Unsure),
            _ => None,
        },
        Err(Failed(error)) if is_refused_for_good(error.as_ref()) => None,
        Err(Failed(error)) => {
            let failed = error.downcast_ref::<hyper_util::client::legacy::Error>();
            let unreached = failed.is_some_and(hyper_util::client::legacy::Error::is_connect);
            Some(if unreached { Trouble::Unreached } else { Trouble::Unsure })
        }
    }
}

/// Whether a request can be sent twice without harm. All patches here are merge patches, which can.
fn is_idempotent(method: &Method) -> bool {
    method.is_idempotent() || method == Method::PATCH
}

fn wait_asked_for(outcome: &Outcome) -> Option<Duration> {
    let header = outcome.as_ref().ok()?.headers().get(RETRY_AFTER)?.to_str().ok()?;
    if let Ok(seconds) = header.trim().parse() {
        return Some(Duration::from_secs(seconds));
    }
    // Proxies may send a date instead.
    let then = jiff::fmt::rfc2822::parse(header).ok()?.timestamp();
    Some(Duration::try_from(then.duration_since(jiff::Timestamp::now())).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::collections::VecDeque;
    use std::rc::Rc;

    use tower::retry::Retry;
    use tower::{ServiceExt, service_fn};

    use super::*;

    const ONE: Duration = Duration::from_secs(30);

    fn answer(status: u16, wait: Option<&str>) -> Outcome {
        let mut answer = Response::builder().status(status);
        if let Some(wait) = wait {
            answer = answer.header(RETRY_AFTER, wait);
        }
        Ok(answer.body(Bytes::from_static(b"said")).unwrap())
    }

    /// Sends a request to a server that gives these answers, and then the last one forever. Returns the
    /// result, the number of tries, and how long it took.
    async fn ask(
        method: Method,
        patience: Patience,
        answers: Vec<Outcome>,
    ) -> (Outcome, usize, Duration) {
        let (answers, count) = (Rc::new(RefCell::new(VecDeque::from(answers))), Rc::default());
        let server = service_fn(|_: Request<Bytes>| {
            *RefCell::borrow_mut(&count) += 1_usize;
            let mut answers = RefCell::borrow_mut(&answers);
            let answer = answers.pop_front().expect("an answer is left");
            if answers.is_empty() {
                answers.push_back(match &answer {
                    Ok(answer) => Ok(answer.clone()),
                    Err(Failed(error)) => Err(Failed(error.to_string().into())),
                });
            }
            std::future::ready(answer)
        });
        let begin = Instant::now();
        let request = Request::builder().method(method).body(Bytes::new()).unwrap();
        let result = Retry::new(Repeat::new(patience, ONE), server).oneshot(request).await;
        let count = *count.borrow();
        (result, count, begin.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_server_says_when_to_come_back() {
        let answers = [(429, Some("7")), (503, Some("0")), (504, Some("0")), (200, None)];
        let answers = answers.map(|(status, wait)| answer(status, wait)).into();
        let (result, count, took) = ask(Method::POST, Patience::Full, answers).await;
        assert_eq!((result.unwrap().status().as_u16(), count), (200, 4));
        assert!((7..9).contains(&took.as_secs()), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn what_may_have_been_done_is_retried_only_if_idempotent() {
        for (method, expected) in [
            (Method::GET, 2),
            (Method::PUT, 2),
            (Method::DELETE, 2),
            (Method::PATCH, 2),
            (Method::POST, 1),
        ] {
            for trouble in
                [answer(500, None), answer(504, None), Err(Failed("connection reset".into()))]
            {
                let answers = vec![trouble, answer(200, None)];
                let (_, count, _) = ask(method.clone(), Patience::Full, answers).await;
                assert_eq!(count, expected, "{method}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_error_says_how_often_it_was_tried() {
        for (status, patience, longest) in
            [(429, Patience::Full, 60), (500, Patience::Full, 30), (429, Patience::Short, 10)]
        {
            let (result, count, took) =
                ask(Method::GET, patience, vec![answer(status, None)]).await;
            let Failed(error) = result.unwrap_err();
            let gave_up = error.downcast_ref::<GaveUp>().unwrap();
            assert_eq!(usize::try_from(gave_up.tries.count).unwrap(), count);
            assert!(count > 3 && took.as_secs() <= longest, "{count} in {took:?}");
            assert!(took.as_secs() + 6 > longest, "{took:?}");
            assert!(
                matches!(&gave_up.last, Last::Answer { body, .. } if body == "said"),
                "{error}"
            );
        }
        let hour = vec![answer(429, Some("3600"))];
        let (result, count, took) = ask(Method::GET, Patience::Full, hour).await;
        assert_eq!((result.unwrap().status().as_u16(), count, took), (429, 1, Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn lasting_errors_and_requests_without_patience_are_not_retried() {
        for status in [200, 400, 401, 403, 404, 409, 422, 501] {
            let (_, count, _) = ask(Method::GET, Patience::Full, vec![answer(status, None)]).await;
            assert_eq!(count, 1, "{status}");
        }
        let (_, count, _) = ask(Method::GET, Patience::None, vec![answer(503, Some("0"))]).await;
        assert_eq!(count, 1);
    }

    #[test]
    fn retry_after_may_be_a_date() {
        let later = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(100);
        let date =
            jiff::fmt::rfc2822::DateTimePrinter::new().timestamp_to_rfc9110_string(&later).unwrap();
        let wait = wait_asked_for(&answer(503, Some(&date))).unwrap();
        assert!((90..=100).contains(&wait.as_secs()), "{wait:?}");
        let past = Some("Sat, 21 Nov 2020 03:03:51 GMT");
        assert_eq!(wait_asked_for(&answer(503, past)), Some(Duration::ZERO));
    }
}
