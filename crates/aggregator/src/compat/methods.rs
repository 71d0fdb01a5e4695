//! Keeps the released names of renamed methods working.

use std::sync::Arc;

use multibeam_ledger::node::disk::NodeId;
use multibeam_ledger::node::disk::ReadLog;
use multibeam_ledger::node::io::OutgoingState;
use multibeam_model::Epoch;

use crate::error::LedgerError;
use crate::handle::Handle;
use crate::peers::Peers;
use crate::store::PeerIdentities;
use crate::store::StoreError;

impl Handle {
    /// Records that the coordinator of this epoch is alive, and returns the newest epoch.
    pub async fn attend(&self, epoch: Epoch) -> Result<Epoch, LedgerError> {
        self.heartbeat(epoch).await
    }

    /// Whether this member's disk is nearly full. If it leads, it then accepts no reports and no new runs.
    #[must_use]
    pub fn is_short(&self) -> bool {
        self.is_disk_nearly_full()
    }

    /// Waits until this member's state has everything that was acknowledged before the call, by any member.
    /// What is read afterwards is no older than that.
    pub async fn current(&self) -> Result<(), LedgerError> {
        self.wait_until_current().await
    }
}

impl PeerIdentities {
    /// Checks that a member has the same directory id as at first contact. At first contact, the id is durably
    /// recorded.
    pub fn meet(&self, node: NodeId, directory_id: u64) -> Result<bool, StoreError> {
        self.check_directory_id(node, directory_id)
    }
}

impl Peers {
    /// Sets the members and their addresses; it does not matter whether this one is among them. Connections
    /// to the others are made at once and kept. Connections to nodes that are not members end when everything
    /// that is waiting was sent. May be called at any time.
    pub fn members(&self, members: impl IntoIterator<Item = (NodeId, String)>) {
        self.set_members(members)
    }

    /// Encodes a snapshot on a separate thread, sends it, and reports the result with `PeerEvent::SnapshotSent`. An
    /// unfinished earlier transfer to the same member is aborted without a report.
    pub fn snapshot(
        &self,
        to: NodeId,
        encode: impl FnOnce() -> OutgoingState + Send + 'static,
        log: Arc<dyn ReadLog + Send + Sync>,
    ) {
        self.send_snapshot(to, encode, log)
    }
}
