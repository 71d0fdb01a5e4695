//! Writes a state before its compaction, slice by slice: with some hundred thousand reports it has megabytes,
//! and commits must not wait for all of them at once.

use multibeam_ledger::node::disk::Compact;

use super::StoreError;
use super::durable::Prepared;
use super::durable::Store;
use super::engine::Batch;
use super::layout::{self, CHUNK, PARTS};

/// Bytes of one slice. A commit that comes meanwhile waits for it, and also writes it.
const SLICE: usize = 64 << 10;

impl Store {
    /// Writes one slice; true while there is more.
    pub(super) fn prepare_slice(&mut self, compact: &Compact) -> Result<bool, StoreError> {
        let base = compact.base.index;
        let mut prepared = match self.prepared.filter(|prepared| prepared.base == base) {
            Some(prepared) => prepared,
            None => {
                self.abandon_prepared();
                Prepared { base, number: self.take_part(), next: 0 }
            }
        };
        let mut batch = Batch::default();
        let mut more = true;
        for _ in 0..SLICE / CHUNK {
            let value = layout::chunk(PARTS, prepared.number, &compact.state, prepared.next);
            let Some((key, value)) = value else {
                more = false;
                break;
            };
            batch.insert(key, value);
            prepared.next += 1;
        }
        self.writer.apply(batch)?;
        self.prepared = Some(prepared);
        Ok(more)
    }

    /// Writes the rest of a state and returns the number of its part.
    pub(super) fn finish_prepared(&mut self, compact: &Compact) -> Result<u64, StoreError> {
        while self.prepare_slice(compact)? {
            // See `Writer::put_large`.
            self.writer.sync()?;
        }
        match self.prepared.take() {
            Some(prepared) => Ok(prepared.number),
            None => self.part(&compact.state),
        }
    }

    /// Leaves what was prepared for [`super::Disk::tidy`] to remove.
    pub(super) fn abandon_prepared(&mut self) {
        self.strays |= self.prepared.take().is_some();
    }
}
