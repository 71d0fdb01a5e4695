//! How long the groups of a suite took in one run, and which indexes they have with another seed.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Group, Order, arrange, explanations};
use crate::probe::ProbeOutcome;
use crate::protocol::SuiteHeader;

/// The groups of a suite with their durations. It has no names, so it is only a guess about a suite that has changed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Timings {
    total_specs: u32,
    groups: Vec<(Group, Duration)>,
}

impl Timings {
    /// The timings of a run in which every spec has a report. A group that did not run keeps its `earlier` duration.
    #[must_use]
    pub fn from_run(run: &ProbeOutcome, earlier: &Self) -> Self {
        let order = Order::as_reported(run);
        let guesses = explanations(std::slice::from_ref(&order)).unwrap_or_default();
        let ordered = guesses.into_iter().next().unwrap_or_default();
        let total_specs = run.suite.header.pre_run_stats.total_specs;
        let earlier = earlier.groups.iter().filter(|_| earlier.total_specs == total_specs);
        let earlier = BTreeMap::from_iter(earlier.map(|(group, took)| (group.rank, *took)));
        let timed = |group: Group| {
            let nanos = order.listed[group.specs()].iter().map(|spec| spec.header.run_time);
            match u64::try_from(nanos.fold(0, i64::saturating_add)) {
                Ok(nanos @ 1..) => (group, Duration::from_nanos(nanos)),
                _ => (group, earlier.get(&group.rank).copied().unwrap_or_default()),
            }
        };
        Self { total_specs, groups: order.groups(&ordered).into_iter().map(timed).collect() }
    }

    /// The expected duration for each index of `/counter`. Empty if the suite has another number of specs by now, or
    /// if it sets its own order with `SpecPriority`.
    #[must_use]
    pub fn expected(&self, suite: &SuiteHeader) -> Vec<Duration> {
        let groups = Vec::from_iter(self.groups.iter().map(|(group, _)| *group));
        let has_priorities = groups.iter().any(|group| group.priority != Some(0));
        if has_priorities || suite.pre_run_stats.total_specs != self.total_specs {
            return Vec::new();
        }
        let took =
            BTreeMap::from_iter(self.groups.iter().map(|(group, took)| (group.first, *took)));
        let config = &suite.suite_config;
        let arranged = arrange(groups, config.random_seed, config.randomize_all_specs);
        arranged.iter().filter(|group| !group.serial).map(|group| took[&group.first]).collect()
    }
}
