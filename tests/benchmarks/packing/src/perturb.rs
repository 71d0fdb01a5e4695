//! Perturbs spec durations, so that they differ from the scheduler's estimates.

use std::time::Duration;

use multibeam_forecast::{ActualDurations, SeededRng};
use multibeam_model::plan::TargetPlan;

use crate::conformance::expected_durations;

/// Adds log-normal noise to every group, with a standard deviation of 0.3, so that two of three groups are
/// within a third of the expected duration. A tenth of the groups takes five times as long.
pub fn noisy(plan: &TargetPlan, seed: u64) -> ActualDurations {
    let mut rng = SeededRng(seed);
    let mut durations = expected_durations(plan);
    for time in durations.values_mut() {
        let factor = rng.log_normal(0.3) * if rng.unit() < 0.1 { 5.0 } else { 1.0 };
        *time = time.mul_f64(factor);
    }
    durations
}

/// The plan with every expected duration wrong by its own random factor, up to `factor` in either direction.
pub fn misjudged(plan: &TargetPlan, factor: f64, seed: u64) -> TargetPlan {
    let mut rng = SeededRng(seed);
    let mut plan = plan.clone();
    for group in &mut plan.groups {
        group.expected = group.expected.mul_f64(rng.off_by(factor));
    }
    plan
}

/// The plan with the same expected duration for all groups, as if nothing was known.
pub fn unknown(plan: &TargetPlan, expected: Duration) -> TargetPlan {
    let mut plan = plan.clone();
    for group in &mut plan.groups {
        group.expected = expected;
    }
    plan
}

/// The plan with the actual durations, which determine its lower bound.
pub fn with_actual_durations(plan: &TargetPlan, durations: &ActualDurations) -> TargetPlan {
    let mut plan = plan.clone();
    for group in &mut plan.groups {
        group.expected = durations[&(plan.target, group.id)];
    }
    plan
}

/// The plan with every expected duration wrong by the same factor.
pub fn scaled(plan: &TargetPlan, factor: f64) -> TargetPlan {
    let mut plan = plan.clone();
    for group in &mut plan.groups {
        group.expected = group.expected.mul_f64(factor);
    }
    plan
}
