//! An in-memory disk that calls a test's hook before it writes commands.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use multibeam_aggregator::StoreError;
use multibeam_aggregator::store::{Disk, DiskSpace, Identity, MemoryDisk, SharedReader};
use multibeam_ledger::node::disk::{
    CompactedSnapshot, DiskContents, LogEntry, LogWrite, SnapshotBase, SnapshotInstall,
};
use multibeam_model::command::Command;

/// Receives the number of client commands in a write, and returns the write's result.
type Hook = Box<dyn FnMut(usize) -> Result<(), StoreError> + Send>;

/// Decodes an entry's client command. Ignores `Raise`, which a leader proposes by itself at an unpredictable time.
pub(crate) fn client_command(data: &[u8]) -> Option<Command> {
    let command = (!data.is_empty()).then(|| Command::decode(data).unwrap())?;
    (!matches!(command, Command::Raise { .. })).then_some(command)
}

pub(crate) struct HookedDisk {
    inner: MemoryDisk,
    on_write: Hook,
    damaged: Arc<AtomicBool>,
    disk_space: Arc<Mutex<Option<DiskSpace>>>,
}

impl HookedDisk {
    pub(crate) fn new(
        inner: MemoryDisk,
        on_write: impl FnMut(usize) -> Result<(), StoreError> + Send + 'static,
    ) -> Self {
        Self {
            inner,
            on_write: Box::new(on_write),
            damaged: Arc::default(),
            disk_space: Arc::default(),
        }
    }

    /// If set, the disk reports damage.
    pub(crate) fn damaged(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.damaged)
    }

    /// The free space that the disk reports.
    pub(crate) fn disk_space(&self) -> Arc<Mutex<Option<DiskSpace>>> {
        Arc::clone(&self.disk_space)
    }
}

impl Disk for HookedDisk {
    fn recovered(&self) -> Result<DiskContents, StoreError> {
        self.inner.recovered()
    }

    fn identity(&self) -> Option<Identity> {
        self.inner.identity()
    }

    fn found(
        &mut self,
        identity: &Identity,
        base: &SnapshotBase,
        state: &[u8],
    ) -> Result<(), StoreError> {
        self.inner.found(identity, base, state)
    }

    fn write(&mut self, write: &LogWrite) -> Result<(), StoreError> {
        let commands = write.entries.iter().filter_map(|entry| client_command(&entry.data)).count();
        if commands > 0 {
            (self.on_write)(commands)?;
        }
        self.inner.write(write)
    }

    fn prepare(&mut self, compact: &CompactedSnapshot) -> Result<bool, StoreError> {
        self.inner.prepare(compact)
    }

    fn compact(&mut self, compact: &CompactedSnapshot) -> Result<(), StoreError> {
        self.inner.compact(compact)
    }

    fn tidy(&mut self) -> Result<bool, StoreError> {
        self.inner.tidy()
    }

    fn forget(&mut self, payloads: &[u64]) -> Result<(), StoreError> {
        self.inner.forget(payloads)
    }

    fn retain(&mut self, payloads: &[u64]) -> Result<(), StoreError> {
        self.inner.retain(payloads)
    }

    fn stage(&mut self, entries: &[LogEntry]) -> Result<(), StoreError> {
        self.inner.stage(entries)
    }

    fn unstage(&mut self) -> Result<(), StoreError> {
        self.inner.unstage()
    }

    fn install(&mut self, install: &SnapshotInstall) -> Result<(), StoreError> {
        self.inner.install(install)
    }

    fn damage(&self) -> Option<StoreError> {
        let damaged = self.damaged.load(Ordering::Relaxed);
        damaged.then(|| StoreError::Damaged { dir: "disk".into(), what: "entry 7".to_owned() })
    }

    fn room(&self) -> Option<DiskSpace> {
        *self.disk_space.lock().unwrap()
    }

    fn reader(&self) -> SharedReader {
        self.inner.reader()
    }
}
