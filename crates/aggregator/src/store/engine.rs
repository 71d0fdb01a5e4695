//! The storage engine abstraction, and checksummed objects of any size on top of it.
//!
//! An engine is an ordered map of small values, [`KeyValueStore`]. The store builds everything else on top, so another
//! engine only needs one more file next to `engine/sled.rs`. Objects are addressed by a generation (a key prefix) and
//! an index; see [`layout`]. A frame is an object that holds several log entries.

mod sled;

use std::error::Error;
use std::fmt::Debug;
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use multibeam_ledger::node::disk::LogEntry;

use self::sled::Sled;
use super::StoreError;
use super::dir::{DataDirectory, io_error, is_disk_full_error};
use super::frame::{Frame, pack_into_frames};
use super::layout::{self, CHUNK_BYTES, HEADER_BYTES, Key};

/// A persistent, thread-safe, ordered map of small values.
pub(super) trait KeyValueStore: Debug + Send + Sync {
    /// Appends the value at `key` to `into`; false if there is none.
    fn read(&self, key: &Key, into: &mut Vec<u8>) -> Result<bool, EngineError>;

    /// The last key before this one.
    fn last_before(&self, key: &Key) -> Result<Option<Key>, EngineError>;

    /// The first keys of a range, in order, up to the given number.
    fn keys(&self, range: RangeInclusive<Key>, limit: usize) -> Result<Vec<Key>, EngineError>;

    /// Makes all changes of a batch, in order. After a crash, either all of them are there or none. Readers
    /// may see them one by one.
    fn apply(&self, batch: Batch) -> Result<(), EngineError>;

    /// Makes everything durable that was applied, so that it survives a power failure.
    fn sync(&self) -> Result<(), EngineError>;
}

/// Why an engine could not do its work.
#[derive(Debug)]
pub(super) enum EngineError {
    /// The disk is full.
    Full,
    /// Another process has the files open.
    Locked,
    /// The files are corrupt.
    Damaged(String),
    /// A file operation failed.
    Io { action: &'static str, path: PathBuf, source: io::Error },
    /// Something else.
    Other(Box<dyn Error + Send + Sync>),
}

/// Changes that take effect as a whole.
#[derive(Debug, Default)]
pub(super) struct Batch {
    /// The new value of each key; `None` removes it. If a key changes twice, the later change counts.
    changes: Vec<(Key, Option<Vec<u8>>)>,
}

/// The open engine. Readers hold a clone.
#[derive(Clone, Debug)]
pub(super) struct Engine {
    /// The store's directory, for messages.
    dir: PathBuf,
    map: Arc<dyn KeyValueStore>,
}

/// The write side of the engine, used only by the thread that owns the ledger.
#[derive(Debug)]
pub(super) struct Writer {
    pub(super) engine: Engine,
    /// How often the store was synced.
    pub(super) progress: Arc<AtomicU64>,
}

impl EngineError {
    fn io(action: &'static str, path: &Path, source: io::Error) -> Self {
        if is_disk_full_error(&source) {
            Self::Full
        } else {
            Self::Io { action, path: path.to_owned(), source }
        }
    }
}

impl Batch {
    /// A batch that writes empty values at the keys around the store's root record (its metadata). The padding keeps
    /// log entries out of the record's page, which is rewritten often.
    pub(super) fn root_record_padding() -> Self {
        Self { changes: layout::padding_keys().map(|key| (key, Some(Vec::new()))).collect() }
    }

    pub(super) fn insert(&mut self, key: Key, value: Vec<u8>) {
        self.changes.push((key, Some(value)));
    }

    pub(super) fn remove(&mut self, key: Key) {
        self.changes.push((key, None));
    }
}

impl Writer {
    pub(super) fn open(dir: &DataDirectory) -> Result<Self, StoreError> {
        dir.make_log_private()?;
        let opened = Sled::open(&dir.log_path());
        let map = match opened {
            // On a full disk, opening fails in ways that look like damage.
            Err(EngineError::Damaged(_)) if dir.is_full() => Err(EngineError::Full),
            opened => opened,
        };
        let map = map.map_err(|failure| store_error(dir.path(), failure))?;
        dir.sync()?;
        let engine = Engine { dir: dir.path().to_owned(), map: Arc::new(map) };
        Ok(Self { engine, progress: Arc::default() })
    }

    /// Applies a batch: it is recovered as a whole or not at all, but readers may see it piece by piece.
    pub(super) fn apply(&self, batch: Batch) -> Result<(), StoreError> {
        self.engine.store_result(self.engine.map.apply(batch))
    }

    /// Makes everything durable that was applied.
    pub(super) fn sync(&self) -> Result<(), StoreError> {
        self.engine.store_result(self.engine.map.sync())?;
        self.progress.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// Adds entries to a batch, in order.
    pub(super) fn add_entries_to_batch<'a>(
        batch: &mut Batch,
        generation: u32,
        entries: impl IntoIterator<Item = &'a LogEntry>,
    ) {
        for frame in pack_into_frames(entries) {
            for (key, value) in layout::chunks(generation, frame.first_index, &frame.object) {
                batch.insert(key, value);
            }
        }
    }

    /// Writes an entry in a frame of its own, before anything refers to it. Returns its size.
    pub(super) fn put_unreferenced_entry(
        &self,
        generation: u32,
        entry: &LogEntry,
    ) -> Result<usize, StoreError> {
        let mut bytes = 0;
        for frame in pack_into_frames([entry]) {
            self.put_large_object(generation, frame.first_index, &frame.object)?;
            bytes += frame.object.len();
        }
        Ok(bytes)
    }

    /// Writes a large object in chunks, to avoid a second copy in memory. The write is not atomic, so the object counts
    /// only once the store's root record refers to it.
    pub(super) fn put_large_object(
        &self,
        generation: u32,
        index: u64,
        object: &[u8],
    ) -> Result<(), StoreError> {
        let mut chunks = layout::chunks(generation, index, object).peekable();
        while chunks.peek().is_some() {
            let mut batch = Batch::default();
            for (key, value) in chunks.by_ref().take(FLUSH_BYTES / CHUNK_BYTES) {
                batch.insert(key, value);
            }
            self.apply(batch)?;
            // Sled may move data and reuse its old space before the moved copy is durable. Syncing after each small
            // batch limits that risk.
            if chunks.peek().is_some() {
                self.sync()?;
            }
        }
        Ok(())
    }
}

/// The bytes of a large object that are written between two flushes. This is small, because sled 0.34 can deadlock if
/// more buffers are in flight than it has I/O threads (at least seven). In that deadlock, allocation waits for a file
/// truncation, the truncation waits for an I/O thread, and the I/O threads wait for the free list's lock.
pub(super) const FLUSH_BYTES: usize = 256 << 10;

impl Engine {
    /// Reads one object.
    pub(super) fn read_object(
        &self,
        generation: u32,
        index: u64,
    ) -> Result<ObjectLookup<Vec<u8>>, StoreError> {
        let Some(first) = self.get(layout::key(generation, index, 0))? else {
            return Ok(ObjectLookup::Missing);
        };
        let Some((length, sum, body)) = layout::decode_header(&first) else {
            return Ok(ObjectLookup::Corrupt("is incomplete"));
        };
        // Cap the capacity, so that a corrupt length cannot cause a huge allocation.
        let mut object = Vec::with_capacity(length.min(FLUSH_BYTES));
        object.extend_from_slice(body);
        for chunk in 1.. {
            if object.len() >= length {
                break;
            }
            if !self.read(layout::key(generation, index, chunk), &mut object)? {
                return Ok(ObjectLookup::Corrupt("is incomplete"));
            }
        }
        if object.len() != length {
            Ok(ObjectLookup::Corrupt("is incomplete"))
        } else if layout::checksum(generation, index, &object) != sum {
            Ok(ObjectLookup::Corrupt("does not match its checksum"))
        } else {
            Ok(ObjectLookup::Intact(object))
        }
    }

    /// The frame that contains this entry, if there is one.
    pub(super) fn read_frame(
        &self,
        generation: u32,
        index: u64,
    ) -> Result<ObjectLookup<Frame>, StoreError> {
        let end = layout::key(generation, index, u32::MAX);
        let Some((_, first)) =
            self.last_position_before(end)?.filter(|position| position.0 == generation)
        else {
            return Ok(ObjectLookup::Missing);
        };
        Ok(match self.read_object(generation, first)? {
            ObjectLookup::Intact(object) => match Frame::decode(first, Bytes::from(object)) {
                Some(frame) => ObjectLookup::Intact(frame),
                None => ObjectLookup::Corrupt("is malformed"),
            },
            ObjectLookup::Missing => ObjectLookup::Missing,
            ObjectLookup::Corrupt(problem) => ObjectLookup::Corrupt(problem),
        })
    }

    /// Reads a single raw value.
    pub(super) fn get(&self, key: Key) -> Result<Option<Vec<u8>>, StoreError> {
        let mut value = Vec::new();
        let exists = self.read(key, &mut value)?;
        Ok(exists.then_some(value))
    }

    fn read(&self, key: Key, into: &mut Vec<u8>) -> Result<bool, StoreError> {
        self.store_result(self.map.read(&key, into))
    }

    /// Whether the engine holds no keys.
    pub(super) fn is_empty(&self) -> Result<bool, StoreError> {
        Ok(self.first_position_from(Key::default())?.is_none())
    }

    /// The generation and index of the last key before `key`.
    pub(super) fn last_position_before(&self, key: Key) -> Result<Option<(u32, u64)>, StoreError> {
        Ok(self.store_result(self.map.last_before(&key))?.map(layout::decode_key))
    }

    /// The first generation and index at or after `key`.
    pub(super) fn first_position_from(&self, key: Key) -> Result<Option<(u32, u64)>, StoreError> {
        Ok(self.keys(key..=[u8::MAX; 16], 1)?.first().copied().map(layout::decode_key))
    }

    /// Up to `limit` keys of a range, in order.
    pub(super) fn keys(
        &self,
        range: RangeInclusive<Key>,
        limit: usize,
    ) -> Result<Vec<Key>, StoreError> {
        self.store_result(self.map.keys(range, limit))
    }

    /// Adds the removal of a whole range to a batch.
    pub(super) fn remove_range(
        &self,
        batch: &mut Batch,
        range: RangeInclusive<Key>,
    ) -> Result<(), StoreError> {
        for key in self.keys(range, usize::MAX)? {
            batch.remove(key);
        }
        Ok(())
    }

    pub(super) fn corruption_error(&self, problem: impl Into<String>) -> StoreError {
        store_error(&self.dir, EngineError::Damaged(problem.into()))
    }

    fn store_result<T>(&self, result: Result<T, EngineError>) -> Result<T, StoreError> {
        result.map_err(|failure| store_error(&self.dir, failure))
    }
}

/// The result of reading a stored object.
#[derive(Debug)]
pub(super) enum ObjectLookup<T> {
    /// Nothing was ever written there, or it was removed.
    Missing,
    Intact(T),
    /// Holds a phrase that describes the damage.
    Corrupt(&'static str),
}

fn store_error(dir: &Path, failure: EngineError) -> StoreError {
    let dir = dir.to_owned();
    match failure {
        EngineError::Full => StoreError::DiskFull { dir },
        EngineError::Locked => StoreError::Locked { dir },
        EngineError::Damaged(problem) => StoreError::Damaged { dir, what: problem },
        EngineError::Io { action, path, source } => io_error(action, &path, source),
        EngineError::Other(source) => StoreError::Engine(source),
    }
}

const _: () = assert!(HEADER_BYTES < CHUNK_BYTES);
