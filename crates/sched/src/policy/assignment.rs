//! Which parallel group a process gets.
//!
//! An idle process gets the longest group with which its cluster keeps within the horizon of the target, or
//! the longest of all if no other cluster could finish it earlier. The suite's priorities come before that.
//! A group whose duration is a guess may be long. It comes before all that take less than half of the time that is left.
//! With `processes: auto`, groups that work overtake fairly short ones that wait while the cluster has little to do.
//! Otherwise all the load would come at the end.
//!
//! A busy process has a group queued (*prefetched*), so that it need not wait for a commit between two
//! groups, but only when
//! - the run does not end at its first failure, after which a queued group would still begin,
//! - more groups wait than the target has processes,
//! - no group with a lower priority waits, which could overtake it on another process,
//! - what it runs is not overdue, and
//! - it would be done with both no later than an average process with what that still has to do.
//!
//! By the last rule a group is not stuck behind a long one while other processes run out of work, as far as
//! the estimates go. Where they are wrong the group is taken back (`take_back`).
//!
//! The last attempt of a group runs alone on its worker. It goes to a worker on which nothing runs; if there
//! is none, a worker is reserved, and gets nothing else until it has become idle.

use std::time::Duration;

use multibeam_model::{ClusterId, GroupId, ProcessId, TargetId, WorkerId};

use super::concurrency::Usage;
use crate::state::horizon::Horizon;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::MAX_SEARCHED;

/// What to do with a group that has to run alone.
pub(crate) enum Alone {
    /// Assign the group to this process, whose worker is idle.
    Assign(ProcessId, WorkerId),
    /// Reserve this worker for the group.
    Reserve(WorkerId),
}

impl Run {
    /// The group to assign to a process now.
    pub(crate) fn next_group(&self, id: ProcessId, horizon: &Horizon) -> Option<GroupId> {
        let session = self.sessions.get(&id.session)?;
        let process = self.process(id)?;
        let target = self.target(session.target)?;
        let is_busy = !process.running().is_empty();
        // With more than one process another one could begin it earlier.
        let is_overdue =
            || horizon.processes > 1 && process.running().iter().any(|run| self.is_overdue(run));
        if is_busy && (self.fail_fast || target.pool.len() <= horizon.processes || is_overdue()) {
            return None;
        }
        let usage = self.usage_if_open_to(session, process)?;
        // Everything in the horizon counts from when it was found.
        let now = horizon.age(self.now).div_f64(target.pace());
        let load = now + self.load(process);
        let longest = if horizon.others_finish_earlier(session.id, load, now) {
            horizon.longest_group(session.id, load)
        } else {
            Duration::MAX
        };
        let suits = |group: &GroupId| self.suits(session, process, &usage, *group);
        let group = target.waiting_up_to(longest).find(suits)?;
        let expected = self.group(session.target, group)?.plan.expected;
        let group = target.guessed.instead_of(group, expected, suits).unwrap_or(group);
        let left = horizon.longest_group(session.id, load);
        let is_short = expected < left / 2;
        let can_wait = || expected < left.max(self.busy_time(session.target, session.cluster)) / 4;
        let group = if usage.is_light() && can_wait() {
            let mut shorter = target.waiting_up_to(expected).take(MAX_SEARCHED);
            shorter.find(|id| target.hints.weight(*id) >= 1.0 && suits(id)).unwrap_or(group)
        } else {
            group
        };
        let mut guessed = target.guessed.up_to(longest).take_while(|_| is_short);
        let group = match guessed.find(suits) {
            // It would wait behind what runs, and nothing else may overtake it.
            Some(guessed) if is_busy && guessed != group => return None,
            found => found.unwrap_or(group),
        };
        let group = target.turns.before(group, longest, suits).unwrap_or(group);
        // If the longest is too long to be queued, no other one is: a shorter one would overtake it, and long
        // groups are to begin early.
        let may_queue = || {
            let time = self.group(session.target, group).map_or(Duration::MAX, |g| g.plan.expected);
            let is_in_turn = target.turns.is_last(group) || horizon.processes == 1;
            time <= horizon.longest_prefetch(session.id, load) && is_in_turn
        };
        (!is_busy || may_queue()).then_some(group)
    }

    /// What runs on the cluster of a process, if the process may be assigned a group at all.
    pub(crate) fn usage_if_open_to(
        &self,
        session: &Session,
        process: &Process,
    ) -> Option<Usage<'_>> {
        let worker = self.workers.get(&process.worker)?;
        // With `processes: auto`, nothing is queued.
        let is_auto = self.clusters.get(&session.cluster)?.auto.is_some();
        let is_open = process.wants_group()
            && (process.is_empty() || !is_auto)
            && process.serves()
            && !session.is_lost()
            && !session.left_pool
            && !worker.is_exclusive()
            && !self.is_too_many(session, process)
            && !self.is_held(session)
            && self.serves(session.target, session.cluster);
        is_open.then(|| self.usage(session)).filter(|usage| usage.admits_to(process))
    }

    /// Whether a process that may be assigned groups may be assigned this one.
    pub(crate) fn suits(
        &self,
        session: &Session,
        process: &Process,
        usage: &Usage<'_>,
        group: GroupId,
    ) -> bool {
        let target = session.target;
        let cluster = self.clusters.get(&session.cluster);
        self.can_ever_run(session, process, group)
            && cluster.is_some_and(|cluster| !cluster.blocks(target, group))
            && self.group(target, group).is_some_and(|state| {
                usage.admits(&state.plan, !process.running().is_empty())
                    && (!state.plan.takes_cluster() || self.may_disrupt(session))
                    && !state.runs_alone(self.limits.attempts)
            })
    }

    /// Whether a process can run a group at all, clean-ups and reserved workers aside.
    pub(crate) fn can_ever_run(
        &self,
        session: &Session,
        process: &Process,
        group: GroupId,
    ) -> bool {
        let Some(target) = self.target(session.target) else { return false };
        let is_first = process.id.number.is_first();
        target.groups.get(&group).is_some_and(|group| {
            if is_first { !group.plan.avoid_first } else { !group.plan.takes_cluster() }
        }) && target.health.admits(group, session.cluster)
            && target.health.admits_worker(&process.worker)
    }

    /// Whether a process is to be told that there are no more groups as soon as none can come its way.
    pub(crate) fn may_be_released(&self, session: &Session, process: &Process) -> bool {
        // One whose before-suite failed may never ask for a group.
        let asks = process.wants_group()
            || process.is_skipping()
            || self.is_excluded(session.target, session.cluster);
        asks && process.is_empty()
            && !process.is_released()
            && process.stopping().is_none()
            && !process.awaits_inventory()
    }

    /// Whether a process with nothing to do may still get a group.
    pub(crate) fn may_get_group(&self, session: &Session, process: &Process) -> bool {
        let target = session.target;
        if process.is_skipping() || self.is_excluded(target, session.cluster) {
            return false;
        }
        let reserved = self.workers.get(&process.worker).and_then(|worker| worker.reserved);
        if reserved.is_none() && self.is_too_many(session, process) {
            return false;
        }
        let may_come = |group: GroupId| {
            let is_mine = reserved == Some((target, group));
            self.can_ever_run(session, process, group)
                && (is_mine || !self.is_reserved(target, group))
        };
        self.target(target).filter(|state| state.is_open()).is_some_and(|state| {
            state.pool.iter().any(|(_, group)| may_come(*group))
                || self.may_get_back(session, process)
                || state.health.is_deciding()
        })
    }

    /// Whether a cluster does not serve a target any more.
    pub(crate) fn is_excluded(&self, target: TargetId, cluster: ClusterId) -> bool {
        self.target(target).is_some_and(|target| target.excluded.contains_key(&cluster))
    }

    // === groups that run alone ===

    /// The groups of a target that wait for an attempt that has to run alone.
    pub(crate) fn groups_to_run_alone(&self, target: TargetId) -> Vec<GroupId> {
        let attempts = self.limits.attempts;
        let state = self.target(target).filter(|target| target.is_open());
        let retries = state.into_iter().flat_map(|target| target.retries.iter().copied());
        let runs_alone =
            |id: &GroupId| self.group(target, *id).is_some_and(|group| group.runs_alone(attempts));
        retries.filter(runs_alone).collect()
    }

    /// Where a group can run alone, now or later.
    pub(crate) fn place_alone(&self, target: TargetId, group: GroupId) -> Option<Alone> {
        let is_free = |process: &Process| {
            let worker = self.workers.get(&process.worker);
            worker.is_some_and(|worker| {
                worker.reserved == Some((target, group)) || !worker.is_exclusive()
            })
        };
        let candidates = || {
            let could = |(session, process): &(&Session, &Process)| {
                self.could_run_alone(session, process, group) && is_free(process)
            };
            self.processes_of(target).filter(could).map(|(_, process)| process)
        };
        let is_ready = |process: &&Process| process.is_idle() && self.is_idle(&process.worker);
        if let Some(process) = candidates().find(is_ready) {
            return Some(Alone::Assign(process.id, process.worker.clone()));
        }
        let reserve = || Some(Alone::Reserve(candidates().next()?.worker.clone()));
        if self.is_reserved(target, group) { None } else { reserve() }
    }

    /// The workers that are reserved for groups of a target that do not wait any more, or that cannot run
    /// there any more.
    pub(crate) fn stale_reservations(&self, target: TargetId) -> Vec<WorkerId> {
        let is_stale = |id: &WorkerId, group: GroupId| {
            let state = self.target(target);
            let waits = state.is_some_and(|state| state.is_open() && state.has_waiting(group));
            let mut here = self.processes_of(target).filter(|(_, process)| process.worker == *id);
            !waits || !here.any(|(session, process)| self.could_run_alone(session, process, group))
        };
        let workers = self.workers.iter().filter_map(|(id, worker)| {
            let (_, group) = worker.reserved.filter(|(of, _)| *of == target)?;
            is_stale(id, group).then(|| id.clone())
        });
        workers.collect()
    }

    /// Whether a process could run a group once nothing else runs on its worker.
    fn could_run_alone(&self, session: &Session, process: &Process, group: GroupId) -> bool {
        let cluster = self.clusters.get(&session.cluster);
        let admits = || {
            let group = self.group(session.target, group);
            group.is_some_and(|group| {
                self.usage(session).admits(&group.plan, false)
                    && (!group.plan.takes_cluster() || self.may_disrupt(session))
            })
        };
        process.serves()
            && !session.is_lost()
            && self.serves(session.target, session.cluster)
            && admits()
            && self.can_ever_run(session, process, group)
            && cluster.is_some_and(|cluster| !cluster.blocks(session.target, group))
    }

    /// Whether nothing runs on a worker, and nothing is about to.
    fn is_idle(&self, worker: &WorkerId) -> bool {
        let mut here = self.processes().filter(|(_, process)| process.worker == *worker);
        here.all(|(_, process)| {
            process.is_empty() && (process.wants_group() || process.is_released())
        })
    }
}
