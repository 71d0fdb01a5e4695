//! Chooses the next parallel group of specs for a suite process.
//!
//! An idle process gets the longest group that its cluster can finish within the target's *horizon* (estimated finish
//! time). If no other cluster would finish earlier, the process simply gets the longest group. There are three
//! exceptions:
//! - Groups to which the suite gives a higher priority come first.
//! - A group with a guessed duration may turn out long, so it comes before groups that take under half the time left.
//! - With `processes: auto`, a lightly loaded cluster prefers heavy groups, so that they do not pile up at the end.
//!
//! A busy process can have its next group queued (*prefetched*), which saves waiting for a ledger commit between two
//! groups. A group is queued only if:
//! - fail-fast is off, since a queued group would still start after a failure,
//! - there are more waiting groups than processes,
//! - no lower-priority group is waiting, since another process could start that group first,
//! - the process's running group is not overdue, and
//! - the process would finish both groups no later than an average process finishes its remaining work.
//!
//! The last rule keeps a group from being stuck behind a long one while other processes run out of work. If the
//! estimates turn out wrong, the group is taken back (`take_back`).
//!
//! The final retry of a repeatedly lost group runs alone on its worker. If no worker is idle, one is reserved, and gets
//! no other work until the retry can start.

use std::time::Duration;

use multibeam_model::{GroupId, ProcessId, TargetId, WorkerId};

use crate::state::group::GroupKind;
use crate::state::horizon::Horizon;
use crate::state::pool::GroupRank;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;

/// The placement of a group that needs a worker to itself.
pub(crate) enum ExclusivePlacement {
    /// Assign the group to this process, whose worker is idle.
    Assign(ProcessId, WorkerId),
    /// Reserve this worker for the group.
    Reserve(WorkerId),
}

impl Run {
    /// The group to assign to a process now.
    pub(crate) fn next_group(&self, id: ProcessId, horizon: &Horizon) -> Option<GroupId> {
        let (session, process) = self.sessions.get(&id.session).zip(self.process(id))?;
        let target = &self.targets[&session.target];
        let is_busy = !process.running_attempts().is_empty();
        // Do not queue a group behind an overdue one if another process could start it earlier.
        let is_overdue = || {
            horizon.processes > 1
                && process.running_attempts().iter().any(|run| self.is_overdue(run))
        };
        if is_busy
            && (self.fail_fast || target.parallel_pool.len() <= horizon.processes || is_overdue())
        {
            return None;
        }
        let candidate = self.candidate(session, process);
        let usage = candidate.check_ready().ok()?;
        // The horizon's times count from when it was computed.
        let horizon_age = horizon.age(self.now).div_f64(target.duration_ratio);
        let busy_until = horizon_age + self.remaining_work(process);
        let duration_limit = if horizon.others_finish_earlier(session.id, busy_until, horizon_age) {
            horizon.max_group_duration(session.id, busy_until)
        } else {
            Duration::MAX
        };
        let eligible: Vec<_> = target
            .parallel_pool
            .batches()
            .filter(|(_, batch)| {
                candidate.check_group_kind(&usage, target.sample_group(batch), is_busy).is_ok()
            })
            .collect();
        let is_unblocked =
            |rank: &GroupRank| candidate.check_individual_group(&target.groups[&rank.id]).is_ok();
        let best_group = |max_duration: Duration, matches_kind: fn(&GroupKind) -> bool| {
            let matching = eligible.iter().filter(|(kind, _)| matches_kind(kind));
            matching
                .filter_map(|(_, batch)| {
                    batch.groups_no_longer_than(max_duration).find(is_unblocked)
                })
                .min()
        };
        let mut group = best_group(duration_limit, |_| true)?;
        let expected = group.expected.0;
        let time_left = horizon.max_group_duration(session.id, busy_until);
        let can_wait =
            || expected < time_left.max(self.host_busy_time(session.target, session.cluster)) / 4;
        if usage.is_lightly_loaded() && can_wait() {
            group = best_group(expected, |kind| !kind.is_light).unwrap_or(group);
        }
        if expected < time_left / 2
            && let Some(guessed) = best_group(duration_limit, |kind| kind.has_guessed_duration)
        {
            // A group with a guessed duration is next in line. Queue nothing, so that the next idle process starts that
            // group.
            if is_busy && guessed != group {
                return None;
            }
            group = guessed;
        }
        let priority = target.parallel_pool.priority_of(group.id);
        let higher_priority = eligible.iter().filter_map(|(_, eligible_batch)| {
            eligible_batch.best_with_higher_priority(priority, duration_limit, is_unblocked)
        });
        let group = higher_priority.min().map_or(group, |(_, rank)| rank);
        // If the longest group is too long to queue, queue nothing: a shorter one would overtake it, and long groups
        // should start early.
        let may_queue = || {
            let respects_priority =
                target.parallel_pool.has_lowest_priority(group.id) || horizon.processes == 1;
            group.expected.0 <= horizon.max_prefetch_duration(session.id, busy_until)
                && respects_priority
        };
        (!is_busy || may_queue()).then_some(group.id)
    }

    /// The groups of a target that wait for an attempt that has to run alone.
    pub(crate) fn groups_to_run_alone(&self, target: TargetId) -> Vec<GroupId> {
        let state = &self.targets[&target];
        let runs_alone =
            |id: &GroupId| state.groups[id].needs_exclusive_worker(self.limits.attempts);
        state
            .loss_retries
            .iter()
            .copied()
            .filter(|id| state.can_start_groups() && runs_alone(id))
            .collect()
    }

    /// Where a group can run alone, now or later.
    pub(crate) fn exclusive_placement(
        &self,
        target: TargetId,
        group: GroupId,
    ) -> Option<ExclusivePlacement> {
        let is_free = |process: &Process| {
            let worker = self.workers.get(&process.worker);
            worker.is_some_and(|worker| {
                worker.reserved_for == Some((target, group)) || !worker.is_held_exclusively()
            })
        };
        let candidates = || {
            let is_eligible = |(session, process): &(&Session, &Process)| {
                self.candidate(session, process).can_run_alone(group) && is_free(process)
            };
            self.processes_of(target).filter(is_eligible).map(|(_, process)| process)
        };
        let is_ready =
            |process: &&Process| process.is_idle() && self.is_worker_idle(&process.worker);
        if let Some(process) = candidates().find(is_ready) {
            return Some(ExclusivePlacement::Assign(process.id, process.worker.clone()));
        }
        let reserve = || Some(ExclusivePlacement::Reserve(candidates().next()?.worker.clone()));
        if self.has_reserved_worker(target, group) { None } else { reserve() }
    }

    /// The workers that are reserved for a group that no longer waits, or can no longer run on them.
    pub(crate) fn stale_reservations(&self, target: TargetId) -> Vec<WorkerId> {
        let state = &self.targets[&target];
        let is_stale = |id: &WorkerId, group: GroupId| {
            let waits = state.can_start_groups() && state.parallel_pool.contains(group);
            let mut worker_processes =
                self.processes_of(target).filter(|(_, process)| process.worker == *id);
            !waits
                || !worker_processes
                    .any(|(session, process)| self.candidate(session, process).can_run_alone(group))
        };
        let workers = self.workers.iter().filter_map(|(id, worker)| {
            let (_, group) =
                worker.reserved_for.filter(|(reserved_target, _)| *reserved_target == target)?;
            is_stale(id, group).then(|| id.clone())
        });
        workers.collect()
    }

    /// Whether nothing runs on a worker, and nothing is about to.
    fn is_worker_idle(&self, worker: &WorkerId) -> bool {
        let mut worker_processes =
            self.processes().filter(|(_, process)| process.worker == *worker);
        worker_processes.all(|(session, process)| !session.is_side && process.has_nothing_to_do())
    }
}
