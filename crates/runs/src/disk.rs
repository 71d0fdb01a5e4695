//! Detects stalls of the disk that holds a run's ledger (its database of results). A run waits for a stalled disk until
//! the user interrupts it.

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use multibeam_aggregator::{Aggregator, LedgerHandle, Store};
use multibeam_rt::tasks::TaskGroup;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::{Notice, Notices};
use tokio::sync::{oneshot, watch};

/// How often the ledger's progress counter is checked. A healthy ledger advances the counter twice a second, even when
/// it is idle.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How many checks without progress count as a stall. Checks are counted instead of elapsed time, so that suspending
/// the process does not look like a stall.
const STALL_CHECKS: u32 = 4;

/// The hint for a results directory on an unsuitable file system.
pub const FILE_SYSTEM_HINT: &str = "the results need a file system with file locks and Unix sockets: name a local directory with --results, and copy it afterwards";

/// Tells the user whenever the ledger is waiting for its disk. Start the monitor before opening the ledger. It stops
/// when dropped.
#[derive(Debug)]
pub struct DiskStallMonitor {
    ledger: Arc<OnceLock<LedgerHandle>>,
    is_stalled: watch::Receiver<bool>,
    _task: TaskGroup,
}

impl DiskStallMonitor {
    /// Starts watching the ledger of the run in a directory. A ledger that takes long to open counts as stalled. A
    /// ledger that has shut down has no progress counter, and does not.
    pub fn start(run_dir: &Path, notices: &Notices) -> Self {
        let ledger = Arc::new(OnceLock::new());
        let (stall_sender, is_stalled) = watch::channel(false);
        let watched_ledger = Arc::clone(&ledger);
        let notices = notices.clone();
        let run_dir = run_dir.to_owned();
        let task = TaskGroup::new();
        task.spawner().spawn("disk watch", async move {
            let mut last_progress = None;
            let mut idle_checks = 0;
            loop {
                tokio::time::sleep(CHECK_INTERVAL).await;
                let progress = watched_ledger.get().map(LedgerHandle::progress_counter);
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

    /// Opens the ledger on a detached thread, so that a stalled disk cannot keep the process from exiting.
    pub async fn open_ledger(&self, path: &Path) -> Result<LedgerHandle, Error> {
        let path = path.to_owned();
        let runtime = tokio::runtime::Handle::current();
        let (sender, receiver) = oneshot::channel();
        let open = move || {
            let _runtime = runtime.enter();
            let store = Store::open(path).or_fail(ErrorKind::Environment);
            // The caller may have stopped waiting.
            let _ = sender.send(store.and_then(|store| {
                Aggregator::start_standalone(store).or_fail(ErrorKind::Environment)
            }));
        };
        std::thread::Builder::new().spawn(open).or_fail(ErrorKind::Environment)?;
        let ledger =
            receiver.await.map_err(|_| Error::environment("the ledger cannot be opened"))??;
        Ok(self.ledger.get_or_init(|| ledger).clone())
    }

    /// A receiver whose value is true while the disk is stalled.
    pub fn subscribe_to_stalls(&self) -> watch::Receiver<bool> {
        self.is_stalled.clone()
    }

    /// Awaits `work`, which needs the disk. Gives up only when both conditions hold: `interrupt` has resolved, and the
    /// disk is stalled.
    pub async fn await_disk_work<T>(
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
