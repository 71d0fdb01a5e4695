//! The conformance run of Kubernetes v1.30 (402 specs, 6,096 s in one process).

use std::time::Duration;

use multibeam_forecast::{
    ActualDurations, ClusterScenario, ProcessOverheads, Scenario, TargetScenario,
};
use multibeam_model::plan::{GroupPlan, TargetPlan};
use multibeam_model::{ClusterId, GroupId, TargetId};

const TABLE: &str = include_str!("../../../suites/shaped/durations.csv");

/// The number of clusters, the number of processes on each, and how long the schedule may take, as a multiple of the
/// lower bound.
pub const GOALS: [(u32, u32, f64); 6] =
    [(1, 8, 1.02), (2, 8, 1.03), (3, 8, 1.03), (4, 8, 1.05), (3, 16, 1.11), (4, 16, 1.16)];

/// A parallel or serial group that takes this long.
pub fn group(id: u32, serial: bool, expected: Duration) -> GroupPlan {
    GroupPlan {
        id: GroupId(id),
        serial,
        reports: 1,
        expected,
        twin: None,
        avoid_first: false,
        limit: None,
        tag_limits: Vec::new(),
    }
}

/// The run with a group for each spec, parallel ones first.
///
/// # Panics
/// If the table of durations is damaged.
pub fn plan() -> TargetPlan {
    let row = |line: &str| {
        let (rest, seconds) = line.rsplit_once(',').expect("a column of seconds");
        let serial = rest.ends_with(",1");
        (serial, Duration::from_secs_f64(seconds.parse().expect("seconds")))
    };
    let mut rows: Vec<_> = TABLE.lines().skip(1).map(row).collect();
    rows.sort_by_key(|(serial, _)| *serial);
    let groups = (0..).zip(rows).map(|(id, (serial, duration))| group(id, serial, duration));
    TargetPlan { target: TargetId(0), groups: groups.collect() }
}

/// One target on this many clusters with this many processes each.
pub fn scenario(plan: TargetPlan, clusters: u32, slots: u32) -> Scenario {
    let ids = (0..clusters).map(ClusterId).collect();
    Scenario {
        targets: vec![TargetScenario {
            name: "v1.30".to_owned(),
            clusters: ids,
            plan,
            spread: Default::default(),
        }],
        clusters: (0..clusters).map(|c| ClusterScenario::new(&format!("c{c}"), slots)).collect(),
        costs: ProcessOverheads::default(),
        concurrency: Default::default(),
    }
}

/// How long the groups of a plan take if all expected durations are right.
pub fn expected_durations(plan: &TargetPlan) -> ActualDurations {
    plan.groups.iter().map(|group| ((plan.target, group.id), group.expected)).collect()
}
