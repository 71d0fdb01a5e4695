//! Simpler schedules for comparison, with one queue for the processes of all clusters, and a serial list that
//! is divided in advance.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

use multibeam_forecast::{ActualDurations, ProcessOverheads};
use multibeam_model::plan::{GroupPlan, TargetPlan};

/// The order in which groups run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// The group with the longest expected duration comes first. Serial ones go to the cluster that has the
    /// least work.
    LongestFirst,
    /// The order of the suite. Serial ones are distributed in turn.
    FirstInFirstOut,
}

/// How long this many clusters with this many processes each take.
pub fn makespan(
    plan: &TargetPlan,
    durations: &ActualDurations,
    clusters: usize,
    slots: usize,
    order: Order,
    costs: ProcessOverheads,
) -> Duration {
    let took = |group: &GroupPlan| durations[&(plan.target, group.id)];
    let in_order = |serial: bool| {
        let mut groups: Vec<_> = plan.groups.iter().filter(|g| g.serial == serial).collect();
        if order == Order::LongestFirst {
            groups.sort_by_key(|group| Reverse(group.expected));
        }
        groups
    };
    let mut ends = vec![Duration::ZERO; clusters];
    let mut free: BinaryHeap<_> =
        (0..slots * clusters).map(|n| Reverse((Duration::ZERO, n % clusters))).collect();
    for group in in_order(false) {
        if let Some(Reverse((at, cluster))) = free.pop() {
            let end = at + took(group);
            ends[cluster] = ends[cluster].max(end);
            free.push(Reverse((end, cluster)));
        }
    }
    let mut expected = vec![Duration::ZERO; clusters];
    for (nth, group) in in_order(true).into_iter().enumerate() {
        let cluster = match order {
            Order::LongestFirst => (0..clusters).min_by_key(|c| expected[*c]).unwrap_or_default(),
            Order::FirstInFirstOut => nth % clusters,
        };
        expected[cluster] += group.expected;
        ends[cluster] += took(group);
    }
    let overhead = costs.boot + costs.before_suite + costs.after_suite * 2;
    ends.into_iter().max().unwrap_or_default() + overhead
}
