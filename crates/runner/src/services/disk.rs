//! The disk under the results. A run waits for it however long it stalls, and refuses one that it cannot work on.

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use multibeam_aggregator::{Aggregator, Handle, Store};
use multibeam_rt::tasks::TaskGroup;
use tokio::sync::{oneshot, watch};

use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::notice::{Notice, Notices};

/// How often the progress of the ledger is checked. It makes some twice a second, even without requests.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How many checks without progress are a stall. Time would also count while the program is suspended.
const STALL_CHECKS: u32 = 4;

/// The way out if the results are on a file system that lacks something.
pub(crate) const OTHER_DIRECTORY: &str = "the results need a file system with file locks and Unix sockets: name a local directory with --results, and copy it afterwards";

/// Tells the user when a ledger waits for its disk, from before it is opened until this is dropped.
#[derive(Debug)]
pub(crate) struct DiskWatch {
    ledger: Arc<OnceLock<Handle>>,
    is_stalled: watch::Receiver<bool>,
    _task: TaskGroup,
}

impl DiskWatch {
    /// Begins to watch the ledger of the run in a directory.
    pub(crate) fn start(run: &Path, notices: &Notices) -> Self {
        let (ledger, (stalls, is_stalled)) = (Arc::new(OnceLock::new()), watch::channel(false));
        let (watched, notices, run) = (Arc::clone(&ledger), notices.clone(), run.to_owned());
        let task = TaskGroup::new();
        task.spawner().spawn("disk watch", async move {
            let (mut last, mut checks) = (None, 0);
            loop {
                tokio::time::sleep(CHECK_INTERVAL).await;
                let progress = watched.get().map(Handle::progress);
                checks =
                    if std::mem::replace(&mut last, progress) == progress { checks + 1 } else { 0 };
                let is_stalled = checks >= STALL_CHECKS && progress != Some(None);
                match stalls
                    .send_if_modified(|was| std::mem::replace(was, is_stalled) != is_stalled)
                {
                    true if is_stalled => notices.send(Notice::Stall(&format!(
                        "waiting for the disk of {}, which is slow or does not respond",
                        run.display()
                    ))),
                    true => notices.info("the disk responds again"),
                    false => {}
                }
            }
        });
        Self { ledger, is_stalled, _task: task }
    }

    /// Opens the ledger. That has a thread of its own, which the end of the program does not wait for.
    pub(crate) async fn open(&self, path: &Path) -> Result<Handle, Error> {
        let (path, runtime) = (path.to_owned(), tokio::runtime::Handle::current());
        let (sender, opened) = oneshot::channel();
        let open = move || {
            let _runtime = runtime.enter();
            let store = Store::open(path).or_fail(ErrorKind::Environment);
            // The caller may have stopped waiting.
            let _ =
                sender
                    .send(store.and_then(|store| {
                        Aggregator::alone(store).or_fail(ErrorKind::Environment)
                    }));
        };
        std::thread::Builder::new().spawn(open).or_fail(ErrorKind::Environment)?;
        let ledger =
            opened.await.map_err(|_| Error::environment("the ledger cannot be opened"))??;
        Ok(self.ledger.get_or_init(|| ledger).clone())
    }

    /// Whether the ledger waits for its disk.
    pub(crate) fn stalls(&self) -> watch::Receiver<bool> {
        self.is_stalled.clone()
    }

    /// Waits for work that needs the disk. If that stalls after `impatience` has ended, the work is given up.
    pub(crate) async fn unless_given_up<T>(
        &self,
        impatience: impl Future<Output = ()>,
        work: impl Future<Output = T>,
    ) -> Result<T, Error> {
        let given_up = async {
            impatience.await;
            let _ = self.stalls().wait_for(|is_stalled| *is_stalled).await;
        };
        tokio::select! {
            biased;
            done = work => Ok(done),
            () = given_up => Err(Error::new(ErrorKind::Interrupted, "interrupted while waiting for the disk")),
        }
    }
}
