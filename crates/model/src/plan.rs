//! The scheduler's input for a target: the groups to run, and the initial forecast. A group is a single spec or an
//! Ordered container.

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
    /// How many spec reports complete one attempt of the group: one for each spec, including unselected specs of an
    /// Ordered container.
    pub reports: u32,
    /// How long the group is expected to take.
    pub expected: Duration,
    /// Serial groups with the same number contain specs with the same text. Each cluster's share of the serial specs is
    /// selected by text, so these groups have to be in the same share.
    pub twin: Option<u32>,
    /// Whether this parallel group must not run on Ginkgo's process 1, because one of its specs has the same text as a
    /// serial spec. Process 1 skips other clusters' serial specs by text, and would skip the parallel spec too.
    pub avoid_first: bool,
    /// How long one spec of the group may run before it counts as hung: the longest `specTimeout` among its
    /// selected specs. The time starts again after each report. `None` for no limit.
    pub limit: Option<Duration>,
    /// The indices, ascending, of the limits in [`Concurrency::by_tag`](crate::run::Concurrency::by_tag) that apply to
    /// any selected spec of the group, followed by the numbers of Multibeam's built-in limits.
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

/// The initial forecast of a target. All times count from the target's start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Planned", rename_all = "camelCase")]
pub struct InitialForecast {
    /// How long the target takes if every spec takes as long as expected.
    pub expected: Duration,
    /// The low estimate: one run in ten ends earlier. It is capped at the duration without suite start-up and teardown.
    /// It is zero if and only if the plan [is a guess](Self::is_guess).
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

    /// Returns the forecast with [`Self::is_guess`] set as given.
    #[doc(hidden)]
    #[must_use]
    pub fn with_guess_flag(self, is_guess: bool) -> Self {
        let low = if is_guess { Duration::ZERO } else { self.low.max(Duration::from_nanos(1)) };
        Self { low, ..self }
    }
}

/// A concurrency limit that Multibeam sets itself for specs of Kubernetes' suite. The discriminant is stored in
/// [`GroupPlan::tag_limits`], and is higher than the index of any user-defined limit.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub enum BuiltInLimit {
    /// The group is not a conformance test, so its load is unknown. With `processes: auto`, such groups are limited by
    /// count rather than by weight.
    UnknownLoad = u32::MAX - 2,
    /// The group binds pods directly to a node, and the kubelet of a full node rejects such pods. The group runs alone
    /// if nodes are small.
    BindsPods = u32::MAX - 1,
    /// The group restarts components that other specs use. It runs alone, and the API server may be unavailable
    /// meanwhile.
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

    /// Whether the group needs exclusive use of its cluster, because it is serial or disruptive.
    #[must_use]
    pub fn takes_cluster(&self) -> bool {
        self.serial || self.has_limit(BuiltInLimit::Disruptive)
    }
}
