//! Implements a Raft node's [`Disk`] on top of a key-value storage engine.
//!
//! Log entries are packed into *frames* and stored under a key prefix, their *generation*. Large objects, such as
//! snapshots, are stored as numbered *parts*. A root *record* says which data is live.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use multibeam_ledger::node::disk::{
    CompactedSnapshot, DiskContents, LogEntry, LogWrite, SnapshotBase, SnapshotInstall,
};

use super::dir::{DataDirectory, FORMAT};
use super::disk::{Disk, Identity, SharedReader};
use super::engine::{Batch, FLUSH_BYTES, ObjectLookup, Writer};
use super::entry_set::EntrySet;
use super::layout::{self, FIRST_GENERATION, PARTS_GENERATION};
use super::metadata::{InvalidChange, RootRecord, StagedEntries, StoreMetadata};
use super::reader::Reader;
use super::{DiskSpace, StoreError};

/// While a snapshot is received from another node, its staged entries are flushed after this many bytes.
const STAGE_FLUSH_BYTES: usize = FLUSH_BYTES;

/// A snapshot that is being written ahead of its compaction. Nothing refers to it yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct PreparedSnapshot {
    /// The snapshot's log index, which identifies it.
    pub(super) log_index: u64,
    /// The number of the part (large object) that holds it.
    pub(super) part_number: u64,
    /// The next chunk to write.
    pub(super) next_chunk: u32,
}

/// A node's disk, in a directory of its own.
#[derive(Debug)]
pub struct Store {
    // Declared before `dir` for the drop order: sled's files must be closed before the directory's lock is released.
    pub(super) reader: Arc<Reader>,
    pub(super) writer: Writer,
    pub(super) metadata: StoreMetadata,
    /// The next unused generation and part numbers.
    pub(super) next_generation: u32,
    next_part: u64,
    staging: Option<StagingArea>,
    pub(super) prepared_snapshot: Option<PreparedSnapshot>,
    /// Whether there may be generations and parts that the record does not mention.
    pub(super) may_have_orphans: bool,
    /// Whether a call has failed, leaving the disk in an unknown state.
    pub(super) failed: bool,
    pub(super) dir: DataDirectory,
}

#[derive(Debug)]
struct StagingArea {
    staged: StagedEntries,
    unflushed_bytes: usize,
}

impl Store {
    /// Opens the store in `dir`, or creates one.
    ///
    /// # Errors
    /// If the directory is in use, has another format, or is damaged.
    pub fn open(dir: impl AsRef<Path>) -> Result<Self, StoreError> {
        Self::open_in(DataDirectory::open(dir.as_ref(), FORMAT)?)
    }

    /// Like [`Store::open`], but creates nothing.
    pub(super) fn open_existing(dir: &Path) -> Result<Self, StoreError> {
        Self::open_in(DataDirectory::open_existing(dir)?)
    }

    /// Opens a store whose restore is not complete.
    pub(super) fn open_restored(dir: &Path) -> Result<Self, StoreError> {
        Self::open_in(DataDirectory::open_restored(dir)?)
    }

    /// Opens the engine, and loads and validates the root record. A record older than the last acknowledged write means
    /// that data was lost.
    fn open_in(dir: DataDirectory) -> Result<Self, StoreError> {
        let writer = Writer::open(&dir)?;
        let engine = &writer.engine;
        let record = match engine.get(layout::root_record_key())? {
            Some(bytes) => layout::decode_record(&bytes)
                .ok_or_else(|| engine.corruption_error("its record does not match its checksum"))?,
            None if engine.is_empty()? => RootRecord::default(),
            None => return Err(engine.corruption_error("its record is missing")),
        };
        let last_acknowledged = dir.last_acknowledged_write();
        if record.write_number < last_acknowledged {
            let message = format!(
                "it ends at entry {} and write {}, but write {last_acknowledged} was acknowledged",
                record.last, record.write_number
            );
            return Err(engine.corruption_error(message));
        }
        if let Some(problem) = record.inconsistency() {
            return Err(engine.corruption_error(problem));
        }
        let kept = read_entry_list(&writer, record.kept_list_part)?;
        let garbage = read_entry_list(&writer, record.garbage_list_part)?;
        let newest_generation = engine
            .last_position_before(layout::key(PARTS_GENERATION, 0, 0))?
            .map_or(0, |position| position.0);
        let next_generation = newest_generation.max(record.generation).max(FIRST_GENERATION) + 1;
        let last =
            engine.last_position_before(layout::key(PARTS_GENERATION, u64::MAX, u32::MAX))?;
        let next_part =
            last.filter(|position| position.0 == PARTS_GENERATION).map_or(0, |position| position.1)
                + 1;
        let metadata = StoreMetadata {
            root_record: record,
            kept_entries: Arc::new(kept),
            garbage: Arc::new(garbage),
        };
        let reader =
            Arc::new(Reader::new(engine.clone(), metadata.reader_view(0), dir.share_lock()));
        Ok(Self {
            reader,
            writer,
            metadata,
            next_generation,
            next_part,
            staging: None,
            prepared_snapshot: None,
            may_have_orphans: true,
            failed: false,
            dir,
        })
    }

    /// The store's directory.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Runs a call that writes. After a failure nothing more is written.
    pub(super) fn try_write<T>(
        &mut self,
        call: impl FnOnce(&mut Self) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        if self.failed {
            return Err(StoreError::Broken { dir: self.dir.path().to_owned() });
        }
        let result = call(self);
        self.failed = result.is_err();
        result
    }

    /// Writes the new record, together with everything else in the batch.
    pub(super) fn commit(
        &mut self,
        metadata: StoreMetadata,
        mut batch: Batch,
        sync: bool,
    ) -> Result<(), StoreError> {
        batch.insert(layout::root_record_key(), layout::encode_record(&metadata.root_record));
        self.writer.apply(batch)?;
        if sync {
            self.writer.sync()?;
            self.dir.record_acknowledged_write(metadata.root_record.write_number)?;
        }
        self.metadata = metadata;
        Ok(())
    }

    /// Publishes the current metadata to readers. Set `hides_entries` if entries have become invisible, so that readers
    /// do not mistake their later deletion for corruption.
    fn publish_view(&mut self, hides_entries: bool) {
        let epoch = self.reader.view().epoch + u64::from(hides_entries);
        self.reader.set_view(self.metadata.reader_view(epoch));
    }

    /// Adds the removal of the `replaced` entries to `batch`. If the first replaced entry shares a frame with earlier
    /// entries, the frame is rewritten with only the earlier entries.
    fn truncate_log(
        &self,
        batch: &mut Batch,
        generation: u32,
        replaced: RangeInclusive<u64>,
    ) -> Result<(), StoreError> {
        let first = *replaced.start();
        let last = *replaced.end();
        self.writer.engine.remove_range(batch, layout::key_range(generation, first, last))?;
        let frame = match self.writer.engine.read_frame(generation, first)? {
            ObjectLookup::Intact(frame) => frame,
            ObjectLookup::Missing => return Ok(()),
            // The frame is already damaged, and must not be overwritten.
            ObjectLookup::Corrupt(problem) => {
                return Err(self
                    .writer
                    .engine
                    .corruption_error(format!("entry {first} {problem}")));
            }
        };
        if frame.first_index() < first && frame.last_index() >= first {
            let remaining = frame.entries().iter().filter(|entry| entry.index < first);
            Writer::add_entries_to_batch(batch, generation, remaining);
        }
        Ok(())
    }

    /// Writes a large object as a new part, and returns its number.
    pub(super) fn write_part(&mut self, bytes: &[u8]) -> Result<u64, StoreError> {
        let number = self.allocate_part();
        self.writer.put_large_object(PARTS_GENERATION, number, bytes)?;
        Ok(number)
    }

    pub(super) fn allocate_part(&mut self) -> u64 {
        self.next_part += 1;
        self.next_part - 1
    }

    pub(super) fn write_entry_lists(
        &mut self,
        metadata: &mut StoreMetadata,
    ) -> Result<(), StoreError> {
        let mut write_list = |entries: &EntrySet| {
            if entries.is_empty() { Ok(None) } else { self.write_part(&entries.encode()).map(Some) }
        };
        metadata.root_record.kept_list_part = write_list(&metadata.kept_entries)?;
        metadata.root_record.garbage_list_part = write_list(&metadata.garbage)?;
        Ok(())
    }

    fn retain_kept_entries(&mut self, keep: impl Fn(u64) -> bool) -> Result<(), StoreError> {
        let mut metadata = self.metadata.clone();
        if !metadata.retain_kept_entries(keep) {
            return Ok(());
        }
        self.write_entry_lists(&mut metadata)?;
        self.commit(metadata, Batch::default(), false)?;
        self.may_have_orphans = true;
        self.publish_view(true);
        Ok(())
    }

    fn invalid_request(&self, error: InvalidChange) -> StoreError {
        StoreError::Unfit { dir: self.dir.path().to_owned(), what: error.to_string() }
    }

    fn allocate_generation(&mut self) -> u32 {
        self.next_generation += 1;
        self.next_generation - 1
    }

    fn take_staging_area(&mut self) -> StagingArea {
        self.staging.take().unwrap_or_else(|| {
            let staged =
                StagedEntries { generation: self.allocate_generation(), indexes: Vec::new() };
            StagingArea { staged, unflushed_bytes: 0 }
        })
    }

    /// The generation that is being staged, if any; otherwise the next unused generation.
    pub(super) fn first_uncommitted_generation(&self) -> u32 {
        self.staging.as_ref().map_or(self.next_generation, |staging| staging.staged.generation)
    }
}

impl Disk for Store {
    fn recovered(&self) -> Result<DiskContents, StoreError> {
        let state = match self.metadata.root_record.snapshot_part {
            Some(number) => read_part(&self.writer, number, "the state")?,
            None => Vec::new(),
        };
        Ok(self.metadata.to_disk_contents(state))
    }

    fn identity(&self) -> Option<Identity> {
        self.metadata.root_record.identity.clone()
    }

    /// Initializes a new store with its owner and first snapshot.
    fn found(
        &mut self,
        identity: &Identity,
        base: &SnapshotBase,
        state: &[u8],
    ) -> Result<(), StoreError> {
        if let Some(identity) = self.identity() {
            return Err(StoreError::Founded { dir: self.dir.path().to_owned(), identity });
        }
        self.try_write(|store| {
            let mut metadata = store.metadata.clone();
            metadata.initialize(identity, base, FIRST_GENERATION);
            if base.index > 0 {
                metadata.root_record.snapshot_part = Some(store.write_part(state)?);
            }
            store.commit(metadata, Batch::root_record_padding(), true)?;
            // Sync the marker of the last acknowledged write, so that a store that loses all its data cannot pass for a
            // new store.
            store.dir.sync_acknowledgement_marker()?;
            store.publish_view(false);
            Ok(())
        })
    }

    fn write(&mut self, write: &LogWrite) -> Result<(), StoreError> {
        self.try_write(|store| {
            let mut metadata = store.metadata.clone();
            let replaced = metadata.write(write).map_err(|error| store.invalid_request(error))?;
            let generation = metadata.root_record.generation;
            let mut batch = Batch::default();
            if let Some((first, last)) = replaced {
                let mut view = store.reader.view();
                view.truncate(first);
                store.reader.set_view(view);
                store.truncate_log(&mut batch, generation, first..=last)?;
            }
            Writer::add_entries_to_batch(&mut batch, generation, &write.entries);
            store.commit(metadata, batch, write.sync)?;
            store.publish_view(false);
            Ok(())
        })
    }

    fn prepare(&mut self, snapshot: &CompactedSnapshot) -> Result<bool, StoreError> {
        self.try_write(|store| store.write_snapshot_slice(snapshot))
    }

    fn compact(&mut self, snapshot: &CompactedSnapshot) -> Result<(), StoreError> {
        self.try_write(|store| {
            let mut metadata = store.metadata.clone();
            metadata.compact(snapshot).map_err(|error| store.invalid_request(error))?;
            metadata.root_record.snapshot_part = Some(store.finish_prepared_snapshot(snapshot)?);
            store.write_entry_lists(&mut metadata)?;
            store.commit(metadata, Batch::default(), true)?;
            store.may_have_orphans = true;
            store.publish_view(true);
            Ok(())
        })
    }

    fn tidy(&mut self) -> Result<bool, StoreError> {
        self.try_write(Self::collect_garbage_slice)
    }

    /// Deletes the entries that were kept for these expired payloads.
    fn forget(&mut self, payloads: &[u64]) -> Result<(), StoreError> {
        let payloads: BTreeSet<u64> = payloads.iter().copied().collect();
        self.try_write(|store| store.retain_kept_entries(|index| !payloads.contains(&index)))
    }

    fn retain(&mut self, payloads: &[u64]) -> Result<(), StoreError> {
        let payloads: BTreeSet<u64> = payloads.iter().copied().collect();
        self.try_write(|store| store.retain_kept_entries(|index| payloads.contains(&index)))
    }

    fn stage(&mut self, entries: &[LogEntry]) -> Result<(), StoreError> {
        self.try_write(|store| {
            let mut staging = store.take_staging_area();
            let generation = staging.staged.generation;
            // Give each entry its own frame: an entry may be staged twice, and frames must not cover overlapping index
            // ranges.
            for entry in entries {
                staging.unflushed_bytes +=
                    store.writer.put_unreferenced_entry(generation, entry)?;
                staging.staged.indexes.push(entry.index);
                if staging.unflushed_bytes >= STAGE_FLUSH_BYTES {
                    store.writer.sync()?;
                    staging.unflushed_bytes = 0;
                }
            }
            store.staging = Some(staging);
            Ok(())
        })
    }

    fn unstage(&mut self) -> Result<(), StoreError> {
        self.may_have_orphans |= self.staging.take().is_some();
        Ok(())
    }

    fn install(&mut self, install: &SnapshotInstall) -> Result<(), StoreError> {
        self.try_write(|store| {
            store.abandon_prepared_snapshot();
            let staged = store.take_staging_area().staged;
            let mut metadata = store.metadata.clone();
            metadata.install(install, staged).map_err(|error| store.invalid_request(error))?;
            store.next_generation = store.next_generation.max(metadata.root_record.generation + 1);
            metadata.root_record.snapshot_part = Some(store.write_part(&install.state)?);
            store.write_entry_lists(&mut metadata)?;
            store.commit(metadata, Batch::default(), true)?;
            store.may_have_orphans = true;
            store.publish_view(true);
            Ok(())
        })
    }

    fn damage(&self) -> Option<StoreError> {
        self.reader.damage().map(|error| self.writer.engine.corruption_error(error))
    }

    fn progress(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.writer.progress)
    }

    /// Measures the free disk space.
    fn room(&self) -> Option<DiskSpace> {
        DiskSpace::measure(self.dir.path())
    }

    fn reader(&self) -> SharedReader {
        Arc::clone(&self.reader) as SharedReader
    }
}

pub(super) fn read_part(
    writer: &Writer,
    number: u64,
    description: &str,
) -> Result<Vec<u8>, StoreError> {
    match writer.engine.read_object(PARTS_GENERATION, number)? {
        ObjectLookup::Intact(bytes) => Ok(bytes),
        ObjectLookup::Missing => {
            Err(writer.engine.corruption_error(format!("{description} is missing")))
        }
        ObjectLookup::Corrupt(problem) => {
            Err(writer.engine.corruption_error(format!("{description} {problem}")))
        }
    }
}

fn read_entry_list(writer: &Writer, number: Option<u64>) -> Result<EntrySet, StoreError> {
    let Some(number) = number else {
        return Ok(EntrySet::default());
    };
    let bytes = read_part(writer, number, "a list of entries")?;
    EntrySet::decode(&bytes)
        .ok_or_else(|| writer.engine.corruption_error("a list of entries cannot be read"))
}
