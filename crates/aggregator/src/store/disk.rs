//! The storage interface of a Raft node.
//!
//! The node ([`multibeam_ledger::node`]) decides the order of operations. A disk only stores each call atomically, and
//! reads the data back. The *base* is the log position of the stored snapshot. Entries with *payloads* (such as spec
//! reports) are kept even after the log is compacted.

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
/// Every call is atomic across crashes. After an error the disk must not be used any more: its contents are unknown
/// until the next start.
pub trait Disk: Send + 'static {
    /// Reads the data that a node needs at start-up. Entries are read one by one through [`Disk::reader`].
    ///
    /// # Errors
    /// If the state cannot be read as it was written.
    fn recovered(&self) -> Result<DiskContents, StoreError>;

    /// The owner of this directory; `None` if it is new.
    fn identity(&self) -> Option<Identity>;

    /// Initializes a new disk with its owner and first snapshot. A member of a new group starts at the founding base.
    /// One that will join a group starts at index 0 without a snapshot. The hard state gets the base's term and index,
    /// and no vote. Durable when this returns.
    ///
    /// # Errors
    /// [`StoreError::Founded`] if it is not the first start; otherwise if the storage fails.
    fn found(&mut self, identity: &Identity, base: &Base, state: &[u8]) -> Result<(), StoreError>;

    /// Appends entries, replacing existing ones from the first new index on, and updates the hard state. If
    /// `write.sync` is set, the change is durable on return. Otherwise it becomes durable with the next sync.
    ///
    /// # Errors
    /// [`StoreError::Unfit`] if the entries leave a gap or overlap with the base; otherwise if the storage
    /// fails.
    fn write(&mut self, write: &Write) -> Result<(), StoreError>;

    /// Writes one slice of an upcoming compaction's snapshot, so that [`Disk::compact`] has little left to do. Returns
    /// true while there is more. The data is neither live nor synced yet. After a restart, an install, or a compaction
    /// with another base, [`Disk::tidy`] removes it.
    ///
    /// # Errors
    /// If the storage fails.
    fn prepare(&mut self, compact: &CompactedSnapshot) -> Result<bool, StoreError>;

    /// Stores a newer snapshot, and moves the log's start forward. Durable when this returns. Obsolete entries are
    /// hidden at once, and removed by [`Disk::tidy`].
    ///
    /// # Errors
    /// [`StoreError::Unfit`] if the new base or start is not in the log; otherwise if the storage fails.
    fn compact(&mut self, compact: &CompactedSnapshot) -> Result<(), StoreError>;

    /// Deletes a bounded amount of obsolete data, including leftovers of earlier processes. Returns true while there is
    /// more. Nothing is synced.
    ///
    /// # Errors
    /// If the storage fails.
    fn tidy(&mut self) -> Result<bool, StoreError>;

    /// Removes the entries that were kept for these expired payloads, hiding them at once. Entries that are still in
    /// the log stay until it is compacted. This is not synced: after a crash, the node replays the expiry.
    ///
    /// # Errors
    /// If the storage fails.
    fn forget(&mut self, payloads: &[u64]) -> Result<(), StoreError>;

    /// Removes all entries before the log except `payloads`, which is sorted. Call this after an install and at
    /// start-up: only the state knows whether a run has expired in between. This is not synced.
    ///
    /// # Errors
    /// If the storage fails.
    fn retain(&mut self, payloads: &[u64]) -> Result<(), StoreError>;

    /// Stores payload entries of a snapshot that is being received. They are invisible until [`Disk::install`], and are
    /// discarded by a restart before it. Call this once for each batch.
    ///
    /// # Errors
    /// If the storage fails.
    fn stage(&mut self, entries: &[LogEntry]) -> Result<(), StoreError>;

    /// Drops what was staged.
    ///
    /// # Errors
    /// If the storage fails.
    fn unstage(&mut self) -> Result<(), StoreError>;

    /// Replaces everything with a snapshot from another node. Staged entries up to its base become readable. This
    /// node's own entries up to that base stay too, until [`Disk::retain`] removes them, so the other node need not
    /// send committed ones. A staged entry takes precedence over an existing one. Durable when this returns.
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
