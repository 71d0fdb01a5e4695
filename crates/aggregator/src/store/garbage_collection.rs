//! Garbage collection: deletes obsolete data from the store, in slices that are too small to delay commits.

use std::ops::RangeInclusive;
use std::sync::Arc;

use multibeam_ledger::node::disk::LogEntry;

use super::StoreError;
use super::durable::Store;
use super::engine::{Batch, ObjectLookup};
use super::layout::{self, FIRST_GENERATION, Key, PARTS_GENERATION};

/// The maximum number of values removed in one slice. Commits wait while the engine rewrites the affected tree leaves.
const MAX_REMOVALS_PER_SLICE: usize = 64;

const MAX_FRAMES_PER_SLICE: usize = 256;

impl Store {
    /// Deletes one slice of garbage. Successive calls delete the obsolete log entries, then the stored list of those
    /// entries, and then any orphaned data. Returns true while there is more.
    pub(super) fn collect_garbage_slice(&mut self) -> Result<bool, StoreError> {
        let mut batch = Batch::default();
        let mut budget = MAX_REMOVALS_PER_SLICE;
        for _ in 0..MAX_FRAMES_PER_SLICE {
            let Some((generation, index)) = self.metadata.garbage.last() else {
                break;
            };
            let first = match self.writer.engine.read_frame(generation, index)? {
                ObjectLookup::Intact(frame) if frame.entry(index).is_some() => {
                    let is_live = |entry: &LogEntry| self.metadata.is_live(generation, entry.index);
                    let frame_start = frame.first_index();
                    let keys = layout::key_range(generation, frame_start, frame_start);
                    // A frame (a block of entries stored together) is deleted only if none of its entries is live.
                    if !frame.entries().iter().any(is_live)
                        && self.remove_within_budget(&mut batch, keys, &mut budget)?
                    {
                        break;
                    }
                    frame_start
                }
                ObjectLookup::Corrupt(problem) => {
                    return Err(self
                        .writer
                        .engine
                        .corruption_error(format!("entry {index} {problem}")));
                }
                // The stored list is not updated as entries are deleted, so after a restart it may name entries that no
                // longer exist.
                ObjectLookup::Intact(_) | ObjectLookup::Missing => index,
            };
            let garbage = Arc::make_mut(&mut self.metadata.garbage);
            while garbage.last().is_some_and(|last| last.0 == generation && last.1 >= first) {
                garbage.remove_last();
            }
        }
        self.writer.apply(batch)?;
        if !self.metadata.garbage.is_empty() {
            return Ok(true);
        }
        if self.metadata.root_record.garbage_list_part.is_some() {
            let mut metadata = self.metadata.clone();
            metadata.root_record.write_number += 1;
            metadata.root_record.garbage_list_part = None;
            self.commit(metadata, Batch::default(), false)?;
            self.may_have_orphans = true;
        }
        if self.may_have_orphans {
            self.may_have_orphans = self.remove_orphans_slice()?;
        }
        Ok(self.may_have_orphans)
    }

    /// Deletes one slice of orphans: data that the store's root record does not refer to. Orphans are entries from a
    /// snapshot transfer that was never installed, and parts (large objects) that were replaced or never committed.
    /// Returns true while there is more.
    fn remove_orphans_slice(&self) -> Result<bool, StoreError> {
        let record = &self.metadata.root_record;
        let mut batch = Batch::default();
        let mut budget = MAX_REMOVALS_PER_SLICE;
        let mut from = layout::key(FIRST_GENERATION, 0, 0);
        let mut more = false;
        while let Some((generation, index)) = self.writer.engine.first_position_from(from)? {
            let (is_live, range) = if generation == PARTS_GENERATION {
                let prepared = self.prepared_snapshot.map(|prepared| prepared.part_number);
                let parts = [
                    record.snapshot_part,
                    record.kept_list_part,
                    record.garbage_list_part,
                    prepared,
                ];
                (parts.contains(&Some(index)), layout::key_range(PARTS_GENERATION, index, index))
            } else {
                let is_live = generation == record.generation
                    || self.metadata.kept_entries.has_generation(generation)
                    || generation >= self.first_uncommitted_generation();
                (is_live, layout::key_range(generation, 0, u64::MAX))
            };
            from = next_key(*range.end());
            if !is_live && self.remove_within_budget(&mut batch, range, &mut budget)? {
                more = true;
                break;
            }
        }
        self.writer.apply(batch)?;
        Ok(more)
    }

    /// Adds the removal of `keys` to the batch. Returns true if the budget did not cover all of them.
    fn remove_within_budget(
        &self,
        batch: &mut Batch,
        keys: RangeInclusive<Key>,
        budget: &mut usize,
    ) -> Result<bool, StoreError> {
        let existing = self.writer.engine.keys(keys, *budget + 1)?;
        let is_over_budget = existing.len() > *budget;
        for key in existing.into_iter().take(*budget) {
            batch.remove(key);
            *budget -= 1;
        }
        Ok(is_over_budget)
    }
}

fn next_key(key: Key) -> Key {
    (u128::from_be_bytes(key) + 1).to_be_bytes()
}
