//! Keeps the released names of renamed methods working.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_model::load::{Capacity, Load};
use multibeam_model::{GroupId, Moment, TargetId, WorkerId};

use crate::Scheduler;
use crate::messages::Output;
use crate::policy::limit::ConcurrencyBounds;
use crate::state::pace::DurationRatios;

impl Scheduler {
    /// Sets the priorities of a target's parallel groups: a group does not start while one with a lower number could
    /// start instead. Groups that are not listed have 0. This has no effect after [`crate::Input::TargetPrepared`].
    pub fn set_turns(&mut self, target: TargetId, priorities: BTreeMap<GroupId, u32>) {
        self.set_priorities(target, priorities)
    }

    /// Handles a load sample from a worker with `processes: auto`, and appends the resulting outputs. The sample sets
    /// how many processes the worker can run. From the first sample on, the cluster's concurrency adapts to its load.
    pub fn observe(&mut self, now: Moment, worker: WorkerId, load: Load, out: &mut Vec<Output>) {
        self.handle_load_sample(now, worker, load, out)
    }

    /// The ratios of actual to expected duration for a target's groups, separately for short and long groups.
    #[must_use]
    pub fn paces(&self, target: TargetId, now: Moment) -> DurationRatios {
        self.duration_ratios(target, now)
    }

    /// The unfinished targets whose specs have not been discovered yet.
    pub fn unprepared(&self) -> impl Iterator<Item = TargetId> {
        self.unprepared_targets()
    }
}

impl ConcurrencyBounds {
    /// The bounds for a cluster with this free capacity, or cautious ones if it is unknown.
    #[must_use]
    pub fn of(capacity: Option<Capacity>) -> Self {
        Self::for_cluster(capacity)
    }
}

impl DurationRatios {
    /// Scales an expected duration by the pace of its class.
    #[must_use]
    pub fn of(&self, expected: Duration) -> Duration {
        self.scale(expected)
    }
}
