//! Generates random runs: targets, clusters, groups, and injected faults.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_fixtures::Rng;
use multibeam_model::plan::BuiltInLimit;
use multibeam_model::plan::{GroupPlan, TargetPlan};
use multibeam_model::run::{Concurrency, Limits, TagLimit};
use multibeam_model::{ClusterId, GroupId, TargetId};
use multibeam_sched::{SchedulerConfig, SchedulerTarget};

/// What a group does when it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GroupBehavior {
    Pass,
    Fail,
    /// `Skip()`.
    Skip,
    /// Kills its process each time.
    Poison,
    /// Its process is killed from outside.
    Killed,
    /// Never ends; an interrupt ends it.
    Hang,
    /// Never ends; only a kill ends it.
    HardHang,
    /// Stops the whole target: the suite ran something else than what was assigned.
    Mismatch,
    /// `AbortSuite()`.
    Abort,
}

#[derive(Clone, Debug)]
pub(crate) struct SimGroup {
    pub(crate) plan: GroupPlan,
    pub(crate) behavior: GroupBehavior,
    pub(crate) duration: Duration,
}

/// How likely faults are, in percent.
#[derive(Clone, Debug, Default)]
pub(crate) struct Faults {
    pub(crate) boot_death: u64,
    pub(crate) spec_death: u64,
    pub(crate) before_suite_death: u64,
    pub(crate) refuse: u64,
    pub(crate) worker_loss: u64,
    pub(crate) not_run: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Scenario {
    pub(crate) config: SchedulerConfig,
    pub(crate) groups: BTreeMap<TargetId, BTreeMap<GroupId, SimGroup>>,
    /// Workers: cluster, slots, when they join.
    pub(crate) workers: Vec<(ClusterId, u32, Duration)>,
    pub(crate) faults: Faults,
    /// Clusters whose before-suite fails.
    pub(crate) bad_before_suite: Vec<ClusterId>,
    /// A cluster is not ready from..to.
    pub(crate) unready: Vec<(ClusterId, Duration, Option<Duration>)>,
    pub(crate) cancel: Option<Duration>,
    pub(crate) force: Option<Duration>,
    /// The run stops with everything that runs, and is resumed.
    pub(crate) restart: Option<Duration>,
    /// The coordinator dies, and another one takes over after a while.
    pub(crate) takeovers: Vec<(Duration, Duration)>,
    pub(crate) refuse_cluster: Option<(TargetId, ClusterId, Duration)>,
    /// The latencies of messages and commits, in microseconds.
    pub(crate) latency: (u64, u64),
    pub(crate) startup: (u64, u64),
}

impl Scenario {
    pub(crate) fn random(rng: &mut Rng) -> Self {
        Self::with_fault_chance(rng, 70)
    }

    /// Generates a scenario. `faulty` is the chance, in percent, that it has faults.
    pub(crate) fn with_fault_chance(rng: &mut Rng, faulty: u64) -> Self {
        let clusters = rng.range(1, 3) as u32;
        let targets = rng.range(1, 3) as u32;
        let faulty = rng.chance(faulty);
        let mut config = SchedulerConfig {
            targets: Vec::new(),
            clusters: (0..clusters).map(|c| format!("c{c}")).collect(),
            limits: Limits { cleanup: rng.chance(70), ..Limits::default() },
            fail_fast: rng.chance(10),
            certified: false,
        };
        let mut groups = BTreeMap::new();
        for t in 0..targets {
            let mut serves: Vec<_> =
                (0..clusters).filter(|_| rng.chance(70)).map(ClusterId).collect();
            if serves.is_empty() {
                serves.push(ClusterId(rng.range(0, u64::from(clusters) - 1) as u32));
            }
            config.targets.push(SchedulerTarget { name: format!("t{t}"), clusters: serves });
            groups.insert(TargetId(t), random_groups(rng, faulty));
        }
        let mut workers = Vec::new();
        for c in 0..clusters {
            for _ in 0..rng.range(1, 2) {
                let join_delay = if rng.chance(20) { rng.range(1, 400) } else { 0 };
                let slots = rng.range(1, 4) as u32;
                workers.push((ClusterId(c), slots, Duration::from_secs(join_delay)));
            }
            if faulty && rng.chance(8) {
                workers.retain(|(cluster, ..)| cluster.0 != c);
            }
        }
        let rate = |rng: &mut Rng, percent: u64, max: u64| {
            if faulty && rng.chance(percent) { rng.range(1, max) } else { 0 }
        };
        let faults = Faults {
            boot_death: rate(rng, 25, 60),
            spec_death: rate(rng, 40, 20),
            before_suite_death: rate(rng, 20, 60),
            refuse: rate(rng, 30, 10),
            worker_loss: rate(rng, 30, 60),
            not_run: rate(rng, 10, 10),
        };
        let maybe_time = |rng: &mut Rng, percent: u64| {
            (faulty && rng.chance(percent)).then(|| Duration::from_millis(rng.range(0, 600_000)))
        };
        let mut unready = Vec::new();
        let mut bad_before_suite = Vec::new();
        for c in 0..clusters {
            if let Some(from) = maybe_time(rng, 15) {
                let ready_at =
                    rng.chance(60).then(|| from + Duration::from_secs(rng.range(1, 400)));
                unready.push((ClusterId(c), from, ready_at));
            }
            if faulty && rng.chance(10) {
                // The cluster's readiness flaps.
                let mut at = Duration::ZERO;
                for _ in 0..20 {
                    at += Duration::from_secs(rng.range(5, 20));
                    let ready_at = at + Duration::from_secs(rng.range(1, 10));
                    unready.push((ClusterId(c), at, Some(ready_at)));
                    at = ready_at;
                }
            }
            if faulty && rng.chance(8) {
                bad_before_suite.push(ClusterId(c));
            }
        }
        let cancel = maybe_time(rng, 15);
        let force = cancel
            .filter(|_| rng.chance(50))
            .map(|at| at + Duration::from_millis(rng.range(0, 30_000)));
        let refuse_cluster = maybe_time(rng, 8).map(|at| {
            let target = TargetId(rng.range(0, u64::from(targets) - 1) as u32);
            let serves = &config.targets[target.0 as usize].clusters;
            (target, serves[rng.bits() as usize % serves.len()], at)
        });
        let mut takeovers = Vec::new();
        if faulty && rng.chance(25) {
            let mut at = Duration::from_millis(rng.range(0, 300_000));
            for _ in 0..rng.range(1, 3) {
                let longest = if rng.chance(20) { 70_000 } else { 5_000 };
                takeovers.push((at, Duration::from_millis(rng.range(1, longest))));
                let shortest = if rng.chance(50) { 1 } else { 60_000 };
                at += Duration::from_millis(rng.range(shortest, 200_000));
            }
        }
        limit_concurrency(rng, &mut config, &mut groups);
        Self {
            config,
            groups,
            workers,
            faults,
            bad_before_suite,
            unready,
            cancel,
            force,
            restart: maybe_time(rng, 10),
            takeovers,
            refuse_cluster,
            latency: (500, 200_000),
            startup: (1_000, 20_000),
        }
    }
}

fn limit_concurrency(
    rng: &mut Rng,
    config: &mut SchedulerConfig,
    groups: &mut BTreeMap<TargetId, BTreeMap<GroupId, SimGroup>>,
) {
    let rules = if rng.chance(40) { rng.range(1, 2) as u32 } else { 0 };
    config.limits.concurrency = Concurrency {
        per_cluster: rng.chance(25).then(|| rng.range(1, 4) as u32),
        adaptive: rng.chance(40),
        by_tag: (0..rules)
            .map(|n| TagLimit { tag: n.to_string(), at_once: rng.range(1, 2) as u32 })
            .collect(),
    };
    // Clusters that are overloaded all the time.
    let slow = if config.limits.concurrency.adaptive && rng.chance(50) { 4 } else { 1 };
    for group in groups.values_mut().flat_map(BTreeMap::values_mut) {
        group.duration *= slow;
        group.plan.tag_limits = (0..rules).filter(|_| rng.chance(40)).collect();
        // Uses no random number, so that the rest of each seed's scenario is unaffected.
        if rules == 1 && group.plan.id.0 % 3 == 0 && !group.plan.avoid_first {
            group.plan.tag_limits.push(BuiltInLimit::Disruptive as u32);
        }
    }
}

fn random_groups(rng: &mut Rng, faulty: bool) -> BTreeMap<GroupId, SimGroup> {
    let parallel = rng.range(0, 25) as u32;
    let serial = if rng.chance(70) { rng.range(0, 8) as u32 } else { 0 };
    let mut groups = BTreeMap::new();
    let limit = rng.chance(50).then_some(Duration::from_secs(200));
    let twins = rng.chance(20);
    let avoids = rng.chance(20);
    let may_stop_target = faulty && rng.chance(5);
    for n in 0..(parallel + serial).max(1) {
        let is_serial = n >= parallel;
        let behavior = match rng.range(0, 99) {
            0..3 if faulty => GroupBehavior::Poison,
            3..5 if faulty && limit.is_some() => GroupBehavior::Hang,
            5..7 if faulty && limit.is_some() => GroupBehavior::HardHang,
            7 if may_stop_target => GroupBehavior::Mismatch,
            8 if may_stop_target => GroupBehavior::Abort,
            9..14 => GroupBehavior::Fail,
            _ => GroupBehavior::Pass,
        };
        let longest = if rng.chance(20) { 150_000 } else { 15_000 };
        let duration = Duration::from_millis(rng.range(5, longest));
        let estimate_tenths = rng.range(5, 20) as u32;
        let plan = GroupPlan {
            // Gaps: groups without a selected spec are not in the plan.
            id: GroupId(n * 2),
            serial: is_serial,
            reports: rng.range(1, 3) as u32,
            expected: if rng.chance(10) { Duration::ZERO } else { duration * estimate_tenths / 10 },
            twin: (is_serial && twins).then_some(n % 2),
            avoid_first: !is_serial && avoids && rng.chance(30),
            limit,
            tag_limits: Vec::new(),
        };
        groups.insert(plan.id, SimGroup { plan, behavior, duration });
    }
    groups
}

impl Scenario {
    pub(crate) fn plan(&self, target: TargetId) -> TargetPlan {
        TargetPlan {
            target,
            groups: self.groups[&target].values().map(|group| group.plan.clone()).collect(),
        }
    }
}
