//! Splits an outgoing Raft snapshot and its payloads into parts that fit into gRPC messages.

use std::error::Error;

use bytes::Bytes;
use multibeam_ledger::node::disk::{EntryKind, LogEntry, ReadLog};
use multibeam_ledger::node::io::OutgoingSnapshot;
use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::install_request::Part;
use sha2::{Digest, Sha256};

use super::config::{ENTRY_OVERHEAD, MAX_PART_BYTES, PeerConfig};
use super::sum::RunningChecksum;

/// A snapshot could not be split.
#[derive(Debug, thiserror::Error)]
pub(super) enum SplitError {
    /// The log could not be read.
    #[error("entry {index} cannot be read")]
    Read {
        index: u64,
        #[source]
        source: Box<dyn Error + Send + Sync>,
    },
    /// The entry was deleted because its run expired after the snapshot was taken. A retry with a new snapshot will not
    /// need the entry.
    #[error("entry {index} is no longer there")]
    EntryExpired { index: u64 },
    /// The transfer was abandoned.
    #[error("the transfer of the snapshot is no longer needed")]
    Cancelled,
}

/// Splits one snapshot. Reads the disk, so use it where blocking is allowed.
pub(super) struct SnapshotSplitter<F> {
    checksum: RunningChecksum,
    emit: F,
}

impl<F: FnMut(wire::InstallRequest) -> Result<(), SplitError>> SnapshotSplitter<F> {
    /// Passes the parts to `emit`, one by one.
    pub(super) fn new(emit: F) -> Self {
        Self { checksum: RunningChecksum::default(), emit }
    }

    fn emit_part(&mut self, part: Part) -> Result<(), SplitError> {
        let sum = Bytes::copy_from_slice(&self.checksum.add(&part));
        (self.emit)(wire::InstallRequest { part: Some(part), sum })
    }

    pub(super) fn emit_header(
        &mut self,
        config: &PeerConfig,
        snapshot: &OutgoingSnapshot,
    ) -> Result<(), SplitError> {
        self.emit_part(Part::Header(wire::InstallHeader {
            group: config.group.clone(),
            from: config.node.0,
            to: snapshot.to.0,
            message: snapshot.message.clone(),
            state_length: snapshot.state.len() as u64,
            state_sha256: Bytes::copy_from_slice(&Sha256::digest(&snapshot.state)),
            entries: snapshot.payloads.len() as u64,
        }))
    }

    /// Emits all parts after the header, skipping the entries up to `receiver_index`, which the receiver has. Only one
    /// entry is read into memory at a time.
    pub(super) fn emit_body(
        &mut self,
        snapshot: &OutgoingSnapshot,
        receiver_index: u64,
        log: &dyn ReadLog,
    ) -> Result<(), SplitError> {
        for piece in multibeam_proto::chunks(snapshot.state.clone()) {
            self.emit_part(Part::State(piece))?;
        }
        let mut parts = EntryBuffer::default();
        let mut entries = 0;
        for &index in snapshot.payloads.iter().filter(|index| **index > receiver_index) {
            let entry = log.entry(index).map_err(|source| SplitError::Read { index, source })?;
            let entry = entry.ok_or(SplitError::EntryExpired { index })?;
            entries += 1;
            parts.add_entry(entry, |full| self.emit_part(Part::Entries(full)))?;
        }
        if !parts.ready.is_empty() {
            self.emit_part(Part::Entries(wire::InstallEntries { parts: parts.ready }))?;
        }
        self.emit_part(Part::Trailer(wire::InstallTrailer { entries }))
    }
}

/// Collects pieces of entries until they fill a message.
#[derive(Default)]
struct EntryBuffer {
    ready: Vec<wire::EntryPart>,
    bytes: usize,
}

impl EntryBuffer {
    fn add_entry(
        &mut self,
        entry: LogEntry,
        mut emit: impl FnMut(wire::InstallEntries) -> Result<(), SplitError>,
    ) -> Result<(), SplitError> {
        let kind = match entry.kind {
            EntryKind::Command => wire::EntryKind::Command,
            EntryKind::Members => wire::EntryKind::Members,
        };
        let length = entry.data.len() as u64;
        let mut data = entry.data;
        loop {
            let free_bytes = MAX_PART_BYTES - self.bytes;
            // The message is nearly full. Emit it instead of adding a piece that would be mostly overhead.
            if free_bytes <= 2 * ENTRY_OVERHEAD {
                self.bytes = 0;
                emit(wire::InstallEntries { parts: std::mem::take(&mut self.ready) })?;
                continue;
            }
            let piece = data.split_to(data.len().min(free_bytes - ENTRY_OVERHEAD));
            self.bytes += piece.len() + ENTRY_OVERHEAD;
            self.ready.push(wire::EntryPart {
                index: entry.index,
                term: entry.term,
                kind: kind.into(),
                length,
                data: piece,
            });
            if data.is_empty() {
                return Ok(());
            }
        }
    }
}
