//! The host of a run's process. File locks show whether that process is alive, but not always to other hosts.

use std::fs::{self, File, TryLockError};
use std::path::Path;

use serde::{Deserialize, Serialize};

/// A host, as stored with an active phase.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Host {
    pub(crate) name: String,
    /// Identifies its running kernel. Empty if it is unknown.
    #[serde(default)]
    boot: String,
}

impl Host {
    pub(crate) fn current() -> Self {
        let name = hostname::get().unwrap_or_default().to_string_lossy().into_owned();
        let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
        Self { name, boot: boot.trim().to_owned() }
    }

    /// Whether this process would surely see a lock of that host on a file. Containers have names of their own, but
    /// share the locks of their kernel.
    pub(crate) fn shares_locks(&self, file: &Path) -> bool {
        let current = Self::current();
        self.name == current.name
            || !current.boot.is_empty() && self.boot == current.boot && enforces_locks(file)
    }
}

/// Whether a lock on a file excludes another one. Some file systems grant every lock.
fn enforces_locks(path: &Path) -> bool {
    // Results can come from anywhere, so no link or pipe is opened for writing.
    if !path.symlink_metadata().is_ok_and(|metadata| metadata.is_file()) {
        return false;
    }
    let (Ok(reader), Ok(writer)) = (File::open(path), File::options().append(true).open(path))
    else {
        return false;
    };
    let _ = reader.try_lock_shared();
    matches!(writer.try_lock(), Err(TryLockError::WouldBlock))
}
