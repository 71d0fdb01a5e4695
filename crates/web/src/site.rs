//! The state that all requests for web pages share. It also makes expensive pages wait for their turn.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use multibeam_rt::tasks::{Drain, TaskGroup};
use multibeam_runner::error::{Error, ErrorKind, OrFail as _};
use tokio::sync::{Mutex, Semaphore, oneshot};
use tokio::time::Instant;

use super::source::Source;
use crate::pages::Addresses;

/// How long a browser may take to follow a redirection.
const REDIRECTION: Duration = Duration::from_secs(2);

/// The pages of one server.
pub(super) struct Site {
    pub(super) source: Source,
    pub(super) addresses: Addresses,
    /// The file with notes about known failures.
    pub(super) notes: Option<PathBuf>,
    pub(super) drain: Drain,
    /// The tasks that make pages. Unlike the server's own, they can begin during its shutdown, and their panic ends no run.
    work: TaskGroup,
    turn: Arc<Semaphore>,
    open_until: Mutex<Instant>,
}

impl Site {
    pub(super) fn new(
        source: Source,
        base: String,
        notes: Option<PathBuf>,
        drain: Drain,
    ) -> Arc<Self> {
        Arc::new(Self {
            source,
            addresses: Addresses { base },
            notes,
            drain,
            work: TaskGroup::new(),
            turn: Arc::new(Semaphore::new(1)),
            open_until: Mutex::new(Instant::now()),
        })
    }

    /// Does work that reads whole runs. Only one visitor's is done at a time, so that visitors cannot take the
    /// memory and the processors from a run. It is finished even if the visitor leaves, because an open ledger has
    /// to be closed.
    pub(super) async fn in_turn<T, F>(
        self: &Arc<Self>,
        work: impl FnOnce(Arc<Self>) -> F,
    ) -> Result<T, Error>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let turn = Arc::clone(&self.turn).acquire_owned().await.or_fail(ErrorKind::Environment)?;
        let work = work(Arc::clone(self));
        let (done, result) = oneshot::channel();
        self.work.spawner().spawn("web page", async move {
            let _ = done.send(work.await);
            drop(turn);
        });
        result.await.map_err(|_| Error::environment("the page could not be rendered"))?
    }

    /// Waits until the work of [`Self::in_turn`] is done.
    pub(super) async fn idle(&self) {
        let _ = self.turn.acquire().await;
    }

    /// Keeps the server open for a browser that is redirected, even if its run ends now.
    pub(super) async fn expect_visit(&self) {
        *self.open_until.lock().await = Instant::now() + REDIRECTION;
    }

    /// Waits until no new connections are to be accepted.
    pub(super) async fn closing(&self) {
        self.drain.clone().requested().await;
        let until = *self.open_until.lock().await;
        tokio::time::sleep_until(until).await;
    }
}
