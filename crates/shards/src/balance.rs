//! Assigns work to shards so that the slowest shard finishes as early as possible.
//!
//! A shard's duration is the time of its busiest process, plus the time of its serial specs. Two goals compete. To
//! minimize that duration, long parallel specs should share a shard, where they overlap, and long serial specs should
//! go elsewhere. But a CI job may have fewer processes than assumed, and then it is best if all shards have the same
//! total work.
//!
//! So the algorithm searches for the earliest deadline that all shards can meet, and within that deadline keeps their
//! totals as even as it can.
//!
//! All numbers are integers: every machine has to come to the same result.

use std::cmp::Reverse;

/// How many processes a job is assumed to have. Its real number may depend on its machine.
pub const PROCESSES: usize = 8;

/// The weights that [`assign`] is tried with, in order. With 0 it only evens out the shards' totals. Higher weights
/// increasingly favor putting long parallel specs together.
const WEIGHTS: [u64; 8] = [0, 1, 2, 4, 6, 8, 16, 64];

/// Specs that stay in one shard. Times are in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// How long the specs keep one process busy.
    pub parallel: u64,
    /// How long the specs need the whole cluster.
    pub serial: u64,
}

/// The work assigned to a shard so far.
#[derive(Clone, Copy, Default)]
struct Load {
    /// The busy time of each process, in ascending order.
    processes: [u64; PROCESSES],
    serial: u64,
    total_work: u64,
}

/// Returns the index of the assigned shard for each piece of work. The deadline starts just above a lower bound, and
/// grows by 2% until an assignment meets it.
pub fn assign_to_shards(work: &[Work], shard_count: usize) -> Vec<usize> {
    let shard_count = shard_count.max(1);
    let mut order: Vec<usize> = (0..work.len()).collect();
    order.sort_by_key(|&index| Reverse(work[index].total()));
    let parallel: u64 = work.iter().map(|group| group.parallel).sum();
    let serial: u64 = work.iter().map(|group| group.serial).sum();
    let longest = work.iter().map(|group| group.total()).max().unwrap_or_default();
    let lower_bound = longest.max((parallel / PROCESSES as u64 + serial) / shard_count as u64);
    let mut deadline = lower_bound + lower_bound / 50;
    loop {
        let assignment = WEIGHTS
            .into_iter()
            .find_map(|weight| assign(work, &order, shard_count, deadline, weight));
        if let Some(assignment) = assignment {
            return assignment;
        }
        deadline += deadline / 50 + 1;
    }
}

/// Assigns the work greedily in `order`. Each piece goes to the shard with the lowest cost: the shard's total work so
/// far, plus `weight` times the delay of the piece. Returns `None` if a piece fits in no shard within `deadline`.
fn assign(
    work: &[Work],
    order: &[usize],
    shard_count: usize,
    deadline: u64,
    weight: u64,
) -> Option<Vec<usize>> {
    let mut loads = vec![Load::default(); shard_count];
    let mut assignment = vec![0; work.len()];
    for &index in order {
        let next = work[index];
        let costs = loads.iter().enumerate().filter_map(|(shard, load)| {
            let parallel_time_before = load.processes[PROCESSES - 1];
            let parallel_time_after = parallel_time_before.max(load.processes[0] + next.parallel);
            // For serial work, the delay is the whole parallel phase that it must wait for. For parallel work, it is
            // how much longer that phase becomes.
            let delay = if next.serial > 0 {
                parallel_time_after
            } else {
                parallel_time_after - parallel_time_before
            };
            (parallel_time_after + load.serial + next.serial <= deadline)
                .then_some((load.total_work + weight * delay, shard))
        });
        let (_, shard) = costs.min()?;
        let load = &mut loads[shard];
        load.processes[0] += next.parallel;
        load.processes.sort_unstable();
        load.serial += next.serial;
        load.total_work += next.total();
        assignment[index] = shard;
    }
    Some(assignment)
}

impl Work {
    fn total(self) -> u64 {
        self.parallel + self.serial
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_long_specs_are_spread_although_one_shard_has_processes_for_all() {
        let work = [600, 500, 400, 300, 200, 100].map(|parallel| Work { parallel, serial: 0 });
        assert_eq!(assign_to_shards(&work, 3), [0, 1, 2, 2, 1, 0]);
    }

    #[test]
    fn long_parallel_specs_keep_away_from_serial_ones() {
        let (parallel, serial) =
            (Work { parallel: 300, serial: 0 }, Work { parallel: 0, serial: 150 });
        assert_eq!(assign_to_shards(&[parallel, parallel, serial, serial], 2), [0, 0, 1, 1]);
    }
}
