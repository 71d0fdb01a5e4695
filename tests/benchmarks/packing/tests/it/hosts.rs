//! The conformance tests on clusters that share a host.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_forecast::{GroupExecution, SimulatedRun};
use multibeam_packing::auto::{RealRun, TARGET};

fn plan(run: &RealRun) -> SimulatedRun {
    run.environment.expected_run(&run.scenario).expect("it can run")
}

/// The weight of the parallel specs in each second.
fn weights(run: &RealRun, simulated: &SimulatedRun) -> Vec<f64> {
    let weights = &run.environment.hints[&TARGET].weights;
    let weight = |at: Duration| {
        let running =
            simulated.bars.iter().filter(|bar| !bar.serial && (bar.from..bar.to).contains(&at));
        running.map(|bar| weights[&bar.group]).sum()
    };
    (0..simulated.end().as_secs()).map(Duration::from_secs).map(weight).collect()
}

#[test]
fn on_a_small_host_serial_specs_start_at_once_and_few_processes_start() {
    let run = RealRun::on_one_host(3, 2);
    let simulated = plan(&run);
    let early = simulated.bars.iter().filter(|bar| bar.from.as_secs() < 20);
    let clusters = |serial: bool| {
        let bars = early.clone().filter(|bar| bar.serial == serial);
        BTreeSet::from_iter(bars.map(|bar: &GroupExecution| bar.cluster)).len()
    };
    println!("{:?} with {} processes", simulated.end(), simulated.lives.len());
    assert_eq!([clusters(false), clusters(true)], [1, 2]);
    assert!(simulated.lives.len() <= 30, "{}", simulated.lives.len());
    let used = BTreeSet::from_iter(simulated.bars.iter().map(|bar| bar.process));
    assert!(simulated.lives.len() - used.len() <= 1, "processes start for nothing");
    assert!(simulated.end() <= plan(&RealRun::on_one_host(1, 2)).end() / 2);
}

#[test]
fn three_clusters_on_a_host_run_no_more_at_once_than_one() {
    let [one, three] = [1, 3].map(|clusters| {
        let mut run = RealRun::on_one_host(clusters, 2);
        // Otherwise only one cluster would run parallel specs.
        run.scenario.targets[0].plan.groups.retain(|group| !group.serial);
        let weights = weights(&run, &plan(&run));
        weights.into_iter().fold(0.0, f64::max)
    });
    assert!(three <= 1.5 * one, "{three} instead of {one}");
}

#[test]
fn slow_on_a_large_host_clusters_lose_nothing_by_sharing_it() {
    for clusters in [2, 3] {
        let shared = plan(&RealRun::on_one_host(clusters, 8 * clusters)).end();
        let apart = plan(&RealRun::new(clusters, None)).end();
        assert!(shared <= apart.mul_f64(1.05), "{clusters}: {shared:?} instead of {apart:?}");
    }
}

#[test]
fn with_memory_for_few_processes_no_cluster_leaves_the_parallel_specs_to_one() {
    let mut run = RealRun::on_one_host(3, 2);
    run.environment.loads.values_mut().for_each(|load| load.processes = 4);
    let shared = plan(&run).end();
    run.environment.hosts.clear();
    let apart = plan(&run).end();
    assert!(shared <= apart.mul_f64(1.25), "{shared:?} instead of {apart:?}");
}

#[test]
fn mostly_idle_specs_do_not_all_start_at_once() {
    let simulated = plan(&RealRun::on_one_host(3, 2));
    let starts_in_window = |from: u64| {
        let long = simulated.bars.iter().filter(|bar| !bar.serial && bar.length().as_secs() > 8);
        long.filter(|bar| (from..from + 7).contains(&bar.from.as_secs())).count()
    };
    assert!((0..simulated.end().as_secs()).map(starts_in_window).max() <= Some(4));
}

#[test]
fn slow_the_range_of_a_plan_allows_for_a_slow_host() {
    let run = RealRun::on_one_host(3, 2);
    let planned = run.environment.initial_forecasts(&run.scenario).expect("it can run")[&TARGET];
    println!("{planned:?}");
    assert!(planned.high >= planned.expected.mul_f64(1.4), "{planned:?}");
}
