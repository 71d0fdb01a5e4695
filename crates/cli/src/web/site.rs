//! What all requests share.

use std::path::PathBuf;
use std::sync::Arc;

use multibeam_rt::tasks::Spawner;
use tokio::sync::Semaphore;

use super::source::Source;
use crate::error::{CliError, Exit, OrFail as _};
use crate::view::web::Addresses;

/// The pages of one server.
pub(super) struct Site {
    pub(super) source: Source,
    pub(super) addresses: Addresses,
    /// The file with notes about known failures.
    pub(super) notes: Option<PathBuf>,
    pub(super) spawner: Spawner,
    turn: Arc<Semaphore>,
}

impl Site {
    pub(super) fn new(
        source: Source,
        base: String,
        notes: Option<PathBuf>,
        spawner: Spawner,
    ) -> Arc<Self> {
        let turn = Arc::new(Semaphore::new(1));
        Arc::new(Self { source, addresses: Addresses { base }, notes, spawner, turn })
    }

    /// Does work that reads whole runs. Only one visitor's is done at a time, so that visitors cannot take the
    /// memory and the processors from a run. It is finished even if the visitor leaves, because an open ledger has
    /// to be closed. If it panics, the visitor gets an error, and runs go on.
    pub(super) async fn in_turn<T, F>(
        self: &Arc<Self>,
        work: impl FnOnce(Arc<Self>) -> F,
    ) -> Result<T, CliError>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, CliError>> + Send + 'static,
    {
        let turn = Arc::clone(&self.turn).acquire_owned().await.or_fail(Exit::ENVIRONMENT)?;
        let work = std::panic::AssertUnwindSafe(work(Arc::clone(self)));
        let (done, result) = tokio::sync::oneshot::channel();
        self.spawner.spawn("web page", async move {
            if let Ok(result) = futures::FutureExt::catch_unwind(work).await {
                let _ = done.send(result);
            }
            drop(turn);
        });
        result.await.map_err(|_| CliError::environment("the page could not be made"))?
    }
}
