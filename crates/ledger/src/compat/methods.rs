//! Keeps the released names of renamed methods working.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeBounds;

use multibeam_model::plan::InitialForecast;
use multibeam_model::record::PayloadRef;
use multibeam_model::{RunId, TargetId};

use crate::Ledger;
use crate::node::disk::{CompactedSnapshot, NodeId, ReadLog};
use crate::node::io::{OutgoingSnapshot, SnapshotSendRequest};
use crate::node::members::Member;
use crate::node::{Compaction, Node};

impl Ledger {
    /// The initial state of a new Raft group. It holds only the founding members, and its applied index matches
    /// `node::initial_disk_contents`.
    #[must_use]
    pub fn founded(members: BTreeMap<NodeId, Member>) -> Self {
        Self::with_founding_members(members)
    }

    /// The index of the last command that was applied; 0 when there was none.
    #[must_use]
    pub fn applied(&self) -> u64 {
        self.applied_index()
    }

    /// The duration that was forecast for a target before the target started, if a forecast was recorded.
    #[must_use]
    pub fn planned(&self, run: &RunId, target: TargetId) -> Option<&InitialForecast> {
        self.initial_forecast(run, target)
    }

    /// The log indexes of the commands that hold a payload, in order: its parts, if there are any, and then the report
    /// itself.
    #[must_use]
    pub fn places(&self, payload: PayloadRef) -> Vec<u64> {
        self.log_indexes_of_payload(payload)
    }

    /// The indices in `range` of entries that carry payloads the state refers to, in order.
    #[must_use]
    pub fn payloads(&self, range: impl RangeBounds<u64>) -> Vec<u64> {
        self.payload_log_indexes(range)
    }
}

impl<L: ReadLog> Node<L> {
    /// Whether this node is the leader.
    #[must_use]
    pub fn leads(&self) -> bool {
        self.is_leader()
    }

    /// Records that the last [`Compaction`] is on disk, with a snapshot of `bytes` bytes. No new compaction starts
    /// until this is called, or until an installed snapshot supersedes the compaction.
    pub fn compacted(&mut self, bytes: u64) {
        self.finish_compaction(bytes)
    }
}

impl Compaction {
    /// Encodes the state for the disk. Call [`Node::finish_compaction`] when the disk has stored the result.
    #[must_use]
    pub fn make(self) -> CompactedSnapshot {
        self.encode_snapshot()
    }
}

impl CompactedSnapshot {
    /// Removes payloads that have expired in the meantime from `keep`.
    pub fn forget(&mut self, payloads: &BTreeSet<u64>) {
        self.drop_expired_payloads(payloads)
    }
}

impl SnapshotSendRequest {
    /// Encodes the snapshot. Report the result of sending it with `Input::SnapshotSent`.
    #[must_use]
    pub fn make(self) -> OutgoingSnapshot {
        self.encode_snapshot()
    }
}
