//! The configuration of a Raft node, and the initial state of a new group.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use multibeam_model::command::{Command, DecodeError, IDENTITY_FORMAT};

use super::disk::{DiskContents, HardState, LogStart, Membership, NodeId, SnapshotBase};
use super::members::Member;
use crate::Ledger;

/// A node's configuration. It is the same for all members, except for `id`, `boot`, and `new_ledger_id`.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// Which member this is.
    pub id: NodeId,
    /// A number that differs each time this member starts, so that replies to reads from before a restart can be
    /// ignored.
    pub boot: u64,
    /// The id that this member, as the leader, gives a ledger without one. `None` for the ledger of a single run.
    pub new_ledger_id: Option<u64>,
    /// The election timeout in ticks, chosen at random from this range each time. A range with a single value makes the
    /// node deterministic.
    pub election_ticks: std::ops::Range<u32>,
    /// Ticks between the heartbeats of a leader.
    pub heartbeat_ticks: u32,
    /// How long the active coordinator may be silent before another one can take over.
    pub office_silence: Duration,
    /// How many entries are applied between snapshots.
    pub compact_every: u64,
    /// Makes snapshots of a large state less frequent, so that they cost less I/O than the log: at least
    /// `snapshot size / state_bytes_per_entry` entries are applied between snapshots.
    pub state_bytes_per_entry: u64,
    /// How many entries stay in the log for members that lag behind.
    pub trailing: u64,
    /// The maximum number of entries kept for a member that lags further behind or is receiving a snapshot.
    pub trailing_most: u64,
    /// How many entries are applied between two comparisons of the members' states.
    pub witness_every: u64,
    /// The commands that this build can read.
    pub codec: Codec,
    /// The function that receives the raft crate's log lines.
    pub log: fn(RaftLogLevel, &fmt::Arguments<'_>),
}

/// The severity of one of raft's log lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaftLogLevel {
    /// The node is about to stop.
    Error,
    /// Something unexpected happened.
    Warning,
    /// Elections and the like.
    Info,
    /// Anything else.
    Debug,
}

/// The command decoder, and the formats that it supports.
#[derive(Clone, Copy, Debug)]
pub struct Codec {
    /// The newest supported format.
    pub reads: u8,
    /// Reads a command of this or an older format.
    pub decode: fn(&[u8]) -> Result<Command, DecodeError>,
}

impl NodeConfig {
    /// The settings for production: with a tick of 50 ms, an election starts 0.6 to 1.2 s after the leader's last
    /// heartbeat.
    pub fn new(id: NodeId, boot: u64) -> Self {
        Self {
            id,
            boot,
            new_ledger_id: None,
            election_ticks: 12..24,
            heartbeat_ticks: 2,
            office_silence: COORDINATOR_TIMEOUT,
            compact_every: COMPACT_EVERY,
            state_bytes_per_entry: STATE_BYTES_PER_ENTRY,
            trailing: TRAILING_ENTRIES,
            trailing_most: MAX_TRAILING_ENTRIES,
            witness_every: COMPARE_STATES_EVERY,
            codec: Codec { reads: IDENTITY_FORMAT, decode: Command::decode },
            log: |_, _| {},
        }
    }

    pub(super) fn to_raft_config(&self, applied: u64) -> raft::Config {
        raft::Config {
            election_tick: self.election_ticks.start as usize,
            min_election_tick: self.election_ticks.start as usize,
            max_election_tick: self.election_ticks.end as usize,
            heartbeat_tick: self.heartbeat_ticks as usize,
            applied,
            max_size_per_msg: MAX_MESSAGE_BYTES,
            max_inflight_msgs: MAX_IN_FLIGHT,
            check_quorum: true,
            pre_vote: true,
            max_uncommitted_size: MAX_UNCOMMITTED_BYTES,
            max_committed_size_per_ready: MAX_APPLIED_BYTES,
            ..raft::Config::new(self.id.0)
        }
    }
}

// The defaults of `NodeConfig::new`, documented at its fields.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(15);
const COMPACT_EVERY: u64 = 10_000;
const STATE_BYTES_PER_ENTRY: u64 = 256;
const TRAILING_ENTRIES: u64 = 5_000;
const MAX_TRAILING_ENTRIES: u64 = 200_000;
const COMPARE_STATES_EVERY: u64 = 10_000;

/// The maximum size of the entries in one message to a follower; a larger entry is sent alone.
pub(super) const MAX_MESSAGE_BYTES: u64 = 1 << 20;
/// How many messages to a follower may be unanswered.
const MAX_IN_FLIGHT: usize = 64;
/// The maximum size of the entries that may wait for a majority. Above that, the answer is `Busy`.
const MAX_UNCOMMITTED_BYTES: u64 = 64 << 20;
/// The maximum size of the entries applied in one step.
const MAX_APPLIED_BYTES: u64 = 8 << 20;

/// The log index of a new group's initial snapshot. It is above 0 so that a member that joins later, with an empty
/// disk, is sent a snapshot. Replaying the log alone would miss the founding members.
pub const FOUNDING_INDEX: u64 = 1;

/// The initial contents of a founding member's disk. Every founding member must be initialized with the same `members`.
pub fn initial_disk_contents(members: &BTreeMap<NodeId, Member>) -> DiskContents {
    let membership =
        Membership { voters: members.keys().copied().collect(), ..Membership::default() };
    let base = SnapshotBase { index: FOUNDING_INDEX, term: 1, membership };
    DiskContents {
        state: Ledger::with_founding_members(members.clone()).snapshot(),
        hard: HardState { term: 1, vote: 0, commit: FOUNDING_INDEX },
        start: LogStart { first: FOUNDING_INDEX + 1, before: 1 },
        terms: Vec::new(),
        last: FOUNDING_INDEX,
        base,
    }
}
