//! What a node of the group needs from its disk.
//!
//! In which order things are done is up to the core ([`multibeam_ledger::node`]). A disk stores what it gets,
//! either all of a call or nothing of it, and returns it.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use multibeam_ledger::node::disk::{
    Base, CompactedSnapshot, DiskContents, Install, LogEntry, NodeId, ReadLog, Write,
};
use serde::{Deserialize, Serialize};

use super::{DiskSpace, StoreError};

/// The owner of a directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The member the directory belongs to.
    pub node: NodeId,
    /// The member's group. Two groups never have the same name, not even one after another.
    pub group: String,
}

/// Reads entries from any thread. Its errors are [`StoreError`]s.
pub type SharedReader = Arc<dyn ReadLog + Send + Sync>;

/// A node's disk. One owner writes, and others can read payloads and entries at the same time.
///
/// Every call is recovered as a whole or not at all. After an error the disk must not be used any more:
/// nobody knows what is on it, and only the next start can find out.
pub trait Disk: Send + 'static {
    /// What a node starts with. Entries are read one by one through [`Disk::reader`].
    ///
    /// # Errors
    /// If the state cannot be read as it was written.
    fn recovered(&self) -> Result<DiskContents, StoreError>;

    /// The owner of this directory; `None` if it is new.
    fn identity(&self) -> Option<Identity>;

    /// The first start: records whose directory this is, and where the node begins. A member of a new group
    /// begins at the founding base. One that will be added to a group begins at index 0 without a state. The
    /// hard state begins at the base: its term, its index, no vote. Durable when this returns.
    ///
    /// # Errors
    /// [`StoreError::Founded`] if it is not the first start; otherwise if the storage fails.
    fn found(&mut self, identity: &Identity, base: &Base, state: &[u8]) -> Result<(), StoreError>;

    /// Appends entries, replaces existing ones from the first new index on, and changes the hard state. If
    /// `write.sync` is set, this is durable when it returns. If not, it becomes durable with the next call
    /// that is.
    ///
    /// # Errors
    /// [`StoreError::Unfit`] if the entries leave a gap or overlap with the base; otherwise if the storage
    /// fails.
    fn write(&mut self, write: &Write) -> Result<(), StoreError>;

    /// Writes a slice of the state for a compaction that will follow, so that [`Disk::compact`] has little
    /// left to do. True while there is more. Nothing counts and nothing is synced yet. After a restart, an
    /// install, or a compaction with another base, [`Disk::tidy`] removes it.
    ///
    /// # Errors
    /// If the storage fails.
    fn prepare(&mut self, compact: &CompactedSnapshot) -> Result<bool, StoreError>;

    /// Stores a newer state, and lets the log begin later. Durable when this returns. What is no longer
    /// needed is hidden at once, and removed by [`Disk::tidy`].
    ///
    /// # Errors
    /// [`StoreError::Unfit`] if the new base or beginning is not in the log; otherwise if the storage fails.
    fn compact(&mut self, compact: &CompactedSnapshot) -> Result<(), StoreError>;

    /// Removes a limited slice of what is no longer needed, including what earlier processes have left. True
    /// while there is more. Nothing is synced.
    ///
    /// # Errors
    /// If the storage fails.
    fn tidy(&mut self) -> Result<bool, StoreError>;

    /// Removes entries that were kept for payloads that have expired. They are hidden at once. Those that are
    /// in the log stay there until it begins after them. This is not synced: after a crash before the next
    /// synced call, the node comes to the same expiry again.
    ///
    /// # Errors
    /// If the storage fails.
    fn forget(&mut self, payloads: &[u64]) -> Result<(), StoreError>;

    /// Removes all entries before the log except for these, which are in order. Call this after an install
    /// and at the start: only the state knows whether a run has expired in between. This is not synced.
    ///
    /// # Errors
    /// If the storage fails.
    fn retain(&mut self, payloads: &[u64]) -> Result<(), StoreError>;

    /// Stores entries with payloads that belong to a state of another node. They are not visible before
    /// [`Disk::install`], and are gone after a restart without it. Call this once for each slice.
    ///
    /// # Errors
    /// If the storage fails.
    fn stage(&mut self, entries: &[LogEntry]) -> Result<(), StoreError>;

    /// Drops what was staged.
    ///
    /// # Errors
    /// If the storage fails.
    fn unstage(&mut self) -> Result<(), StoreError>;

    /// Replaces everything with the state of another node. Staged entries up to its base become readable.
    /// Entries up to the new base that this node already has stay as well, until [`Disk::retain`] removes
    /// them: the other node need not send those that are committed. If both have an entry, the staged one
    /// counts. Durable when this returns.
    ///
    /// # Errors
    /// [`StoreError::Unfit`] if the new base is before the old one; otherwise if the storage fails.
    fn install(&mut self, install: &Install) -> Result<(), StoreError>;

    /// Damage that a read through [`Disk::reader`] has found, if any. The owner checks this, and stops.
    fn damage(&self) -> Option<StoreError>;

    /// A number that grows while a call makes progress: a very large write takes long, but does not hang. A
    /// disk whose calls are all short need not report anything.
    fn progress(&self) -> Arc<AtomicU64> {
        Arc::default()
    }

    /// How much space is left; `None` if that is unknown.
    fn room(&self) -> Option<DiskSpace> {
        None
    }

    /// Reads entries from other threads. It sees what was written as soon as the call that wrote it has
    /// returned. The directory is in use until all readers are dropped as well.
    fn reader(&self) -> SharedReader;
}
