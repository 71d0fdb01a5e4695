//! Keeps the released names of renamed methods working.

use std::sync::Arc;

use multibeam_ledger::node::disk::{NodeId, ReadLog};
use multibeam_ledger::node::io::OutgoingSnapshot;
use multibeam_model::record::RunRecord;
use multibeam_model::{Epoch, RunId};
use multibeam_proto::aggregator::v1 as wire;
use tokio::sync::watch;

use crate::actor::Limits;
use crate::actor::start::Aggregator;
use crate::error::LedgerError;
use crate::handle::LedgerHandle;
use crate::peers::assemble::{SnapshotAssembler, Step};
use crate::peers::{PeerConfig, Peers, Refusal};
use crate::store::{Disk, DiskSpace, PeerIdentities, Report, StoreError};

impl Aggregator {
    /// Starts a single-member Raft group, as used for a run on one machine. On return, the ledger has applied every
    /// write that was ever acknowledged. The ledger stops when [`LedgerHandle::shutdown`] is called, or when the last
    /// handle is dropped.
    pub fn alone(disk: impl Disk) -> Result<LedgerHandle, LedgerError> {
        Self::start_standalone(disk)
    }

    /// Like [`Aggregator::start_standalone`], with other limits.
    pub fn alone_with(disk: impl Disk, limits: Limits) -> Result<LedgerHandle, LedgerError> {
        Self::start_standalone_with_limits(disk, limits)
    }
}

impl LedgerHandle {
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

    /// Records that the coordinator of this epoch steps down, and returns the newest epoch.
    pub async fn leave(&self, epoch: Epoch) -> Result<Epoch, LedgerError> {
        self.resign_coordinator(epoch).await
    }

    /// A run's record as this member has it; `None` if there is no such run. It may lag behind other members,
    /// so call [`LedgerHandle::wait_until_current`] first if that matters.
    #[must_use]
    pub fn record(&self, run: &RunId) -> Option<Arc<RunRecord>> {
        self.run_record(run)
    }

    /// Subscribes to the index of the last applied command.
    #[must_use]
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.watch_applied_index()
    }
}

impl SnapshotAssembler {
    /// Creates an assembler from the snapshot's first part.
    pub fn begin(config: &PeerConfig, first: wire::InstallRequest) -> Result<Self, Refusal> {
        Self::from_header(config, first)
    }

    /// The sender.
    #[must_use]
    pub fn from(&self) -> NodeId {
        self.sender()
    }

    /// Records that this member already has the entries up to `index`, so the sender must not include them.
    pub fn set_has(&mut self, index: u64) {
        self.skip_entries_up_to(index)
    }

    /// Adds the next part.
    pub fn take(&mut self, next: wire::InstallRequest) -> Result<Step, Refusal> {
        self.add_part(next)
    }
}

impl Report {
    /// Whether no damage was found.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        self.is_intact()
    }
}

impl DiskSpace {
    /// Whether free space is below the reserve, so that nothing large should be written.
    #[must_use]
    pub fn is_short(&self) -> bool {
        self.is_below_reserve()
    }

    /// Whether free space exceeds the reserve by at least 25%. The margin keeps a disk near the limit from flapping
    /// between nearly full and normal.
    #[must_use]
    pub fn is_ample(&self) -> bool {
        self.is_well_above_reserve()
    }
}

#[cfg(feature = "fixtures")]
impl crate::store::MemoryDisk {
    /// A disk that loses unsynced writes in a [`Self::crash`]. It stores everything twice.
    #[must_use]
    pub fn forgetful() -> Self {
        Self::losing_unsynced_writes()
    }
}

impl PeerIdentities {
    /// Checks that a member has the same directory id as at first contact. At first contact, the id is durably
    /// recorded.
    pub fn meet(&self, node: NodeId, directory_id: u64) -> Result<bool, StoreError> {
        self.check_directory_id(node, directory_id)
    }

    /// Creates identities that are only kept in memory, with this member's `directory_id`.
    #[must_use]
    pub fn unwritten(directory_id: u64) -> Self {
        Self::in_memory(directory_id)
    }

    /// The id of this member's directory.
    #[must_use]
    pub fn own(&self) -> u64 {
        self.own_directory_id()
    }

    /// The id of a member's directory, if it is known.
    #[must_use]
    pub fn of(&self, node: NodeId) -> Option<u64> {
        self.directory_id_of(node)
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
        encode: impl FnOnce() -> OutgoingSnapshot + Send + 'static,
        log: Arc<dyn ReadLog + Send + Sync>,
    ) {
        self.send_snapshot(to, encode, log)
    }
}
