//! The result of a forecast: when and where each group (a single spec or an Ordered container) would run.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_model::outcome::Verdict;
use multibeam_model::{ClusterId, GroupId, ProcessId, TargetId};

/// The schedule and outcome of a simulated run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SimulatedRun {
    /// When each target is over.
    pub ends: BTreeMap<TargetId, Duration>,
    /// How each target ends.
    pub verdicts: BTreeMap<TargetId, Verdict>,
    /// Every execution of a group, in the order in which they end.
    pub bars: Vec<GroupExecution>,
    /// Every process, in the order in which they end.
    pub lives: Vec<ProcessLifetime>,
    /// How many inputs the scheduler got.
    pub inputs: u64,
}

/// One execution of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupExecution {
    /// The target.
    pub target: TargetId,
    /// The cluster.
    pub cluster: ClusterId,
    /// The process.
    pub process: ProcessId,
    /// The group.
    pub group: GroupId,
    /// Whether the group had the cluster to itself.
    pub serial: bool,
    /// Whether it is a serial group that ran in a session of its own, beside parallel ones.
    pub is_beside: bool,
    /// Whether the group finished. Otherwise it was lost with its worker.
    pub sealed: bool,
    /// When the group started.
    pub from: Duration,
    /// When the group ended.
    pub to: Duration,
}

/// One process, from the order to start it to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessLifetime {
    /// The target.
    pub target: TargetId,
    /// The cluster.
    pub cluster: ClusterId,
    /// The process.
    pub process: ProcessId,
    /// When the process was started.
    pub from: Duration,
    /// When the process exited.
    pub to: Duration,
}

impl GroupExecution {
    /// The duration of the execution.
    pub fn length(&self) -> Duration {
        self.to.saturating_sub(self.from)
    }
}

impl SimulatedRun {
    /// When the whole run is over.
    pub fn end(&self) -> Duration {
        self.ends.values().max().copied().unwrap_or_default()
    }
}
