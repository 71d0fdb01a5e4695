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
        snapshot: &CompactedSnapshot,
    ) -> Result<bool, StoreError> {
        let log_index = snapshot.base.index;
        let mut prepared =
            match self.prepared_snapshot.filter(|prepared| prepared.log_index == log_index) {
                Some(prepared) => prepared,
                None => {
                    self.abandon_prepared_snapshot();
                    PreparedSnapshot { log_index, part_number: self.allocate_part(), next_chunk: 0 }
                }
            };
        let mut batch = Batch::default();
        let mut has_more = true;
        for _ in 0..SLICE_BYTES / CHUNK_BYTES {
            let value = layout::chunk(
                PARTS_GENERATION,
                prepared.part_number,
                &snapshot.state,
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
        self.prepared_snapshot = Some(prepared);
        Ok(has_more)
    }

    /// Writes the snapshot's remaining slices. Returns the part number under which the snapshot is stored.
    pub(super) fn finish_prepared_snapshot(
        &mut self,
        snapshot: &CompactedSnapshot,
    ) -> Result<u64, StoreError> {
        while self.write_snapshot_slice(snapshot)? {
            // Sync after each slice, because the storage engine is not crash-safe with large unsynced writes.
            self.writer.sync()?;
        }
        match self.prepared_snapshot.take() {
            Some(prepared) => Ok(prepared.part_number),
            None => self.write_part(&snapshot.state),
        }
    }

    /// Abandons a partly written snapshot, which [`super::Disk::tidy`] later removes.
    pub(super) fn abandon_prepared_snapshot(&mut self) {
        self.may_have_orphans |= self.prepared_snapshot.take().is_some();
    }
}
