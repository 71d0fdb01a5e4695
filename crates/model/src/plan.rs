//! The input of the scheduler for a target.

use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use crate::compat::plan_names::*;
use crate::ids::{GroupId, SpecIndex, TargetId};

/// The selected groups of one target, as discovery found them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetPlan {
    /// The target.
    pub target: TargetId,
    /// Every group that has at least one selected spec, by ascending id.
    pub groups: Vec<GroupPlan>,
}

/// One execution group, with what the scheduler has to know about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupPlan {
    /// The group's id; for a parallel group also its `/counter` index.
    pub id: GroupId,
    /// Whether the group needs its cluster to itself.
    pub serial: bool,
    /// How many spec reports one attempt of it produces: one for each spec, including unselected ones of an
    /// Ordered container. The last one seals the attempt.
    pub reports: u32,
    /// How long the group is expected to take.
    pub expected: Duration,
    /// Serial groups with the same number contain specs with the same text. Serial shares are selected by
    /// text, so these groups have to be in the same share.
    pub twin: Option<u32>,
    /// Whether a spec of this parallel group has the same text as a serial one. A process 1 whose share does
    /// not include that serial spec would also skip this one, so process 1 never gets the group.
    pub avoid_first: bool,
    /// How long one spec of the group may run before it counts as hung: the longest `specTimeout` among its
    /// selected specs. The time starts again after each report. `None` for no limit.
    pub limit: Option<Duration>,
    /// The limits in [`Concurrency::by_tag`](crate::run::Concurrency::by_tag) that apply to one of its
    /// selected specs, as indices, ascending. The limits that Multibeam sets itself follow them.
    #[serde(default, rename = "crowds")]
    pub tag_limits: Vec<u32>,
}

/// A group with its selected specs, in the order in which it runs them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedGroup {
    /// The group's id.
    pub id: GroupId,
    /// The group's selected specs.
    pub selected: Vec<SpecIndex>,
}

/// The forecast of a target before it began. All times count from its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InitialForecast {
    /// How long the target takes if every spec takes as long as expected.
    pub expected: Duration,
    /// The low estimate: one run in ten ends earlier. If the target would take even less with suites that start and end
    /// at once, this is that time. It is zero if and only if the plan [is a guess](Self::is_guess).
    pub low: Duration,
    /// The high estimate: one simulated run in ten ends later. It is `expected` if a run is too large or too short
    /// for many simulations.
    pub high: Duration,
}

impl InitialForecast {
    /// Whether most of the durations behind the plan are guesses. Its times then mean nothing.
    #[must_use]
    pub fn is_guess(&self) -> bool {
        self.low.is_zero()
    }

    /// The same plan, marked as a guess or as none.
    #[doc(hidden)]
    #[must_use]
    pub fn with_guess_flag(self, is_guess: bool) -> Self {
        let low = if is_guess { Duration::ZERO } else { self.low.max(Duration::from_nanos(1)) };
        Self { low, ..self }
    }
}

/// A limit that Multibeam sets itself for specs of Kubernetes' suite. Its number is the index in
/// [`GroupPlan::tag_limits`], above those of any run file.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub enum BuiltInLimit {
    /// The group is no conformance test, so its load is unknown. With `processes: auto`, such groups
    /// are counted and not weighed.
    UnknownLoad = u32::MAX - 2,
    /// The group binds pods to a node, whose kubelet rejects them if it is full. It runs alone if nodes are small.
    BindsPods = u32::MAX - 1,
    /// The group restarts what other specs use. It runs alone, and the API server may be away meanwhile.
    Disruptive = u32::MAX,
}

impl GroupPlan {
    /// Whether the group has a limit that Multibeam sets itself.
    #[doc(hidden)]
    #[must_use]
    pub fn has_limit(&self, limit: BuiltInLimit) -> bool {
        self.tag_limits.contains(&(limit as u32))
    }

    /// Whether a limit may hold the group back although a process is free.
    #[doc(hidden)]
    #[must_use]
    pub fn is_limited(&self) -> bool {
        self.tag_limits.iter().any(|limit| *limit != BuiltInLimit::UnknownLoad as u32)
    }

    /// Whether nothing else runs on a cluster beside the group, because it is serial or disruptive.
    #[must_use]
    pub fn takes_cluster(&self) -> bool {
        self.serial || self.has_limit(BuiltInLimit::Disruptive)
    }
}
