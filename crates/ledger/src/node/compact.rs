//! When the disk gets a newer base, and where the log begins after that.

use super::Node;
use super::disk::{Base, Compact, ReadLog, Start};
use crate::Ledger;

/// A newer state for the disk. Encoding it takes long if there are many reports, so another thread can do
/// that while the node continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compaction {
    base: Base,
    start: Start,
    /// Where the log began before.
    begun: u64,
    ledger: Ledger,
}

impl Compaction {
    /// Encodes the state for the disk. Call [`Node::compacted`] when the disk has stored the result.
    #[must_use]
    pub fn make(self) -> Compact {
        Compact {
            state: self.ledger.snapshot(),
            keep: self.ledger.payloads(self.begun..self.start.first),
            base: self.base,
            start: self.start,
        }
    }
}

impl<L: ReadLog> Node<L> {
    /// Records that the disk has stored the result of the last [`Compaction`], whose state has this many bytes. Call
    /// this after every compaction that no install has made void: until then there is no other one.
    pub fn compacted(&mut self, bytes: u64) {
        self.compacting = false;
        self.base_bytes = bytes;
    }

    /// A newer base for the disk, if enough was applied since the last one, and the disk has stored that one.
    pub(super) fn compact(&mut self) -> Option<Compaction> {
        let (applied, _) = self.raw.store().applied();
        let config = &self.config;
        let worth = config.compact_every.max(self.base_bytes / config.state_bytes_per_entry.max(1));
        if self.compacting || applied.saturating_sub(self.base) < worth {
            return None;
        }
        let old = self.raw.store().start();
        let kept = (applied + 1).saturating_sub(self.config.trailing);
        let most = (applied + 1).saturating_sub(self.config.trailing_most);
        let first = kept.min(self.needed_by_others().max(most)).max(old.first);
        let before = self.raw.store().term_at(first - 1)?;
        let start = Start { first, before };
        let (base, ledger) = (self.raw.store().base(), self.ledger.clone());
        self.base = applied;
        self.compacting = true;
        self.raw.mut_store().begin_at(start);
        Some(Compaction { base, start, begun: old.first, ledger })
    }

    /// The first entry that some other member still needs, as far as the leader knows.
    fn needed_by_others(&self) -> u64 {
        if !self.leads() {
            return u64::MAX;
        }
        let others = self.raw.raft.prs().iter().filter(|(id, _)| **id != self.config.id.0);
        others
            .map(|(_, peer)| peer.matched.max(peer.pending_snapshot) + 1)
            .min()
            .unwrap_or(u64::MAX)
    }
}
