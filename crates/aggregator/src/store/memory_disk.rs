//! An in-memory implementation of a Raft node's [`Disk`], for testing the layers above storage.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use multibeam_ledger::node::disk::{
    CompactedSnapshot, DiskContents, LogEntry, LogWrite, ReadLog, SnapshotBase, SnapshotInstall,
};

use super::StoreError;
use super::disk::{Disk, Identity, SharedReader};
use super::layout::FIRST_GENERATION;
use super::metadata::{InvalidChange, StagedEntries, StoreMetadata};

/// A node's disk in memory. Clones share the content, so a test can "restart" with what is left.
#[derive(Clone, Debug, Default)]
pub struct MemoryDisk(Arc<Mutex<MemoryDiskState>>);

/// How often a disk was written to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Writes {
    /// Calls of [`Disk::write`].
    pub writes: usize,
    /// How many of the writes had to be synced.
    pub synced: usize,
    /// The number of entries in each write, in order, omitting empty writes.
    pub batches: Vec<usize>,
    /// Calls of [`Disk::compact`].
    pub compactions: usize,
    /// Calls of [`Disk::install`].
    pub installs: usize,
}

#[derive(Debug, Default)]
struct MemoryDiskState {
    current: DiskImage,
    /// The contents that survive a crash; only set by [`MemoryDisk::losing_unsynced_writes`].
    durable: Option<DiskImage>,
    /// Changes since the last sync.
    unsynced: Vec<Change>,
    writes: Writes,
    failing: bool,
}

#[derive(Clone, Debug, Default)]
struct DiskImage {
    metadata: StoreMetadata,
    state: Vec<u8>,
    entries: BTreeMap<(u32, u64), LogEntry>,
    staged: Option<StagedEntries>,
    /// The newest generation: the key prefix that separates log entries from before and after a snapshot install.
    generation: u32,
}

/// A recorded call of a [`Disk`] method, which can be replayed on the durable image.
#[derive(Clone, Debug)]
enum Change {
    Initialize(Identity, SnapshotBase, Vec<u8>),
    Write(LogWrite),
    Compact(CompactedSnapshot),
    Forget(Vec<u64>),
    Retain(Vec<u64>),
    Stage(Vec<LogEntry>),
    Unstage,
    Install(SnapshotInstall),
    Tidy,
}

impl MemoryDisk {
    /// A disk that loses unsynced writes in a [`MemoryDisk::crash`]. It stores everything twice.
    pub fn losing_unsynced_writes() -> Self {
        let shared =
            MemoryDiskState { durable: Some(DiskImage::default()), ..MemoryDiskState::default() };
        Self(Arc::new(Mutex::new(shared)))
    }

    /// Simulates a process restart, which discards staged entries. Existing readers keep working.
    pub fn restart(&self) {
        let shared = &mut *self.lock();
        shared.current.unstage();
        shared.unsynced.push(Change::Unstage);
        shared.failing = false;
    }

    /// Simulates a power failure. Unsynced writes are lost if the disk was created with
    /// [`MemoryDisk::losing_unsynced_writes`].
    pub fn crash(&self) {
        let shared = &mut *self.lock();
        if let Some(durable) = &mut shared.durable {
            durable.unstage();
            shared.current = durable.clone();
            shared.unsynced.clear();
        }
        shared.current.unstage();
        shared.failing = false;
    }

    /// Makes every call that writes fail, until the next restart or crash.
    pub fn fail(&self) {
        self.lock().failing = true;
    }

    /// How often the disk was written to since it was created.
    pub fn writes(&self) -> Writes {
        self.lock().writes.clone()
    }

    /// How many entries are stored, including those that still have to be removed.
    pub fn stored(&self) -> usize {
        self.lock().current.entries.len()
    }

    fn lock(&self) -> MutexGuard<'_, MemoryDiskState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Applies a change and, with `sync`, makes all changes so far durable. Returns whether obsolete entries await
    /// deletion.
    fn apply_change(&self, change: Change, sync: bool) -> Result<bool, StoreError> {
        let shared = &mut *self.lock();
        if shared.failing {
            return Err(StoreError::Broken { dir: placeholder_path() });
        }
        let has_garbage = shared.current.apply(&change)?;
        if let Some(durable) = &mut shared.durable {
            shared.unsynced.push(change);
            if sync {
                for change in shared.unsynced.drain(..) {
                    durable.apply(&change)?;
                }
            }
        }
        Ok(has_garbage)
    }
}

impl DiskImage {
    fn apply(&mut self, change: &Change) -> Result<bool, StoreError> {
        let invalid = |error: InvalidChange| StoreError::Unfit {
            dir: placeholder_path(),
            what: error.to_string(),
        };
        match change {
            Change::Initialize(identity, base, state) => {
                if let Some(identity) = self.metadata.root_record.identity.clone() {
                    return Err(StoreError::Founded { dir: placeholder_path(), identity });
                }
                self.metadata.initialize(identity, base, FIRST_GENERATION);
                self.generation = FIRST_GENERATION;
                self.state = state.clone();
            }
            Change::Write(write) => {
                let replaced = self.metadata.write(write).map_err(invalid)?;
                let generation = self.metadata.root_record.generation;
                for index in replaced.into_iter().flat_map(|(first, last)| first..=last) {
                    self.entries.remove(&(generation, index));
                }
                for entry in &write.entries {
                    self.entries.insert((generation, entry.index), entry.clone());
                }
            }
            Change::Compact(compact) => {
                self.metadata.compact(compact).map_err(invalid)?;
                self.state.clone_from(&compact.state);
            }
            Change::Forget(payloads) => {
                self.metadata.retain_kept_entries(|index| !payloads.contains(&index));
            }
            Change::Retain(payloads) => {
                self.metadata.retain_kept_entries(|index| payloads.contains(&index));
            }
            Change::Stage(entries) => {
                let mut staged = self.take_staged();
                for entry in entries {
                    self.entries.insert((staged.generation, entry.index), entry.clone());
                    staged.indexes.push(entry.index);
                }
                self.staged = Some(staged);
            }
            Change::Unstage => self.unstage(),
            Change::Install(install) => {
                let staged = self.take_staged();
                self.metadata.install(install, staged).map_err(invalid)?;
                self.generation = self.metadata.root_record.generation;
                self.state.clone_from(&install.state);
            }
            Change::Tidy => {
                let garbage = Arc::make_mut(&mut self.metadata.garbage);
                if let Some(key) = garbage.last() {
                    self.entries.remove(&key);
                    garbage.remove_last();
                }
            }
        }
        Ok(!self.metadata.garbage.is_empty())
    }

    fn unstage(&mut self) {
        if let Some(staged) = self.staged.take() {
            self.entries.retain(|&(generation, _), _| generation != staged.generation);
        }
    }

    fn take_staged(&mut self) -> StagedEntries {
        self.staged.take().unwrap_or_else(|| {
            self.generation += 1;
            StagedEntries { generation: self.generation, indexes: Vec::new() }
        })
    }
}

impl Disk for MemoryDisk {
    fn damage(&self) -> Option<StoreError> {
        None
    }

    fn prepare(&mut self, _compact: &CompactedSnapshot) -> Result<bool, StoreError> {
        Ok(false)
    }

    fn recovered(&self) -> Result<DiskContents, StoreError> {
        let shared = self.lock();
        Ok(shared.current.metadata.to_disk_contents(shared.current.state.clone()))
    }

    fn identity(&self) -> Option<Identity> {
        self.lock().current.metadata.root_record.identity.clone()
    }

    /// Initializes a new disk with its owner and first snapshot.
    fn found(
        &mut self,
        identity: &Identity,
        base: &SnapshotBase,
        state: &[u8],
    ) -> Result<(), StoreError> {
        // As in the real store, base index 0 means that there is no snapshot.
        let state = if base.index > 0 { state.to_vec() } else { Vec::new() };
        self.apply_change(Change::Initialize(identity.clone(), base.clone(), state), true)
            .map(|_| ())
    }

    fn write(&mut self, write: &LogWrite) -> Result<(), StoreError> {
        self.apply_change(Change::Write(write.clone()), write.sync)?;
        let writes = &mut self.lock().writes;
        writes.writes += 1;
        writes.synced += usize::from(write.sync);
        writes.batches.extend(Some(write.entries.len()).filter(|&entries| entries > 0));
        Ok(())
    }

    fn compact(&mut self, compact: &CompactedSnapshot) -> Result<(), StoreError> {
        self.apply_change(Change::Compact(compact.clone()), true)?;
        self.lock().writes.compactions += 1;
        Ok(())
    }

    fn tidy(&mut self) -> Result<bool, StoreError> {
        self.apply_change(Change::Tidy, false)
    }

    fn forget(&mut self, payloads: &[u64]) -> Result<(), StoreError> {
        self.apply_change(Change::Forget(payloads.to_vec()), false).map(|_| ())
    }

    fn retain(&mut self, payloads: &[u64]) -> Result<(), StoreError> {
        self.apply_change(Change::Retain(payloads.to_vec()), false).map(|_| ())
    }

    fn stage(&mut self, entries: &[LogEntry]) -> Result<(), StoreError> {
        self.apply_change(Change::Stage(entries.to_vec()), false).map(|_| ())
    }

    fn unstage(&mut self) -> Result<(), StoreError> {
        self.apply_change(Change::Unstage, false).map(|_| ())
    }

    fn install(&mut self, install: &SnapshotInstall) -> Result<(), StoreError> {
        self.apply_change(Change::Install(install.clone()), true)?;
        self.lock().writes.installs += 1;
        Ok(())
    }

    fn reader(&self) -> SharedReader {
        Arc::new(self.clone())
    }
}

impl ReadLog for MemoryDisk {
    fn entry(&self, index: u64) -> Result<Option<LogEntry>, Box<dyn Error + Send + Sync>> {
        let shared = self.lock();
        let Some((generation, _)) = shared.current.metadata.reader_view(0).locate(index) else {
            return Ok(None);
        };
        let message = || format!("entry {index} is missing");
        let entry = shared.current.entries.get(&(generation, index)).cloned();
        let damaged = || StoreError::Damaged { dir: placeholder_path(), what: message() };
        Ok(Some(entry.ok_or_else(damaged)?))
    }
}

fn placeholder_path() -> PathBuf {
    PathBuf::from("memory")
}
