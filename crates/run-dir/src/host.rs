//! The host of a run's process. File locks show whether that process is alive, but not always to other hosts.

use std::fs::{self, File, TryLockError};
use std::path::Path;

use serde::{Deserialize, Serialize};

/// A host, as stored with an active phase.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Host {
    pub(crate) name: String,
    /// The boot id of the host's kernel. Empty if it is unknown.
    #[serde(default)]
    #[serde(rename = "boot")]
    boot_id: String,
}

impl Host {
    pub(crate) fn current() -> Self {
        let name = hostname::get().unwrap_or_default().to_string_lossy().into_owned();
        let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
        Self { name, boot_id: boot.trim().to_owned() }
    }

    /// Whether the current process is certain to see a lock that the host `self` holds on `file`. Containers on one
    /// machine have different host names but share locks, so the kernel's boot id is compared too.
    pub(crate) fn shares_locks(&self, file: &Path) -> bool {
        let current = Self::current();
        self.name == current.name
            || !current.boot_id.is_empty()
                && self.boot_id == current.boot_id
                && enforces_locks(file)
    }
}

/// Whether a lock on a file excludes another one. Some file systems grant every lock.
fn enforces_locks(path: &Path) -> bool {
    // A results directory may be untrusted, so never open a symlink or a pipe for writing.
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
