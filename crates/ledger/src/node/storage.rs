//! The node's log as the raft crate sees it: the index range and terms in memory, the newest entries in a
//! bounded cache, older ones from the disk.

use std::collections::VecDeque;
use std::error::Error;
use std::sync::OnceLock;

use raft::eraftpb::{Entry, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};

use super::convert;
use super::disk::{DiskContents, HardState, LogEntry, LogStart, Membership, ReadLog, SnapshotBase};

/// The maximum size of the cache. It holds the newest entries, which followers and the state machine need next.
const CACHE_BYTES: usize = 16 << 20;

/// The log of one node.
pub(super) struct LogStore<L> {
    disk: L,
    hard_state: HardState,
    start: LogStart,
    last_index: u64,
    /// Pairs of (first index of a term, term), in log order.
    terms: VecDeque<(u64, u64)>,
    cache: Cache,
    applied_index_and_term: (u64, u64),
    membership: Membership,
    /// The first disk read error. The raft crate would panic on it, so it gets an empty entry instead.
    failure: OnceLock<Box<dyn Error + Send + Sync>>,
}

#[derive(Default)]
struct Cache {
    entries: VecDeque<LogEntry>,
    bytes: usize,
}

impl<L: ReadLog> LogStore<L> {
    pub(super) fn new(recovered: &DiskContents, disk: L) -> Self {
        // Updates of only the commit index are not synced, so the stored commit index may lag behind the snapshot
        // (`base`).
        let commit = recovered.hard.commit.max(recovered.base.index);
        Self {
            disk,
            hard_state: HardState { commit, ..recovered.hard },
            start: recovered.start,
            last_index: recovered.last,
            terms: recovered.terms.iter().copied().collect(),
            cache: Cache::default(),
            applied_index_and_term: (recovered.base.index, recovered.base.term),
            membership: recovered.base.membership.clone(),
            failure: OnceLock::new(),
        }
    }

    pub(super) fn log_start(&self) -> LogStart {
        self.start
    }

    pub(super) fn last_log_index(&self) -> u64 {
        self.last_index
    }

    /// The index and the term of the last entry that was applied.
    pub(super) fn applied_index_and_term(&self) -> (u64, u64) {
        self.applied_index_and_term
    }

    pub(super) fn set_applied(&mut self, index: u64, term: u64) {
        self.applied_index_and_term = (index, term);
    }

    pub(super) fn membership(&self) -> &Membership {
        &self.membership
    }

    pub(super) fn set_membership(&mut self, membership: Membership) {
        self.membership = membership;
    }

    /// The metadata of a snapshot at the last applied entry.
    pub(super) fn snapshot_metadata(&self) -> SnapshotBase {
        let (index, term) = self.applied_index_and_term;
        SnapshotBase { index, term, membership: self.membership.clone() }
    }

    pub(super) fn hard_state(&self) -> HardState {
        self.hard_state
    }

    pub(super) fn set_hard_state(&mut self, hard_state: HardState) {
        self.hard_state = hard_state;
    }

    pub(super) fn take_read_error(&mut self) -> Option<Box<dyn Error + Send + Sync>> {
        self.failure.take()
    }

    /// Records entries that were written to disk.
    pub(super) fn append(&mut self, entries: Vec<LogEntry>) {
        let Some(first) = entries.first().map(|entry| entry.index) else { return };
        while self.terms.back().is_some_and(|(from, _)| *from >= first) {
            self.terms.pop_back();
        }
        for entry in entries {
            if self.terms.back().is_none_or(|(_, term)| *term != entry.term) {
                self.terms.push_back((entry.index, entry.term));
            }
            self.last_index = entry.index;
            self.cache.push(entry);
        }
    }

    /// Moves the start of the log forward, for a compaction.
    pub(super) fn set_log_start(&mut self, start: LogStart) {
        self.start = start;
        // Drop the terms that end before the log's new first entry.
        while self.terms.get(1).is_some_and(|(from, _)| *from <= start.first) {
            self.terms.pop_front();
        }
        if self.last_index < start.first {
            self.terms.clear();
        }
    }

    /// Resets the log to a snapshot received from another member.
    pub(super) fn reset_to_snapshot(&mut self, base: &SnapshotBase, hard_state: HardState) {
        self.start = LogStart { first: base.index + 1, before: base.term };
        self.last_index = base.index;
        self.terms.clear();
        self.cache = Cache::default();
        self.hard_state = hard_state;
        self.applied_index_and_term = (base.index, base.term);
        self.membership = base.membership.clone();
    }

    /// The term of the entry at `index`. It is known for all entries in the log, and for the entry just before the
    /// log's start.
    pub(super) fn term_at(&self, index: u64) -> Option<u64> {
        if index + 1 == self.start.first {
            return Some(self.start.before);
        }
        if index < self.start.first || index > self.last_index {
            return None;
        }
        self.terms.iter().rev().find(|(from, _)| *from <= index).map(|(_, term)| *term)
    }

    fn read(&self, index: u64) -> Entry {
        if let Some(entry) = self.cache.get(index) {
            return convert::raft_entry(entry.clone());
        }
        let failure = match self.disk.entry(index) {
            Ok(Some(entry)) => return convert::raft_entry(entry),
            Ok(None) => format!("entry {index} is missing from the log").into(),
            Err(error) => error,
        };
        // The failure stops the node before it applies or sends the empty entry.
        let _ = self.failure.set(failure);
        Entry { index, term: self.term_at(index).unwrap_or_default(), ..Entry::default() }
    }
}

impl<L: ReadLog> Storage for LogStore<L> {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState {
            hard_state: convert::raft_hard_state(self.hard_state),
            conf_state: convert::conf_state(&self.membership),
        })
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low < self.start.first {
            return Err(raft::Error::Store(StorageError::Compacted));
        }
        let max_bytes = max_size.into().unwrap_or(u64::MAX);
        let mut entries = Vec::new();
        let mut bytes = 0;
        for index in low..high {
            let entry = self.read(index);
            bytes += entry.data.len() as u64;
            if bytes > max_bytes && !entries.is_empty() {
                break;
            }
            entries.push(entry);
        }
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        self.term_at(index).ok_or(raft::Error::Store(if index < self.start.first {
            StorageError::Compacted
        } else {
            StorageError::Unavailable
        }))
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.start.first)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last_index)
    }

    /// Returns only the metadata of a snapshot at the last applied entry. The data is sent outside raft's messages.
    fn snapshot(&self, request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        let (index, term) = self.applied_index_and_term;
        if index < request_index {
            return Err(raft::Error::Store(StorageError::SnapshotTemporarilyUnavailable));
        }
        let mut snapshot = Snapshot::default();
        let metadata = snapshot.mut_metadata();
        metadata.index = index;
        metadata.term = term;
        metadata.set_conf_state(convert::conf_state(&self.membership));
        Ok(snapshot)
    }
}

impl Cache {
    fn push(&mut self, entry: LogEntry) {
        while self.entries.back().is_some_and(|last| last.index >= entry.index) {
            let replaced = self.entries.pop_back();
            self.bytes -= replaced.map_or(0, |entry| entry.data.len());
        }
        self.bytes += entry.data.len();
        self.entries.push_back(entry);
        while self.bytes > CACHE_BYTES && self.entries.len() > 1 {
            let oldest = self.entries.pop_front();
            self.bytes -= oldest.map_or(0, |entry| entry.data.len());
        }
    }

    fn get(&self, index: u64) -> Option<&LogEntry> {
        let first = self.entries.front()?.index;
        self.entries.get(usize::try_from(index.checked_sub(first)?).ok()?)
    }
}
