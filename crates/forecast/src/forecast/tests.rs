use multibeam_model::GroupId;
use multibeam_model::load::{Capacity, HostId, Load};
use multibeam_model::plan::{BuiltInLimit, GroupPlan, TargetPlan};
use multibeam_model::run::Concurrency;
use multibeam_sched::Hints;

use super::*;
use crate::scenario::TargetScenario;
use crate::simulation::simulate;

fn scene(clusters: &[&[u32]], groups: &[(bool, u64)]) -> Scenario {
    let group = |(id, (serial, secs)): (u32, &(bool, u64))| GroupPlan {
        id: GroupId(id),
        serial: *serial,
        reports: 1,
        expected: Duration::from_secs(*secs),
        twin: None,
        avoid_first: false,
        limit: None,
        tag_limits: Vec::new(),
    };
    let groups = (0..).zip(groups).map(group).collect();
    let scenes = (0..).zip(clusters).map(|(n, workers): (u32, _)| ClusterScenario {
        workers: workers.to_vec(),
        ..ClusterScenario::new(&format!("c{n}"), 1)
    });
    let clusters: Vec<ClusterScenario> = scenes.collect();
    let ids = (0..).map(ClusterId).take(clusters.len()).collect();
    let plan = TargetPlan { target: TargetId(0), groups };
    let spread = BTreeMap::new();
    let targets = vec![TargetScenario { name: "t".to_owned(), clusters: ids, plan, spread }];
    Scenario { targets, clusters, costs: Costs::NOTHING, concurrency: Default::default() }
}

#[test]
fn the_critical_path_leads_from_the_longest_process_to_the_serial_groups() {
    let scene = scene(&[&[2]], &[(false, 50), (false, 20), (false, 20), (true, 10)]);
    let forecast = forecast(&scene).expect("it can run");
    let target = &forecast.targets[0];
    assert_eq!(target.expected, Duration::from_secs(60));
    assert_eq!(target.limit, Duration::from_secs(60));
    let path: Vec<u32> = target.critical.iter().map(|bar| bar.group.0).collect();
    assert_eq!(path, [0, 3]);
    assert!(target.range.0 <= target.expected && target.expected <= target.range.1);
    assert_eq!(target.with_cluster, Duration::from_secs(50), "the serial group runs there");
    assert_eq!(target.with_processes, Duration::from_secs(60), "nothing is gained");
}

#[test]
fn no_target_is_expected_to_beat_its_limit() {
    let groups = [&[(false, 10); 40][..], &[(true, 10); 5]].concat();
    let limit = |clusters: &[&[u32]]| {
        let scene = scene(clusters, &groups);
        let limit = target_lower_bound(&scene, TargetId(0));
        assert!(
            limit <= simulate(&scene, &ActualDurations::new()).expect("it ends").end(),
            "{clusters:?}"
        );
        limit.as_secs()
    };
    assert_eq!(limit(&[&[8], &[1]]), 50, "the small cluster runs all serial groups");
    assert_eq!(limit(&[&[4], &[4]]), 75);
    assert_eq!(limit(&[&[16], &[2], &[1], &[0]]), 25);
}

#[test]
fn a_suite_may_start_faster_than_is_assumed() {
    let all = scene(&[&[1]], &[(false, 10), (true, 20)]);
    let scene = Scenario { costs: Costs::default(), ..all };
    let planned = planned(&scene).expect("it can run")[&TargetId(0)];
    assert!(planned.expected > Duration::from_secs(30), "{planned:?}");
    assert!(planned.low <= Duration::from_secs(30), "{planned:?}");
}

#[test]
fn limits_of_concurrency_count() {
    let groups = &[(false, 10); 4];
    let planned = |concurrency| {
        let scene = Scenario { concurrency, ..scene(&[&[2, 2]], groups) };
        let target = &forecast(&scene).expect("it can run").targets[0];
        (target.expected.as_secs(), target.limit.as_secs())
    };
    assert_eq!(planned(Concurrency::default()), (10, 10));
    let two = Concurrency { per_cluster: Some(2), ..Concurrency::default() };
    assert_eq!(planned(two), (20, 20));
}

#[test]
fn a_target_without_anything_to_run_on_is_an_error() {
    let groups = &[(false, 5)];
    let no = |clusters: &[&[u32]]| forecast(&scene(clusters, groups)).expect_err("nowhere");
    assert_eq!(no(&[]), ForecastError::NoCluster { target: "t".to_owned() });
    let clusters = vec!["c0".to_owned(), "c1".to_owned()];
    let none = ForecastError::NoProcess { target: "t".to_owned(), clusters };
    assert_eq!(no(&[&[0], &[]]), none);
    assert!(none.to_string().contains("hint"));
}

#[test]
fn an_empty_target_is_over_at_once() {
    let forecast = forecast(&scene(&[&[1]], &[])).expect("it can run");
    assert_eq!(forecast.targets[0].expected, Duration::ZERO);
    assert!(forecast.targets[0].critical.is_empty());
}

/// When each of 50 long specs begins on a cluster with `processes: auto`, in ascending seconds.
fn begins(
    limits: &[u32],
    is_guessed: bool,
    (millicores, pods): (u32, u32),
    costs: Costs,
) -> Vec<u64> {
    let mut scene = Scenario { costs, ..scene(&[&[64]], &[(false, 600); 50]) };
    for group in &mut scene.targets[0].plan.groups {
        group.tag_limits = limits.to_vec();
    }
    let room = Some(Capacity { nodes: 2, millicores, memory: 16 << 30, pods });
    let guessed = (0..50).map(GroupId).filter(|_| is_guessed).collect();
    let environment = Environment {
        loads: BTreeMap::from([(ClusterId(0), Load { room, ..Load::ASSUMED })]),
        hints: BTreeMap::from([(TargetId(0), Hints { guessed, ..Hints::default() })]),
        ..Environment::default()
    };
    let course = environment.expected_run(&scene).unwrap();
    let mut begins: Vec<u64> = course.bars.iter().map(|bar| bar.from.as_secs()).collect();
    begins.sort_unstable();
    begins
}

const UNKNOWN: &[u32] = &[BuiltInLimit::UnknownLoad as u32];

#[test]
fn specs_of_unknown_load_are_counted_alike_with_and_without_durations() {
    for (limits, is_guessed, room, expected) in [
        (&[][..], false, (2000, 220), 4..=5),
        (UNKNOWN, true, (2000, 220), 16..=18),
        (UNKNOWN, true, (4000, 220), 25..=27),
        (UNKNOWN, true, (2000, 32), 8..=9),
        (UNKNOWN, false, (2000, 220), 16..=18),
        (UNKNOWN, false, (1000, 220), 16..=18),
        (UNKNOWN, false, (4000, 220), 25..=27),
    ] {
        let begins = begins(limits, is_guessed, room, Costs::NOTHING);
        let at_once = begins.iter().filter(|second| **second == 0).count();
        // The first calm reading may already have raised the limit by one.
        assert!(expected.contains(&at_once), "{at_once} for {expected:?}, {room:?}");
    }
}

#[test]
fn processes_start_slowly_beside_many_specs_of_unknown_load() {
    let [small, large] =
        [2000, 16_000].map(|room| begins(UNKNOWN, true, (room, 220), Costs::default())[15]);
    // Real runs on two processors needed 25 to 38 s for 16 processes.
    assert!((25..=38).contains(&small) && large < 5, "{small}, {large}");
}

#[test]
fn large_and_short_runs_get_fewer_simulations() {
    let count = |groups, secs| sample_count(groups, Duration::from_secs(secs));
    assert_eq!([count(446, 700), count(2_000, 7_000), count(5_000, 7_000)], [20, 5, 0]);
    assert_eq!([count(10, 0), count(446, 30), count(446, 10)], [10, 6, 0]);
}

#[test]
fn a_rough_simulation_of_a_large_run_is_close_to_the_exact_one() {
    let groups = Vec::from_iter((0..2_000).map(|id| (id % 20 == 0, 1 + id * 7 % 30)));
    let scene = Scenario { costs: Costs::default(), ..scene(&[&[8], &[8]], &groups) };
    let exact = simulate(&scene, &ActualDurations::new()).unwrap().end();
    let planned = planned(&scene).unwrap()[&TargetId(0)];
    assert!(planned.expected.abs_diff(exact) < exact / 20, "{planned:?}, {exact:?}");
}

#[test]
fn a_what_if_simulates_only_related_targets() {
    let mut scene = scene(&[&[1], &[1], &[1], &[1]], &[(false, 10)]);
    let on = |clusters: &[u32]| TargetScenario {
        clusters: clusters.iter().copied().map(ClusterId).collect(),
        ..scene.targets[0].clone()
    };
    scene.targets = vec![on(&[0]), on(&[3]), on(&[2]), on(&[0, 1])];
    let hosts = [1, 2].map(|id| (ClusterId(id), HostId("shared".to_owned()))).into();
    let environment = Environment { hosts, ..Environment::default() };
    let groups = |id| {
        let around = environment.restrict_to_related(&scene, TargetId(id));
        Vec::from_iter(around.targets.iter().map(|target| target.plan.groups.len()))
    };
    assert_eq!([groups(0), groups(1)], [[1, 0, 1, 1], [0, 1, 0, 0]]);
}
