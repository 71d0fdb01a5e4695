//! Runs in which durations differ from the expected ones.

use std::time::Duration;

use multibeam_forecast::{ActualDurations, simulate, uniform_lower_bound};
use multibeam_model::TargetId;
use multibeam_model::outcome::Verdict;
use multibeam_model::plan::TargetPlan;
use multibeam_packing::conformance::{self, expected_durations, scenario};
use multibeam_packing::perturb;

/// How long a run takes if the scheduler expects the durations in `estimated`, as a multiple of the lower bound for the
/// actual ones.
fn ratio(estimated: TargetPlan, truth: &TargetPlan, clusters: u32, slots: u32) -> f64 {
    let durations: ActualDurations = expected_durations(truth);
    let simulated = simulate(&scenario(estimated, clusters, slots), &durations).expect("it ends");
    let lower_bound = uniform_lower_bound(truth, clusters, slots).expect("there are processes");
    simulated.end().as_secs_f64() / lower_bound.as_secs_f64()
}

#[test]
fn a_common_factor_does_not_matter() {
    let truth = conformance::plan();
    for factor in [1.0 / 3.0, 3.0] {
        let estimated = perturb::scaled(&truth, factor);
        for (clusters, slots, goal) in conformance::GOALS {
            let ratio = ratio(estimated.clone(), &truth, clusters, slots);
            println!("{clusters} x {slots}, all times {factor:.2}: {ratio:.3}");
            assert!(ratio <= goal + 0.06, "{clusters} x {slots}, {factor:.2}: {ratio:.3}");
        }
    }
}

/// The bounds are loose, because no schedule can know everything: the longest serial group takes as long as
/// the whole run on four clusters should.
#[test]
fn slow_estimates_off_by_three_cost_little() {
    let truth = conformance::plan();
    for (clusters, slots, at_most) in [(1, 8, 1.03), (3, 8, 1.45), (4, 16, 1.6)] {
        let mut all: Vec<f64> = (0..9)
            .map(|seed| ratio(perturb::misjudged(&truth, 3.0, seed), &truth, clusters, slots))
            .collect();
        all.sort_by(f64::total_cmp);
        println!("{clusters} x {slots}, each off by up to 3: {all:.3?}");
        assert!(all[4] <= at_most, "{clusters} x {slots}: the median is {:.3}", all[4]);
    }
}

#[test]
fn without_estimates_it_is_no_worse_than_any_order() {
    let truth = conformance::plan();
    for (clusters, slots, at_most) in [(1, 8, 1.15), (3, 8, 1.45)] {
        let ratio =
            ratio(perturb::unknown(&truth, Duration::from_secs(6)), &truth, clusters, slots);
        println!("{clusters} x {slots}, nothing is known: {ratio:.3}");
        assert!(ratio <= at_most, "{clusters} x {slots}: {ratio:.3}");
    }
}

/// If long groups stay queued behind one that takes five times as long as expected, the run takes 1.33 times
/// the limit.
#[test]
fn queued_groups_do_not_stay_behind_a_late_one() {
    let plan = conformance::plan();
    let truth = perturb::with_actual_durations(&plan, &perturb::noisy(&plan, 12));
    let ratio = ratio(plan, &truth, 1, 8);
    println!("1 x 8, noise: {ratio:.3}");
    assert!(ratio <= 1.02, "{ratio:.3}");
}

/// Serial groups are recalled from a cluster that takes twice as long as the others.
#[test]
fn a_slow_cluster_gives_back_serial_groups() {
    let truth = conformance::plan();
    let mut scenario = scenario(truth.clone(), 3, 8);
    scenario.clusters[2].pace = 200;
    let simulated = simulate(&scenario, &expected_durations(&truth)).expect("it ends");
    let sessions = simulated.lives.iter().map(|life| life.process.session);
    let sessions: std::collections::BTreeSet<_> = sessions.collect();
    println!("{:?}, {} sessions", simulated.end(), sessions.len());
    assert!(sessions.len() > 3, "nothing was taken back");
    // Two and a half clusters of the usual speed: the limit is 618 s.
    assert!(simulated.end() < Duration::from_secs(750), "{:?}", simulated.end());
}

/// The serial share of a cluster that dies is divided among the others.
#[test]
fn the_share_of_a_dead_cluster_is_divided() {
    let truth = conformance::plan();
    let mut scenario = scenario(truth.clone(), 3, 8);
    scenario.clusters[2].dies = Some(Duration::from_secs(250));
    let simulated = simulate(&scenario, &expected_durations(&truth)).expect("it ends");
    assert_eq!(simulated.verdicts[&TargetId(0)], Verdict::Passed);
    println!("{:?}", simulated.end());
    // If two clusters had done everything, it would take 773 s.
    assert!(simulated.end() < Duration::from_secs(780), "{:?}", simulated.end());
}
