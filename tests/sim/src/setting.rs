//! The parameters of a random world: its size, what runs, and how much goes wrong.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_fixtures::Rng;
use multibeam_ledger::merge::PlannedGroup;
use multibeam_model::plan::{GroupPlan, TargetPlan};
use multibeam_model::{ClusterId, GroupId, SpecIndex, TargetId};
use multibeam_sched::{SchedulerConfig, SchedulerTarget};

use crate::scale;

/// How a group behaves when it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GroupBehavior {
    Pass,
    Fail,
    /// It kills its process every time.
    Poison,
}

/// What cluster 0 does with every spec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClusterDefect {
    Skips,
    Fails,
    Kills,
}

/// One group.
#[derive(Clone, Debug)]
pub(crate) struct SimGroup {
    pub(crate) plan: GroupPlan,
    pub(crate) behavior: GroupBehavior,
    /// How long each of its specs runs.
    pub(crate) spec_duration: Duration,
}

/// The cluster and process count of a worker.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WorkerPlacement {
    pub(crate) cluster: u32,
    pub(crate) slots: u32,
}

/// A random world.
#[derive(Clone, Debug)]
pub(crate) struct Setting {
    pub(crate) seed: u64,
    pub(crate) nodes: usize,
    pub(crate) coordinators: usize,
    /// Whether all coordinators share one address.
    pub(crate) one_address: bool,
    /// Whether a new coordinator adopts what runs, as in production. Otherwise it waits until nothing can be
    /// alive, and resumes the run.
    pub(crate) adopts: bool,
    pub(crate) worker_placements: Vec<WorkerPlacement>,
    pub(crate) shape: SchedulerConfig,
    /// After how many routine events the schedulers do a full pass; `None` to let the size of the run decide.
    pub(crate) full_pass_every: Option<usize>,
    pub(crate) groups: BTreeMap<TargetId, BTreeMap<GroupId, SimGroup>>,
    /// The defect of cluster 0. If it has one, some specs also skip themselves on the other clusters.
    pub(crate) cluster_defect: Option<ClusterDefect>,
    /// Whether the aggregators are too old to retry skipped specs on other clusters.
    pub(crate) has_old_ledger: bool,
    /// How much clocks gain or lose at most, in microseconds per second.
    pub(crate) drift: u64,
    /// The longest time that a message takes, in microseconds.
    pub(crate) max_latency: u64,
    pub(crate) loss: u64,
    pub(crate) duplication: u64,
    /// The longest time that a sync takes, in microseconds.
    pub(crate) sync: u64,
    /// How many of 1,000 specs kill their process.
    pub(crate) spec_death: u64,
    /// When the last fault is repaired.
    pub(crate) heal_after: Duration,
    /// How many faults there are.
    pub(crate) fault_count: u64,
    pub(crate) compact_every: u64,
    pub(crate) trailing: u64,
}

impl Setting {
    pub(crate) fn random(rng: &mut Rng, seed: u64) -> Self {
        let clusters = [1, 1, 2, 2, 3][rng.below(5)];
        let targets = if rng.chance(25) { 2 } else { 1 };
        let mut shape = SchedulerConfig {
            targets: Vec::new(),
            clusters: (0..clusters).map(|c| format!("c{c}")).collect(),
            limits: scale::limits(rng.chance(50)),
            fail_fast: false,
            certified: false,
        };
        let mut groups = BTreeMap::new();
        for t in 0..targets {
            let mut serves: Vec<_> =
                (0..clusters).filter(|_| rng.chance(75)).map(ClusterId).collect();
            if serves.is_empty() {
                serves.push(ClusterId(0));
            }
            shape.targets.push(SchedulerTarget { name: format!("t{t}"), clusters: serves });
            groups.insert(TargetId(t), random_groups(rng));
        }
        let mut worker_placements = Vec::new();
        for cluster in 0..clusters {
            for _ in 0..rng.range(1, 2) {
                let slots = u32::try_from(rng.range(1, 3)).unwrap_or(1);
                worker_placements.push(WorkerPlacement { cluster, slots });
            }
        }
        let is_lossy = rng.chance(40);
        Self {
            seed,
            nodes: if rng.chance(30) { 5 } else { 3 },
            coordinators: if rng.chance(30) { 3 } else { 2 },
            worker_placements,
            shape,
            // These five do not use `rng`, so that they do not change a seed's other values.
            one_address: seed.is_multiple_of(4),
            adopts: seed.is_multiple_of(4),
            full_pass_every: (seed % 2 == 1).then_some(seed as usize / 2 % 12),
            cluster_defect: [
                None,
                Some(ClusterDefect::Skips),
                None,
                Some(ClusterDefect::Fails),
                Some(ClusterDefect::Kills),
            ][seed as usize / 4 % 5]
                .filter(|_| clusters > 1),
            has_old_ledger: seed % 13 == 12,
            groups,
            drift: if rng.chance(60) { 45_000 } else { 100 },
            max_latency: [3_000, 20_000, 150_000][rng.below(3)],
            loss: if is_lossy { rng.range(1, 30) } else { 0 },
            duplication: if is_lossy { rng.range(1, 30) } else { 0 },
            sync: [2_000, 10_000, 60_000][rng.below(3)],
            spec_death: if rng.chance(30) { rng.range(1, 40) } else { 0 },
            heal_after: Duration::from_secs(rng.range(20, 90)),
            fault_count: rng.range(0, 8),
            compact_every: [8, 12, 30, 200][rng.below(4)],
            trailing: [2, 4, 12][rng.below(3)],
        }
    }

    /// Whether nothing goes wrong in this world, except that coordinators hang.
    pub(crate) fn is_calm(&self) -> bool {
        self.one_address && self.fault_count == 0
    }

    /// Whether a worker is cut off from the coordinators, perhaps for longer than skips wait for it.
    pub(crate) fn isolates_a_worker(&self) -> bool {
        self.seed % 4 == 1
    }

    /// The defect of a cluster, if it has one.
    pub(crate) fn defect_of(&self, cluster: ClusterId) -> Option<ClusterDefect> {
        self.cluster_defect.filter(|_| cluster == ClusterId(0))
    }

    /// Whether a spec skips itself on a cluster: some do everywhere, and some on one.
    pub(crate) fn skips(&self, spec: SpecIndex, cluster: ClusterId) -> bool {
        self.defect_of(cluster) == Some(ClusterDefect::Skips)
            || self.cluster_defect.is_some() && [3, cluster.0].contains(&(spec.0 % 7))
    }

    /// The plan of a target, as discovery would find it.
    pub(crate) fn plan(&self, target: TargetId) -> TargetPlan {
        let groups = self.groups[&target].values().map(|group| group.plan.clone());
        TargetPlan { target, groups: groups.collect() }
    }

    /// The groups of a target, as its report needs them.
    pub(crate) fn planned(&self, target: TargetId) -> Vec<PlannedGroup> {
        let groups = self.groups[&target].values();
        let planned = groups.map(|group| PlannedGroup {
            id: group.plan.id,
            selected: (0..group.plan.reports).map(|n| spec_of(group.plan.id, n)).collect(),
        });
        planned.collect()
    }
}

/// The most specs in a group.
const MAX_SPECS_PER_GROUP: u32 = 4;

/// A spec by its position in its group.
pub(crate) fn spec_of(group: GroupId, ordinal: u32) -> SpecIndex {
    SpecIndex(group.0 * MAX_SPECS_PER_GROUP + ordinal)
}

fn random_groups(rng: &mut Rng) -> BTreeMap<GroupId, SimGroup> {
    let parallel = u32::try_from(rng.range(1, 14)).unwrap_or(1);
    let serial = if rng.chance(70) { u32::try_from(rng.range(1, 4)).unwrap_or(1) } else { 0 };
    let mut groups = BTreeMap::new();
    let longest = [1_500, 5_000, 12_000, 24_000][rng.below(4)];
    for n in 0..parallel + serial {
        let behavior = match rng.range(0, 99) {
            0..2 => GroupBehavior::Poison,
            2..10 => GroupBehavior::Fail,
            _ => GroupBehavior::Pass,
        };
        let reports = u32::try_from(rng.range(1, 3)).unwrap_or(1);
        let spec_duration = Duration::from_millis(rng.range(50, longest));
        let plan = GroupPlan {
            id: GroupId(n),
            serial: n >= parallel,
            reports,
            expected: spec_duration * reports,
            twin: None,
            avoid_first: false,
            limit: None,
            tag_limits: Vec::new(),
        };
        groups.insert(plan.id, SimGroup { plan, behavior, spec_duration });
    }
    groups
}
