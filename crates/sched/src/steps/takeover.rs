//! Takes over from an earlier coordinator: its sessions go on with the processes that still run.
//!
//! The ledger names every process that may be alive, with its worker, and every live attempt. From the first
//! input on such a process belongs to its session and awaits the inventory of its worker. Until then it keeps
//! its number, its slot, and its attempts. So nothing is assigned twice, no session closes, and no process 1 is
//! told that it is alone. Then
//! - a process in the inventory goes on from where the inventory says it is;
//! - an attempt that was assigned to it and is not there never arrived, and is returned;
//! - a process that is missing there never started, and one that is unknown here is killed;
//! - a worker that does not come back in time is lost with all that it had.

use multibeam_model::command::Decision;
use multibeam_model::event::{Phase, What};
use multibeam_model::inventory::{ListedAttempt, ListedProcess};
use multibeam_model::link::{ProcessNews, ProcessOrder, StopHow};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{
    AttemptId, Cause, LossCause, Moment, ProcessId, SessionId, TargetId, WorkerId,
};

use crate::messages::{Input, Output};
use crate::state::group::End;
use crate::state::process::{Process, Running};
use crate::state::recovered::{RecoveredSession, Takeover};
use crate::state::run::{Adoption, Run};
use crate::state::session::{BeforeSuite, Number, Session};
use crate::state::target::{Halt, Target};

// === what the ledger says ===

impl Run {
    /// Opens the sessions that were open.
    pub(super) fn take_over(&mut self, takeover: Takeover) {
        let until = self.now + takeover.patience;
        let (not_begun, resumed) = (takeover.queued, takeover.resumed);
        self.adoption = Some(Adoption { until, not_begun, resumed });
        for ((target, cluster), session) in takeover.served {
            if let Some(cluster) = self.clusters.get_mut(&cluster) {
                cluster.served.insert(target, session);
            }
        }
        for (id, session) in takeover.sessions {
            self.reopen(id, session);
        }
        if let Some(force) = takeover.cancelled {
            self.deferred.push_back(Input::Cancel { force });
        }
    }

    fn reopen(&mut self, id: SessionId, past: RecoveredSession) {
        let (target, cluster) = (past.target, past.cluster);
        let state = self.clusters.get_mut(&cluster).filter(|_| self.targets.contains_key(&target));
        let Some(state) = state else { return };
        state.session = Some(id);
        let first = past.processes.iter().rfind(|(id, _)| id.number.is_first());
        let share = first.into_iter().flat_map(|(_, process)| &process.share).copied().collect();
        let mut session = Session::new(id, target, cluster, share);
        session.announced = past.processes.values().map(|p| p.total).min().unwrap_or_default();
        session.is_repeat = self.targets[&target].unfinished.completed.contains(&cluster);
        session.has_run_spec = true;
        if past.before_suite_done {
            session.before_suite = BeforeSuite::Done;
        }
        // In the order of their incarnations: only the last one of each number can be alive.
        for (id, process) in past.processes {
            let finished = process.ended.unwrap_or_default();
            session.numbers.insert(id.number, Number { incarnations: id.incarnation, finished });
            session.processes.remove(&id.number);
            if process.ended.is_none() {
                let alive = Process::inherited(id, process.worker, self.now);
                session.processes.insert(id.number, alive);
            }
        }
        let processes = u32::try_from(session.processes.len()).unwrap_or(u32::MAX);
        self.sessions.insert(id, session);
        self.emit(What::SessionOpened { session: id, target, cluster, processes });
        for fact in past.facts {
            self.consider(id, &fact);
            if let Some(session) = self.sessions.get_mut(&id) {
                session.facts.push(fact);
            }
        }
        if past.before_suite_done {
            self.before_suite_done(id);
        }
        if let Some(session) = self.sessions.get_mut(&id)
            && session.first().is_none()
        {
            session.lose_first();
        }
    }

    /// Applies an input after those that wait for plans, or lets it wait, too.
    pub(super) fn apply_in_order(&mut self, input: Input) {
        match input {
            Input::Tick => {}
            Input::TargetPrepared(_) | Input::TargetRefused { .. } => self.apply(input),
            other => self.deferred.push_back(other),
        }
        while !self.lacks_plans()
            && !self.fenced
            && let Some(input) = self.deferred.pop_front()
        {
            self.apply(input);
        }
    }

    /// Gives the live attempts of a target to the processes that should have them, once its plan has come.
    pub(super) fn find_live(&mut self, id: TargetId) {
        let Some(target) = self.targets.get_mut(&id) else {
            return;
        };
        for session in self.sessions.values().filter(|session| session.target == id) {
            for id in &session.share {
                let Some(group) = target.groups.get_mut(id) else { continue };
                // The share still has what the session has skipped, and what a later one has taken from it.
                let runs_here = group.live.iter().any(|live| live.process.session == session.id);
                if runs_here || group.waits_for(session.cluster) {
                    group.shares.retain(|_| group.offer.is_some());
                    target.share(*id, session.id);
                }
            }
        }
        let has_failed = target.groups.values().any(|group| group.has_failed);
        let live = Vec::from_iter(target.groups.iter().flat_map(|(&group, state)| {
            state.live.iter().map(move |live| {
                (AttemptId { target: id, group, number: live.number }, live.process)
            })
        }));
        // A run that is merely resumed goes on after a failure, because somebody asked for that.
        if has_failed && self.fail_fast && self.adoption.is_some() {
            target.stop(Halt::Drain, Cause::FailFast);
        }
        for (attempt, process) in live {
            let inherited = self.process_mut(process).is_some_and(|state| state.inherit(attempt));
            if !inherited {
                let worker = format!("of {process}");
                self.lose(attempt, LossCause::WorkerLost { worker });
            }
        }
    }

    /// Gives up the groups of a target that have had all their attempts: the coordinator before was lost between
    /// the last loss and that decision. If somebody has resumed the run they have another attempt.
    pub(super) fn give_up_used_up(&mut self, id: TargetId) {
        let attempts = self.limits.attempts;
        let is_bound = self.adoption.as_ref().is_some_and(|adoption| !adoption.resumed);
        let Some(target) = self.targets.get_mut(&id).filter(|_| is_bound) else {
            return;
        };
        let used_up = target.groups.values().filter_map(|group| {
            let cause = group.overdue(attempts)?.clone();
            Some((group.plan.id, cause))
        });
        let mut decisions = Vec::new();
        for (group, cause) in used_up.collect::<Vec<_>>() {
            decisions.extend(target.give_up(id, group, cause));
            target.review(group);
        }
        if !decisions.is_empty() {
            self.commit(decisions);
        }
    }
}

// === what the workers say ===

impl Run {
    /// Takes over the processes in a worker's inventory.
    pub(super) fn adopt(&mut self, worker: &WorkerId, inventory: Vec<ListedProcess>) {
        for listed in inventory {
            let id = listed.process;
            match self.process(id) {
                Some(known) if known.worker == *worker => {
                    // Otherwise the same inventory has come twice.
                    if known.awaits_inventory() {
                        self.adopt_process(listed);
                    }
                }
                _ if listed.has_ended() => {}
                _ => self.order(worker.clone(), id, ProcessOrder::Stop(StopHow::Kill)),
            }
        }
        let here = self.processes().filter(|(_, process)| process.worker == *worker);
        let missing = here.filter(|(_, process)| process.awaits_inventory());
        for id in missing.map(|(_, process)| process.id).collect::<Vec<_>>() {
            self.never_started(id);
        }
        for session in self.sessions.values() {
            if session.processes.values().any(|process| process.worker == *worker) {
                for fact in &session.facts {
                    let (worker, fact) = (worker.clone(), fact.clone());
                    self.out.push(Output::SendFact { worker, session: session.id, fact });
                }
            }
        }
    }

    fn adopt_process(&mut self, listed: ListedProcess) {
        let (id, now) = (listed.process, self.now);
        let is_ours = listed.stop == Some(StopHow::Interrupt) && self.cancelled.is_none();
        let Some((session, target)) = self.session_mut(id.session) else { return };
        session.is_abandoned |= is_ours && !listed.asked && target.clusters.len() > 1;
        let running = listed.running.iter().map(|attempt| running(target, attempt, now)).collect();
        let Some(process) = self.process_mut(id) else { return };
        let assigned = process.adopt(&listed, running, now);
        let is_serial = process.is_told_alone() && !process.is_empty();
        let is_released = process.is_released();
        if id.number.is_first() {
            if listed.asked {
                self.before_suite_done(id.session);
            }
            if is_serial {
                self.set_phase(id.session, Phase::Serial);
            } else if is_released {
                self.set_phase(id.session, Phase::Draining);
            }
        }
        self.keep_alone(id);
        let (ends, news): (Vec<_>, Vec<_>) =
            listed.news.into_iter().partition(|news| matches!(news, ProcessNews::Ended { .. }));
        for news in news {
            self.replay(id, news);
        }
        let known = self.process(id).map(Process::attempts).unwrap_or_default();
        self.return_all(assigned.into_iter().filter(|attempt| !known.contains(attempt)));
        for end in ends {
            // As if a pass had come between its last news and its end.
            self.begin_next_serial(id);
            self.replay(id, end);
        }
    }

    /// Applies news that the earlier coordinator may have heard and used.
    fn replay(&mut self, id: ProcessId, news: ProcessNews) {
        if let ProcessNews::Sealed { attempt, .. } = news {
            let group = self.group(attempt.target, attempt.group);
            if group.is_some_and(|group| group.end == Some(End::Sealed)) {
                return;
            }
        }
        self.apply(Input::Process { process: id, news });
    }

    /// Keeps the worker of a process free of others if an attempt there has to run alone.
    fn keep_alone(&mut self, id: ProcessId) {
        let attempts = self.limits.attempts;
        let Some(process) = self.process(id) else {
            return;
        };
        let runs_alone = |attempt: &AttemptId| {
            let group = self.group(attempt.target, attempt.group);
            group.is_some_and(|group| !group.plan.serial && group.runs_alone(attempts))
        };
        let alone = process.attempts().into_iter().find(runs_alone);
        let worker = process.worker.clone();
        if let Some(worker) = self.workers.get_mut(&worker) {
            worker.alone = worker.alone.or(alone);
        }
    }

    /// The order to start a process has not arrived.
    fn never_started(&mut self, id: ProcessId) {
        if let Some(process) = self.remove(id, ProcessEnd::NotStarted, false) {
            self.return_all(process.attempts());
            self.commit(vec![Decision::EndProcess { process: id, complete: false }]);
        }
    }

    /// The workers that should have processes and have not come back.
    pub(super) fn missing_workers(&self) -> impl Iterator<Item = &WorkerId> {
        let waiting = self.processes().filter(|(_, process)| process.awaits_inventory());
        let workers = waiting.map(|(_, process)| &process.worker);
        // One that is back will send its inventory, or be reported as lost.
        workers.filter(|worker| !self.workers.contains_key(*worker))
    }

    /// Gives up the workers that have not come back in time.
    pub(super) fn lose_missing_workers(&mut self) {
        if self.adoption.as_ref().is_some_and(|adoption| adoption.until <= self.now) {
            for worker in self.missing_workers().cloned().collect::<Vec<_>>() {
                self.worker_gone(&worker, ProcessEnd::LeaseExpired);
            }
        }
    }
}

/// An attempt of an inventory, with what its plan says.
fn running(target: &Target, listed: &ListedAttempt, now: Moment) -> Running {
    let plan = target.groups.get(&listed.attempt.group).map(|group| &group.plan);
    Running {
        attempt: listed.attempt,
        since: before(now, listed.elapsed),
        last_report: before(now, listed.quiet),
        expected: plan.map_or(Default::default(), |plan| plan.expected),
        limit: plan.and_then(|plan| plan.limit),
        timed_out: false,
    }
}

/// The moment that lies so long before another one.
fn before(moment: Moment, time: std::time::Duration) -> Moment {
    Moment(moment.0.saturating_sub(u64::try_from(time.as_micros()).unwrap_or(u64::MAX)))
}
