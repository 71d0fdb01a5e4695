//! The inputs and outputs of a Raft node, whose caller does all I/O.

use bytes::Bytes;
use multibeam_model::Epoch;
use multibeam_model::command::{Command, Reply};

use super::NodeError;
use super::compact::Compaction;
use super::disk::{LogWrite, NodeId, SnapshotInstall};
use super::envelope::ReceivedMessage;
use super::members::{MemberChange, MemberRefusal};
use crate::Ledger;

/// Matches a request with its answer. The caller chooses it, and never reuses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// An input of a node.
#[derive(Debug)]
pub enum Input {
    /// One step of the election clock.
    Tick,
    /// A message from another member.
    Message(ReceivedMessage),
    /// Commands to replicate as consecutive log entries. Answered by [`Answer::Replies`].
    Propose {
        /// Identifies the request in the answer.
        ticket: Ticket,
        /// The commands and their encoded bytes.
        commands: Vec<(Command, Bytes)>,
    },
    /// A linearizable read. Answered by [`Answer::Readable`] once this node's state has everything that any member has
    /// acknowledged so far.
    Read {
        /// Identifies the request in the answer.
        ticket: Ticket,
    },
    /// A coordinator's heartbeat. Answered by [`Answer::InOffice`].
    Attend {
        /// Identifies the request in the answer.
        ticket: Ticket,
        /// The coordinator's epoch.
        epoch: Epoch,
    },
    /// The active coordinator resigns. Answered by [`Answer::InOffice`], unless a newer coordinator has claimed the
    /// role.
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
    /// A [`SnapshotSendRequest`] has succeeded or failed.
    SnapshotSent {
        /// The member the snapshot went to.
        to: NodeId,
        /// Whether the member received the whole snapshot.
        ok: bool,
    },
    /// A snapshot arrived from another member; its payloads are staged on disk.
    Snapshot {
        /// The message that announced the snapshot.
        message: ReceivedMessage,
        /// The state, as [`crate::Ledger::snapshot`] wrote it.
        state: Vec<u8>,
    },
    /// Reports the newest command format that a member can decode. Members announce their format when they connect.
    Reads {
        /// The member.
        node: NodeId,
        /// The newest format the member reads.
        format: u8,
    },
    /// Transfers leadership to another member, for example because this node is about to stop.
    Abdicate,
}

/// The answer to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The commands are durable on a majority and applied here; their replies, in order.
    Replies(Vec<Reply>),
    /// Everything that was acknowledged before the request is in this node's state.
    Readable,
    /// `Ok` if the coordinator is still the active one; otherwise the newest epoch.
    InOffice(Result<(), Epoch>),
    /// `Ok` if the membership change has started; otherwise why it was refused.
    Members(Result<(), MemberRefusal>),
    /// The outcome is unknown: this node does not lead, or has stopped leading. It is safe to ask the leader
    /// again.
    NotLeader(Option<NodeId>),
    /// Too much is waiting to be replicated. It is safe to ask again later.
    Busy,
    /// A command was rejected, because its format is too new for some members.
    Format {
        /// The newest format that is accepted at the moment.
        newest: u8,
    },
}

/// A message to another member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutgoingMessage {
    /// The recipient.
    pub to: NodeId,
    /// The message, as [`ReceivedMessage::decode`] reads it.
    pub message: Bytes,
}

/// A request to send a snapshot and its payloads to a member that is too far behind for log entries. Encoding is slow
/// if there are many reports, so another thread can do it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotSendRequest {
    /// The recipient.
    pub to: NodeId,
    pub(super) message: Bytes,
    pub(super) ledger: Ledger,
}

impl SnapshotSendRequest {
    /// Encodes the snapshot. Report the result of sending it with [`Input::SnapshotSent`].
    pub fn encode_snapshot(self) -> OutgoingSnapshot {
        OutgoingSnapshot {
            to: self.to,
            message: self.message,
            state: self.ledger.snapshot().into(),
            payloads: self.ledger.payload_log_indexes(..),
        }
    }
}

/// An encoded [`SnapshotSendRequest`], ready to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutgoingSnapshot {
    /// The recipient.
    pub to: NodeId,
    /// The Raft message for the recipient's [`Input::Snapshot`].
    pub message: Bytes,
    /// The encoded snapshot.
    pub state: Bytes,
    /// The sorted log indexes of the payloads (such as spec reports) that the snapshot refers to. The recipient already
    /// has the payloads up to its own commit index.
    pub payloads: Vec<u64>,
}

/// I/O for the caller to do, in field order, before it calls [`super::Node::written`].
#[derive(Debug, Default)]
pub struct Work {
    /// Messages to send at once.
    pub send: Vec<OutgoingMessage>,
    /// Snapshot transfers to start at once.
    pub snapshots: Vec<SnapshotSendRequest>,
    /// Answers to deliver at once. They depend only on data that is already durable.
    pub answers: Vec<(Ticket, Answer)>,
    /// A staged snapshot that replaces the disk's contents, before anything is written.
    pub install: Option<SnapshotInstall>,
    /// Whether staged payloads can be dropped, because their snapshot was not needed.
    pub unstage: bool,
    /// Entries and hard state to make durable.
    pub write: Option<LogWrite>,
}

/// The actions that had to wait until a [`Work`] was durable.
#[derive(Debug, Default)]
pub struct FollowUpWork {
    /// Messages to send at once.
    pub send: Vec<OutgoingMessage>,
    /// Snapshot transfers to start at once.
    pub snapshots: Vec<SnapshotSendRequest>,
    /// Answers to deliver at once.
    pub answers: Vec<(Ticket, Answer)>,
    /// The log indexes of payloads that are no longer needed, and can be deleted from disk.
    pub forget: Vec<u64>,
    /// A new snapshot to store. No other follows until [`super::Node::finish_compaction`] is called, or until an installed
    /// snapshot supersedes this one.
    pub compact: Option<Compaction>,
    /// Whether this node was removed from the group and has nothing more to do.
    pub removed: bool,
}

/// The result of a node's methods. Every error is fatal.
pub type NodeResult<T> = Result<T, NodeError>;
