//! Reads Raft log entries from any thread, concurrently with the single writer. The writer publishes a *view* of the
//! visible entries, whose *epoch* increases whenever entries are hidden.

use std::error::Error;
use std::fs::File;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock};

use multibeam_ledger::node::disk::{LogEntry, ReadLog};

use super::StoreError;
use super::engine::{Engine, ObjectLookup};
use super::frame::Frame;
use super::metadata::ReaderView;

/// The read side of a store.
#[derive(Debug)]
pub(super) struct Reader {
    pub(super) engine: Engine,
    view: RwLock<ReaderView>,
    /// The frame (block of entries stored together) that was read last. Caching it helps because entries are mostly
    /// read in order.
    cached_frame: Mutex<Option<CachedFrame>>,
    /// The first damage that was found.
    damage: OnceLock<String>,
    // Keeps the data directory locked while this reader has the engine's files open, even if the store is dropped
    // first. Declared after `engine`, so that it is dropped later.
    _lock: Arc<File>,
}

#[derive(Debug)]
struct CachedFrame {
    /// The view epoch in which the frame was read. In a later epoch its entries may have been overwritten.
    epoch: u64,
    generation: u32,
    frame: Frame,
}

impl Reader {
    pub(super) fn new(engine: Engine, view: ReaderView, lock: Arc<File>) -> Self {
        Self {
            engine,
            view: RwLock::new(view),
            cached_frame: Mutex::new(None),
            damage: OnceLock::new(),
            _lock: lock,
        }
    }

    pub(super) fn view(&self) -> ReaderView {
        self.view.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn set_view(&self, view: ReaderView) {
        *self.view.write().unwrap_or_else(PoisonError::into_inner) = view;
    }

    /// Damage that a read has found, if any.
    pub(super) fn damage(&self) -> Option<&str> {
        self.damage.get().map(String::as_str)
    }

    /// Reads an entry. Any damage is recorded for the writer, which then stops: a node that has lost acknowledged data
    /// must not continue.
    pub(super) fn read(&self, index: u64) -> Result<Option<LogEntry>, StoreError> {
        let read = self.read_with_retry(index);
        if let Err(error) = &read {
            let problem = match error {
                StoreError::Damaged { what: problem, .. } => problem.clone(),
                other => other.to_string(),
            };
            let _ = self.damage.set(problem);
        }
        read
    }

    fn read_with_retry(&self, index: u64) -> Result<Option<LogEntry>, StoreError> {
        loop {
            let view = self.view();
            let Some((generation, term)) = view.locate(index) else {
                return Ok(None);
            };
            let problem = match self.read_through_cache(view.epoch, generation, index)? {
                ObjectLookup::Intact(entry) if term.is_none_or(|term| term == entry.term) => {
                    return Ok(Some(entry));
                }
                ObjectLookup::Intact(_) => "has another term than before",
                ObjectLookup::Missing => "is missing",
                ObjectLookup::Corrupt(problem) => problem,
            };
            // The writer always hides entries before it changes them. So if the epoch is unchanged, the problem is real
            // damage and not a race.
            if self.view().epoch == view.epoch {
                return Err(self.engine.corruption_error(format!("entry {index} {problem}")));
            }
        }
    }

    fn read_through_cache(
        &self,
        epoch: u64,
        generation: u32,
        index: u64,
    ) -> Result<ObjectLookup<LogEntry>, StoreError> {
        let mut cache = self.cached_frame.lock().unwrap_or_else(PoisonError::into_inner);
        let cached =
            cache.as_ref().filter(|last| (last.epoch, last.generation) == (epoch, generation));
        if let Some(entry) = cached.and_then(|cached| cached.frame.entry(index)) {
            return Ok(ObjectLookup::Intact(entry.clone()));
        }
        Ok(match self.engine.read_frame(generation, index)? {
            ObjectLookup::Intact(frame) => {
                let entry = frame.entry(index).cloned();
                *cache = Some(CachedFrame { epoch, generation, frame });
                entry.map_or(ObjectLookup::Missing, ObjectLookup::Intact)
            }
            ObjectLookup::Missing => ObjectLookup::Missing,
            ObjectLookup::Corrupt(problem) => ObjectLookup::Corrupt(problem),
        })
    }
}

impl ReadLog for Reader {
    fn entry(&self, index: u64) -> Result<Option<LogEntry>, Box<dyn Error + Send + Sync>> {
        self.read(index).map_err(Into::into)
    }
}
