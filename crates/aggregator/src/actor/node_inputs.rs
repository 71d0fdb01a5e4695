//! Converts callers' requests and peer events into inputs for the Raft node.

use multibeam_ledger::node::io::Input;

use super::{NodeRequest, OwnerRequest, OwnerThread};
use crate::error::LedgerError;
use crate::peers::PeerEvent;

impl OwnerThread {
    /// Converts a caller's request into an input for the Raft node. Returns `None` for a request that needs no further
    /// handling by the node.
    pub(super) fn request_to_node_input(&mut self, owner_request: OwnerRequest) -> Option<Input> {
        Some(match owner_request {
            OwnerRequest::Propose { commands, answer, budget } => {
                let ticket = self.register_caller(answer, Some(budget));
                Input::Propose { ticket, commands }
            }
            OwnerRequest::ProposeEntries { entries, answer, budget } => {
                let ticket = self.register_caller(answer, Some(budget));
                self.shared.write_node().propose_entries(ticket, entries);
                return None;
            }
            OwnerRequest::Node { request, answer } => {
                let ticket = self.register_caller(answer, None);
                match request {
                    NodeRequest::Read => Input::Read { ticket },
                    NodeRequest::Heartbeat(epoch) => Input::Attend { ticket, epoch },
                    NodeRequest::Resign(epoch) => Input::Leave { ticket, epoch },
                    NodeRequest::ChangeMembers { change, force } => {
                        Input::Members { ticket, change, force }
                    }
                }
            }
            OwnerRequest::Close => return None,
        })
    }

    /// Handles an event from the peer transport.
    ///
    /// `Disowned` is fatal: a peer shows that this member's data directory was replaced or set back. `Reads` reports the
    /// newest command format that a peer can decode. A snapshot arrives in three steps: `SnapshotHas` asks for this
    /// node's commit index, `Stage` stores the payloads that this node lacks, and `Install` applies the snapshot.
    pub(super) fn handle_peer_event(&mut self, event: PeerEvent) -> Result<(), LedgerError> {
        match event {
            PeerEvent::Message(received) if self.shared.read_node().has_lost_entries(&received) => {
                Err(LedgerError::Disowned { by: received.from() })
            }
            PeerEvent::Message(received) => self.feed_node(Input::Message(received)),
            PeerEvent::Unreachable(node) => self.feed_node(Input::Unreachable(node)),
            PeerEvent::Disowned { by } => Err(LedgerError::Disowned { by }),
            PeerEvent::Reads { node, format } => self.feed_node(Input::Reads { node, format }),
            PeerEvent::SnapshotSent { to, ok } => self.feed_node(Input::SnapshotSent { to, ok }),
            // The transport has already recorded the new address, so this event is only logged.
            PeerEvent::Learned { node, address } => {
                tracing::debug!(%node, address, "heard from a node that is not a member yet");
                Ok(())
            }
            PeerEvent::SnapshotHas { reply } => {
                // Replies here fail only if the peer's stream has broken, so errors are ignored.
                let _ = reply.send(self.shared.read_node().status().commit);
                Ok(())
            }
            PeerEvent::Stage { entries, reply } => {
                self.disk.stage(&entries)?;
                let _ = reply.send(Ok(()));
                Ok(())
            }
            PeerEvent::StageAborted => Ok(self.disk.unstage()?),
            PeerEvent::Install { message, state, reply } => {
                self.feed_node(Input::Snapshot { message, state })?;
                self.perform_pending_io()?;
                let _ = reply.send(Ok(()));
                Ok(())
            }
        }
    }
}
