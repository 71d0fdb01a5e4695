//! The storage interface of a Raft node.
//!
//! The node ([`multibeam_ledger::node`]) decides the order of operations. A disk only stores each call atomically, and
//! reads the data back. The *base* is the log position of the stored snapshot. Entries with *payloads* (such as spec
//! reports) are kept even after the log is compacted.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use multibeam_ledger::node::disk::{
    CompactedSnapshot, DiskContents, LogEntry, LogWrite, NodeId, ReadLog, SnapshotBase,
    SnapshotInstall,
};
use serde::{Deserialize, Serialize};

use super::{DiskSpace, StoreError};

/// The owner of a directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The member the directory belongs to.
    pub node: NodeId,
    /// The name of the member's Raft group. Group names must never be reused.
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

    /// Initializes ("founds") a new disk with its owner and first snapshot. A member of a new group passes the group's
    /// initial snapshot. A member that will join an existing group passes base index 0 and an empty `state`. The hard
    /// state gets the base's term and index, and no vote. Durable when this returns.
    ///
    /// # Errors
    /// [`StoreError::Founded`] if the disk is already initialized; other errors if the storage fails.
    fn found(
        &mut self,
        identity: &Identity,
        base: &SnapshotBase,
        state: &[u8],
    ) -> Result<(), StoreError>;

    /// Appends entries, replacing existing ones from the first new index on, and updates the hard state. If
    /// `write.sync` is set, the change is durable on return. Otherwise it becomes durable with the next sync.
    ///
    /// # Errors
    /// [`StoreError::Unfit`] if the entries leave a gap or overlap with the base; otherwise if the storage
    /// fails.
    fn write(&mut self, write: &LogWrite) -> Result<(), StoreError>;

    /// Writes one slice of an upcoming compaction's snapshot, so that [`Disk::compact`] has little left to do. Returns
    /// true while slices remain. The slices are not yet visible or synced. If a restart, an install, or a different
    /// compaction makes them obsolete, [`Disk::tidy`] removes them.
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

    /// Removes all entries before the log's start, except those in the sorted list `payloads`. Call this at start-up
    /// and after an install, when the disk may still hold payloads of expired runs. The removal is not synced.
    ///
    /// # Errors
    /// If the storage fails.
    fn retain(&mut self, payloads: &[u64]) -> Result<(), StoreError>;

    /// Stores one batch of payload entries for a snapshot that is being received. Staged entries are invisible until
    /// [`Disk::install`], and are discarded if the node restarts first.
    ///
    /// # Errors
    /// If the storage fails.
    fn stage(&mut self, entries: &[LogEntry]) -> Result<(), StoreError>;

    /// Discards the staged data.
    ///
    /// # Errors
    /// If the storage fails.
    fn unstage(&mut self) -> Result<(), StoreError>;

    /// Replaces the snapshot and log with a snapshot from another node. Staged entries up to the new base become
    /// readable, and replace local entries with the same index. The other local entries up to that base stay until
    /// [`Disk::retain`] removes them, so the sender can omit payloads that this node has already committed. Durable
    /// when this returns.
    ///
    /// # Errors
    /// [`StoreError::Unfit`] if the new base is before the old one; otherwise if the storage fails.
    fn install(&mut self, install: &SnapshotInstall) -> Result<(), StoreError>;

    /// Any corruption that a [`Disk::reader`] has encountered. The writing thread polls this method, and stops on
    /// corruption.
    fn damage(&self) -> Option<StoreError>;

    /// A counter that grows during long calls, so that a watchdog can tell a large write from a hung disk. An
    /// implementation whose calls are all short can keep the default.
    fn progress(&self) -> Arc<AtomicU64> {
        Arc::default()
    }

    /// How much space is left; `None` if that is unknown.
    fn room(&self) -> Option<DiskSpace> {
        None
    }

    /// Returns a reader for use on other threads. The reader sees each write as soon as the writing call has returned.
    /// The directory stays locked until the disk and all its readers are dropped.
    fn reader(&self) -> SharedReader;
}
