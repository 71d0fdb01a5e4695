//! Membership changes of the Raft group. A new member starts as a *learner*, and becomes a voter once it has caught up.
//! Every change goes through a joint configuration.

use multibeam_model::binary;
use multibeam_model::command::DecodeError;
use multibeam_text::Hinted;
use protobuf::Message as _;
use raft::eraftpb::{ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2};
use serde::{Deserialize, Serialize};

use super::disk::{EntryKind, LogEntry};
use super::envelope::validate_membership_change_bytes;
use super::id::NodeId;

/// A member in the ledger's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The URL at which other members and clients reach this member.
    pub address: String,
}

/// A change of members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberChange {
    /// Adds a learner, which is promoted automatically once it has caught up.
    Add {
        /// The member's id. A removed member's id cannot be reused, because the others would ignore the new member.
        id: NodeId,
        /// Where the member is reached.
        address: String,
    },
    /// A member that has caught up becomes a voter.
    Promote {
        /// The member.
        id: NodeId,
    },
    /// A member leaves.
    Remove {
        /// The member.
        id: NodeId,
    },
}

/// Why a change of members was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Hinted)]
pub enum MemberRefusal {
    /// Another change is in progress.
    #[message("another change of members is in progress")]
    #[hint("try again in a few seconds")]
    UnderWay,
    /// A member with this id already exists.
    #[message("member {_0} already exists")]
    #[hint("to correct its address, remove it, and add it again")]
    Exists(NodeId),
    /// This id belonged to a member that was removed.
    #[message(
        "{_0} is the number of a removed member, and the others would ignore a new one with it"
    )]
    #[hint("choose a number that no member has ever had")]
    Used(NodeId),
    /// There is no member with this id.
    #[message("there is no member {_0}")]
    Unknown(NodeId),
    /// No voter would be left.
    #[message("member {_0} is the last voting member")]
    Last(NodeId),
    /// After the removal, the live voters would not be a majority.
    #[message(
        "without member {id} only {alive} of {voters} members would be alive, fewer than a majority"
    )]
    #[hint("bring the others back first, or force it")]
    Quorum {
        /// The member to be removed.
        id: NodeId,
        /// How many of the remaining voters are alive.
        alive: usize,
        /// How many voters would remain.
        voters: usize,
    },
    /// The member to remove is the leader. It is now transferring leadership, so that a retry can succeed.
    #[message("member {_0} is the leader; another one takes over now")]
    #[hint("try again in a few seconds")]
    Leads(NodeId),
}

/// The format of the changes this build writes.
const CHANGE_FORMAT: u8 = 1;

impl MemberChange {
    /// The member that the change is about.
    pub fn id(&self) -> NodeId {
        match self {
            Self::Add { id, .. } | Self::Promote { id } | Self::Remove { id } => *id,
        }
    }

    /// The change in raft's form.
    pub(super) fn to_raft(&self) -> ConfChangeV2 {
        let mut single = ConfChangeSingle { node_id: self.id().0, ..ConfChangeSingle::default() };
        single.set_change_type(match self {
            Self::Add { .. } => ConfChangeType::AddLearnerNode,
            Self::Promote { .. } => ConfChangeType::AddNode,
            Self::Remove { .. } => ConfChangeType::RemoveNode,
        });
        let mut change = ConfChangeV2 {
            context: binary::append(vec![CHANGE_FORMAT], self).into(),
            ..ConfChangeV2::default()
        };
        change.set_changes(vec![single].into());
        // Use joint consensus even for a single-member change, so that all changes take the same code path.
        change.set_transition(ConfChangeTransition::Implicit);
        change
    }
}

/// Decodes a membership entry into raft's `ConfChangeV2` and the ledger's `MemberChange`. The entry that leaves a joint
/// configuration has no `MemberChange`.
pub(super) fn decode_change(
    data: &bytes::Bytes,
) -> Result<(ConfChangeV2, Option<MemberChange>), DecodeError> {
    let damaged = || DecodeError::Damaged(serde::de::Error::custom("not a membership change"));
    validate_membership_change_bytes(data).map_err(|_| damaged())?;
    let change = ConfChangeV2::parse_from_carllerche_bytes(data).map_err(|_| damaged())?;
    let member_change = match change.context.as_ref() {
        [] => None,
        [CHANGE_FORMAT, body @ ..] => {
            Some(postcard::from_bytes(body).map_err(DecodeError::Damaged)?)
        }
        [format, ..] => return Err(DecodeError::Format { found: *format }),
    };
    Ok((change, member_change))
}

impl crate::Ledger {
    /// Applies a later entry of the log only if it changes the members, to learn who they will be.
    ///
    /// # Errors
    /// If the change cannot be read.
    pub fn preview_members(&mut self, entry: &LogEntry) -> Result<(), DecodeError> {
        if entry.kind == EntryKind::Members && entry.index > self.applied {
            self.apply_member_change(entry.index, decode_change(&entry.data)?.1.as_ref());
        }
        Ok(())
    }

    /// Applies a change of members, or an entry without effect, at `index` in the log.
    pub(super) fn apply_member_change(&mut self, index: u64, change: Option<&MemberChange>) {
        assert!(
            index > self.applied,
            "entry {index} applied after command {}: the log is out of order",
            self.applied
        );
        self.applied = index;
        match change {
            Some(MemberChange::Add { id, address }) => {
                self.members.insert(*id, Member { address: address.clone() });
            }
            Some(MemberChange::Remove { id }) => {
                self.members.remove(id);
            }
            Some(MemberChange::Promote { .. }) | None => {}
        }
    }
}
