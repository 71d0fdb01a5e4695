//! Checks the goal for jobs that cannot reach each other: each gets its specs beforehand, and schedules them alone.

use multibeam_forecast::{limit, simulate};
use multibeam_packing::conformance;
use multibeam_shards::balance::{Work, balance};

#[test]
fn the_slowest_shard_is_close_to_the_limit() {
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
        let places = balance(&work, count as usize);
        // The division assumes 8 processes. Jobs with 4 still gain.
        for (processes, goal) in [(8, 1.05), (4, 1.3)] {
            let ends = (0..count as usize).map(|shard| {
                let (mut part, mut places) = (plan.clone(), places.iter());
                part.groups.retain(|_| places.next() == Some(&shard));
                let takes = conformance::exactly(&part);
                simulate(&conformance::scenario(part, 1, processes), &takes).expect("it ends").end()
            });
            let slowest = ends.max().expect("there are shards");
            let least = limit(&plan, count, processes).expect("there are processes");
            let ratio = slowest.as_secs_f64() / least.as_secs_f64();
            println!("{count} x {processes}: {slowest:?}, {ratio:.3} of {least:?}");
            assert!(
                ratio <= goal,
                "{count} x {processes} takes {ratio:.3} of the limit, not {goal}"
            );
        }
    }
}
