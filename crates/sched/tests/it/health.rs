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
use crate::sim::ledger::State;
use crate::sim::plan::{GroupBehavior, Setting, SimGroup};
use crate::sim::sickness::{STALL, Sickness, Symptom};
use crate::sim::world::World;
use crate::simulation::{finish, seeds};

/// Makes a cluster sick, and lets some groups skip themselves everywhere.
fn infect(mut world: World, seed: u64) -> World {
    let mut rng = Rng::new(!seed);
    for group in world.setting.groups.values_mut().flat_map(|groups| groups.values_mut()) {
        if group.nature == GroupBehavior::Pass && rng.chance(10) {
            group.nature = GroupBehavior::Skip;
        }
    }
    let sickness = Sickness::random(&mut rng, world.setting.shape.clusters.len());
    if sickness.symptom == Symptom::Skips && rng.chance(50) {
        // The probes point at the wrong clusters.
        let probe = |id| {
            if id == sickness.cluster {
                ClusterFinding::Works
            } else {
                ClusterFinding::Broken(String::new())
            }
        };
        let findings = Vec::from_iter(clusters(&world.setting).map(|id| (id, probe(id))));
        world.findings.extend(findings);
    }
    world.sickness = Some(sickness);
    world.begin_scheduler(None);
    world
}

fn clusters(setting: &Setting) -> impl Iterator<Item = ClusterId> {
    (0..setting.shape.clusters.len() as u32).map(ClusterId)
}

/// The same world with all clusters on one host, and with enough parallel groups to keep that busy.
fn crowded(world: World, seed: u64) -> World {
    let mut setting = world.setting;
    for groups in setting.groups.values_mut() {
        let takes = Duration::from_secs(25);
        let first = groups.keys().next_back().map_or(0, |last| last.0 + 1);
        for id in (first..first + 30).map(GroupId) {
            let plan = parallel(id.0, takes.as_secs());
            groups.insert(id, SimGroup { plan, nature: GroupBehavior::Pass, takes });
        }
    }
    let host = |id| (id, ClusterFinding::Host(HostId("one".to_owned())));
    let findings = clusters(&setting).map(host).collect();
    let mut world = World::with(setting, Rng::new(seed));
    world.findings = findings;
    world
}

/// Several clusters that serve every target, and no fault but a takeover.
fn calm(seed: u64) -> World {
    let mut rng = Rng::new(seed);
    let mut settings = std::iter::repeat_with(|| Setting::drawn(&mut rng, 0));
    let mut setting =
        settings.find(|setting| setting.shape.clusters.len() > 1).expect("it never ends");
    let clusters = Vec::from_iter(clusters(&setting));
    setting.shape.targets.iter_mut().for_each(|target| target.clusters = clusters.clone());
    setting.shape.fail_fast = false;
    // A before-suite that takes twenty times as long as another is not healthy.
    setting.startup = (4_000, 16_000);
    setting.workers.iter_mut().for_each(|(.., late)| *late /= 10);
    for group in setting.groups.values_mut().flat_map(|groups| groups.values_mut()) {
        group.takes = group.takes.min(Duration::from_secs(30));
    }
    if rng.chance(40) {
        let at = Duration::from_millis(rng.range(0, 150_000));
        setting.takeovers.push((at, Duration::from_secs(1)));
    }
    let mut world = World::with(setting, rng);
    world.deferred_news = (seed % 2 == 1).then_some(seed as usize / 2 % 12);
    world
}

#[test]
fn a_sick_cluster_hides_no_failure_and_withholds_no_result() {
    let mut seen = BTreeSet::new();
    for seed in seeds() {
        let world = if seed % 4 == 3 { crowded(calm(seed), seed) } else { calm(seed) };
        let world = finish(infect(world, seed), seed);
        let symptom = world.sickness.unwrap().symptom;
        let has = |what| world.seen.contains_key(what);
        if has("takeover: a worker never came") || has("takeover: a worker lost its lease") {
            // The healthy cluster may be gone.
            continue;
        }
        for (&target, groups) in &world.setting.groups {
            for (&group, sim) in groups {
                let states = &world.ledger.groups[&(target, group)];
                let attempts = (1..).map(|number| AttemptId { target, group, number }).zip(states);
                let sealed = attempts.filter(|(_, state)| matches!(state, State::Sealed { .. }));
                let (skips, ran): (Vec<_>, Vec<_>) =
                    sealed.partition(|(id, _)| world.ledger.skipped.contains(id));
                let has_all_skips = skips.len() == world.setting.shape.clusters.len();
                let result = match world.ledger.is_sealed(target, group) {
                    Some(true) => Some(GroupBehavior::Fail),
                    Some(false) if !ran.is_empty() => Some(GroupBehavior::Pass),
                    _ => has_all_skips.then_some(GroupBehavior::Skip),
                };
                let is_unanswered = sim.nature == GroupBehavior::Skip && result.is_none();
                let is_excused = match symptom {
                    Symptom::Fails => result == Some(GroupBehavior::Fail),
                    // Nobody can tell whether the clusters that skipped it are the sick ones.
                    Symptom::Loses | Symptom::Hangs => {
                        is_unanswered && world.ended[&target].0 == Verdict::Incomplete
                    }
                    Symptom::Stalls => is_unanswered,
                    _ => false,
                };
                assert!(
                    result == Some(sim.nature) || is_excused,
                    "seed {seed}: {target}{group} is {result:?} instead of {:?}, with {:?}\n{}",
                    sim.nature,
                    world.sickness,
                    world.trace.join("\n")
                );
                assert!(
                    sim.nature != GroupBehavior::Fail || world.ended[&target].0 >= Verdict::Failed
                );
            }
        }
        assert!(
            symptom != Symptom::Stalls || world.now < Moment(0) + STALL,
            "seed {seed}: it waits"
        );
        let is_set_aside = has("a cluster set aside");
        let is_healthy = matches!(symptom, Symptom::None | Symptom::Crawls) && !has("takeover");
        assert!(
            !(is_healthy && is_set_aside),
            "seed {seed}: set aside\n{}",
            world.trace.join("\n")
        );
        seen.extend(is_set_aside.then(|| format!("{symptom:?}")));
    }
    let all = ["Fails", "Hangs", "Loses", "Stalls"];
    assert!(seeds().count() == 1 || all.iter().all(|symptom| seen.contains(*symptom)), "{seen:?}");
}

#[test]
fn rules_hold_with_a_sick_cluster_among_other_faults() {
    for seed in seeds() {
        let world = World::new(seed);
        finish(infect(if seed % 4 == 3 { crowded(world, seed) } else { world }, seed), seed);
    }
}

/// A calm world whose targets have so many parallel groups.
fn large(seed: u64, count: u32, mut nature: impl FnMut() -> GroupBehavior) -> World {
    let mut setting = calm(seed).setting;
    setting.takeovers.clear();
    for groups in setting.groups.values_mut() {
        let SimGroup { plan, takes, .. } = groups.pop_first().expect("it has one").1;
        let plan = GroupPlan { serial: false, avoid_first: false, tag_limits: Vec::new(), ..plan };
        let mut group =
            |id| SimGroup { plan: GroupPlan { id, ..plan.clone() }, nature: nature(), takes };
        *groups = (0..count).map(|n| GroupId(2 * n)).map(|id| (id, group(id))).collect();
    }
    World::with(setting, Rng::new(seed))
}

/// Why a cluster is set aside if one has a symptom in every second group.
fn sets_aside(mut world: World, symptom: Symptom, seed: u64) -> Option<String> {
    world.sickness = Some(Sickness { cluster: ClusterId(0), symptom, from: Moment(0), one_in: 2 });
    world.begin_scheduler(None);
    finish(world, seed).trace.into_iter().find(|line| line.contains("SetAside"))
}

#[test]
fn a_cluster_that_fails_every_second_group_is_set_aside() {
    for seed in 0..20 {
        assert!(
            sets_aside(large(seed, 400, || GroupBehavior::Pass), Symptom::Fails, seed).is_some(),
            "seed {seed}"
        );
    }
}

#[test]
fn failures_that_are_common_everywhere_quarantine_no_cluster() {
    for seed in 0..200 {
        let mut rng = Rng::new(seed);
        let world = large(seed, 120, || {
            if rng.chance(35) { GroupBehavior::Fail } else { GroupBehavior::Pass }
        });
        assert_eq!(sets_aside(world, Symptom::None, seed), None, "seed {seed}");
    }
}
