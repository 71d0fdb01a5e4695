//! The outgoing link to one other aggregator.

use std::sync::Arc;

use bytes::Bytes;
use multibeam_ledger::node::disk::NodeId;
use multibeam_rt::tasks::Task;
use tokio::sync::mpsc;

use super::config::MAX_RAFT_MESSAGE_BYTES;
use super::event::PeerEvent;
use super::queue::{PushOutcome, Queue};

/// The queue of messages to one member, and the task that sends them.
pub(super) struct Link {
    pub(super) address: String,
    pub(super) to: NodeId,
    pub(super) queue: Arc<Queue>,
    pub(super) task: Task,
}

impl Link {
    pub(super) fn send(&self, events: &mpsc::Sender<PeerEvent>, message: Bytes) {
        if message.len() > MAX_RAFT_MESSAGE_BYTES {
            // Sending it would break the connection repeatedly. No valid entry is that large.
            let bytes = message.len();
            let limit = MAX_RAFT_MESSAGE_BYTES;
            tracing::error!(peer = %self.to, bytes, most = limit, "a message is too large to be sent");
            return;
        }
        if self.queue.push(message) == PushOutcome::FirstDropped {
            tracing::debug!(peer = %self.to, "too much is waiting for a member: dropped a message");
            // The calling thread may be the one that reads the events, so it must not block. If the event is lost, raft
            // retries by itself.
            let _ = events.try_send(PeerEvent::Unreachable(self.to));
        }
    }

    /// Closes the link. Queued messages may still be sent for a short time.
    pub(super) fn close(&self) {
        self.queue.close();
    }

    pub(super) fn abort(&self) {
        self.task.abort();
    }
}
