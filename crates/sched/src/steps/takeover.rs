//! Takes over from an earlier coordinator: its sessions continue with the processes that are still running. A session
//! is one Ginkgo run on one cluster. A worker's inventory lists its processes and their states.
//!
//! The ledger names every process that may be alive, with its worker, and every live attempt. From the first
//! input on such a process belongs to its session and awaits the inventory of its worker. Until then it keeps
//! its number, its slot, and its attempts. So nothing is assigned twice, no session closes, and no process 1 is
//! told that it is alone. Then
//! - a process in the inventory continues from its listed state;
//! - an assigned attempt that the inventory lacks never arrived, and is returned;
//! - a process that the inventory lacks never started, and one that the scheduler does not know is killed;
//! - a worker that does not reconnect in time is lost with all its processes.

use multibeam_model::command::Decision;
use multibeam_model::event::{EventKind, Phase};
use multibeam_model::inventory::{ListedAttempt, ListedProcess};
use multibeam_model::link::{ProcessEvent, ProcessOrder, StopMode};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{
    AttemptId, Cause, LossCause, Moment, ProcessId, SessionId, TargetId, WorkerId,
};

use crate::messages::{Input, Output};
use crate::state::group::GroupEnd;
use crate::state::process::{Process, RunningAttempt};
use crate::state::recovered::{RecoveredSession, Takeover};
use crate::state::run::{Adoption, Run};
use crate::state::session::{BeforeSuite, ProcessNumberState, Session};
use crate::state::target::{Halt, Target};

// === what the ledger says ===

impl Run {
    /// Restores the earlier coordinator's open sessions.
    pub(super) fn take_over(&mut self, takeover: Takeover) {
        let deadline = self.now + takeover.patience;
        let (unstarted, resumed) = (takeover.queued, takeover.resumed);
        self.adoption = Some(Adoption { deadline, unstarted, resumed });
        for ((target, cluster), session) in takeover.served {
            if let Some(cluster) = self.clusters.get_mut(&cluster) {
                cluster.last_session_by_target.insert(target, session);
            }
        }
        for (id, session) in takeover.sessions {
            self.restore_session(id, session);
        }
        if let Some(force) = takeover.cancelled {
            self.deferred_inputs.push_back(Input::Cancel { force });
        }
    }

    fn restore_session(&mut self, id: SessionId, recovered: RecoveredSession) {
        let (target, cluster) = (recovered.target, recovered.cluster);
        let state = self.clusters.get_mut(&cluster).filter(|_| self.targets.contains_key(&target));
        let Some(state) = state else { return };
        state.session = Some(id);
        let first = recovered.processes.iter().rfind(|(id, _)| id.number.is_first());
        let share = first.into_iter().flat_map(|(_, process)| &process.share).copied().collect();
        let mut session = Session::new(id, target, cluster, share);
        session.announced_total =
            recovered.processes.values().map(|p| p.total).min().unwrap_or_default();
        session.is_repeat = self.targets[&target].unfinished_suites.completed.contains(&cluster);
        session.has_run_spec = true;
        if recovered.before_suite_done {
            session.before_suite = BeforeSuite::Done;
        }
        // In the order of their incarnations: only the last one of each number can be alive.
        for (id, process) in recovered.processes {
            let finished = process.ended.unwrap_or_default();
            session
                .process_numbers
                .insert(id.number, ProcessNumberState { incarnations: id.incarnation, finished });
            session.processes.remove(&id.number);
            if process.ended.is_none() {
                let alive = Process::inherited(id, process.worker, self.now);
                session.processes.insert(id.number, alive);
            }
        }
        let processes = u32::try_from(session.processes.len()).unwrap_or(u32::MAX);
        self.sessions.insert(id, session);
        self.emit(EventKind::SessionOpened { session: id, target, cluster, processes });
        for fact in recovered.facts {
            self.apply_fact(id, &fact);
            if let Some(session) = self.sessions.get_mut(&id) {
                session.facts.push(fact);
            }
        }
        if recovered.before_suite_done {
            self.mark_before_suite_done(id);
        }
        if let Some(session) = self.sessions.get_mut(&id)
            && session.first_process().is_none()
        {
            session.lose_first_process();
        }
    }

    /// Applies inputs in order, deferring them while a target with an open session lacks its plan.
    pub(super) fn apply_in_order(&mut self, input: Input) {
        match input {
            Input::Tick => {}
            Input::TargetPrepared(_) | Input::TargetRefused { .. } => self.apply(input),
            other => self.deferred_inputs.push_back(other),
        }
        while !self.lacks_plans()
            && !self.is_fenced
            && let Some(input) = self.deferred_inputs.pop_front()
        {
            self.apply(input);
        }
    }

    /// Gives the live attempts of a target to the processes that should have them, once its plan has come.
    pub(super) fn restore_live_attempts(&mut self, id: TargetId) {
        let Some(target) = self.targets.get_mut(&id) else {
            return;
        };
        for session in self.sessions.values().filter(|session| session.target == id) {
            for id in &session.serial_share {
                let Some(group) = target.groups.get_mut(id) else { continue };
                // The recorded share still lists groups that the session skipped, or that a later session took over.
                let runs_here = group.live.iter().any(|live| live.process.session == session.id);
                if runs_here || group.needs_attempt_on(session.cluster) {
                    group.shares.retain(|_| group.offer.is_some());
                    target.add_to_share(*id, session.id);
                }
            }
        }
        let has_failed = target.groups.values().any(|group| group.has_failed);
        let live = Vec::from_iter(target.groups.iter().flat_map(|(&group, state)| {
            state.live.iter().map(move |live| {
                (AttemptId { target: id, group, number: live.number }, live.process)
            })
        }));
        // A resumed run continues after a failure, because the user asked for that.
        if has_failed && self.fail_fast && self.adoption.is_some() {
            target.stop(Halt::Drain, Cause::FailFast);
        }
        for (attempt, process) in live {
            let inherited =
                self.process_mut(process).is_some_and(|state| state.inherit_attempt(attempt));
            if !inherited {
                let worker = format!("of {process}");
                self.lose_attempt(attempt, LossCause::WorkerLost { worker });
            }
        }
    }

    /// Gives up a target's groups that have no attempts left, in case the previous coordinator died before deciding
    /// that. In a resumed run they get another attempt.
    pub(super) fn give_up_exhausted_groups(&mut self, id: TargetId) {
        let attempts = self.limits.attempts;
        let limit_applies = self.adoption.as_ref().is_some_and(|adoption| !adoption.resumed);
        let Some(target) = self.targets.get_mut(&id).filter(|_| limit_applies) else {
            return;
        };
        let exhausted = target.groups.values().filter_map(|group| {
            let cause = group.final_loss(attempts)?.clone();
            Some((group.plan.id, cause))
        });
        let mut decisions = Vec::new();
        for (group, cause) in exhausted.collect::<Vec<_>>() {
            decisions.extend(target.give_up(id, group, cause));
            target.reindex_group(group);
        }
        if !decisions.is_empty() {
            self.commit(decisions);
        }
    }
}

// === what the workers say ===

impl Run {
    /// Takes over the processes in a worker's inventory.
    pub(super) fn adopt_processes(&mut self, worker: &WorkerId, inventory: Vec<ListedProcess>) {
        for listed in inventory {
            let id = listed.process;
            match self.process(id) {
                Some(existing) if existing.worker == *worker => {
                    // Ignore an inventory that arrives twice.
                    if existing.awaits_inventory() {
                        self.adopt_process(listed);
                    }
                }
                _ if listed.has_ended() => {}
                _ => self.send_order(worker.clone(), id, ProcessOrder::Stop(StopMode::Kill)),
            }
        }
        let worker_processes = self.processes().filter(|(_, process)| process.worker == *worker);
        let missing = worker_processes.filter(|(_, process)| process.awaits_inventory());
        for id in missing.map(|(_, process)| process.id).collect::<Vec<_>>() {
            self.remove_unstarted_process(id);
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
        let interrupted_by_scheduler =
            listed.stop == Some(StopMode::Interrupt) && self.cancelled.is_none();
        let Some((session, target)) = self.session_mut(id.session) else { return };
        session.is_abandoned |=
            interrupted_by_scheduler && !listed.asked && target.clusters.len() > 1;
        let running =
            listed.running.iter().map(|attempt| running_attempt(target, attempt, now)).collect();
        let Some(process) = self.process_mut(id) else { return };
        let assigned = process.adopt(&listed, running, now);
        let is_serial = process.knows_others_ended() && !process.has_no_attempts();
        let is_released = process.is_released();
        if id.number.is_first() {
            if listed.asked {
                self.mark_before_suite_done(id.session);
            }
            if is_serial {
                self.set_phase(id.session, Phase::Serial);
            } else if is_released {
                self.set_phase(id.session, Phase::Draining);
            }
        }
        self.restore_exclusive_attempt(id);
        let (ends, update): (Vec<_>, Vec<_>) = listed
            .news
            .into_iter()
            .partition(|update| matches!(update, ProcessEvent::Ended { .. }));
        for update in update {
            self.replay(id, update);
        }
        let adopted = self.process(id).map(Process::attempts).unwrap_or_default();
        self.return_attempts(assigned.into_iter().filter(|attempt| !adopted.contains(attempt)));
        for end in ends {
            // Act as if a pass had run between the process's last event and its exit.
            self.start_next_serial(id);
            self.replay(id, end);
        }
    }

    /// Applies an event that the earlier coordinator may already have handled.
    fn replay(&mut self, id: ProcessId, event: ProcessEvent) {
        if let ProcessEvent::Sealed { attempt, .. } = event {
            let group = self.group(attempt.target, attempt.group);
            if group.is_some_and(|group| group.end == Some(GroupEnd::Sealed)) {
                return;
            }
        }
        self.apply(Input::Process { process: id, news: event });
    }

    /// Keeps the worker of a process free of others if an attempt there has to run alone.
    fn restore_exclusive_attempt(&mut self, id: ProcessId) {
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
            worker.exclusive_attempt = worker.exclusive_attempt.or(alone);
        }
    }

    /// Removes a process whose start order never reached its worker.
    fn remove_unstarted_process(&mut self, id: ProcessId) {
        if let Some(process) = self.remove_process(id, ProcessEnd::NotStarted, false) {
            self.return_attempts(process.attempts());
            self.commit(vec![Decision::EndProcess { process: id, complete: false }]);
        }
    }

    /// The workers that should have processes and have not come back.
    pub(super) fn missing_workers(&self) -> impl Iterator<Item = &WorkerId> {
        let waiting = self.processes().filter(|(_, process)| process.awaits_inventory());
        let workers = waiting.map(|(_, process)| &process.worker);
        // A worker that has reconnected will send its inventory, or be reported as lost.
        workers.filter(|worker| !self.workers.contains_key(*worker))
    }

    /// Gives up the workers that have not come back in time.
    pub(super) fn lose_missing_workers(&mut self) {
        if self.adoption.as_ref().is_some_and(|adoption| adoption.deadline <= self.now) {
            for worker in self.missing_workers().cloned().collect::<Vec<_>>() {
                self.remove_worker(&worker, ProcessEnd::LeaseExpired);
            }
        }
    }
}

/// Combines an attempt from an inventory with its group's plan.
fn running_attempt(target: &Target, listed: &ListedAttempt, now: Moment) -> RunningAttempt {
    let plan = target.groups.get(&listed.attempt.group).map(|group| &group.plan);
    RunningAttempt {
        attempt: listed.attempt,
        since: moment_before(now, listed.elapsed),
        last_report: moment_before(now, listed.quiet),
        expected: plan.map_or(Default::default(), |plan| plan.expected),
        limit: plan.and_then(|plan| plan.limit),
        timed_out: false,
    }
}

fn moment_before(moment: Moment, time: std::time::Duration) -> Moment {
    Moment(moment.0.saturating_sub(u64::try_from(time.as_micros()).unwrap_or(u64::MAX)))
}
