//! Log compaction: decides when to store a new snapshot of the ledger, and how much of the log to drop.

use super::Node;
use super::disk::{CompactedSnapshot, LogStart, ReadLog, SnapshotBase};
use crate::Ledger;

/// A snapshot that has yet to be encoded and stored. Encoding is slow if there are many reports, so another thread can
/// do it while the node continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compaction {
    base: SnapshotBase,
    start: LogStart,
    /// The log's first index before this compaction.
    previous_first: u64,
    ledger: Ledger,
}

impl Compaction {
    /// Encodes the state for the disk. Call [`Node::finish_compaction`] when the disk has stored the result.
    pub fn encode_snapshot(self) -> CompactedSnapshot {
        CompactedSnapshot {
            state: self.ledger.snapshot(),
            keep: self.ledger.payload_log_indexes(self.previous_first..self.start.first),
            base: self.base,
            start: self.start,
        }
    }
}

impl<L: ReadLog> Node<L> {
    /// Records that the last [`Compaction`] is on disk, with a snapshot of `bytes` bytes. No new compaction starts
    /// until this is called, or until an installed snapshot supersedes the compaction.
    pub fn finish_compaction(&mut self, bytes: u64) {
        self.compacting = false;
        self.snapshot_bytes = bytes;
    }

    /// Starts a compaction if enough entries were applied since the last snapshot, and no compaction is in progress.
    /// The log keeps its last `trailing` entries, or up to `trailing_most` entries if a lagging peer needs them.
    pub(super) fn start_compaction_if_due(&mut self) -> Option<Compaction> {
        let (applied, _) = self.raw_node.store().applied_index_and_term();
        let config = &self.config;
        let threshold =
            config.compact_every.max(self.snapshot_bytes / config.state_bytes_per_entry.max(1));
        if self.compacting || applied.saturating_sub(self.snapshot_index) < threshold {
            return None;
        }
        let old_start = self.raw_node.store().log_start();
        let default_first = (applied + 1).saturating_sub(self.config.trailing);
        let earliest_first = (applied + 1).saturating_sub(self.config.trailing_most);
        let first = default_first
            .min(self.first_index_needed_by_peers().max(earliest_first))
            .max(old_start.first);
        let previous_term = self.raw_node.store().term_at(first - 1)?;
        let start = LogStart { first, before: previous_term };
        let base = self.raw_node.store().snapshot_metadata();
        let ledger = self.ledger.clone();
        self.snapshot_index = applied;
        self.compacting = true;
        self.raw_node.mut_store().set_log_start(start);
        Some(Compaction { base, start, previous_first: old_start.first, ledger })
    }

    /// The first entry that some other member still needs, as far as the leader knows.
    fn first_index_needed_by_peers(&self) -> u64 {
        if !self.is_leader() {
            return u64::MAX;
        }
        let others = self.raw_node.raft.prs().iter().filter(|(id, _)| **id != self.config.id.0);
        others
            .map(|(_, peer)| peer.matched.max(peer.pending_snapshot) + 1)
            .min()
            .unwrap_or(u64::MAX)
    }
}
