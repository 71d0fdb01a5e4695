//! Sending the user's cancels to a run. The view goes on in the meantime, and shows a note when a cancel does
//! not arrive.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use multibeam_runner::{Control, Error};
use tokio::time::{Instant, sleep_until};

/// After this time, a cancel has probably not reached the ledger.
const LATE_AFTER: Duration = Duration::from_secs(2);

/// After this time, nobody will answer a kill: the coordinator gives up earlier when its ledger does not
/// answer.
const KILL_TIMEOUT: Duration = Duration::from_secs(15);

type Call = Pin<Box<dyn Future<Output = Result<(), Error>> + Send>>;

/// What happened to a cancel.
#[derive(Debug)]
pub(super) enum Heard {
    /// Something to show to the user.
    Note(String),
    /// A kill has failed, so there is no end to wait for.
    End(Error),
}

/// The cancels of one user.
pub(super) struct Cancels {
    call: Box<dyn FnMut(bool) -> Call + Send>,
    under_way: Option<Call>,
    presses: u32,
    /// When to tell the user that the cancel has not arrived.
    late: Option<Instant>,
    /// When to give up on a kill.
    end: Option<Instant>,
}

impl Cancels {
    /// Cancels for this run.
    pub(super) fn new(control: Control) -> Self {
        Self::by(move |force| Box::pin(control.cancel(force)))
    }

    fn by(call: impl FnMut(bool) -> Call + Send + 'static) -> Self {
        Self { call: Box::new(call), under_way: None, presses: 0, late: None, end: None }
    }

    /// The user pressed Ctrl-C. The first one cancels, later ones kill. Gives a note for the user.
    pub(super) fn press(&mut self) -> &'static str {
        self.presses += 1;
        let force = self.presses > 1;
        // Do not repeat a kill that has no answer yet: the coordinator would start to wait again.
        if self.presses < 3 || self.under_way.is_none() {
            self.under_way = Some((self.call)(force));
        }
        self.late = (!force).then(|| Instant::now() + LATE_AFTER);
        self.end = self.end.or_else(|| force.then(|| Instant::now() + KILL_TIMEOUT));
        // The view explains more when the run is cancelled.
        if force {
            "killing running specs"
        } else {
            "cancelling; press Ctrl-C again to kill running specs"
        }
    }

    /// Waits for the next thing that happened. Safe to drop.
    pub(super) async fn next(&mut self) -> Heard {
        loop {
            tokio::select! {
                answer = arrived(&mut self.under_way) => {
                    self.under_way = None;
                    self.late = None;
                    match answer {
                        Ok(()) => self.end = None,
                        Err(error) if self.presses > 1 => return Heard::End(error),
                        Err(error) => {
                            return Heard::Note(format!("cannot cancel: {}", error.message()));
                        }
                    }
                }
                () = at(self.late) => {
                    self.late = None;
                    return Heard::Note(
                        "the ledger cannot be reached, so nothing is cancelled yet; press Ctrl-C again to kill running specs"
                            .to_owned(),
                    );
                }
                () = at(self.end) => {
                    return Heard::End(Error::environment("no response to the cancel request"));
                }
            }
        }
    }
}

async fn arrived(call: &mut Option<Call>) -> Result<(), Error> {
    match call {
        Some(call) => call.await,
        None => std::future::pending().await,
    }
}

async fn at(moment: Option<Instant>) {
    match moment {
        Some(moment) => sleep_until(moment).await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Cancels with these answers, for polite ones and for kills; `None` means no answer.
    fn cancels(
        polite: Option<Result<(), &'static str>>,
        kill: Option<Result<(), &'static str>>,
    ) -> Cancels {
        Cancels::by(move |force| {
            let answer = if force { kill } else { polite };
            Box::pin(async move {
                match answer {
                    Some(answer) => answer.map_err(Error::environment),
                    None => std::future::pending().await,
                }
            })
        })
    }

    /// What happens within an hour.
    async fn heard(cancels: &mut Cancels) -> Option<Heard> {
        tokio::time::timeout(Duration::from_secs(3600), cancels.next()).await.ok()
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_is_said_of_what_arrives() {
        let mut cancels = cancels(Some(Ok(())), Some(Ok(())));
        assert!(heard(&mut cancels).await.is_none());
        assert!(cancels.press().starts_with("cancelling"));
        assert!(heard(&mut cancels).await.is_none());
        assert!(cancels.press().starts_with("killing"));
        assert!(heard(&mut cancels).await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_cancel_that_does_not_arrive_is_told_once_and_a_kill_ends_it() {
        let mut cancels = cancels(None, Some(Err("no ledger")));
        cancels.press();
        let note = heard(&mut cancels).await;
        assert!(matches!(&note, Some(Heard::Note(text)) if text.contains("ledger")), "{note:?}");
        assert!(heard(&mut cancels).await.is_none(), "it goes on");
        cancels.press();
        assert!(matches!(heard(&mut cancels).await, Some(Heard::End(_))));
    }

    #[tokio::test(start_paused = true)]
    async fn a_kill_that_nobody_answers_ends_as_well() {
        let mut cancels = cancels(Some(Err("no")), None);
        cancels.press();
        assert!(matches!(heard(&mut cancels).await, Some(Heard::Note(_))));
        cancels.press();
        // Pressing again does not extend the time.
        tokio::time::advance(KILL_TIMEOUT - Duration::from_secs(1)).await;
        cancels.press();
        let end = tokio::time::timeout(Duration::from_secs(2), cancels.next()).await;
        assert!(matches!(end, Ok(Heard::End(_))));
    }
}
