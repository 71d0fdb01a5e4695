//! Disaster recovery: turns one survivor of a Raft group that lost its majority into a single-member group.

use std::collections::BTreeMap;
use std::path::Path;

use multibeam_ledger::node::disk::NodeId;
use multibeam_ledger::node::members::Member;

use super::disk::{Disk, Identity};
use super::durable::Store;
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
    if store.metadata.root_record.base.index == 0 {
        return Err(refusal("it never got a state from its group".to_owned()));
    }
    let stored_address = store
        .stored_state()?
        .members()
        .get(&old_identity.node)
        .map(|member| member.address.clone());
    let address = address.map(str::to_owned).or(stored_address).ok_or_else(|| {
        refusal(format!("its state does not know the address of node {}", old_identity.node))
    })?;
    let record = &store.metadata.root_record;
    let committed = record.hard.commit.max(record.base.index);
    let last = record.last;
    let node = old_identity.node;
    PeerIdentities::open(dir)?.forget_other_members()?;
    let members = BTreeMap::from([(node, Member { address })]);
    store.regroup(Identity { node, group: group.to_owned() }, members)?;
    Ok(SingleMemberGroup { node, group: group.to_owned(), committed, last })
}
