//! The storage engine: sled 0.34, with workarounds for its durability and memory problems. See
//! `docs/decisions/0002-sled-durability.md`.

use std::fs::{self, File};
use std::io;
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use sled::{Db, Tree};

use super::{Batch, EngineError, KeyValueStore};
use crate::store::layout::Key;

/// How much of the tree sled may keep in memory, in bytes. Replay and reports read each entry once, so more
/// would not help.
const CACHE_BYTES: u64 = 16 << 20;

/// How many times each value is read, as a workaround. sled evicts from its cache only after 64 reads around a page,
/// and a leaf page has only about 16 values. With one read per value, the cache would keep nearly everything.
const READS_PER_VALUE: usize = 4;

/// How often sled's own thread collects garbage, in milliseconds. Flushes do not wait for it.
const HOUSEKEEPING_MS: u64 = 1000;

/// How long to wait for sled's file lock, which the threads of a just-closed store may still hold. The holder cannot be
/// another process, because the caller has locked the data directory.
const REOPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// An open database of sled with one tree in it.
#[derive(Debug)]
pub(super) struct Sled {
    tree: Tree,
    db: Db,
    /// The one file that holds the data.
    file: File,
    path: PathBuf,
}

impl Sled {
    /// Opens or creates the database. The caller must have exclusive use of the directory.
    pub(super) fn open(log: &Path) -> Result<Self, EngineError> {
        remove_unfinished_snapshots(log)?;
        let config = sled::Config::new()
            .path(log)
            .cache_capacity(CACHE_BYTES)
            .flush_every_ms(Some(HOUSEKEEPING_MS));
        let until = Instant::now() + REOPEN_TIMEOUT;
        let (db, tree) = loop {
            let opened = catch_sled_failures(log, || {
                let db = config.open()?;
                let tree = db.open_tree("ledger")?;
                Ok((db, tree))
            });
            match opened {
                Err(EngineError::Locked) if Instant::now() < until => {
                    thread::sleep(REOPEN_TIMEOUT / 500)
                }
                // The settings are fixed, so any other error comes from sled's files.
                Err(EngineError::Other(e)) => return Err(EngineError::Damaged(e.to_string())),
                opened => break opened?,
            }
        };
        let path = log.join("db");
        let file = File::open(&path).map_err(|e| EngineError::io("open", &path, e))?;
        // Sync the directory, so that newly created files survive a power failure.
        let synced = File::open(log).and_then(|dir| dir.sync_all());
        synced.map_err(|e| EngineError::io("sync", log, e))?;
        Ok(Self { tree, db, file, path })
    }

    /// Reads a value [`READS_PER_VALUE`] times, to trigger sled's cache eviction. A range scan would not trigger
    /// eviction, because it counts as one read per page.
    fn value(&self, key: &Key) -> sled::Result<Option<sled::IVec>> {
        for _ in 1..READS_PER_VALUE {
            self.tree.get(key)?;
        }
        self.tree.get(key)
    }

    fn catch_failures<T>(&self, call: impl FnOnce() -> sled::Result<T>) -> Result<T, EngineError> {
        catch_sled_failures(&self.path, call)
    }
}

impl KeyValueStore for Sled {
    fn read(&self, key: &Key, into: &mut Vec<u8>) -> Result<bool, EngineError> {
        let value = self.catch_failures(|| self.value(key))?;
        into.extend_from_slice(value.as_deref().unwrap_or_default());
        Ok(value.is_some())
    }

    fn last_before(&self, key: &Key) -> Result<Option<Key>, EngineError> {
        let previous = self.catch_failures(|| self.tree.get_lt(key))?;
        previous.map(|(key, _)| as_key(&key)).transpose()
    }

    fn keys(&self, range: RangeInclusive<Key>, limit: usize) -> Result<Vec<Key>, EngineError> {
        let keys = self.catch_failures(|| {
            self.tree.range(range).keys().take(limit).collect::<Result<Vec<_>, _>>()
        })?;
        keys.iter().map(|key| as_key(key)).collect()
    }

    fn apply(&self, batch: Batch) -> Result<(), EngineError> {
        let mut changes = sled::Batch::default();
        for (key, value) in batch.changes {
            match value {
                Some(value) => changes.insert(&key, value),
                None => changes.remove(&key),
            }
        }
        self.catch_failures(|| self.tree.apply_batch(changes))
    }

    fn sync(&self) -> Result<(), EngineError> {
        self.catch_failures(|| self.db.flush().map(|_| ()))?;
        // sled's flush writes back its pages, but neither persists the file's length nor flushes the disk's write
        // cache. `sync_data` does both.
        self.file.sync_data().map_err(|e| EngineError::io("sync", &self.path, e))
    }
}

/// Removes half-written snapshots of sled's page table. sled writes a snapshot whenever it opens its files. If a full
/// disk or a kill interrupts that write, the next start mistakes the partial file for the newest snapshot, and reports
/// the database as corrupt. Removal is safe, because the previous snapshot and the log after it are intact.
fn remove_unfinished_snapshots(log: &Path) -> Result<(), EngineError> {
    let files = match fs::read_dir(log) {
        Ok(files) => files,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(e) => return Err(EngineError::io("read", log, e)),
    };
    for file in files.flatten() {
        let name = file.file_name();
        let is_unfinished = name
            .to_str()
            .is_some_and(|name| name.starts_with("snap.") && name.ends_with(".generating"));
        if is_unfinished {
            let path = file.path();
            tracing::info!(path = %path.display(), "removing an unfinished snapshot of the storage engine");
            fs::remove_file(&path).map_err(|e| EngineError::io("remove", &path, e))?;
        }
    }
    Ok(())
}

/// Calls sled, and converts its errors and panics into an [`EngineError`]. Damaged files can make sled panic.
fn catch_sled_failures<T>(
    path: &Path,
    call: impl FnOnce() -> sled::Result<T>,
) -> Result<T, EngineError> {
    match catch_unwind(AssertUnwindSafe(call)) {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(sled::Error::Io(e))) if is_lock_error(&e) => Err(EngineError::Locked),
        Ok(Err(e @ sled::Error::Corruption { .. })) => Err(EngineError::Damaged(e.to_string())),
        Ok(Err(sled::Error::Io(e))) if is_truncated(&e) => Err(EngineError::Damaged(e.to_string())),
        Ok(Err(sled::Error::Io(e))) => Err(EngineError::io("use", path, e)),
        Ok(Err(e)) => Err(EngineError::Other(e.into())),
        Err(_) => {
            Err(EngineError::Damaged("its storage engine could not read its files".to_owned()))
        }
    }
}

fn as_key(bytes: &[u8]) -> Result<Key, EngineError> {
    bytes.try_into().map_err(|_| EngineError::Damaged("it has a malformed key".to_owned()))
}

/// Whether the engine's files are locked. sled has no kind of error for that.
fn is_lock_error(e: &io::Error) -> bool {
    e.to_string().starts_with("could not acquire lock")
}

/// Whether a file of the engine is shorter than it should be.
fn is_truncated(e: &io::Error) -> bool {
    matches!(e.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData)
}
