//! Checks the goals for the conformance run, in virtual time.

use multibeam_forecast::{simulate, uniform_lower_bound};
use multibeam_model::TargetId;
use multibeam_model::outcome::Verdict;
use multibeam_packing::conformance::{self, GOALS};

#[test]
fn goals_are_met() {
    let plan = conformance::plan();
    let durations = conformance::expected_durations(&plan);
    for (clusters, slots, goal) in GOALS {
        let scenario = conformance::scenario(plan.clone(), clusters, slots);
        let simulated = simulate(&scenario, &durations).expect("it ends");
        assert_eq!(simulated.verdicts[&TargetId(0)], Verdict::Passed);
        let lower_bound = uniform_lower_bound(&plan, clusters, slots).expect("there are processes");
        let ratio = simulated.end().as_secs_f64() / lower_bound.as_secs_f64();
        println!("{clusters} x {slots}: {:?}, {ratio:.3} of {lower_bound:?}", simulated.end());
        assert!(ratio <= goal, "{clusters} x {slots} takes {ratio:.3} of the limit, not {goal}");
    }
}
