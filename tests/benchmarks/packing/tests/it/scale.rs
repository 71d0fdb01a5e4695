//! With many processes, the schedule stays as good, and inputs do not become more expensive.

use multibeam_forecast::{ActualDurations, simulate, uniform_lower_bound};
use multibeam_packing::cost;

/// 1,000 workers with eight processes each on ten clusters. The benchmark binary simulates the same with 100,000 specs.
#[test]
fn slow_eight_thousand_processes_are_kept_busy() {
    let scenario = cost::instance(10, 800, 32_000);
    let simulated = simulate(&scenario, &ActualDurations::new()).expect("it ends");
    let plan = &scenario.targets[0].plan;
    let ratio = simulated.end().as_secs_f64()
        / uniform_lower_bound(plan, 10, 800).expect("there are processes").as_secs_f64();
    println!("{:?}, {ratio:.3} of the limit", simulated.end());
    assert_eq!(simulated.bars.len(), 32_000, "each runs once");
    // The start and the end of the processes take 8 s of about 50 s.
    assert!(ratio < 1.25, "{ratio:.3} of the limit");
}

/// A full pass costs more with more processes, so it has to come less often. Otherwise the cost of a run would
/// grow with the square of its size.
#[test]
fn slow_full_passes_are_rarer_with_many_processes() {
    let full_pass_share = |slots, groups| {
        let inputs = cost::inputs(1, slots, groups);
        cost::replay(1, slots, groups, &inputs) as f64 / inputs.len() as f64
    };
    let (few, some, many) =
        (full_pass_share(64, 500), full_pass_share(512, 2_000), full_pass_share(2_048, 8_000));
    println!("{few:.4}, {some:.4}, {many:.4}");
    assert!(
        few > 0.99,
        "with few processes every input leads to a full pass, not {few:.3} of them"
    );
    // With four times as many processes and groups, the share of full passes should be a quarter.
    assert!(some < 0.1, "{some:.4} of the inputs lead to a full pass");
    assert!(
        many < some / 2.0,
        "{many:.4} of the inputs lead to a full pass, compared with {some:.4} before"
    );
}
