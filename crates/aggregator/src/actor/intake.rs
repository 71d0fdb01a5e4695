//! Converts callers' requests and peer events into inputs for the Raft node.

use multibeam_ledger::node::io::Input;

use super::{NodeRequest, OwnerRequest, OwnerThread};
use crate::error::LedgerError;
use crate::peers::PeerEvent;
use crate::store::Disk;

impl<D: Disk> OwnerThread<D> {
    /// Converts a message into a node input; `None` if it needs none.
    pub(super) fn input_for(&mut self, message: OwnerRequest) -> Option<Input> {
        Some(match message {
            OwnerRequest::Propose { commands, answer, budget } => {
                let ticket = self.register_caller(answer, Some(budget));
                Input::Propose { ticket, commands }
            }
            OwnerRequest::Entries { entries, answer, budget } => {
                let ticket = self.register_caller(answer, Some(budget));
                self.shared.write_node().propose_entries(ticket, entries);
                return None;
            }
            OwnerRequest::Ask { question, answer } => {
                let ticket = self.register_caller(answer, None);
                match question {
                    NodeRequest::Read => Input::Read { ticket },
                    NodeRequest::Heartbeat(epoch) => Input::Attend { ticket, epoch },
                    NodeRequest::Resign(epoch) => Input::Leave { ticket, epoch },
                    NodeRequest::Members { change, force } => {
                        Input::Members { ticket, change, force }
                    }
                }
            }
            OwnerRequest::Close => return None,
        })
    }

    pub(super) fn handle_peer_event(&mut self, event: PeerEvent) -> Result<(), LedgerError> {
        match event {
            PeerEvent::Message(received) => self.feed_node(Input::Message(received)),
            PeerEvent::Unreachable(node) => self.feed_node(Input::Unreachable(node)),
            PeerEvent::Disowned { by } => Err(LedgerError::Disowned { by }),
            PeerEvent::Reads { node, format } => self.feed_node(Input::Reads { node, format }),
            PeerEvent::SnapshotSent { to, ok } => self.feed_node(Input::SnapshotSent { to, ok }),
            // The transport sends to this address by itself.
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
