//! The scheduler's input for a target: the groups to run, and the initial forecast. A group is a single spec or an
//! Ordered container.

use std::time::Duration;

use serde::{Deserialize, Serialize};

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
    /// The group's id. For a parallel group, this is also the index that Ginkgo's `/counter` endpoint hands out.
    pub id: GroupId,
    /// Whether the group needs its cluster to itself.
    pub serial: bool,
    /// How many spec reports complete one attempt of the group: one for each spec, including unselected specs of an
    /// Ordered container.
    pub reports: u32,
    /// How long the group is expected to take.
    pub expected: Duration,
    /// A number shared by serial groups that contain specs with identical text. Such groups must run on the same
    /// cluster, because each cluster selects its serial specs by text and cannot tell them apart.
    pub twin: Option<u32>,
    /// Whether this parallel group must not run on Ginkgo's process 1, because one of its specs has the same text as a
    /// serial spec. Process 1 skips other clusters' serial specs by text, and would skip the parallel spec too.
    pub avoid_first: bool,
    /// How long one spec of the group may run before it counts as hung: the longest `specTimeout` among its
    /// selected specs. The time starts again after each report. `None` for no limit.
    pub limit: Option<Duration>,
    /// The concurrency limits that apply to any selected spec of the group, in ascending order. Each value is either an
    /// index into [`Concurrency::by_tag`](crate::run::Concurrency::by_tag) or the discriminant of a `BuiltInLimit`.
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
    /// The low estimate: the 10th percentile of simulated runs, but at most the duration without suite start-up and
    /// teardown. Zero is reserved to mark a forecast that [is a guess](Self::is_guess).
    pub low: Duration,
    /// The high estimate: the 90th percentile of simulated runs. It equals `expected` if the run is too large or too
    /// short to be worth simulating many times.
    pub high: Duration,
}

impl InitialForecast {
    /// Whether most spec durations had to be guessed, which makes the forecast meaningless.
    pub fn is_guess(&self) -> bool {
        self.low.is_zero()
    }

    /// Returns the forecast with [`Self::is_guess`] set as given.
    #[must_use]
    pub fn with_guess_flag(self, is_guess: bool) -> Self {
        let low = if is_guess { Duration::ZERO } else { self.low.max(Duration::from_nanos(1)) };
        Self { low, ..self }
    }
}

/// A concurrency limit that Multibeam sets itself for specs of Kubernetes' suite. The discriminant is stored in
/// [`GroupPlan::tag_limits`], and is higher than the index of any user-defined limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub enum BuiltInLimit {
    /// The group is not a conformance test, so the load that it puts on a cluster is unknown. With `processes: auto`,
    /// the number of such groups that run at once is limited.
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
    pub fn has_limit(&self, limit: BuiltInLimit) -> bool {
        self.tag_limits.contains(&(limit as u32))
    }

    /// Whether a limit may hold the group back although a process is free.
    pub fn is_limited(&self) -> bool {
        self.tag_limits.iter().any(|limit| *limit != BuiltInLimit::UnknownLoad as u32)
    }

    /// Whether the group needs exclusive use of its cluster, because it is serial or disruptive.
    pub fn needs_exclusive_cluster(&self) -> bool {
        self.serial || self.has_limit(BuiltInLimit::Disruptive)
    }
}
