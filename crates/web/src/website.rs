//! The state shared by the web UI's handlers. It also limits expensive rendering to one request at a time.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use multibeam_rt::tasks::{Drain, TaskGroup};
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use tokio::sync::{Semaphore, oneshot, watch};
use tokio::time::Instant;

use super::source::WebDataSource;
use crate::pages::PageUrls;

/// How long a browser may take to ask for the outcome of its cancel. Only clients without scripts use this up.
const OUTCOME_TIMEOUT: Duration = Duration::from_secs(15);

/// The shared state of one server.
pub(super) struct Website {
    pub(super) source: WebDataSource,
    pub(super) urls: PageUrls,
    /// The file with notes about known failures.
    pub(super) known_failures_file: Option<PathBuf>,
    /// Signals that the server should shut down.
    pub(super) shutdown: Drain,
    /// The tasks that render pages. They are separate from the server's task group, so that they can still start during
    /// shutdown, and so that a panic while rendering does not end a test run in this process.
    render_tasks: TaskGroup,
    render_lock: Arc<Semaphore>,
    /// After a cancel, until when shutdown waits for a browser that has yet to learn how the run ends.
    browser_deadline: watch::Sender<Option<Instant>>,
}

impl Website {
    pub(super) fn new(
        source: WebDataSource,
        path_prefix: String,
        known_failures_file: Option<PathBuf>,
        shutdown: Drain,
    ) -> Arc<Self> {
        Arc::new(Self {
            source,
            urls: PageUrls { base: path_prefix },
            known_failures_file,
            shutdown,
            render_tasks: TaskGroup::new(),
            render_lock: Arc::new(Semaphore::new(1)),
            browser_deadline: watch::Sender::new(None),
        })
    }

    /// Runs `work` while no other expensive request runs, so that browsers cannot starve a run of memory and CPU. The
    /// work completes even if the client disconnects, because it may have opened a run's ledger (its on-disk record),
    /// which must be closed.
    pub(super) async fn run_exclusive<T, F>(
        self: &Arc<Self>,
        work: impl FnOnce(Arc<Self>) -> F,
    ) -> Result<T, Error>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let permit =
            Arc::clone(&self.render_lock).acquire_owned().await.or_fail(ErrorKind::Environment)?;
        let work = work(Arc::clone(self));
        let (sender, result) = oneshot::channel();
        self.render_tasks.spawner().spawn("web page", async move {
            let _ = sender.send(work.await);
            drop(permit);
        });
        result.await.map_err(|_| Error::environment("the page could not be rendered"))?
    }

    /// Waits until the work of [`Self::run_exclusive`] is done.
    pub(super) async fn wait_until_idle(&self) {
        let _ = self.render_lock.acquire().await;
    }

    /// Keeps the server open for a browser that follows a redirect, even if the run ends now.
    pub(super) fn expect_browser(&self) {
        self.browser_deadline.send_replace(Some(Instant::now() + OUTCOME_TIMEOUT));
    }

    /// Ends that wait, because a browser has the run's last page, or a stream that will bring it.
    pub(super) fn browser_has_arrived(&self) {
        self.browser_deadline.send_replace(None);
    }

    /// Waits until shutdown is requested, and no browser is expected.
    pub(super) async fn wait_for_shutdown(&self) {
        self.shutdown.clone().requested().await;
        let mut expected = self.browser_deadline.subscribe();
        let Some(deadline) = *expected.borrow() else { return };
        let _ = tokio::time::timeout_at(deadline, expected.wait_for(Option::is_none)).await;
    }
}
