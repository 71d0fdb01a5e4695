//! Stopping, cancelling, and leaving a run.

use tokio::sync::watch;

use crate::services::served::{Served, user_name};
use crate::support::error::{Error, ErrorKind};

/// Asks a run to end, from any task. The run obeys while its [`Handle`](super::Handle) is polled.
#[derive(Clone, Debug, Default)]
pub struct Control(watch::Sender<Requests>);

#[derive(Debug, Default)]
struct Requests {
    stop: bool,
    /// Whether a stop was asked for more than once.
    is_repeated: bool,
    /// Who has cancelled the run.
    cancel: Option<String>,
    cut_short: bool,
    leave: bool,
    /// The run, once its coordinator has it.
    served: Option<Served>,
}

impl Control {
    /// Stops a run in this process, so that it can be resumed. Running specs are interrupted, the suite is
    /// torn down, and a resume runs them again. A run on a coordinator service cannot be stopped, and is left.
    pub fn stop(&self) {
        self.0.send_modify(|requests| {
            requests.is_repeated |= std::mem::replace(&mut requests.stop, true)
        });
    }

    /// Kills what is still cleaning up after a stop. The results are written, and the run can be resumed.
    #[doc(hidden)]
    pub fn cut_short(&self) {
        self.0.send_modify(|requests| requests.cut_short = true);
    }

    /// Cancels the run for good, as soon as it has started. With `force`, running specs are killed. This returns when
    /// the ledger has the cancel; the run then comes to its end.
    ///
    /// # Errors
    /// When the coordinator refuses, or does not answer.
    pub fn cancel(&self, force: bool) -> impl Future<Output = Result<(), Error>> + Send + use<> {
        self.cancel_as(user_name(), force)
    }

    pub(crate) fn cancel_as(
        &self,
        by: String,
        force: bool,
    ) -> impl Future<Output = Result<(), Error>> + Send + use<> {
        self.0.send_modify(|requests| {
            requests.cancel = Some(by.clone());
            requests.cut_short |= force;
        });
        let mut requests = self.0.subscribe();
        async move {
            let started = requests.wait_for(|requests| requests.served.is_some()).await;
            let served = started.ok().and_then(|requests| requests.served.clone());
            let mut served = served.ok_or_else(|| Error::input("the run has not started"))?;
            served.cancel_as(by, force).await?;
            Ok(())
        }
    }

    /// Stops following the run. One on a coordinator service goes on. One in this process has its specs killed, and
    /// can be resumed. Its handle finishes with [`ErrorKind::Interrupted`].
    pub fn leave(&self) {
        self.0.send_modify(|requests| requests.leave = true);
    }

    pub(super) fn started(&self, served: &Served) {
        self.0.send_modify(|requests| requests.served = Some(served.clone()));
    }

    pub(super) fn is_cancelled(&self) -> bool {
        self.cancelled_by().is_some()
    }

    pub(super) fn cancelled_by(&self) -> Option<String> {
        self.0.borrow().cancel.clone()
    }

    pub(super) fn is_cut_short(&self) -> bool {
        self.0.borrow().cut_short
    }

    pub(super) async fn cut_short_requested(&self) {
        self.until(|requests| requests.cut_short).await;
    }

    pub(super) async fn stop_requested(&self) {
        self.until(|requests| requests.stop).await;
    }

    /// Waits until the run is left, or with `or_stopped` also stopped. Gives the error that it ends with.
    pub(crate) async fn left(&self, or_stopped: bool) -> Error {
        self.until(|requests| requests.leave || (or_stopped && requests.stop)).await;
        Error::new(ErrorKind::Interrupted, "interrupted before the run has ended")
    }

    /// Does a step before the start of a run, unless the run is stopped or left meanwhile.
    pub(super) async fn unless_stopped<T>(
        &self,
        step: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        tokio::select! {
            biased;
            done = Box::pin(step) => done,
            () = self.until(|requests| requests.stop || requests.leave) => {
                Err(Error::new(ErrorKind::Interrupted, "interrupted before the first spec"))
            }
        }
    }

    /// Waits until the run is asked to end in any way.
    pub(crate) async fn end_requested(&self) {
        self.until(|requests| requests.stop || requests.cancel.is_some() || requests.leave).await;
    }

    /// Waits until the user wants the run to end even at the cost of its files.
    pub(crate) async fn insists(&self) {
        self.until(|requests| requests.is_repeated || requests.cut_short || requests.leave).await;
    }

    /// Waits for the next request of any kind.
    pub(super) async fn next_request(&self) {
        let _ = self.0.subscribe().changed().await;
    }

    async fn until(&self, holds: impl FnMut(&Requests) -> bool) {
        // The sender is here, so this cannot fail.
        let _ = self.0.subscribe().wait_for(holds).await;
    }
}
