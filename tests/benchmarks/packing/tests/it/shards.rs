//! Checks the goal for jobs that cannot reach each other: each gets its specs beforehand, and schedules them alone.

use multibeam_forecast::{simulate, uniform_lower_bound};
use multibeam_packing::conformance;
use multibeam_shards::balance::{Work, assign_to_shards};

#[test]
fn the_slowest_shard_is_close_to_the_lower_bound() {
    let plan = conformance::plan();
    let work = Vec::from_iter(plan.groups.iter().map(|group| {
        let millis = u64::try_from(group.expected.as_millis()).expect("it is not that long");
        if group.serial {
            Work { parallel: 0, serial: millis }
        } else {
            Work { parallel: millis, serial: 0 }
        }
    }));
    for count in 2..=4 {
        let assignments = assign_to_shards(&work, count as usize);
        // The division assumes 8 processes. Jobs with 4 still gain.
        for (processes, goal) in [(8, 1.05), (4, 1.3)] {
            let ends = (0..count as usize).map(|shard| {
                let (mut part, mut assignments) = (plan.clone(), assignments.iter());
                part.groups.retain(|_| assignments.next() == Some(&shard));
                let durations = conformance::expected_durations(&part);
                simulate(&conformance::scenario(part, 1, processes), &durations)
                    .expect("it ends")
                    .end()
            });
            let slowest = ends.max().expect("there are shards");
            let lower_bound =
                uniform_lower_bound(&plan, count, processes).expect("there are processes");
            let ratio = slowest.as_secs_f64() / lower_bound.as_secs_f64();
            println!("{count} x {processes}: {slowest:?}, {ratio:.3} of {lower_bound:?}");
            assert!(
                ratio <= goal,
                "{count} x {processes} takes {ratio:.3} of the limit, not {goal}"
            );
        }
    }
}
