//! The ledger: the only durable record of runs, as a deterministic state machine.
//!
//! [`Ledger::apply`] applies the commands of a log one by one, and replies to each. It is the authority on which
//! coordinator is active, which attempt of a spec group is live, when an attempt is sealed (has all its reports), and
//! which reports a lost attempt invalidates. It keeps the timing history ([`History`]), even of expired runs. [`merge`]
//! turns a run's record into the entries of a target's report.
//!
//! The state machine reads no clock, uses no randomness, never depends on hash map order, and does no I/O. Two replicas
//! that apply the same log get the same [`Ledger::hash`]. It does not hold report payloads in memory, only the log
//! index of each.
//!
//! Commands are idempotent, so any of them can be proposed again if its reply was lost.

mod apply;
mod attachments;
mod attempt;
mod context;
mod digest;
mod incidents;
pub mod merge;
pub mod node;
mod packed;
mod parts;
mod payloads;
pub mod plant;
mod snapshot;
mod supplement;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_durations::History;
use multibeam_model::incident::Incident;
use multibeam_model::plan::InitialForecast;
use multibeam_model::record::RunRecord;
use multibeam_model::{Epoch, RunId, TargetId, Timestamp};
use node::disk::NodeId;
use node::members::Member;
use serde::{Deserialize, Serialize};

use attachments::Attachments;
use digest::HashCache;
use packed::PackedRun;
pub use packed::RunSummary;
pub use snapshot::{SNAPSHOT_FORMAT, SnapshotError};
use supplement::SupplementalState;

/// The state of the ledger. Cloning is a cheap way to take a snapshot, because run records are copy-on-write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    /// The index of the last command that was applied; 0 when there was none.
    applied: u64,
    /// The newest format of commands that is accepted.
    format: u8,
    /// The members that replicate the ledger.
    members: BTreeMap<NodeId, Member>,
    /// The most recent successful claim to be the active coordinator.
    claim: Option<Claim>,
    /// The runs that are not packed.
    runs: BTreeMap<RunId, Arc<RunRecord>>,
    /// A random number that tells this ledger from others (since format 7). The ledger of a single run has none.
    #[serde(skip)]
    id: Option<u64>,
    /// Ended runs, once the ledger has an id.
    #[serde(skip)]
    packed_runs: BTreeMap<RunId, Arc<PackedRun>>,
    /// Timing history, forecasts, and incidents (since format 2). They are appended to snapshots and hashes only if not
    /// empty, because earlier versions do not know them.
    #[serde(skip)]
    supplement: Arc<SupplementalState>,
    /// Run attachments (since format 4). They are included in snapshots and hashes only if not empty.
    #[serde(skip)]
    attachments: Attachments,
    /// Cached hashes, which are not a part of the state.
    #[serde(skip)]
    hash_cache: HashCache,
}

/// The format of commands that a new ledger accepts.
const FIRST_FORMAT: u8 = 1;

impl Default for Ledger {
    fn default() -> Self {
        Self {
            applied: 0,
            format: FIRST_FORMAT,
            members: BTreeMap::new(),
            claim: None,
            runs: BTreeMap::new(),
            id: None,
            packed_runs: BTreeMap::new(),
            supplement: Arc::default(),
            attachments: Attachments::new(),
            hash_cache: HashCache::default(),
        }
    }
}

/// A coordinator's claim to be the active one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// The epoch the coordinator was given.
    pub epoch: Epoch,
    /// The coordinator's display name.
    pub coordinator: String,
    /// When the claim was made.
    pub at: Timestamp,
}

impl Ledger {
    /// The initial state of a new Raft group. It holds only the founding members, and its applied index matches
    /// [`node::initial_disk_contents`].
    pub fn with_founding_members(members: BTreeMap<NodeId, Member>) -> Self {
        Self { applied: node::FOUNDING_INDEX, members, ..Self::default() }
    }

    /// The members that replicate the ledger, and their addresses.
    pub fn members(&self) -> &BTreeMap<NodeId, Member> {
        &self.members
    }

    /// The newest format of commands that is accepted.
    pub fn format(&self) -> u8 {
        self.format
    }

    /// The index of the last command that was applied; 0 when there was none.
    pub fn applied_index(&self) -> u64 {
        self.applied
    }

    /// The latest claim of a coordinator; `None` before the first one.
    pub fn claim(&self) -> Option<&Claim> {
        self.claim.as_ref()
    }

    /// The newest epoch; 0 before the first claim.
    pub fn epoch(&self) -> Epoch {
        self.claim.as_ref().map_or(Epoch(0), |claim| claim.epoch)
    }

    /// The random number that tells this ledger from others, once it has one. A backup has the same.
    pub fn id(&self) -> Option<u64> {
        self.id
    }

    /// How long specs took in earlier runs, including expired ones.
    pub fn history(&self) -> &History {
        &self.supplement.history
    }

    /// The duration that was forecast for a target before the target started, if a forecast was recorded.
    pub fn initial_forecast(&self, run: &RunId, target: TargetId) -> Option<&InitialForecast> {
        self.supplement.initial_forecasts.get(run)?.get(&target)
    }

    /// A run's non-fatal problems, in the order in which they were reported.
    pub fn incidents(&self, run: &RunId) -> &[Incident] {
        self.supplement.incidents.get(run).map_or(&[], Vec::as_slice)
    }
}
