//! Sends ledger snapshots from node to node, payload by payload.

use bytes::Bytes;
use multibeam_ledger::node::disk::{LogEntry, NodeId};
use multibeam_ledger::node::envelope::ReceivedMessage;
use multibeam_ledger::node::io::{Input, OutgoingSnapshot, SnapshotSendRequest};

use crate::aggregator::CoreInput;
use crate::fault::Fault;
use crate::world::{Event, Host, World};

/// A snapshot that one node sends to another, payload by payload.
#[derive(Clone, Debug)]
pub(crate) struct Transfer {
    pub(crate) from: Host,
    pub(crate) to: Host,
    message: Bytes,
    state: Bytes,
    payloads: Vec<u64>,
    staged: Vec<LogEntry>,
    /// Whether the receiver has crashed meanwhile.
    pub(crate) broken: bool,
}

impl World {
    pub(crate) fn start_transfer(&mut self, from: Host, order: SnapshotSendRequest) {
        let to = usize::try_from(order.to.0).unwrap_or(1) - 1;
        let OutgoingSnapshot { message, state, mut payloads, .. } = order.encode_snapshot();
        // The receiver says what it already has.
        let receiver_commit = self.nodes[to].disk.commit();
        payloads.retain(|index| *index > receiver_commit);
        if self.fault == Some(Fault::SnapshotWithoutPayloads) {
            payloads.clear();
        }
        payloads.reverse();
        let transfer =
            Transfer { from, to, message, state, payloads, staged: Vec::new(), broken: false };
        let id = self.next_id();
        self.transfers.insert(id, transfer);
        self.counts.count("snapshot sent");
        let delay = self.delay();
        self.at(delay, Event::Transfer(id));
    }

    pub(crate) fn advance_transfer(&mut self, id: u64) {
        let Some(transfer) = self.transfers.get(&id) else { return };
        let (from, to) = (transfer.from, transfer.to);
        let paused = self.machines[to].paused || self.machines[from].paused;
        let stopped = transfer.broken || paused;
        if stopped
            || self.rng.permille(self.net.loss)
            || !self.net.reaches(from, to)
            || !self.machines[to].up
        {
            self.transfers.remove(&id);
            self.counts.count("snapshot transfer aborted");
            let to = NodeId(to as u64 + 1);
            if self.machines[from].up {
                self.input_to_node(from, Input::SnapshotSent { to, ok: false });
            }
            return;
        }
        let next = self.transfers.get_mut(&id).and_then(|transfer| transfer.payloads.pop());
        if let Some(index) = next {
            let Some(entry) = self.nodes[from].disk.entry(index) else {
                let violation = format!("node {} has lost the payload at {index}", from + 1);
                return self.rules.record_violation(violation);
            };
            if let Some(transfer) = self.transfers.get_mut(&id) {
                transfer.staged.push(entry);
            }
            let delay = self.delay() / 4;
            return self.at(delay, Event::Transfer(id));
        }
        let Some(transfer) = self.transfers.remove(&id) else { return };
        match ReceivedMessage::decode(&transfer.message) {
            Ok(message) => {
                let Transfer { state, staged, .. } = transfer;
                let state = state.to_vec();
                self.nodes[to].inbox.push_back(CoreInput::Snapshot { message, state, staged });
                self.drive(to);
            }
            Err(error) => {
                self.rules.record_violation(format!("a raft message cannot be read: {error}"))
            }
        }
        if self.machines[from].up {
            self.input_to_node(from, Input::SnapshotSent { to: NodeId(to as u64 + 1), ok: true });
        }
    }
}
