//! Disaster recovery: turns one survivor of a Raft group that lost its majority into a single-member group.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use multibeam_ledger::Ledger;
use multibeam_ledger::node::disk::{EntryKind, LogEntry, Membership, NodeId};
use multibeam_ledger::node::members::Member;
use multibeam_model::command::Command;

use super::disk::{Disk, Identity};
use super::durable::Store;
use super::engine::{Batch, ObjectLookup, Writer};
use super::layout;
use super::{PeerIdentities, StoreError};

/// The result of [`recover_as_single_member`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SingleMemberGroup {
    /// The new group's only member.
    pub node: NodeId,
    /// The new group's name.
    pub group: String,
    /// The last index known to be committed. Nothing before it is missing.
    pub committed: u64,
    /// The last index of the member's log. The entries after `committed` now count as committed, because some may have
    /// been acknowledged. Later entries that only other members had are lost, even if they were acknowledged.
    pub last: u64,
}

/// Turns the directory of a surviving node into a group of one, after the majority of its group is permanently lost.
/// The node must not be running. `address` is the node's URL, and is needed only if the stored member list does not
/// include the node.
///
/// The other members must never return with their old directories. The new group name ensures that they and the new
/// group reject each other's messages.
///
/// # Errors
/// If the directory is in use, new, or damaged; if the group's name is the old one; if the address is needed
/// and missing.
pub fn recover_as_single_member(
    dir: &Path,
    group: &str,
    address: Option<&str>,
) -> Result<SingleMemberGroup, StoreError> {
    let mut store = Store::open_existing(dir)?;
    let refusal = |reason: String| StoreError::Alone { dir: dir.to_owned(), what: reason };
    let old_identity = store.identity().ok_or_else(|| StoreError::Fresh { dir: dir.to_owned() })?;
    if old_identity.group == group {
        return Err(refusal(format!("its group is already called {group:?}")));
    }
    let recovered = store.recovered()?;
    if recovered.base.index == 0 {
        return Err(refusal("it never got a state from its group".to_owned()));
    }
    let ledger = Ledger::from_snapshot(&recovered.state)
        .map_err(|e| store.writer.engine.corruption_error(e.to_string()))?;
    let stored_address =
        ledger.members().get(&old_identity.node).map(|member| member.address.clone());
    let address = address.map(str::to_owned).or(stored_address).ok_or_else(|| {
        refusal(format!("its state does not know the address of node {}", old_identity.node))
    })?;
    let members = BTreeMap::from([(old_identity.node, Member { address })]);
    let state = ledger.with_members(members).snapshot();

    let mut metadata = store.metadata.clone();
    let record = &mut metadata.root_record;
    record.write_number += 1;
    record.identity = Some(Identity { node: old_identity.node, group: group.to_owned() });
    record.base.membership =
        Membership { voters: vec![old_identity.node], ..Membership::default() };
    let (committed, last) = (record.hard.commit.max(record.base.index), record.last);
    let batch = store.blank_membership_entries()?;
    metadata.root_record.snapshot_part = Some(store.write_part(&state)?);
    PeerIdentities::open(dir)?.forget_other_members()?;
    store.commit(metadata, batch, true)?;
    Ok(SingleMemberGroup { node: old_identity.node, group: group.to_owned(), committed, last })
}

impl Store {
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
