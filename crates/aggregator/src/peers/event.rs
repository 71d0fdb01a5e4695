//! Events from the peer transport to the owner: the thread that drives this aggregator's Raft node.

use std::error::Error;

use multibeam_ledger::node::disk::{LogEntry, NodeId};
use multibeam_ledger::node::envelope::ReceivedMessage;
use tokio::sync::oneshot;

/// The owner's answer to a step of an incoming snapshot. An error ends the transfer and is logged locally; the sender
/// only learns that it failed. If the channel is dropped without an answer, the owner has stopped.
pub type Reply = oneshot::Sender<Result<(), Box<dyn Error + Send + Sync>>>;

/// An event for the owner of the node.
///
/// An incoming snapshot arrives as [`PeerEvent::SnapshotHas`], any number of [`PeerEvent::Stage`], and then either
/// [`PeerEvent::Install`] or [`PeerEvent::StageAborted`]. Only one snapshot is received at a time. Each step waits for
/// the answer to the previous one, which bounds memory use.
#[derive(Debug)]
pub enum PeerEvent {
    /// A Raft message arrived; see [`multibeam_ledger::node::io::Input::Message`].
    Message(ReceivedMessage),
    /// Messages to the given peer were lost; see [`multibeam_ledger::node::io::Input::Unreachable`]. Sent once for each
    /// failed connection attempt, and once when the peer's send queue overflows.
    Unreachable(NodeId),
    /// A peer has detected that the local data directory was replaced. The local member has therefore lost data, and
    /// must stop.
    Disowned {
        /// The other member.
        by: NodeId,
    },
    /// A member connected and announced its command format; see [`multibeam_ledger::node::io::Input::Reads`].
    Reads {
        /// The member.
        node: NodeId,
        /// The newest format of commands that the member reads.
        format: u8,
    },
    /// A snapshot transfer ended; see [`multibeam_ledger::node::io::Input::SnapshotSent`]. A failure is reported only
    /// after a delay, because raft retries at once, and each retry encodes a new snapshot.
    SnapshotSent {
        /// The recipient.
        to: NodeId,
        /// Whether the member received the whole snapshot.
        ok: bool,
    },
    /// The transport has learned the address of a node that is not a member, and will send that node's messages there.
    /// For information only.
    Learned {
        /// The node.
        node: NodeId,
        /// The node's address.
        address: String,
    },
    /// A snapshot is about to arrive, and its sender asks which entries this member already has.
    SnapshotHas {
        /// Receives the commit index: payloads up to it are not sent.
        reply: oneshot::Sender<u64>,
    },
    /// Payloads of the incoming snapshot, to be staged on disk. Each comes once, in index order.
    Stage {
        /// The entries.
        entries: Vec<LogEntry>,
        /// Answered when the entries are stored.
        reply: Reply,
    },
    /// The whole snapshot has arrived; see [`multibeam_ledger::node::io::Input::Snapshot`]. The owner is now
    /// responsible for its staged payloads.
    Install {
        /// The Raft message that announced the snapshot.
        message: ReceivedMessage,
        /// The encoded ledger state.
        state: Vec<u8>,
        /// Answered when the node has processed the snapshot, even if the snapshot was not accepted.
        reply: Reply,
    },
    /// The transfer failed, so the staged payloads can be dropped.
    StageAborted,
}
