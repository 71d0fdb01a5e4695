//! The inputs of a node, and what it wants done.

use bytes::Bytes;
use multibeam_model::Epoch;
use multibeam_model::command::{Command, Reply};

use super::NodeError;
use super::compact::Compaction;
use super::disk::{Install, NodeId, Write};
use super::envelope::ReceivedMessage;
use super::members::{MemberChange, MemberRefusal};
use crate::Ledger;
pub use crate::compat::node_io_names::*;

/// Identifies the answer to a question. The caller chooses it, and never uses it twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// An input of a node.
#[derive(Debug)]
pub enum Input {
    /// One step of the election clock.
    Tick,
    /// A message from another member.
    Message(ReceivedMessage),
    /// Commands to replicate, one after the other and without others in between. Answered by
    /// [`Answer::Replies`].
    Propose {
        /// Identifies the request in the answer.
        ticket: Ticket,
        /// The commands and their encoded bytes.
        commands: Vec<(Command, Bytes)>,
    },
    /// Somebody wants to read everything that was acknowledged until now, by any member. Answered by
    /// [`Answer::Readable`] when this node's state has it.
    Read {
        /// Identifies the request in the answer.
        ticket: Ticket,
    },
    /// A coordinator says that it is alive. Answered by [`Answer::InOffice`].
    Attend {
        /// Identifies the request in the answer.
        ticket: Ticket,
        /// The coordinator's epoch.
        epoch: Epoch,
    },
    /// The active coordinator steps down. Answered by [`Answer::InOffice`], as long as there is no newer
    /// claim.
    Leave {
        /// Identifies the request in the answer.
        ticket: Ticket,
        /// The coordinator's epoch.
        epoch: Epoch,
    },
    /// A change of members. Answered by [`Answer::Members`].
    Members {
        /// Identifies the request in the answer.
        ticket: Ticket,
        /// The change.
        change: MemberChange,
        /// Whether to change the members even if too few members seem alive to continue afterwards.
        force: bool,
    },
    /// A message to this member could not be delivered.
    Unreachable(NodeId),
    /// A [`SnapshotOrder`] was carried out, or has failed.
    SnapshotSent {
        /// The member the snapshot went to.
        to: NodeId,
        /// Whether that member has all of the state.
        ok: bool,
    },
    /// A state came from another member; its payloads are staged on the disk.
    Snapshot {
        /// The message that announced the state.
        message: ReceivedMessage,
        /// The state, as [`crate::Ledger::snapshot`] wrote it.
        state: Vec<u8>,
    },
    /// The format of commands that a member can read. Members say this when they connect.
    Reads {
        /// The member.
        node: NodeId,
        /// The newest format the member reads.
        format: u8,
    },
    /// This node is about to stop, so another one should lead.
    Abdicate,
}

/// The answer to a question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The commands are durable on a majority and applied here; their replies, in order.
    Replies(Vec<Reply>),
    /// Everything that was acknowledged before the question is in this node's state.
    Readable,
    /// The leader knows that the coordinator is alive; or the epoch of another one that is active.
    InOffice(Result<(), Epoch>),
    /// The change of members has begun, or why it has not.
    Members(Result<(), MemberRefusal>),
    /// The outcome is unknown: this node does not lead, or has stopped leading. It is safe to ask the leader
    /// again.
    NotLeader(Option<NodeId>),
    /// Too much is waiting to be replicated. It is safe to ask again later.
    Busy,
    /// The command has a newer format than all members can read.
    Format {
        /// The newest format that is accepted at the moment.
        newest: u8,
    },
}

/// A message to another member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutgoingMessage {
    /// The member.
    pub to: NodeId,
    /// The message, as [`ReceivedMessage::decode`] reads it.
    pub message: Bytes,
}

/// A member is too far behind for single entries, so it gets the state and the payloads. Encoding the state
/// takes long if there are many reports, so another thread can do that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotOrder {
    /// The member.
    pub to: NodeId,
    pub(super) message: Bytes,
    pub(super) ledger: Ledger,
}

impl SnapshotOrder {
    /// Encodes the state for the member. [`Input::SnapshotSent`] follows when the member has it, or cannot get it.
    #[must_use]
    pub fn make(self) -> OutgoingState {
        OutgoingState {
            to: self.to,
            message: self.message,
            state: self.ledger.snapshot().into(),
            payloads: self.ledger.payloads(..),
        }
    }
}

/// The result of a [`SnapshotOrder`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutgoingState {
    /// The member.
    pub to: NodeId,
    /// The message that goes with it, for that node's [`Input::Snapshot`].
    pub message: Bytes,
    /// The state.
    pub state: Bytes,
    /// The entries whose payloads the state refers to, in order. The member already has those up to its own
    /// commit index.
    pub payloads: Vec<u64>,
}

/// What has to be done, in the order of the fields. Then call [`super::Node::written`].
#[derive(Debug, Default)]
pub struct Work {
    /// To be sent at once.
    pub send: Vec<OutgoingMessage>,
    /// To be started at once.
    pub snapshots: Vec<SnapshotOrder>,
    /// To be sent at once: all of them are about what is already durable.
    pub answers: Vec<(Ticket, Answer)>,
    /// A staged state that replaces the content of the disk, before anything is written.
    pub install: Option<Install>,
    /// Whether staged payloads can be dropped, because their state was not needed.
    pub unstage: bool,
    /// To be made durable.
    pub write: Option<Write>,
}

/// What follows from a finished [`Work`].
#[derive(Debug, Default)]
pub struct FollowUpWork {
    /// To be sent at once.
    pub send: Vec<OutgoingMessage>,
    /// To be started at once.
    pub snapshots: Vec<SnapshotOrder>,
    /// To be sent at once.
    pub answers: Vec<(Ticket, Answer)>,
    /// Payloads of expired runs. Their entries can be deleted from the disk.
    pub forget: Vec<u64>,
    /// A newer base for the disk. The next one comes after [`super::Node::compacted`], or after an install,
    /// which makes this one void.
    pub compact: Option<Compaction>,
    /// Whether this node was removed from the group and has nothing more to do.
    pub removed: bool,
}

/// The outcome of most calls: an error ends the node.
pub type Outcome<T> = Result<T, NodeError>;
