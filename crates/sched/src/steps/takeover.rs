//! Takes over from an earlier coordinator: its sessions continue with the processes that are still running. A session
//! is one Ginkgo run on one cluster. A worker's inventory lists its processes and their states.
//!
//! The ledger lists every process that may be alive, and every attempt (execution of a spec group) in progress. Until
//! its worker sends an inventory, such a process is assumed to be running, and keeps its number, slot, and attempts.
//! This prevents double assignments, and keeps sessions from closing or starting their serial phase too early. The
//! inventory then settles each case:
//! - A listed process continues from its listed state, or is killed if the scheduler does not know it.
//! - A process that is not listed never started, and is removed.
//! - An assigned attempt that is not listed never reached the worker, and is requeued.
//! - If a worker does not reconnect in time, it is lost with all its processes.

use multibeam_model::command::Decision;
use multibeam_model::event::{EventKind, Phase};
use multibeam_model::inventory::{ListedAttempt, ListedProcess};
use multibeam_model::link::{ProcessEvent, ProcessOrder, StopMode};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{
    AttemptId, LossCause, Moment, NotRunCause, ProcessId, SessionId, TargetId, WorkerId,
};

use crate::messages::{Input, Output};
use crate::state::group::GroupEnd;
use crate::state::process::{Process, RunningAttempt};
use crate::state::recovered::{RecoveredSession, Takeover};
use crate::state::run::{FailoverState, Run};
use crate::state::session::{BeforeSuiteState, ProcessNumberState, Session};
use crate::state::target::{HaltMode, Target};

impl Run {
    /// Restores the earlier coordinator's open sessions.
    pub(super) fn take_over(&mut self, takeover: Takeover) {
        let deadline = self.now + takeover.patience;
        let unstarted = takeover.queued;
        let resumed = takeover.resumed;
        self.failover = Some(FailoverState { deadline, unstarted, resumed });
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
        let target = recovered.target;
        let cluster = recovered.cluster;
        if !self.targets.contains_key(&target) {
            return;
        }
        let Some(state) = self.clusters.get_mut(&cluster) else { return };
        // Of two sessions on a cluster, the side session is the second.
        let is_side = state.session.is_some();
        *if is_side { &mut state.side_session } else { &mut state.session } = Some(id);
        let first = recovered.processes.iter().rfind(|(id, _)| id.number.is_first());
        let share = first.into_iter().flat_map(|(_, process)| &process.share).copied().collect();
        let mut session = Session::new(id, target, cluster, share);
        session.parallel_total =
            recovered.processes.values().map(|p| p.total).min().unwrap_or_default();
        session.repeats_suite =
            self.targets[&target].unfinished_suites.completed.contains(&cluster);
        if is_side {
            session.make_side();
        }
        session.has_run_spec = true;
        if recovered.before_suite_done {
            session.before_suite = BeforeSuiteState::Done;
        }
        // A restarted process keeps its number. Restarts are sorted oldest first, so the latest one overwrites the
        // others.
        for (id, process) in recovered.processes {
            let finished = process.ended.unwrap_or_default();
            session
                .process_numbers
                .insert(id.number, ProcessNumberState { incarnations: id.incarnation, finished });
            session.processes.remove(&id.number);
            if process.ended.is_none() {
                let alive = Process::from_before_failover(id, process.worker, self.now);
                session.processes.insert(id.number, alive);
            }
        }
        let processes = u32::try_from(session.processes.len()).unwrap_or(u32::MAX);
        self.sessions.insert(id, session);
        self.emit(EventKind::SessionOpened { session: id, target, cluster, processes });
        for fact in recovered.facts {
            self.apply_set_up_result(id, &fact);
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
            Input::TargetPrepared(_) | Input::TargetRefused { .. } => self.apply_input(input),
            other => self.deferred_inputs.push_back(other),
        }
        while !self.awaits_target_plans()
            && !self.is_fenced
            && let Some(input) = self.deferred_inputs.pop_front()
        {
            self.apply_input(input);
        }
    }

    /// Once a target's plan (its list of groups) has arrived, restores each session's serial groups, and attaches the
    /// attempts in progress to their processes.
    pub(super) fn restore_live_attempts(&mut self, id: TargetId) {
        let Some(target) = self.targets.get_mut(&id) else {
            return;
        };
        for session in self.sessions.values().filter(|session| session.target == id) {
            for id in &session.serial_share {
                let Some(group) = target.groups.get_mut(id) else { continue };
                // The ledger's list of the session's serial groups may be outdated. Leave out groups that have since
                // skipped themselves here, or moved to a later session.
                let runs_here =
                    group.live_attempts.iter().any(|live| live.process.session == session.id);
                if runs_here || group.needs_attempt_on(session.cluster) {
                    if group.skip_retry.is_none() {
                        group.serial_sessions.clear();
                    }
                    target.add_to_serial_share(*id, session.id);
                }
            }
        }
        let has_failed = target.had_failure || target.groups.values().any(|group| group.has_failed);
        let live: Vec<_> = target
            .groups
            .iter()
            .flat_map(|(&group, state)| {
                state.live_attempts.iter().map(move |live| {
                    (AttemptId { target: id, group, number: live.number }, live.process)
                })
            })
            .collect();
        // After a failover, an earlier failure still triggers fail-fast. After a resume it does not, because the user
        // has asked to continue.
        if has_failed && self.fail_fast && self.failover.is_some() {
            target.stop(HaltMode::Drain, NotRunCause::FailFast);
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
        let limit_applies = self.failover.as_ref().is_some_and(|failover| !failover.resumed);
        if !limit_applies {
            return;
        }
        let Some(target) = self.targets.get_mut(&id) else { return };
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

impl Run {
    /// Takes over the processes in a worker's inventory.
    pub(super) fn adopt_processes(&mut self, worker: &WorkerId, inventory: Vec<ListedProcess>) {
        for listed in inventory {
            let id = listed.process;
            if let Some(existing) = self.process(id)
                && existing.worker == *worker
            {
                // Ignore an inventory that arrives twice.
                if existing.is_unknown_since_failover() {
                    self.adopt_process(listed);
                }
            } else if !listed.has_ended() {
                self.send_order(worker.clone(), id, ProcessOrder::Stop(StopMode::Kill));
            }
        }
        let worker_processes = self.processes().filter(|(_, process)| process.worker == *worker);
        let missing = worker_processes.filter(|(_, process)| process.is_unknown_since_failover());
        for id in missing.map(|(_, process)| process.id).collect::<Vec<_>>() {
            self.remove_unstarted_process(id);
        }
        for session in self.sessions.values() {
            if session.processes.values().any(|process| process.worker == *worker) {
                for fact in &session.facts {
                    let worker = worker.clone();
                    let fact = fact.clone();
                    self.outputs.push(Output::SendFact { worker, session: session.id, fact });
                }
            }
        }
    }

    /// Restores one process from the inventory, and replays its past events. Its exit, if any, is replayed last.
    fn adopt_process(&mut self, listed: ListedProcess) {
        let id = listed.process;
        let now = self.now;
        let interrupted_by_scheduler =
            listed.stop == Some(StopMode::Interrupt) && self.cancelled.is_none();
        let Some((session, target)) = self.session_and_target_mut(id.session) else { return };
        session.is_abandoned |=
            interrupted_by_scheduler && !listed.asked && target.clusters.len() > 1;
        let running =
            listed.running.iter().map(|attempt| running_attempt(target, attempt, now)).collect();
        let Some(process) = self.process_mut(id) else { return };
        let assigned = process.adopt(&listed, running, now);
        let is_serial = process.was_told_peers_exited() && !process.has_no_attempts();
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
        let (exit_events, update): (Vec<_>, Vec<_>) = listed
            .news
            .into_iter()
            .partition(|update| matches!(update, ProcessEvent::Ended { .. }));
        for update in update {
            self.replay(id, update);
        }
        let adopted = self.process(id).map(Process::attempts).unwrap_or_default();
        self.return_attempts(assigned.into_iter().filter(|attempt| !adopted.contains(attempt)));
        for exit_event in exit_events {
            // Act as if a pass had run between the process's last event and its exit.
            self.start_next_serial(id);
            self.replay(id, exit_event);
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
        self.apply_input(Input::Process { process: id, news: event });
    }

    /// Marks a process's worker as exclusively used if the process has an attempt that must run alone.
    fn restore_exclusive_attempt(&mut self, id: ProcessId) {
        let attempts = self.limits.attempts;
        let Some(process) = self.process(id) else {
            return;
        };
        let runs_alone = |attempt: &AttemptId| {
            let group = self.group(attempt.target, attempt.group);
            group.is_some_and(|group| !group.plan.serial && group.needs_exclusive_worker(attempts))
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
        let waiting = self.processes().filter(|(_, process)| process.is_unknown_since_failover());
        let workers = waiting.map(|(_, process)| &process.worker);
        // A worker that has reconnected will send its inventory, or be reported as lost.
        workers.filter(|worker| !self.workers.contains_key(*worker))
    }

    /// Gives up the workers that have not come back in time.
    pub(super) fn lose_missing_workers(&mut self) {
        if self.failover.as_ref().is_some_and(|failover| failover.deadline <= self.now) {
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
        started_at: moment_before(now, listed.elapsed),
        last_report: moment_before(now, listed.quiet),
        expected: plan.map_or(Default::default(), |plan| plan.expected),
        limit: plan.and_then(|plan| plan.limit),
        timed_out: false,
        has_failed: false,
    }
}

fn moment_before(moment: Moment, time: std::time::Duration) -> Moment {
    Moment(moment.0.saturating_sub(u64::try_from(time.as_micros()).unwrap_or(u64::MAX)))
}
