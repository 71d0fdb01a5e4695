//! The events for the owner of the node.

use std::error::Error;

use multibeam_ledger::node::disk::{LogEntry, NodeId};
use multibeam_ledger::node::envelope::ReceivedMessage;
use tokio::sync::oneshot;

/// The owner's answer to a step of an incoming state. An error ends the transfer and is logged here; the
/// sender only learns that it failed. If the channel is dropped without an answer, the owner has stopped.
pub type Reply = oneshot::Sender<Result<(), Box<dyn Error + Send + Sync>>>;

/// An event for the owner of the node.
///
/// An incoming state comes as [`PeerEvent::SnapshotHas`], any number of [`PeerEvent::Stage`], and then
/// exactly one of [`PeerEvent::Install`] and [`PeerEvent::StageAborted`]. There is never more than one
/// incoming state at a time. Each step waits for the answer to the previous one, which limits the use of
/// memory.
#[derive(Debug)]
pub enum PeerEvent {
    /// For [`multibeam_ledger::node::io::Input::Message`].
    Message(ReceivedMessage),
    /// For [`multibeam_ledger::node::io::Input::Unreachable`]: what was sent to this member is lost. This
    /// comes once for each failed attempt to reach it, and once when too much is waiting for it.
    Unreachable(NodeId),
    /// Another member knows this one with another directory. So this one has forgotten what was in it, and
    /// must not continue.
    Disowned {
        /// The other member.
        by: NodeId,
    },
    /// For [`multibeam_ledger::node::io::Input::Reads`], when a member has connected.
    Reads {
        /// The member.
        node: NodeId,
        /// The newest format of commands that the member reads.
        format: u8,
    },
    /// For [`multibeam_ledger::node::io::Input::SnapshotSent`]. A failure is reported only after a pause, so
    /// that a member that cannot receive a state does not keep this one busy with making new ones.
    SnapshotSent {
        /// The member that the state was for.
        to: NodeId,
        /// Whether the member has received the whole state.
        ok: bool,
    },
    /// A node that is not a member is reached at this address, and messages to it go there. The owner need
    /// not do anything.
    Learned {
        /// The node.
        node: NodeId,
        /// The node's address.
        address: String,
    },
    /// A state is about to come.
    SnapshotHas {
        /// Receives the commit index: payloads up to it are not sent.
        reply: oneshot::Sender<u64>,
    },
    /// Payloads of the incoming state, to be staged. Each comes once, in the order of the indices.
    Stage {
        /// The entries.
        entries: Vec<LogEntry>,
        /// Answered when the entries are stored.
        reply: Reply,
    },
    /// The whole incoming state has arrived, and its payloads are staged. For
    /// [`multibeam_ledger::node::io::Input::Snapshot`]; the owner is now responsible for the staged payloads.
    Install {
        /// The message that announced the state.
        message: ReceivedMessage,
        /// The state.
        state: Vec<u8>,
        /// Answered when the node has got it, whether or not it has accepted it.
        reply: Reply,
    },
    /// The incoming state will not be completed, so what was staged is not needed.
    StageAborted,
}
