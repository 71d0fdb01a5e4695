//! Scales the number of suite processes up and down with `processes: auto`.
//!
//! A process starts if the cluster's concurrency limit allows another group of specs, no existing process is free to
//! run that group, and the target would otherwise finish later. No target finishes before its longest group, so
//! finishing the other groups earlier gains nothing. Processes start in waves, so that the memory and the load of one
//! wave are known before the next.
//!
//! Starting a process costs seconds of CPU time. An idle process is therefore kept as long as any groups are waiting,
//! unless its worker is short of memory.

use std::collections::BTreeSet;
use std::time::Duration;

use super::horizon::keep_highest_loads;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::{FINISH_GOAL_FRACTION, MIN_PROCESS_GAIN, OVERLOAD_WAVE_SIZE};

impl Run {
    /// How many more processes a session (one Ginkgo run on one cluster) should start now; `None` if its number of
    /// processes is fixed.
    pub(crate) fn processes_to_start(&self, session: &Session) -> Option<usize> {
        let cluster = &self.clusters[&session.cluster];
        let target = &self.targets[&session.target];
        let limit = cluster.auto_concurrency_limit()?;
        let wave_size =
            if cluster.concurrency_limit.is_lowered() { OVERLOAD_WAVE_SIZE } else { limit }
                as usize;
        let wave_size = wave_size.div_ceil(self.count_starting_clusters(session.cluster));
        let serving = || session.processes.values().filter(|process| process.accepts_groups());
        let starting = serving().filter(|process| !process.has_requested_group()).count();
        let free = serving().filter(|process| process.has_no_attempts()).count();
        let mut usage = self.cluster_usage(session);
        let mut admitted = 0;
        let max_new = if usage.is_full() {
            0
        } else {
            self.process_shortfall(session, wave_size.saturating_sub(starting))
        };
        if max_new == 0 {
            return Some(0);
        }
        let batches = target
            .waiting_batches_for(session.cluster)
            .filter(|(sample, _)| !cluster.must_run_alone(&sample.plan));
        let next_groups: BTreeSet<_> = batches
            .flat_map(|(_, batch)| batch.groups_no_longer_than(Duration::MAX).take(free + max_new))
            .collect();
        for rank in next_groups {
            let plan = &target.groups[&rank.id].plan;
            if usage.is_full() || admitted == free + max_new {
                break;
            }
            if usage.admits_group(plan, false) {
                usage.add_busy_process([plan].into_iter());
                admitted += 1;
            }
        }
        Some(admitted.saturating_sub(free))
    }

    /// How many more processes a target needs so that all its other groups finish before its longest group does. If
    /// clusters share a host, the goal is no earlier than that host can finish the work. Returns at most `max_new`.
    fn process_shortfall(&self, session: &Session, max_new: usize) -> usize {
        let id = session.target;
        let target = &self.targets[&session.target];
        let mut work_per_process = Vec::new();
        for other in self.sessions_of(id).filter(|other| !other.declines_parallel_groups) {
            let serving = other.processes.values().filter(|process| process.accepts_groups());
            let mut session_work: Vec<_> =
                serving.map(|process| self.remaining_work(process)).collect();
            if other.id != session.id {
                // Do not count processes that the other cluster's concurrency limit keeps idle.
                let starting = other.starting_processes().count();
                keep_highest_loads(
                    &mut session_work,
                    (self.max_busy_processes(other) as usize).saturating_add(starting),
                );
            }
            work_per_process.extend(session_work);
        }
        let longest = work_per_process
            .iter()
            .copied()
            .fold(target.parallel_pool.longest_duration(), Duration::max);
        // Only one cluster has to wait for the longest group. The other clusters could start their serial groups
        // earlier, so aim for an earlier finish if there are any.
        let has_serial = target.parallel_group_count < target.groups.len();
        let clusters = if has_serial { target.clusters.len().max(1) } else { 1 };
        let host_busy_time = self.host_busy_time(id, session.cluster);
        let finish_goal = longest
            .div_f64(clusters as f64)
            .max(host_busy_time)
            .mul_f64(FINISH_GOAL_FRACTION)
            .max(MIN_PROCESS_GAIN);
        // A group occupies only one process however long it is, so count at most `finish_goal` of its duration. Each
        // group of unknown duration may need a process of its own.
        let long_durations = target.parallel_pool.batches().flat_map(|(_, batch)| {
            batch
                .groups_no_longer_than(Duration::MAX)
                .map(|rank| rank.expected.0)
                .take_while(|time| *time > finish_goal)
        });
        let long_durations = long_durations.take(work_per_process.len() + max_new);
        let waiting_work = target
            .parallel_pool
            .total_duration()
            .saturating_sub(long_durations.map(|time| time - finish_goal).sum());
        let work = waiting_work
            + work_per_process
                .iter()
                .map(|process_work| finish_goal.min(*process_work))
                .sum::<Duration>();
        let needed = (work.div_duration_f64(finish_goal).ceil() as usize).max(1);
        (needed + target.parallel_pool.count(|kind| kind.has_guessed_duration))
            .saturating_sub(work_per_process.len())
            .min(max_new)
    }

    /// Whether a process should end as soon as it has nothing to do, because its worker is short of memory.
    pub(crate) fn is_surplus_process(&self, session: &Session, process: &Process) -> bool {
        let Some(load) = self.loads.get(&process.worker) else { return false };
        // Tolerate one extra process, or each fluctuation of the load sample would stop a process and start another.
        let max_processes = load.processes as usize + 1;
        let worker_processes = session
            .processes
            .values()
            .filter(|other| other.worker == process.worker && other.accepts_groups());
        !process.id.number.is_first()
            && session.processes.len() > max_processes
            && worker_processes.count() > max_processes
    }
}
