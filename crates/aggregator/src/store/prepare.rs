//! Writes a snapshot to disk in small slices, before the log compaction that will use it. A snapshot can be megabytes
//! large, and writing it at once would delay commits.

use multibeam_ledger::node::disk::CompactedSnapshot;

use super::StoreError;
use super::durable::PreparedSnapshot;
use super::durable::Store;
use super::engine::Batch;
use super::layout::{self, CHUNK_BYTES, PARTS_GENERATION};

/// The size of one slice. It is small, because a concurrent commit must wait for the slice and flush it.
const SLICE_BYTES: usize = 64 << 10;

impl Store {
    /// Writes one slice; true while there is more.
    pub(super) fn write_snapshot_slice(
        &mut self,
        compact: &CompactedSnapshot,
    ) -> Result<bool, StoreError> {
        let base = compact.base.index;
        let mut prepared = match self.prepared.filter(|prepared| prepared.base == base) {
            Some(prepared) => prepared,
            None => {
                self.abandon_prepared_snapshot();
                PreparedSnapshot { base, number: self.allocate_part(), next_chunk: 0 }
            }
        };
        let mut batch = Batch::default();
        let mut has_more = true;
        for _ in 0..SLICE_BYTES / CHUNK_BYTES {
            let value = layout::chunk(
                PARTS_GENERATION,
                prepared.number,
                &compact.state,
                prepared.next_chunk,
            );
            let Some((key, value)) = value else {
                has_more = false;
                break;
            };
            batch.insert(key, value);
            prepared.next_chunk += 1;
        }
        self.writer.apply(batch)?;
        self.prepared = Some(prepared);
        Ok(has_more)
    }

    /// Writes the rest of the snapshot, and returns the number of the part that holds it.
    pub(super) fn finish_prepared_snapshot(
        &mut self,
        compact: &CompactedSnapshot,
    ) -> Result<u64, StoreError> {
        while self.write_snapshot_slice(compact)? {
            // Sync after each slice, because the storage engine is not crash-safe with large unsynced writes.
            self.writer.sync()?;
        }
        match self.prepared.take() {
            Some(prepared) => Ok(prepared.number),
            None => self.write_part(&compact.state),
        }
    }

    /// Leaves what was prepared for [`super::Disk::tidy`] to remove.
    pub(super) fn abandon_prepared_snapshot(&mut self) {
        self.may_have_orphans |= self.prepared.take().is_some();
    }
}
