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
pub(crate) const FILE_SYSTEM_HINT: &str = "the results need a file system with file locks and Unix sockets: name a local directory with --results, and copy it afterwards";

/// Tells the user when a ledger waits for its disk, from before it is opened until this is dropped.
#[derive(Debug)]
pub(crate) struct DiskWatch {
    ledger: Arc<OnceLock<Handle>>,
    is_stalled: watch::Receiver<bool>,
    _task: TaskGroup,
}

impl DiskWatch {
    /// Begins to watch the ledger of the run in a directory.
    pub(crate) fn start(run_dir: &Path, notices: &Notices) -> Self {
        let (ledger, (stall_sender, is_stalled)) =
            (Arc::new(OnceLock::new()), watch::channel(false));
        let (watched_ledger, notices, run_dir) =
            (Arc::clone(&ledger), notices.clone(), run_dir.to_owned());
        let task = TaskGroup::new();
        task.spawner().spawn("disk watch", async move {
            let (mut last_progress, mut idle_checks) = (None, 0);
            loop {
                tokio::time::sleep(CHECK_INTERVAL).await;
                let progress = watched_ledger.get().map(Handle::progress);
                idle_checks = if std::mem::replace(&mut last_progress, progress) == progress {
                    idle_checks + 1
                } else {
                    0
                };
                let is_stalled = idle_checks >= STALL_CHECKS && progress != Some(None);
                match stall_sender.send_if_modified(|previous| {
                    std::mem::replace(previous, is_stalled) != is_stalled
                }) {
                    true if is_stalled => notices.send(Notice::Stall(&format!(
                        "waiting for the disk of {}, which is slow or does not respond",
                        run_dir.display()
                    ))),
                    true => notices.info("the disk responds again"),
                    false => {}
                }
            }
        });
        Self { ledger, is_stalled, _task: task }
    }

    /// Opens the ledger. That has a thread of its own, which the end of the program does not wait for.
    pub(crate) async fn open_ledger(&self, path: &Path) -> Result<Handle, Error> {
        let (path, runtime) = (path.to_owned(), tokio::runtime::Handle::current());
        let (sender, receiver) = oneshot::channel();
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
            receiver.await.map_err(|_| Error::environment("the ledger cannot be opened"))??;
        Ok(self.ledger.get_or_init(|| ledger).clone())
    }

    /// Whether the ledger waits for its disk.
    pub(crate) fn subscribe_to_stalls(&self) -> watch::Receiver<bool> {
        self.is_stalled.clone()
    }

    /// Waits for work that needs the disk. If that stalls after `interrupt` has ended, the work is given up.
    pub(crate) async fn await_disk_work<T>(
        &self,
        interrupt: impl Future<Output = ()>,
        work: impl Future<Output = T>,
    ) -> Result<T, Error> {
        let abandoned = async {
            interrupt.await;
            let _ = self.subscribe_to_stalls().wait_for(|is_stalled| *is_stalled).await;
        };
        tokio::select! {
            biased;
            value = work => Ok(value),
            () = abandoned => Err(Error::new(ErrorKind::Interrupted, "interrupted while waiting for the disk")),
        }
    }
}
