//! Sends cancel requests for Ctrl-C without blocking the live view, and reports requests that are late or fail.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use futures::FutureExt as _;
use multibeam_runner::Control;
use multibeam_support::error::{Error, ErrorKind};
use tokio::time::{Instant, sleep, sleep_until};

/// If a cancel request has no response after this time, the user is warned that it probably has not reached the ledger
/// (the run's durable record).
const CANCEL_WARNING_DELAY: Duration = Duration::from_secs(2);

/// How long to wait for the response to a kill request. By this time the coordinator has given up writing the request
/// to the ledger, so waiting longer is pointless.
const KILL_TIMEOUT: Duration = Duration::from_secs(15);

/// The pause before a cancel request is sent again.
const RETRY_DELAY: Duration = Duration::from_secs(1);

type CancelFuture = Pin<Box<dyn Future<Output = Result<(), Error>> + Send>>;

/// A delay or failure of a cancel request.
#[derive(Debug)]
pub(super) enum CancelProblem {
    /// A message for the user.
    Note(String),
    /// A kill request failed, so waiting for the run to end is pointless.
    Fatal(Error),
}

/// Turns presses of Ctrl-C into cancel and kill requests.
pub(super) struct Canceller {
    /// Sends a request. The argument is true for a kill, and false for a graceful cancel.
    send_request: Box<dyn FnMut(bool) -> CancelFuture + Send>,
    in_flight: Option<CancelFuture>,
    presses: u32,
    /// Whether the user knows that a cancel request has failed, and is being repeated.
    has_failed: bool,
    /// When to tell the user that the cancel has not arrived.
    warn_at: Option<Instant>,
    /// When to give up on a kill.
    kill_deadline: Option<Instant>,
}

impl Canceller {
    pub(super) fn new(control: Control) -> Self {
        Self::with_sender(move |force| Box::pin(control.cancel(force)))
    }

    fn with_sender(send_request: impl FnMut(bool) -> CancelFuture + Send + 'static) -> Self {
        Self {
            send_request: Box::new(send_request),
            in_flight: None,
            presses: 0,
            has_failed: false,
            warn_at: None,
            kill_deadline: None,
        }
    }

    /// Handles Ctrl-C: the first press cancels, and later ones kill. Returns a note for the user.
    pub(super) fn handle_ctrl_c(&mut self) -> &'static str {
        self.presses += 1;
        let force = self.presses > 1;
        // The second press already sent a kill request. While that request is pending, further presses send nothing,
        // because a new request would restart the coordinator's timeout.
        if self.presses < 3 || self.in_flight.is_none() {
            self.in_flight = Some((self.send_request)(force));
        }
        self.warn_at = (!force).then(|| Instant::now() + CANCEL_WARNING_DELAY);
        self.kill_deadline =
            self.kill_deadline.or_else(|| force.then(|| Instant::now() + KILL_TIMEOUT));
        // The note is short, because the live view prints details once the cancel takes effect.
        if force {
            "killing running specs"
        } else {
            "cancelling; press Ctrl-C again to kill running specs"
        }
    }

    /// Waits until a request is late or fails. Safe to use in `select!`.
    pub(super) async fn next_problem(&mut self) -> CancelProblem {
        loop {
            tokio::select! {
                response = await_response(&mut self.in_flight) => {
                    self.in_flight = None;
                    self.warn_at = None;
                    match response {
                        Ok(()) => self.kill_deadline = None,
                        Err(error) if self.presses > 1 => return CancelProblem::Fatal(error),
                        Err(error) if error.kind() == ErrorKind::Environment => {
                            let request = (self.send_request)(false);
                            self.in_flight = Some(Box::pin(sleep(RETRY_DELAY).then(|()| request)));
                            if !std::mem::replace(&mut self.has_failed, true) {
                                return CancelProblem::Note(format!("cannot cancel yet: {}", error.message()));
                            }
                        }
                        Err(error) => {
                            return CancelProblem::Note(format!("cannot cancel: {}", error.message()));
                        }
                    }
                }
                () = await_deadline(self.warn_at) => {
                    self.warn_at = None;
                    return CancelProblem::Note(
                        "the ledger cannot be reached, so nothing is cancelled yet; press Ctrl-C again to kill running specs"
                            .to_owned(),
                    );
                }
                () = await_deadline(self.kill_deadline) => {
                    return CancelProblem::Fatal(Error::environment("no response to the cancel request"));
                }
            }
        }
    }
}

async fn await_response(request: &mut Option<CancelFuture>) -> Result<(), Error> {
    match request {
        Some(request) => request.await,
        None => std::future::pending().await,
    }
}

async fn await_deadline(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A canceller with fixed responses to graceful cancels and to kills. `None` never responds.
    fn fake_canceller(
        graceful: Option<Result<(), &'static str>>,
        kill: Option<Result<(), &'static str>>,
    ) -> Canceller {
        Canceller::with_sender(move |force| {
            let response = if force { kill } else { graceful };
            Box::pin(async move {
                match response {
                    Some(response) => response.map_err(Error::environment),
                    None => std::future::pending().await,
                }
            })
        })
    }

    /// The next problem, if one occurs within an hour.
    async fn next_problem(canceller: &mut Canceller) -> Option<CancelProblem> {
        tokio::time::timeout(Duration::from_secs(3600), canceller.next_problem()).await.ok()
    }

    #[tokio::test(start_paused = true)]
    async fn a_successful_request_reports_nothing() {
        let mut canceller = fake_canceller(Some(Ok(())), Some(Ok(())));
        assert!(next_problem(&mut canceller).await.is_none());
        assert!(canceller.handle_ctrl_c().starts_with("cancelling"));
        assert!(next_problem(&mut canceller).await.is_none());
        assert!(canceller.handle_ctrl_c().starts_with("killing"));
        assert!(next_problem(&mut canceller).await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_cancel_is_reported_once_and_a_failed_kill_is_fatal() {
        let mut canceller = fake_canceller(None, Some(Err("no ledger")));
        canceller.handle_ctrl_c();
        let note = next_problem(&mut canceller).await;
        assert!(
            matches!(&note, Some(CancelProblem::Note(text)) if text.contains("ledger")),
            "{note:?}"
        );
        assert!(next_problem(&mut canceller).await.is_none(), "it goes on");
        canceller.handle_ctrl_c();
        assert!(matches!(next_problem(&mut canceller).await, Some(CancelProblem::Fatal(_))));
    }

    #[tokio::test(start_paused = true)]
    async fn a_cancel_is_repeated_until_the_coordinator_is_back() {
        let (sender, requests) = std::sync::mpsc::channel();
        let mut answers = [false, false, true].into_iter();
        let mut canceller = Canceller::with_sender(move |force| {
            sender.send(force).unwrap();
            let answer = answers.next().unwrap().then_some(()).ok_or(Error::environment("down"));
            Box::pin(std::future::ready(answer))
        });
        canceller.handle_ctrl_c();
        assert!(matches!(next_problem(&mut canceller).await, Some(CancelProblem::Note(_))));
        assert!(next_problem(&mut canceller).await.is_none());
        assert_eq!(Vec::from_iter(requests.try_iter()), [false; 3]);
    }

    #[tokio::test(start_paused = true)]
    async fn an_unanswered_kill_times_out() {
        let mut canceller = fake_canceller(Some(Err("no")), None);
        canceller.handle_ctrl_c();
        assert!(matches!(next_problem(&mut canceller).await, Some(CancelProblem::Note(_))));
        canceller.handle_ctrl_c();
        // Pressing again does not extend the time.
        tokio::time::advance(KILL_TIMEOUT - Duration::from_secs(1)).await;
        canceller.handle_ctrl_c();
        let end = tokio::time::timeout(Duration::from_secs(2), canceller.next_problem()).await;
        assert!(matches!(end, Ok(CancelProblem::Fatal(_))));
    }
}
