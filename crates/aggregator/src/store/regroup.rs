//! Reads the members and runs of a ledger that is not running, and replaces its members.

use std::collections::BTreeMap;

use bytes::Bytes;
use multibeam_ledger::Ledger;
use multibeam_ledger::node::NodeError;
use multibeam_ledger::node::disk::{EntryKind, LogEntry, Membership, NodeId};
use multibeam_ledger::node::members::Member;
use multibeam_model::RunId;
use multibeam_model::command::Command;

use super::StoreError;
use super::disk::{Disk, Identity};
use super::durable::Store;
use super::engine::{Batch, ObjectLookup, Writer};
use super::layout;

/// The members of a group, by number.
pub(super) type Members = BTreeMap<NodeId, Member>;

impl Store {
    /// The members after the last entry of the log. `None` if this store has never got a state.
    pub(super) fn members(&self) -> Result<Option<Members>, StoreError> {
        let record = &self.metadata.root_record;
        if record.base.index == 0 {
            return Ok(None);
        }
        let mut ledger = self.stored_state()?;
        for index in record.base.index + 1..=record.last {
            let Some(entry) = self.reader.read(index)? else { continue };
            ledger
                .preview_members(&entry)
                .map_err(|source| unreadable(NodeError::Entry { index, source }))?;
        }
        Ok(Some(ledger.members().clone()))
    }

    /// The runs that have not ended after the last entry of the log. Only commands can change that.
    pub(super) fn unfinished_runs(&self) -> Result<Vec<RunId>, StoreError> {
        let mut ledger = self.stored_state()?;
        let record = &self.metadata.root_record;
        for index in ledger.applied_index() + 1..=record.last {
            let entry = self.reader.read(index)?.filter(|entry| entry.kind == EntryKind::Command);
            if let Some(Ok(command)) = entry.map(|entry| Command::decode(&entry.data)) {
                ledger.apply(index, &command);
            }
        }
        Ok(ledger.unfinished_runs().cloned().collect())
    }

    /// Makes this store one of a group in which all of `members` vote. Each of them needs the same change.
    pub(super) fn regroup(
        &mut self,
        identity: Identity,
        members: Members,
    ) -> Result<(), StoreError> {
        let mut metadata = self.metadata.clone();
        let record = &mut metadata.root_record;
        record.write_number += 1;
        record.identity = Some(identity);
        let voters = members.keys().copied().collect();
        record.base.membership = Membership { voters, ..Membership::default() };
        let batch = self.blank_membership_entries()?;
        let state = self.stored_state()?.with_members(members).snapshot();
        record.snapshot_part = Some(self.write_part(&state)?);
        self.commit(metadata, batch, true)
    }

    /// The state before the log.
    pub(super) fn stored_state(&self) -> Result<Ledger, StoreError> {
        Ledger::from_snapshot(&self.recovered()?.state)
            .map_err(|error| unreadable(NodeError::State(error)))
    }

    /// Returns a batch that blanks the log entries that involve other members: membership changes, and state hashes,
    /// which cover the member list.
    fn blank_membership_entries(&self) -> Result<Batch, StoreError> {
        let record = &self.metadata.root_record;
        let mut batch = Batch::default();
        let mut remaining_indexes = record.start.first..=record.last;
        while let Some(index) = remaining_indexes.next() {
            let frame = match self.writer.engine.read_frame(record.generation, index)? {
                ObjectLookup::Intact(frame) if frame.entry(index).is_some() => frame,
                _ => {
                    return Err(self
                        .writer
                        .engine
                        .corruption_error(format!("entry {index} is missing")));
                }
            };
            remaining_indexes = frame.last_index() + 1..=record.last;
            if frame.entries().iter().any(depends_on_membership) {
                let keys =
                    layout::key_range(record.generation, frame.first_index(), frame.first_index());
                self.writer.engine.remove_range(&mut batch, keys)?;
                let entries: Vec<LogEntry> =
                    frame.entries().iter().map(blank_if_membership).collect();
                Writer::add_entries_to_batch(&mut batch, record.generation, &entries);
            }
        }
        Ok(batch)
    }
}

fn blank_if_membership(entry: &LogEntry) -> LogEntry {
    if depends_on_membership(entry) {
        LogEntry { kind: EntryKind::Command, data: Bytes::new(), ..*entry }
    } else {
        entry.clone()
    }
}

fn depends_on_membership(entry: &LogEntry) -> bool {
    match entry.kind {
        EntryKind::Members => true,
        // `Witness` commands carry the state hashes. An undecodable command is left unchanged, so it will still stop
        // the node when applied.
        EntryKind::Command => matches!(Command::decode(&entry.data), Ok(Command::Witness { .. })),
    }
}

/// The error for data that matches its checksum but cannot be decoded, usually because a newer version wrote it.
fn unreadable(error: NodeError) -> StoreError {
    StoreError::Engine(error.into())
}
