//! The cost of the scheduler itself: the inputs of a run are recorded, and replayed to a new scheduler with
//! nothing around it.

use std::time::Duration;

use multibeam_forecast::{ActualDurations, Scenario, record_scheduler_inputs};
use multibeam_model::Moment;
use multibeam_model::TargetId;
use multibeam_model::plan::TargetPlan;
use multibeam_sched::{Input, Output, Scheduler};

use crate::conformance::{group, scenario};

/// The number of processes of a worker.
const SLOTS: u32 = 8;

/// Inputs with their times.
pub type Inputs = Vec<(Moment, Input)>;

/// This many clusters with this many processes each, and this many parallel groups of 1 to 20 seconds.
pub fn instance(clusters: u32, slots: u32, groups: u32) -> Scenario {
    let groups = (0..groups).map(|id| group(id, false, Duration::from_secs((id % 20 + 1).into())));
    let plan = TargetPlan { target: TargetId(0), groups: groups.collect() };
    let mut scenario = scenario(plan, clusters, slots);
    for cluster in &mut scenario.clusters {
        cluster.workers =
            (0..slots).step_by(SLOTS as usize).map(|n| SLOTS.min(slots - n)).collect();
    }
    scenario
}

/// All inputs of such a run: about three for each group.
///
/// # Panics
/// If the run does not end.
pub fn inputs(clusters: u32, slots: u32, groups: u32) -> Inputs {
    record_scheduler_inputs(&instance(clusters, slots, groups), &ActualDurations::new())
        .expect("every run ends")
}

/// Replays the inputs to a new scheduler. Returns how many of them led to a full pass.
///
/// # Panics
/// If the run is not over after the last input.
pub fn replay(clusters: u32, slots: u32, groups: u32, inputs: &Inputs) -> usize {
    let mut sched = Scheduler::new(instance(clusters, slots, groups).scheduler_config(), None);
    let mut out: Vec<Output> = Vec::new();
    let mut full_passes = 0;
    for (at, input) in inputs {
        sched.handle(*at, input.clone(), &mut out);
        full_passes += usize::from(!sched.has_deferred_pass());
        out.clear();
    }
    assert!(sched.is_over(), "the same inputs give the same run");
    full_passes
}
