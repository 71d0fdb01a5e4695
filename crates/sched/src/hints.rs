//! Scheduling hints that supplement a target's plan. A group is a single spec or an Ordered container.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::GroupId;
use multibeam_model::plan::GroupPlan;

/// The load weights of a target's groups, and which of their durations are guesses.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Hints {
    /// The relative load that each group puts on its cluster, for `processes: auto`. A typical group has weight 1,
    /// which is also the default.
    pub weights: BTreeMap<GroupId, f64>,
    /// The groups whose expected duration is a guess. They start early, because they may be long.
    pub guessed: BTreeSet<GroupId>,
    /// The serial group that may run beside the parallel groups of its target.
    pub overlapping: Option<GroupId>,
}

impl Hints {
    pub(crate) fn weight(&self, group: GroupId) -> f64 {
        self.weights.get(&group).copied().unwrap_or(1.0)
    }

    /// The group's expected duration multiplied by its weight.
    pub(crate) fn weighted_time(&self, plan: &GroupPlan) -> Duration {
        let seconds = plan.expected.as_secs_f64() * self.weight(plan.id);
        Duration::try_from_secs_f64(seconds).unwrap_or_default()
    }
}
