//! The invariants, which must hold under any fault. [`Rules`] follows the log as the nodes apply it, keeps its own
//! state, and tracks what every suite process is doing.

mod final_checks;
pub(crate) mod log;
mod runs;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use multibeam_ledger::Ledger;
use multibeam_ledger::node::FOUNDING_INDEX;
use multibeam_ledger::node::disk::NodeId;
use multibeam_ledger::node::members::Member;
use multibeam_model::record::AttemptRecord;
use multibeam_model::{AttemptId, ClusterId, Epoch, ProcessId, RunId};

use crate::setting::Setting;
use crate::world::Host;

/// The rules, and the data for checking them.
#[derive(Debug)]
pub(crate) struct Rules {
    /// Which rule was broken first, and how.
    pub(crate) broken: Option<String>,
    /// The state after everything that any node has applied.
    pub(crate) state: Ledger,
    /// The log after the initial index: terms and data.
    log: Vec<(u64, Bytes)>,
    hashes: BTreeMap<u64, [u8; 32]>,
    /// Decisions that coordinators have proposed.
    proposed: BTreeSet<Bytes>,
    epoch: Epoch,
    /// Attempts as they were when they were sealed.
    sealed: BTreeMap<AttemptId, AttemptRecord>,
    /// Attempts whose seal was acknowledged to a worker.
    acknowledged: BTreeSet<AttemptId>,
    leaders: BTreeMap<u64, usize>,
    /// The content of each report, by attempt and ordinal.
    shipped: BTreeMap<(AttemptId, u32), Vec<u8>>,
    running: BTreeMap<(Host, ProcessId), ProcessActivity>,
    started: BTreeSet<AttemptId>,
    pub(crate) takeovers: u32,
    max_attempts: u32,
}

/// What a suite process is doing at the moment.
#[derive(Clone, Copy, Debug)]
struct ProcessActivity {
    cluster: ClusterId,
    activity: Activity,
}

/// Something that a process does in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Activity {
    /// A suite node: before-suite or after-suite.
    SuiteNode,
    Group {
        attempt: AttemptId,
        serial: bool,
    },
}

/// The one run of a world.
pub(crate) fn run_id() -> RunId {
    RunId::from("run")
}

/// The founding members.
pub(crate) fn members(nodes: usize) -> BTreeMap<NodeId, Member> {
    let member = |id: u64| (NodeId(id), Member { address: format!("node{id}") });
    (1..=nodes as u64).map(member).collect()
}

impl Rules {
    pub(crate) fn new(setting: &Setting) -> Self {
        Self {
            broken: None,
            state: Ledger::with_founding_members(members(setting.nodes)),
            log: Vec::new(),
            hashes: BTreeMap::new(),
            proposed: BTreeSet::new(),
            epoch: Epoch(0),
            sealed: BTreeMap::new(),
            acknowledged: BTreeSet::new(),
            leaders: BTreeMap::new(),
            shipped: BTreeMap::new(),
            running: BTreeMap::new(),
            started: BTreeSet::new(),
            takeovers: 0,
            max_attempts: setting.shape.limits.attempts,
        }
    }

    /// Records a broken rule. Only the first one is kept, because it is the most informative.
    pub(crate) fn record_violation(&mut self, violation: String) {
        self.broken.get_or_insert(violation);
    }

    /// The last index that any node is known to have applied.
    pub(crate) fn last_applied(&self) -> u64 {
        FOUNDING_INDEX + self.log.len() as u64
    }
}
