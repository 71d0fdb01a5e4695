//! Decides which queued groups of specs to take back from busy processes (work stealing). A session is one Ginkgo run
//! on one cluster. The horizon holds a target's estimated finish times.
//!
//! A group is queued on a busy process, its *holder*, only if no other process is expected to start it earlier. If that
//! estimate turns out wrong, the group is taken back. There are two cases:
//! - Another process is idle. That process gets the queued group that would otherwise finish last.
//! - The holder's running group is overdue, and the queued group is too long to wait: it is longer than all
//!   unassigned groups, and takes a large part of the target's remaining time.
//!
//! Only the worker knows whether the group has started. If so, the take-back order changes nothing. Otherwise the group
//! returns to the pool of waiting groups. Each attempt is requested back only once.

use std::time::Duration;

use multibeam_model::{AttemptId, ProcessId, TargetId};

use crate::state::horizon::Horizon;
use crate::state::process::{Process, RunningAttempt};
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::{MIN_TAKE_BACK_GAIN, RECHECK_INTERVAL, SHORT_GROUP_DIVISOR};

/// A group that is queued behind another one.
struct PrefetchedGroup {
    holder: ProcessId,
    attempt: AttemptId,
    /// When the session would finish if the process took nothing after its running group.
    finish: Duration,
}

impl Run {
    /// The long groups that are queued behind an overdue group, each with its holder.
    pub(crate) fn groups_behind_overdue(
        &self,
        target: TargetId,
        horizon: &Horizon,
    ) -> Vec<(ProcessId, AttemptId)> {
        let state = &self.targets[&target];
        if !state.can_start_groups() || horizon.processes <= 1 {
            return Vec::new();
        }
        let longest = state.parallel_pool.longest_duration();
        let duration_ratio = state.duration_ratio;
        let is_late = |running: &RunningAttempt| {
            self.is_overdue(running)
                && self.attempt_time_left(running).mul_f64(duration_ratio) > MIN_TAKE_BACK_GAIN
        };
        let min_duration = longest.max(horizon.ideal_end / SHORT_GROUP_DIVISOR);
        self.processes_of(target)
            .filter(|(_, holder)| holder.running_attempts().iter().any(is_late))
            .filter_map(|(_, holder)| Some((holder.id, returnable_attempt(holder)?)))
            .filter(|(_, attempt)| state.groups[&attempt.group].plan.expected > min_duration)
            .collect()
    }

    /// Groups that idle processes could finish earlier, with the processes that have them.
    pub(crate) fn groups_for_idle_processes(
        &self,
        target: TargetId,
        horizon: &Horizon,
    ) -> Vec<(ProcessId, AttemptId)> {
        let idle = self.processes_of(target).filter(|(_, process)| process.is_idle());
        let idle: Vec<ProcessId> = idle.map(|(_, process)| process.id).collect();
        if idle.is_empty() {
            return Vec::new();
        }
        let mut queued: Vec<PrefetchedGroup> = self
            .processes_of(target)
            .filter_map(|(session, holder)| {
                let attempt = returnable_attempt(holder)?;
                let finish = horizon.finish_time(session.id, self.running_time_left(holder));
                Some(PrefetchedGroup { holder: holder.id, attempt, finish })
            })
            .collect();
        queued.sort_by_key(|entry| entry.finish);
        // The first idle processes get the groups that were already requested back.
        let pending_returns = self
            .processes_of(target)
            .filter(|(_, holder)| self.has_pending_take_back(holder))
            .count();
        let mut chosen = Vec::new();
        for taker in idle.iter().skip(pending_returns) {
            if let Some(index) = self.best_group_to_steal(target, *taker, &queued, horizon) {
                let PrefetchedGroup { holder, attempt, .. } = queued.remove(index);
                chosen.push((holder, attempt));
            }
        }
        chosen
    }

    /// The index of the queued group to move to an idle process: the one that would otherwise finish last, if the gain
    /// is large enough. `queued` is sorted by finish time.
    fn best_group_to_steal(
        &self,
        target: TargetId,
        taker: ProcessId,
        queued: &[PrefetchedGroup],
        horizon: &Horizon,
    ) -> Option<usize> {
        let session = self.sessions.get(&taker.session)?;
        let process = self.process(taker)?;
        let taker_finish = horizon.finish_time(session.id, Duration::ZERO);
        let duration_ratio = self.target(target)?.duration_ratio;
        let is_worthwhile = |entry: &PrefetchedGroup| {
            entry.finish.saturating_sub(taker_finish).mul_f64(duration_ratio) > MIN_TAKE_BACK_GAIN
        };
        if !queued.last().is_some_and(is_worthwhile)
            || horizon.others_finish_earlier(session.id, Duration::ZERO, Duration::ZERO)
        {
            return None;
        }
        let candidate = self.candidate(session, process);
        let usage = candidate.check_ready().ok()?;
        let candidates =
            queued.iter().enumerate().rev().take_while(|(_, entry)| is_worthwhile(entry));
        let mut eligible = candidates
            .filter(|(_, entry)| candidate.check_group(&usage, entry.attempt.group).is_ok());
        eligible.next().map(|(index, _)| index)
    }

    /// Whether an idle process should keep waiting, because a group may yet be taken back for it. That can be a group
    /// with a pending take-back request, or any group that is queued in the process's own session.
    pub(crate) fn may_get_returned_group(&self, session: &Session, process: &Process) -> bool {
        let awaits_return = self.targets[&session.target].has_pending_take_back;
        if !process.id.number.is_first() || !(session.has_prefetched || awaits_return) {
            return session.has_prefetched || awaits_return;
        }
        // Process 1 cannot run every group.
        self.processes_of(session.target).any(|(holder_session, holder)| {
            let may_return = holder_session.id == session.id || self.has_pending_take_back(holder);
            let queued =
                holder.prefetched_attempt().and_then(|next| self.group(next.target, next.group));
            may_return
                && queued.is_some_and(|next| {
                    self.candidate(session, process).check_compatible(next).is_ok()
                })
        })
    }

    /// Whether a process was asked to give its queued group back, and may still answer.
    pub(crate) fn has_pending_take_back(&self, holder: &Process) -> bool {
        let asked =
            holder.queued_attempt().and_then(|attempt| holder.take_back_requested_at(attempt));
        asked.is_some_and(|at| self.now.since(at) < RECHECK_INTERVAL)
    }
}

/// A process's prefetched attempt, unless it was already requested back.
fn returnable_attempt(holder: &Process) -> Option<AttemptId> {
    if holder.stop_order().is_some() {
        return None;
    }
    let attempt = holder.prefetched_attempt()?;
    holder.take_back_requested_at(attempt).is_none().then_some(attempt)
}
