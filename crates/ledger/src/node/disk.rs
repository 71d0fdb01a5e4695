//! The data that a Raft node stores on disk, and the order in which it must be written.
//!
//! The disk holds a *base* (a snapshot of the state up to one index) and a log. The log starts somewhat before the
//! base, so that slightly lagging members can catch up without a snapshot. Earlier entries are deleted, unless they
//! hold a payload, such as a spec report, that the state refers to by log index. Payloads are thus written once and
//! never moved.
//!
//! ```text
//!   kept payloads      first ........ base ........ last
//!   ·    · ·   ·       [#############################]
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub use super::id::NodeId;
use super::members::Member;

/// One entry of the replicated log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEntry {
    /// The entry's position in the log, from 1.
    pub index: u64,
    /// The term of the leader that made the entry.
    pub term: u64,
    /// What `data` contains.
    pub kind: EntryKind,
    /// The encoded command or membership change; empty for the entry that starts a term.
    pub data: Bytes,
}

/// The kind of data in a log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A [`multibeam_model::command::Command`], or nothing.
    Command,
    /// A change of members, as the raft crate encodes it.
    Members,
}

/// The part of raft's state that must be durable before any message that follows from it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HardState {
    /// The newest term this node has seen.
    pub term: u64,
    /// The member that this node voted for in that term; 0 for none.
    pub vote: u64,
    /// The highest index that this node knows to be committed.
    pub commit: u64,
}

/// Raft's membership configuration, which is joint during a change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// Members that vote.
    pub voters: Vec<NodeId>,
    /// Members that only follow.
    pub learners: Vec<NodeId>,
    /// During a change, the voters of the old configuration; otherwise empty.
    pub outgoing: Vec<NodeId>,
    /// Voters that become learners at the end of the change.
    pub learners_next: Vec<NodeId>,
    /// Whether raft leaves the joint configuration automatically.
    pub auto_leave: bool,
}

/// The metadata of the snapshot on disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotBase {
    /// Everything up to this index is in the state.
    pub index: u64,
    /// The term of the entry with that index.
    pub term: u64,
    /// The members at that index.
    pub membership: Membership,
}

/// The position at which the log starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogStart {
    /// The log's first index; at most one after the base.
    pub first: u64,
    /// The term of the entry before `first`, for comparison with other members' logs.
    pub before: u64,
}

/// The content of a disk when a node starts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskContents {
    /// The snapshot's metadata. Index 0 means that this node is empty and waits to be added to a group.
    pub base: SnapshotBase,
    /// The state at the base: [`crate::Ledger::snapshot`]; empty when the base's index is 0.
    pub state: Vec<u8>,
    /// Terms and votes.
    pub hard: HardState,
    /// The position at which the log starts.
    pub start: LogStart,
    /// The terms of the log's entries, as pairs of (first index of a term, term), in log order.
    pub terms: Vec<(u64, u64)>,
    /// The log's last index, which is at least `base.index`. For an empty log, it is `start.first - 1`.
    pub last: u64,
}

/// An atomic write to the log. It must complete before any message that depends on it is sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogWrite {
    /// Entries without gaps. They replace all entries from the first one's index on.
    pub entries: Vec<LogEntry>,
    /// The new hard state, if it changed.
    pub hard: Option<HardState>,
    /// Whether the write must be synced. False if only the commit index changed, which is safe to lose in a crash.
    pub sync: bool,
}

/// A new snapshot for the disk, which allows dropping the start of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompactedSnapshot {
    /// The new snapshot's metadata. Entries after it are unaffected.
    pub base: SnapshotBase,
    /// The encoded snapshot.
    pub state: Vec<u8>,
    /// The log's new start: not before its current start, and not after the base.
    pub start: LogStart,
    /// The sorted indexes of the entries before `start` that must be kept for their payloads. All others since the
    /// log's old start can be deleted. Entries kept by earlier compactions stay.
    pub keep: Vec<u64>,
}

impl CompactedSnapshot {
    /// Removes payloads that have expired in the meantime from `keep`.
    pub fn drop_expired_payloads(&mut self, payloads: &BTreeSet<u64>) {
        self.keep.retain(|index| !payloads.contains(index));
    }
}

/// A snapshot from another node, which replaces the disk's contents. Its payloads are already staged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotInstall {
    /// The snapshot's metadata. The log is emptied, and starts right after it.
    pub base: SnapshotBase,
    /// The encoded snapshot.
    pub state: Vec<u8>,
    /// The hard state that goes with the installed state.
    pub hard: HardState,
}

/// Reads single entries of the log, including those that are kept for their payloads.
pub trait ReadLog {
    /// The entry at `index`; `None` when none is kept there.
    ///
    /// # Errors
    /// If the disk fails or returns damaged data. The node cannot continue then.
    fn entry(&self, index: u64) -> Result<Option<LogEntry>, Box<dyn Error + Send + Sync>>;
}

impl<L: ReadLog + ?Sized> ReadLog for std::sync::Arc<L> {
    fn entry(&self, index: u64) -> Result<Option<LogEntry>, Box<dyn Error + Send + Sync>> {
        (**self).entry(index)
    }
}

impl crate::Ledger {
    /// Replaces the members, for a node that continues without its group.
    #[must_use]
    pub fn with_members(self, members: BTreeMap<NodeId, Member>) -> Self {
        Self { members, ..self }
    }
}

/// Bytes before an entry's data when it is stored: its kind and its term.
const HEADER_LEN: usize = 1 + size_of::<u64>();

impl LogEntry {
    /// The entry as it is stored; its index is its key.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEADER_LEN + self.data.len());
        bytes.push(match self.kind {
            EntryKind::Command => 0,
            EntryKind::Members => 1,
        });
        bytes.extend_from_slice(&self.term.to_le_bytes());
        bytes.extend_from_slice(&self.data);
        bytes
    }

    /// Decodes the output of [`LogEntry::encode`]; `None` if the bytes are invalid.
    pub fn decode(index: u64, bytes: Bytes) -> Option<Self> {
        let kind = match bytes.first()? {
            0 => EntryKind::Command,
            1 => EntryKind::Members,
            _ => return None,
        };
        let term = u64::from_le_bytes(*bytes.get(1..HEADER_LEN)?.first_chunk()?);
        Some(Self { index, term, kind, data: bytes.slice(HEADER_LEN..) })
    }
}
