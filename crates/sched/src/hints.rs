//! What is known of the groups of a target besides their plan.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::GroupId;
use multibeam_model::plan::GroupPlan;

/// What is known of the groups of a target besides their plan.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Hints {
    /// The load of each group while it runs, for `processes: auto`. An ordinary one has 1, as do those that are not
    /// listed.
    pub weights: BTreeMap<GroupId, f64>,
    /// The groups whose expected duration is a guess. They begin early, because they may be long.
    pub guessed: BTreeSet<GroupId>,
}

impl Hints {
    pub(crate) fn weight(&self, group: GroupId) -> f64 {
        self.weights.get(&group).copied().unwrap_or(1.0)
    }

    /// How long an ordinary group takes that is as much work as this one.
    pub(crate) fn weighted_time(&self, plan: &GroupPlan) -> Duration {
        let seconds = plan.expected.as_secs_f64() * self.weight(plan.id);
        Duration::try_from_secs_f64(seconds).unwrap_or_default()
    }
}
