//! Random runs with an unhealthy cluster. `SIM_SEED=n` runs one seed, and `SIM_SEEDS=n` sets how many are run.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_fixtures::Rng;
use multibeam_model::load::HostId;
use multibeam_model::outcome::Verdict;
use multibeam_model::plan::GroupPlan;
use multibeam_model::remark::ClusterFinding;
use multibeam_model::{AttemptId, ClusterId, GroupId, Moment};

use crate::rig::parallel;
use crate::sim::cluster_fault::{ClusterFault, STALL_TIME, Symptom};
use crate::sim::ledger::State;
use crate::sim::plan::{GroupBehavior, Scenario, SimGroup};
use crate::sim::world::World;
use crate::simulation::{finish, seeds};

/// Makes one cluster unhealthy, and makes some groups skip on every cluster.
fn with_unhealthy_cluster(mut world: World, seed: u64) -> World {
    let mut rng = Rng::new(!seed);
    for group in world.scenario.groups.values_mut().flat_map(|groups| groups.values_mut()) {
        if group.behavior == GroupBehavior::Pass && rng.chance(10) {
            group.behavior = GroupBehavior::Skip;
        }
    }
    let fault = ClusterFault::random(&mut rng, world.scenario.config.clusters.len());
    if fault.symptom == Symptom::Skips && rng.chance(50) {
        // The probes point at the wrong clusters.
        let probe = |id| {
            if id == fault.cluster {
                ClusterFinding::Healthy
            } else {
                ClusterFinding::Broken(String::new())
            }
        };
        let findings = Vec::from_iter(clusters(&world.scenario).map(|id| (id, probe(id))));
        world.findings.extend(findings);
    }
    world.cluster_fault = Some(fault);
    world.start_scheduler(None);
    world
}

fn clusters(scenario: &Scenario) -> impl Iterator<Item = ClusterId> {
    (0..scenario.config.clusters.len() as u32).map(ClusterId)
}

/// Puts all clusters of `world` on one host, and adds enough parallel groups to keep the host busy.
fn on_one_host(world: World, seed: u64) -> World {
    let mut scenario = world.scenario;
    for groups in scenario.groups.values_mut() {
        let duration = Duration::from_secs(25);
        let first = groups.keys().next_back().map_or(0, |last| last.0 + 1);
        for id in (first..first + 30).map(GroupId) {
            let plan = parallel(id.0, duration.as_secs());
            groups.insert(id, SimGroup { plan, behavior: GroupBehavior::Pass, duration });
        }
    }
    let host = |id| (id, ClusterFinding::Host(HostId("one".to_owned())));
    let findings = clusters(&scenario).map(host).collect();
    let mut world = World::from_scenario(scenario, Rng::new(seed));
    world.findings = findings;
    world
}

/// Several clusters that serve every target, and no fault but a takeover.
fn fault_free_world(seed: u64) -> World {
    let mut rng = Rng::new(seed);
    let mut scenarios = std::iter::repeat_with(|| Scenario::with_fault_chance(&mut rng, 0));
    let mut scenario =
        scenarios.find(|scenario| scenario.config.clusters.len() > 1).expect("it never ends");
    let clusters = Vec::from_iter(clusters(&scenario));
    scenario.config.targets.iter_mut().for_each(|target| target.clusters = clusters.clone());
    scenario.config.fail_fast = false;
    // A before-suite that takes twenty times as long as another is not healthy.
    scenario.startup = (4_000, 16_000);
    scenario.workers.iter_mut().for_each(|(.., join_delay)| *join_delay /= 10);
    for group in scenario.groups.values_mut().flat_map(|groups| groups.values_mut()) {
        group.duration = group.duration.min(Duration::from_secs(30));
    }
    if rng.chance(40) {
        let at = Duration::from_millis(rng.range(0, 150_000));
        scenario.takeovers.push((at, Duration::from_secs(1)));
    }
    let mut world = World::from_scenario(scenario, rng);
    world.events_per_full_pass = (seed % 2 == 1).then_some(seed as usize / 2 % 12);
    world
}

#[test]
fn slow_an_unhealthy_cluster_hides_no_failure_and_withholds_no_result() {
    let mut quarantined_symptoms = BTreeSet::new();
    for seed in seeds() {
        let world = if seed % 4 == 3 {
            on_one_host(fault_free_world(seed), seed)
        } else {
            fault_free_world(seed)
        };
        let world = finish(with_unhealthy_cluster(world, seed), seed);
        let symptom = world.cluster_fault.unwrap().symptom;
        let occurred = |situation| world.coverage.contains_key(situation);
        if occurred("takeover: a worker never came")
            || occurred("takeover: a worker lost its lease")
        {
            // The healthy cluster may have lost its workers.
            continue;
        }
        for (&target, groups) in &world.scenario.groups {
            for (&group, sim) in groups {
                let states = &world.ledger.groups[&(target, group)];
                let attempts = (1..).map(|number| AttemptId { target, group, number }).zip(states);
                let sealed = attempts.filter(|(_, state)| matches!(state, State::Sealed { .. }));
                let (skips, ran): (Vec<_>, Vec<_>) =
                    sealed.partition(|(id, _)| world.ledger.skipped.contains(id));
                let has_all_skips = skips.len() == world.scenario.config.clusters.len();
                let result = match world.ledger.is_sealed(target, group) {
                    Some(true) => Some(GroupBehavior::Fail),
                    Some(false) if !ran.is_empty() => Some(GroupBehavior::Pass),
                    _ => has_all_skips.then_some(GroupBehavior::Skip),
                };
                let is_unanswered = sim.behavior == GroupBehavior::Skip && result.is_none();
                let is_excused = match symptom {
                    Symptom::Fails => result == Some(GroupBehavior::Fail),
                    // The scheduler cannot tell whether the clusters that skipped the group are the unhealthy ones.
                    Symptom::Loses | Symptom::Hangs => {
                        is_unanswered && world.ended[&target].0 == Verdict::Incomplete
                    }
                    Symptom::Stalls => is_unanswered,
                    _ => false,
                };
                assert!(
                    result == Some(sim.behavior) || is_excused,
                    "seed {seed}: {target}{group} is {result:?} instead of {:?}, with {:?}\n{}",
                    sim.behavior,
                    world.cluster_fault,
                    world.trace.join("\n")
                );
                assert!(
                    sim.behavior != GroupBehavior::Fail
                        || world.ended[&target].0 >= Verdict::Failed
                );
            }
        }
        assert!(
            symptom != Symptom::Stalls || world.now < Moment(0) + STALL_TIME,
            "seed {seed}: it waits"
        );
        let is_quarantined = occurred("a cluster set aside");
        let is_healthy =
            matches!(symptom, Symptom::None | Symptom::Crawls) && !occurred("takeover");
        assert!(
            !(is_healthy && is_quarantined),
            "seed {seed}: set aside\n{}",
            world.trace.join("\n")
        );
        quarantined_symptoms.extend(is_quarantined.then(|| format!("{symptom:?}")));
    }
    let all = ["Fails", "Hangs", "Loses", "Stalls"];
    assert!(
        seeds().count() == 1 || all.iter().all(|symptom| quarantined_symptoms.contains(*symptom)),
        "{quarantined_symptoms:?}"
    );
}

#[test]
fn slow_invariants_hold_with_an_unhealthy_cluster_among_other_faults() {
    for seed in seeds() {
        let world = World::new(seed);
        finish(
            with_unhealthy_cluster(
                if seed % 4 == 3 { on_one_host(world, seed) } else { world },
                seed,
            ),
            seed,
        );
    }
}

/// A fault-free world whose targets have `count` parallel groups each.
fn large_world(seed: u64, count: u32, mut behavior: impl FnMut() -> GroupBehavior) -> World {
    let mut scenario = fault_free_world(seed).scenario;
    scenario.takeovers.clear();
    for groups in scenario.groups.values_mut() {
        let SimGroup { plan, duration, .. } = groups.pop_first().expect("it has one").1;
        let plan = GroupPlan { serial: false, avoid_first: false, tag_limits: Vec::new(), ..plan };
        let mut group = |id| SimGroup {
            plan: GroupPlan { id, ..plan.clone() },
            behavior: behavior(),
            duration,
        };
        *groups = (0..count).map(|n| GroupId(2 * n)).map(|id| (id, group(id))).collect();
    }
    World::from_scenario(scenario, Rng::new(seed))
}

/// Runs `world` with `symptom` in every second group on cluster 0. Returns the trace line of the first quarantine, if
/// any.
fn first_quarantine(mut world: World, symptom: Symptom, seed: u64) -> Option<String> {
    world.cluster_fault =
        Some(ClusterFault { cluster: ClusterId(0), symptom, from: Moment(0), one_in: 2 });
    world.start_scheduler(None);
    finish(world, seed).trace.into_iter().find(|line| line.contains("SetAside"))
}

#[test]
fn slow_a_cluster_that_fails_every_second_group_is_quarantined() {
    for seed in 0..20 {
        assert!(
            first_quarantine(large_world(seed, 400, || GroupBehavior::Pass), Symptom::Fails, seed)
                .is_some(),
            "seed {seed}"
        );
    }
}

#[test]
fn slow_failures_that_are_common_everywhere_quarantine_no_cluster() {
    for seed in 0..200 {
        let mut rng = Rng::new(seed);
        let world = large_world(seed, 120, || {
            if rng.chance(35) { GroupBehavior::Fail } else { GroupBehavior::Pass }
        });
        assert_eq!(first_quarantine(world, Symptom::None, seed), None, "seed {seed}");
    }
}
