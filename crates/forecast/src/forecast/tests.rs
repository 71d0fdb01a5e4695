use multibeam_model::GroupId;
use multibeam_model::load::{Capacity, HostId, Load};
use multibeam_model::plan::{BuiltInLimit, GroupPlan, TargetPlan};
use multibeam_model::run::Concurrency;
use multibeam_sched::Hints;

use super::*;
use crate::scenario::TargetScenario;
use crate::simulation::simulate;

fn make_scenario(clusters: &[&[u32]], groups: &[(bool, u64)]) -> Scenario {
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
    let cluster_scenarios = (0..).zip(clusters).map(|(n, workers): (u32, _)| ClusterScenario {
        workers: workers.to_vec(),
        ..ClusterScenario::new(&format!("c{n}"), 1)
    });
    let clusters: Vec<ClusterScenario> = cluster_scenarios.collect();
    let ids = (0..).map(ClusterId).take(clusters.len()).collect();
    let plan = TargetPlan { target: TargetId(0), groups };
    let spread = BTreeMap::new();
    let targets = vec![TargetScenario { name: "t".to_owned(), clusters: ids, plan, spread }];
    Scenario {
        targets,
        clusters,
        costs: ProcessOverheads::NOTHING,
        concurrency: Default::default(),
    }
}

#[test]
fn the_critical_path_leads_from_the_longest_process_to_the_serial_groups() {
    let scenario = make_scenario(&[&[2]], &[(false, 50), (false, 20), (false, 20), (true, 10)]);
    let forecast = forecast(&scenario).expect("it can run");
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
fn a_group_that_overlaps_counts_in_the_lower_bound_and_the_critical_path() {
    let hints = Hints { overlapping: Some(GroupId(0)), ..Hints::default() };
    let environment = Environment { hints: [(TargetId(0), hints)].into(), ..Default::default() };
    // The processes, the seconds of two parallel groups, and the critical path with its length.
    for (processes, parallel, path, seconds) in [
        (3, [200, 30], &[2, 1][..], 210),
        (3, [50, 30], &[0, 1], 110),
        (2, [150, 140], &[0, 3, 1], 250),
        (1, [50, 30], &[2, 3, 0, 1], 190),
    ] {
        let groups = [(true, 100), (true, 10), (false, parallel[0]), (false, parallel[1])];
        let forecast = environment.forecast(&make_scenario(&[&[processes]], &groups)).unwrap();
        let target = &forecast.targets[0];
        assert_eq!(target.expected.as_secs(), seconds, "{processes} {parallel:?}");
        assert!(target.limit <= target.expected, "{processes} {parallel:?}");
        assert_eq!(Vec::from_iter(target.critical.iter().map(|bar| bar.group.0)), path);
        assert_eq!(forecast.course.bars.iter().any(|bar| bar.is_beside), processes > 1);
    }
}

#[test]
fn no_simulation_beats_the_lower_bound() {
    let groups = [&[(false, 10); 40][..], &[(true, 10); 5]].concat();
    let limit = |clusters: &[&[u32]]| {
        let scenario = make_scenario(clusters, &groups);
        let limit = Environment::default().target_lower_bound(&scenario, TargetId(0));
        assert!(
            limit <= simulate(&scenario, &ActualDurations::new()).expect("it ends").end(),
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
    let all = make_scenario(&[&[1]], &[(false, 10), (true, 20)]);
    let scenario = Scenario { costs: ProcessOverheads::default(), ..all };
    let planned = initial_forecasts(&scenario).expect("it can run")[&TargetId(0)];
    assert!(planned.expected > Duration::from_secs(30), "{planned:?}");
    assert!(planned.low <= Duration::from_secs(30), "{planned:?}");
}

#[test]
fn limits_of_concurrency_count() {
    let groups = &[(false, 10); 4];
    let planned = |concurrency| {
        let scenario = Scenario { concurrency, ..make_scenario(&[&[2, 2]], groups) };
        let target = &forecast(&scenario).expect("it can run").targets[0];
        (target.expected.as_secs(), target.limit.as_secs())
    };
    assert_eq!(planned(Concurrency::default()), (10, 10));
    let two = Concurrency { per_cluster: Some(2), ..Concurrency::default() };
    assert_eq!(planned(two), (20, 20));
}

#[test]
fn a_target_without_anything_to_run_on_is_an_error() {
    let groups = &[(false, 5)];
    let error_for =
        |clusters: &[&[u32]]| forecast(&make_scenario(clusters, groups)).expect_err("nowhere");
    assert_eq!(error_for(&[]), ForecastError::NoCluster { target: "t".to_owned() });
    let clusters = vec!["c0".to_owned(), "c1".to_owned()];
    let no_process = ForecastError::NoProcess { target: "t".to_owned(), clusters };
    assert_eq!(error_for(&[&[0], &[]]), no_process);
    assert!(no_process.to_string().contains("hint"));
}

#[test]
fn an_empty_target_takes_no_time() {
    let forecast = forecast(&make_scenario(&[&[1]], &[])).expect("it can run");
    assert_eq!(forecast.targets[0].expected, Duration::ZERO);
    assert!(forecast.targets[0].critical.is_empty());
}

/// The sorted start times, in seconds, of 50 long specs on a cluster with `processes: auto`.
fn start_times(
    limits: &[u32],
    is_guessed: bool,
    (millicores, pods): (u32, u32),
    costs: ProcessOverheads,
) -> Vec<u64> {
    let mut scenario = Scenario { costs, ..make_scenario(&[&[64]], &[(false, 600); 50]) };
    for group in &mut scenario.targets[0].plan.groups {
        group.tag_limits = limits.to_vec();
    }
    let room = Some(Capacity { nodes: 2, millicores, memory: 16 << 30, pods });
    let guessed = (0..50).map(GroupId).filter(|_| is_guessed).collect();
    let environment = Environment {
        loads: BTreeMap::from([(ClusterId(0), Load { room, ..Load::ASSUMED })]),
        hints: BTreeMap::from([(TargetId(0), Hints { guessed, ..Hints::default() })]),
        ..Environment::default()
    };
    let simulation = environment.expected_run(&scenario).unwrap();
    let mut starts: Vec<u64> = simulation.bars.iter().map(|bar| bar.from.as_secs()).collect();
    starts.sort_unstable();
    starts
}

const UNKNOWN_LOAD: &[u32] = &[BuiltInLimit::UnknownLoad as u32];

#[test]
fn specs_of_unknown_load_are_counted_alike_with_and_without_durations() {
    for (limits, is_guessed, capacity, expected) in [
        (&[][..], false, (2000, 220), 4..=5),
        (UNKNOWN_LOAD, true, (2000, 220), 16..=18),
        (UNKNOWN_LOAD, true, (4000, 220), 25..=27),
        (UNKNOWN_LOAD, true, (2000, 32), 8..=9),
        (UNKNOWN_LOAD, false, (2000, 220), 16..=18),
        (UNKNOWN_LOAD, false, (1000, 220), 16..=18),
        (UNKNOWN_LOAD, false, (4000, 220), 25..=27),
    ] {
        let starts = start_times(limits, is_guessed, capacity, ProcessOverheads::NOTHING);
        let at_once = starts.iter().filter(|second| **second == 0).count();
        // The first low load sample may already have raised the limit by one.
        assert!(expected.contains(&at_once), "{at_once} for {expected:?}, {capacity:?}");
    }
}

#[test]
fn processes_start_slowly_beside_many_specs_of_unknown_load() {
    let [small, large] = [2000, 16_000].map(|millicores| {
        start_times(UNKNOWN_LOAD, true, (millicores, 220), ProcessOverheads::default())[15]
    });
    // Real runs on two CPUs needed 25 to 38 s for 16 processes.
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
    let scenario =
        Scenario { costs: ProcessOverheads::default(), ..make_scenario(&[&[8], &[8]], &groups) };
    let exact = simulate(&scenario, &ActualDurations::new()).unwrap().end();
    let planned = initial_forecasts(&scenario).unwrap()[&TargetId(0)];
    assert!(planned.expected.abs_diff(exact) < exact / 20, "{planned:?}, {exact:?}");
}

#[test]
fn a_what_if_simulates_only_related_targets() {
    let mut scenario = make_scenario(&[&[1], &[1], &[1], &[1]], &[(false, 10)]);
    let target_on = |clusters: &[u32]| TargetScenario {
        clusters: clusters.iter().copied().map(ClusterId).collect(),
        ..scenario.targets[0].clone()
    };
    scenario.targets = vec![target_on(&[0]), target_on(&[3]), target_on(&[2]), target_on(&[0, 1])];
    let hosts = [1, 2].map(|id| (ClusterId(id), HostId("shared".to_owned()))).into();
    let environment = Environment { hosts, ..Environment::default() };
    let groups = |id| {
        let related = environment.restrict_to_related(&scenario, TargetId(id));
        Vec::from_iter(related.targets.iter().map(|target| target.plan.groups.len()))
    };
    assert_eq!([groups(0), groups(1)], [[1, 0, 1, 1], [0, 1, 0, 0]]);
}
