//! The metadata of a Raft log store, and how each `Disk` call changes it. The *base* is the log position of the stored
//! snapshot. This module does no I/O, so the on-disk and in-memory stores share it.

use std::collections::BTreeSet;
use std::sync::Arc;

use multibeam_ledger::node::disk::{
    CompactedSnapshot, DiskContents, HardState, LogStart, LogWrite, SnapshotBase, SnapshotInstall,
};
use serde::{Deserialize, Serialize};

use super::disk::Identity;
use super::entry_set::EntrySet;

/// The root record, which says which stored data is live. Every `Disk` call that changes the store rewrites it, so the
/// call takes effect atomically. Data that the record does not refer to is garbage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RootRecord {
    /// Incremented by every change, so that the newest root record can be told from older versions.
    #[serde(rename = "seq")]
    pub(super) write_number: u64,
    pub(super) identity: Option<Identity>,
    /// The key prefix under which the log is written. Installing a snapshot starts a new generation, so that new
    /// entries never mix with old ones.
    pub(super) generation: u32,
    pub(super) base: SnapshotBase,
    pub(super) hard: HardState,
    pub(super) start: LogStart,
    /// Pairs of (first index of a term, term), in log order.
    pub(super) terms: Vec<(u64, u64)>,
    pub(super) last: u64,
    /// The number of the part (a separately stored large object) that holds the snapshot.
    #[serde(rename = "state")]
    pub(super) snapshot_part: Option<u64>,
    /// The number of the part that lists the entries kept for their payloads.
    #[serde(rename = "kept")]
    pub(super) kept_list_part: Option<u64>,
    /// The number of the part that lists the entries awaiting deletion.
    #[serde(rename = "doomed")]
    pub(super) garbage_list_part: Option<u64>,
}

/// The root record and the lists that it refers to.
#[derive(Clone, Debug, Default)]
pub(super) struct StoreMetadata {
    pub(super) root_record: RootRecord,
    /// Entries from before the log's start that are kept because the snapshot refers to their payloads.
    pub(super) kept_entries: Arc<EntrySet>,
    /// Obsolete entries that have yet to be deleted.
    pub(super) garbage: Arc<EntrySet>,
}

/// The entries that are visible to readers.
#[derive(Clone, Debug, Default)]
pub(super) struct ReaderView {
    /// Increases whenever entries are hidden, so that a reader can tell a concurrent removal from corruption.
    pub(super) epoch: u64,
    generation: u32,
    first: u64,
    last: u64,
    terms: Arc<[(u64, u64)]>,
    kept: Arc<EntrySet>,
}

/// The payload entries received with a snapshot that is not installed yet.
#[derive(Clone, Debug, Default)]
pub(super) struct StagedEntries {
    pub(super) generation: u32,
    pub(super) indexes: Vec<u64>,
}

/// Why a change is inconsistent with the stored log. All fields are log indexes.
#[derive(Debug, thiserror::Error)]
pub(super) enum InvalidChange {
    #[error("entry {first} does not follow a log of {base} to {last}")]
    Gap { first: u64, base: u64, last: u64 },
    #[error("entry {found} stands where {index} is expected")]
    Misplaced { found: u64, index: u64 },
    #[error("base {new} is not among {old} to {last}")]
    Base { new: u64, old: u64, last: u64 },
    #[error("a log from {first} cannot begin at {start} with base {new}")]
    Start { first: u64, start: u64, new: u64 },
    #[error("base {new} to be installed lies before base {old}")]
    OlderBase { new: u64, old: u64 },
    #[error("the entries to be kept are not in order")]
    Unsorted,
}

impl StoreMetadata {
    /// Initializes the metadata of a new store.
    pub(super) fn initialize(&mut self, identity: &Identity, base: &SnapshotBase, generation: u32) {
        let record = &mut self.root_record;
        record.write_number += 1;
        record.identity = Some(identity.clone());
        record.generation = generation;
        record.start = LogStart { first: base.index + 1, before: base.term };
        record.last = base.index;
        record.hard = HardState { term: base.term, vote: 0, commit: base.index };
        record.base = base.clone();
    }

    /// Applies a write. Returns the first and the last index of the entries that it replaces.
    pub(super) fn write(&mut self, write: &LogWrite) -> Result<Option<(u64, u64)>, InvalidChange> {
        let record = &mut self.root_record;
        record.write_number += 1;
        if let Some(hard) = write.hard {
            record.hard = hard;
        }
        let Some(first) = write.entries.first().map(|entry| entry.index) else {
            return Ok(None);
        };
        let base = record.base.index;
        let last = record.last;
        if first <= base || first > last + 1 {
            return Err(InvalidChange::Gap { first, base, last });
        }
        record.terms.retain(|&(from, _)| from < first);
        record.last = first - 1;
        for (index, entry) in (first..).zip(&write.entries) {
            if !record.append(entry.index, entry.term) {
                return Err(InvalidChange::Misplaced { found: entry.index, index });
            }
        }
        Ok((first <= last).then_some((first, last)))
    }

    /// Moves to a later snapshot, and possibly a later start of the log.
    pub(super) fn compact(&mut self, compact: &CompactedSnapshot) -> Result<(), InvalidChange> {
        let record = &mut self.root_record;
        record.write_number += 1;
        let old_base = record.base.index;
        let new_base = compact.base.index;
        let first = record.start.first;
        let start = compact.start.first;
        if new_base < old_base || new_base > record.last {
            return Err(InvalidChange::Base { new: new_base, old: old_base, last: record.last });
        }
        if start < first || start > new_base + 1 {
            return Err(InvalidChange::Start { first, start, new: new_base });
        }
        if !compact.keep.is_sorted() {
            return Err(InvalidChange::Unsorted);
        }
        let mut compacted = EntrySet::default();
        compacted.add(record.generation, first..start);
        let garbage =
            compacted.split_off_rejected(|_, index| compact.keep.binary_search(&index).is_ok());
        if !compacted.is_empty() {
            Arc::make_mut(&mut self.kept_entries).extend(compacted);
        }
        record.base = compact.base.clone();
        record.start = compact.start;
        record.terms = terms_from(&record.terms, start, record.last);
        self.mark_for_deletion(garbage);
        Ok(())
    }

    /// Resets the log to a snapshot from another node.
    pub(super) fn install(
        &mut self,
        install: &SnapshotInstall,
        staged: StagedEntries,
    ) -> Result<(), InvalidChange> {
        let record = &mut self.root_record;
        record.write_number += 1;
        let old_base = record.base.index;
        let new_base = install.base.index;
        let last = record.last;
        if new_base < old_base {
            return Err(InvalidChange::OlderBase { new: new_base, old: old_base });
        }
        // Keep the local entries up to the new base, for their payloads. Uncommitted local entries may differ from the
        // leader's. This is harmless: if the snapshot refers to such an entry, the leader has sent the correct version,
        // and the staged version replaces the local entry.
        let mut kept = EntrySet::clone(&self.kept_entries);
        kept.add(record.generation, record.start.first..=last);
        let received = staged.indexes.iter().copied().collect::<BTreeSet<_>>();
        let mut garbage =
            kept.split_off_rejected(|_, index| index <= new_base && !received.contains(&index));
        kept.add(staged.generation, received.range(..=new_base).copied());
        garbage.add(staged.generation, received.range(new_base + 1..).copied());
        self.kept_entries = Arc::new(kept);
        // Start a new generation. The staged generation may have entries after the base, which must not be mistaken for
        // log entries.
        record.generation = staged.generation + 1;
        record.base = install.base.clone();
        record.hard = install.hard;
        record.start = LogStart { first: new_base + 1, before: install.base.term };
        record.terms = Vec::new();
        record.last = new_base;
        self.mark_for_deletion(garbage);
        Ok(())
    }

    /// Marks for deletion the kept entries for which `keep` returns false. Returns whether any entry was marked.
    pub(super) fn retain_kept_entries(&mut self, keep: impl Fn(u64) -> bool) -> bool {
        let mut kept = EntrySet::clone(&self.kept_entries);
        let garbage = kept.split_off_rejected(|_, index| keep(index));
        if garbage.is_empty() {
            return false;
        }
        self.root_record.write_number += 1;
        self.kept_entries = Arc::new(kept);
        self.mark_for_deletion(garbage);
        true
    }

    /// Whether an entry is in the log or kept.
    pub(super) fn is_live(&self, generation: u32, index: u64) -> bool {
        let record = &self.root_record;
        let in_log = (record.start.first..=record.last).contains(&index);
        (generation == record.generation && in_log) || self.kept_entries.contains(generation, index)
    }

    fn mark_for_deletion(&mut self, entries: EntrySet) {
        if !entries.is_empty() {
            Arc::make_mut(&mut self.garbage).extend(entries);
        }
    }

    pub(super) fn reader_view(&self, epoch: u64) -> ReaderView {
        let record = &self.root_record;
        ReaderView {
            epoch,
            generation: record.generation,
            first: record.start.first,
            last: record.last,
            terms: record.terms.as_slice().into(),
            kept: Arc::clone(&self.kept_entries),
        }
    }

    /// The data that a node needs at start-up.
    pub(super) fn to_disk_contents(&self, state: Vec<u8>) -> DiskContents {
        let record = &self.root_record;
        DiskContents {
            base: record.base.clone(),
            state,
            hard: record.hard,
            start: record.start,
            terms: record.terms.clone(),
            last: record.last,
        }
    }
}

impl RootRecord {
    /// Adds an entry; false if it does not follow the last one.
    pub(super) fn append(&mut self, index: u64, term: u64) -> bool {
        if self.last.checked_add(1) != Some(index) {
            return false;
        }
        if self.terms.last().is_none_or(|&(_, last)| last != term) {
            self.terms.push((index, term));
        }
        self.last = index;
        true
    }

    /// Describes an inconsistency in the record, if any. Only damage or a bug can cause one.
    pub(super) fn inconsistency(&self) -> Option<&'static str> {
        let term_starts: Vec<u64> = self.terms.iter().map(|&(from, _)| from).collect();
        let base = self.base.index;
        let first = self.start.first;
        let last = self.last;
        if self.identity.is_none() && (base, first, last) != (0, 0, 0) {
            Some("it has a log, but no owner")
        } else if last < base || (self.identity.is_some() && !(1..=base + 1).contains(&first)) {
            Some("its log has a gap")
        } else if term_starts.first().copied() != (last >= first && last > 0).then_some(first) {
            Some("the terms of its log are not those of its entries")
        } else if !term_starts.is_sorted_by(|a, b| a < b)
            || term_starts.last().is_some_and(|term_start| *term_start > last)
        {
            Some("the terms of its log are not in order")
        } else if self.snapshot_part.is_none() && base > 0 {
            Some("its log begins after a state that is missing")
        } else {
            None
        }
    }
}

impl ReaderView {
    /// The generation that holds the entry at `index`, and its expected term if that is known.
    pub(super) fn locate(&self, index: u64) -> Option<(u32, Option<u64>)> {
        if index > self.last {
            None
        } else if index >= self.first && index > 0 {
            let position = self.terms.partition_point(|&(from, _)| from <= index);
            let term = position.checked_sub(1).and_then(|position| self.terms.get(position));
            Some((self.generation, term.map(|&(_, term)| term)))
        } else {
            self.kept.newest_generation_of(index).map(|generation| (generation, None))
        }
    }

    /// Hides the entries from `from` on.
    pub(super) fn truncate(&mut self, from: u64) {
        self.epoch += 1;
        self.last = self.last.min(from.saturating_sub(1));
    }
}

/// Trims a list of (first index, term) pairs to a log that spans `first..=last`.
fn terms_from(terms: &[(u64, u64)], first: u64, last: u64) -> Vec<(u64, u64)> {
    if first > last {
        return Vec::new();
    }
    let split = terms.partition_point(|&(from, _)| from <= first);
    let first_term = terms[..split].last().map(|&(_, term)| (first, term));
    first_term.into_iter().chain(terms[split..].iter().copied()).collect()
}
