//! Which queued groups are taken back.
//!
//! A busy process has a group queued only where no other process could begin it earlier, by the estimates
//! (`assignment`). Where that turns out wrong, the process is asked to give it back:
//! - for a process that has nothing to do: the group whose cluster would finish it last;
//! - if what runs before it is overdue, it is longer than everything in the pool, and it is long compared with
//!   what is left of the run. Such groups are to begin early, and some other process will be free sooner.
//!
//! Only the worker knows whether the group has begun. If it has, the order changes nothing. Otherwise the
//! group goes back to the pool. Each attempt is asked for once.

use std::time::Duration;

use multibeam_model::{AttemptId, ProcessId, TargetId};

use crate::state::horizon::Horizon;
use crate::state::process::{Process, Running};
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::{MIN_TAKE_BACK_GAIN, RECONSIDER, SHORT_GROUP_DIVISOR};

/// A group that is queued behind another one.
struct Prefetched {
    holder: ProcessId,
    attempt: AttemptId,
    /// When the session would be done if the process took nothing after what it runs.
    finish: Duration,
}

impl Run {
    /// Long groups behind overdue ones, with the processes that have them.
    pub(crate) fn behind_overdue(
        &self,
        target: TargetId,
        horizon: &Horizon,
    ) -> Vec<(ProcessId, AttemptId)> {
        let state = &self.targets[&target];
        if !state.is_open() || horizon.processes <= 1 {
            return Vec::new();
        }
        let (longest, pace) = (state.pool.longest(), state.pace);
        let is_late = |running: &Running| {
            self.is_overdue(running) && self.remaining(running).mul_f64(pace) > MIN_TAKE_BACK_GAIN
        };
        let least = longest.max(horizon.level / SHORT_GROUP_DIVISOR);
        self.processes_of(target)
            .filter(|(_, holder)| holder.running().iter().any(is_late))
            .filter_map(|(_, holder)| Some((holder.id, can_ask_back(holder)?)))
            .filter(|(_, attempt)| state.groups[&attempt.group].plan.expected > least)
            .collect()
    }

    /// Groups that idle processes could finish earlier, with the processes that have them.
    pub(crate) fn for_idle_processes(
        &self,
        target: TargetId,
        horizon: &Horizon,
    ) -> Vec<(ProcessId, AttemptId)> {
        let idle = self.processes_of(target).filter(|(_, process)| process.is_idle());
        let idle: Vec<ProcessId> = idle.map(|(_, process)| process.id).collect();
        if idle.is_empty() {
            return Vec::new();
        }
        let mut queued: Vec<Prefetched> = self
            .processes_of(target)
            .filter_map(|(session, holder)| {
                let attempt = can_ask_back(holder)?;
                let finish = horizon.finish(session.id, self.time_left(holder));
                Some(Prefetched { holder: holder.id, attempt, finish })
            })
            .collect();
        queued.sort_by_key(|entry| entry.finish);
        // The first ones get what was asked for already.
        let coming = self.processes_of(target).filter(|(_, holder)| self.is_coming(holder)).count();
        let mut chosen = Vec::new();
        for taker in idle.iter().skip(coming) {
            if let Some(index) = self.best_for(target, *taker, &queued, horizon) {
                let Prefetched { holder, attempt, .. } = queued.remove(index);
                chosen.push((holder, attempt));
            }
        }
        chosen
    }

    /// The index of the group that an idle process should get, the one that would be finished last where it
    /// is, if that gains enough. `queued` is sorted by the time when they would be finished.
    fn best_for(
        &self,
        target: TargetId,
        taker: ProcessId,
        queued: &[Prefetched],
        horizon: &Horizon,
    ) -> Option<usize> {
        let (session, process) = (self.sessions.get(&taker.session)?, self.process(taker)?);
        let own = horizon.finish(session.id, Duration::ZERO);
        let pace = self.target(target)?.pace;
        let is_worth = |entry: &Prefetched| {
            entry.finish.saturating_sub(own).mul_f64(pace) > MIN_TAKE_BACK_GAIN
        };
        if !queued.last().is_some_and(is_worth)
            || horizon.others_finish_earlier(session.id, Duration::ZERO, Duration::ZERO)
        {
            return None;
        }
        let place = self.place(session, process);
        let usage = place.open().ok()?;
        let candidates = queued.iter().enumerate().rev().take_while(|(_, entry)| is_worth(entry));
        let mut suiting =
            candidates.filter(|(_, entry)| place.takes(&usage, entry.attempt.group).is_ok());
        suiting.next().map(|(index, _)| index)
    }

    /// Whether a group may yet come back for a process: one of its own session, which has to wait for that
    /// anyway, or one that was asked for.
    pub(crate) fn may_get_back(&self, session: &Session, process: &Process) -> bool {
        let coming = self.targets[&session.target].awaits_return;
        if !process.id.number.is_first() || !(session.has_prefetched || coming) {
            return session.has_prefetched || coming;
        }
        // Process 1 cannot run every group.
        self.processes_of(session.target).any(|(of, holder)| {
            let is_near = of.id == session.id || self.is_coming(holder);
            let queued = holder.prefetched().and_then(|next| self.group(next.target, next.group));
            is_near && queued.is_some_and(|next| self.place(session, process).fits(next).is_ok())
        })
    }

    /// Whether a process was asked to give its queued group back, and may still answer.
    pub(crate) fn is_coming(&self, holder: &Process) -> bool {
        let asked = holder.queued().and_then(|attempt| holder.asked_back(attempt));
        asked.is_some_and(|at| self.now.since(at) < RECONSIDER)
    }
}

/// What is queued on a process behind another group, unless it was asked for already.
fn can_ask_back(holder: &Process) -> Option<AttemptId> {
    let attempt = holder.prefetched().filter(|_| holder.stopping().is_none())?;
    holder.asked_back(attempt).is_none().then_some(attempt)
}
