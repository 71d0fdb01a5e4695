//! Records how long each group (one spec, or an Ordered container) took in a Ginkgo run. For a later run with another
//! seed, it repeats Ginkgo's shuffle to predict how long the group at each index will take.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Group, ObservedOrder, guess_ordered_containers, sort_and_shuffle};
use crate::probe::ProbeOutcome;
use crate::protocol::SuiteHeader;

/// A suite's groups with their durations. No spec names are stored, so predictions are only a guess if the suite has
/// changed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct GroupTimings {
    total_specs: u32,
    groups: Vec<(Group, Duration)>,
}

impl GroupTimings {
    /// The timings of a run in which every spec has a report. A group that did not run keeps its `earlier` duration.
    pub fn from_run(run: &ProbeOutcome, earlier: &Self) -> Self {
        let order = ObservedOrder::as_reported(run);
        let container_guesses =
            guess_ordered_containers(std::slice::from_ref(&order)).unwrap_or_default();
        let ordered_containers = container_guesses.into_iter().next().unwrap_or_default();
        let total_specs = run.suite.header.pre_run_stats.total_specs;
        let earlier: BTreeMap<_, _> = if earlier.total_specs == total_specs {
            earlier.groups.iter().map(|(group, duration)| (group.rank, *duration)).collect()
        } else {
            BTreeMap::new()
        };
        let with_duration = |group: Group| {
            let nanos = order.listed[group.spec_range()].iter().map(|spec| spec.header.run_time);
            match u64::try_from(nanos.fold(0, i64::saturating_add)) {
                Ok(nanos @ 1..) => (group, Duration::from_nanos(nanos)),
                _ => (group, earlier.get(&group.rank).copied().unwrap_or_default()),
            }
        };
        Self {
            total_specs,
            groups: order.groups(&ordered_containers).into_iter().map(with_duration).collect(),
        }
    }

    /// The expected duration of each parallel group, in Ginkgo's order for `suite`. Empty if the suite's spec count has
    /// changed, or if the suite uses `SpecPriority`.
    pub fn expected_durations(&self, suite: &SuiteHeader) -> Vec<Duration> {
        let groups: Vec<_> = self.groups.iter().map(|(group, _)| *group).collect();
        let has_priorities = groups.iter().any(|group| group.priority != Some(0));
        if has_priorities || suite.pre_run_stats.total_specs != self.total_specs {
            return Vec::new();
        }
        let run_time: BTreeMap<_, _> =
            self.groups.iter().map(|(group, run_time)| (group.first, *run_time)).collect();
        let config = &suite.suite_config;
        let arranged = sort_and_shuffle(groups, config.random_seed, config.randomize_all_specs);
        arranged.iter().filter(|group| !group.serial).map(|group| run_time[&group.first]).collect()
    }
}
