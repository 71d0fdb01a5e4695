//! The status of a Raft node, for display and metrics.

use super::Node;
use super::disk::{Membership, NodeId, ReadLog};

/// The status of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// Which member this node is.
    pub id: NodeId,
    /// This node's role at the moment.
    pub role: Role,
    /// The newest term that this node knows.
    pub term: u64,
    /// The leader, as far as this node knows.
    pub leader: Option<NodeId>,
    /// The last index that this node knows to be stored by a majority.
    pub commit: u64,
    /// The last index applied to this node's state.
    pub applied: u64,
    /// The last index of this node's log.
    pub last: u64,
    /// The first index of this node's log.
    pub first: u64,
    /// All members, by number.
    pub members: Vec<MemberStatus>,
}

/// The role of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// This node follows the leader.
    Follower,
    /// This node asks for votes.
    Candidate,
    /// This node leads.
    Leader,
}

/// A member, as one node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    /// The member's number.
    pub id: NodeId,
    /// Where the member is reached.
    pub address: String,
    /// Whether the member votes. If not, it only follows until it has caught up.
    pub votes: bool,
    /// The last index that the member is known to have. Only the leader knows this.
    pub matched: Option<u64>,
    /// Whether the member was heard from recently. Only the leader knows this.
    pub alive: Option<bool>,
}

impl<L: ReadLog> Node<L> {
    /// The status of this node.
    pub fn status(&self) -> Status {
        let raft = &self.raw_node.raft;
        let store = self.raw_node.store();
        // A change shows only when it is complete.
        let Membership { voters, outgoing, .. } = store.membership();
        let voters = if outgoing.is_empty() { voters } else { outgoing };
        let progress = |id: NodeId| if self.is_leader() { raft.prs().get(id.0) } else { None };
        let members = self.members().into_iter().map(|(id, address)| MemberStatus {
            id,
            address,
            votes: voters.contains(&id),
            matched: progress(id).map(|peer| peer.matched),
            alive: progress(id).map(|_| self.is_member_alive(id)),
        });
        Status {
            id: self.id(),
            role: match raft.state {
                raft::StateRole::Leader => Role::Leader,
                raft::StateRole::Follower => Role::Follower,
                raft::StateRole::Candidate | raft::StateRole::PreCandidate => Role::Candidate,
            },
            term: raft.term,
            leader: self.leader(),
            commit: raft.raft_log.committed,
            applied: store.applied_index_and_term().0,
            last: store.last_log_index(),
            first: store.log_start().first,
            members: members.collect(),
        }
    }
}
