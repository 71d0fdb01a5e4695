//! The life cycle of attempts: assigned, started, sealed (fully reported), lost, returned, or refused by the ledger.
//!
//! An attempt is one execution of a group (a single spec or an Ordered container). A group whose specs skip themselves
//! may be retried on other clusters. A session is one Ginkgo run on one cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_model::command::{Decision, Refusal};
use multibeam_model::event::EventKind;
use multibeam_model::link::StopMode;
use multibeam_model::outcome::Verdict;
use multibeam_model::plan::BuiltInLimit;
use multibeam_model::{AttemptId, GroupId, LossCause, NotRunCause, ProcessId, SessionId, TargetId};

use crate::messages::Output;
use crate::policy::limit::LoadLevel;
use crate::state::group::{Group, GroupEnd, LiveAttempt};
use crate::state::process::{Process, RunningAttempt, StopReason};
use crate::state::run::Run;
use crate::state::session::Session;
use crate::state::target::HaltMode;

impl Run {
    /// Creates an attempt of a waiting group for a process. The caller commits the decision and sends the order.
    pub(super) fn create_attempt(
        &mut self,
        id: ProcessId,
        target: TargetId,
        group: GroupId,
    ) -> Option<(AttemptId, Decision)> {
        let worker = self.process(id)?.worker.clone();
        let Session { finished_attempts: session_progress, cluster, .. } =
            *self.sessions.get(&id.session)?;
        let state = self.targets.get_mut(&target)?;
        let group = state.groups.get_mut(&group)?;
        let number = group.next_attempt;
        let reports = group.plan.reports;
        let attempt = AttemptId { target, group: group.plan.id, number };
        group.next_attempt += 1;
        group.live_attempts.push(LiveAttempt {
            number,
            process: id,
            cluster: Some(cluster),
            session_progress,
        });
        state.tallies.iter_mut().for_each(|tallies| tallies.open(attempt, cluster, id.session));
        state.reindex_group(attempt.group);
        Some((attempt, Decision::HandOut { attempt, process: id, worker, reports }))
    }

    /// Marks an attempt as running on its process.
    pub(super) fn start_attempt(&mut self, id: ProcessId, attempt: AttemptId) {
        let now = self.now;
        let Some(plan) = self.group(attempt.target, attempt.group).map(|group| &group.plan) else {
            return;
        };
        let expected = plan.expected;
        let limit = plan.limit;
        let running = RunningAttempt {
            attempt,
            started_at: now,
            last_report: now,
            expected,
            limit,
            timed_out: false,
            has_failed: false,
        };
        if let Some(process) = self.process_mut(id) {
            process.start_attempt(running);
        }
    }

    /// Handles a worker's event that an attempt is sealed. If the scheduler missed some of the attempt's reports, it
    /// asks the ledger to return the attempt instead. The ledger answers that the attempt is already sealed, and the
    /// results are then read from the ledger.
    pub(super) fn handle_attempt_completed(&mut self, attempt: AttemptId, failed: bool) {
        if !self.lacks_reports(attempt) {
            self.complete_attempt(attempt, failed);
        } else if self.live_process(attempt).is_some() {
            self.return_attempt(attempt);
            self.unconfirmed_attempts.insert(attempt);
        }
    }

    pub(crate) fn lacks_reports(&self, attempt: AttemptId) -> bool {
        let tallies = self.target(attempt.target).and_then(|target| target.tallies.as_ref());
        let tallies_and_group = tallies.zip(self.group(attempt.target, attempt.group));
        tallies_and_group
            .is_some_and(|(tallies, group)| tallies.lacks_reports(attempt, group.plan.reports))
    }

    /// Records that the ledger has sealed an attempt. This overrides the scheduler's view of the group.
    pub(super) fn complete_attempt(&mut self, attempt: AttemptId, failed: bool) {
        self.pass_schedule.needs_full_pass |= self.unconfirmed_attempts.confirm(attempt);
        let process = self.live_process(attempt);
        let duration = process.and_then(|process| self.detach_attempt(attempt, process, true));
        let Some(target) = self.targets.get_mut(&attempt.target) else { return };
        let Some(group) = target.groups.get_mut(&attempt.group) else { return };
        group.end_attempt(attempt.number);
        group.has_failed |= failed;
        self.pass_schedule.needs_full_pass |= target.add_result(attempt, self.now);
        let Some(group) = target.groups.get_mut(&attempt.group) else { return };
        let has_skip_retry = group.skip_retry.is_some();
        // Unless the group is retried after a skip, drop its other attempts, which the ledger will refuse.
        if !has_skip_retry {
            group.live_attempts.clear();
        }
        if let Some(duration) = duration {
            target.parallel_pool.record_duration(attempt.group, duration);
        }
        target.set_group_end(attempt.group, (!has_skip_retry).then_some(GroupEnd::Sealed));
        target.reindex_group(attempt.group);
        self.pass_schedule.needs_full_pass |= has_skip_retry || target.unfinished_group_count == 0;
        if failed && target.halt_mode() >= Some(HaltMode::Interrupt) {
            // The spec was probably interrupted, so its failure is not meaningful.
            target.worsen_verdict(Verdict::Incomplete);
        }
        if failed {
            self.apply_fail_fast(attempt.target);
        }
    }

    /// With `failFast`, stops a target in which a spec has failed.
    pub(super) fn apply_fail_fast(&mut self, target: TargetId) {
        if self.fail_fast {
            self.target_mut(target).stop(HaltMode::Drain, NotRunCause::FailFast);
            self.pass_schedule.needs_full_pass = true;
        }
    }

    /// Marks an attempt as lost, if it is live.
    pub(super) fn lose_attempt(&mut self, attempt: AttemptId, cause: LossCause) {
        let Some(process) = self.live_process(attempt) else {
            return;
        };
        self.detach_attempt(attempt, process, true);
        self.pass_schedule.needs_full_pass = true;
        let attempts = self.limits.attempts;
        let now = self.now;
        let cluster = self.sessions.get(&process.session).map(|session| session.cluster);
        let target = self.target_mut(attempt.target);
        let is_stopping = target.halt_mode().is_some();
        let Some(group) = target.groups.get_mut(&attempt.group) else { return };
        let mut decisions = vec![Decision::Lose { attempt, cause: cause.clone() }];
        // If the target is stopping, do not give up the group, so that a resumed run can retry it.
        let given_up = group.record_loss(attempt.number, cause.clone(), attempts) && !is_stopping;
        if let Some(cluster) = cluster {
            target.add_loss(attempt.group, cluster, &cause, now);
        }
        if given_up {
            decisions.extend(target.give_up(attempt.target, attempt.group, cause.clone()));
            target.remove_from_serial_share(attempt.group, process.session);
        }
        target.reindex_group(attempt.group);
        self.await_confirmation(attempt);
        self.commit(decisions);
        self.outputs.push(Output::AttemptLost { attempt, cause, given_up });
    }

    /// Puts the group of a live but unstarted attempt back in the queue, and records that in the ledger.
    pub(super) fn return_attempt(&mut self, attempt: AttemptId) {
        let Some(process) = self.live_process(attempt) else {
            return;
        };
        self.commit(vec![Decision::Return { attempt }]);
        self.requeue(attempt, process);
        self.await_confirmation(attempt);
    }

    pub(super) fn return_attempts(&mut self, attempts: impl IntoIterator<Item = AttemptId>) {
        attempts.into_iter().for_each(|attempt| self.return_attempt(attempt));
    }

    /// The in-memory part of [`Run::return_attempt`].
    fn requeue(&mut self, attempt: AttemptId, process: ProcessId) {
        let was_requested = self
            .process(process)
            .is_some_and(|process| process.take_back_requested_at(attempt).is_some());
        self.detach_attempt(attempt, process, false);
        if was_requested {
            // The idle process that waits for the group gets it in the next full pass.
            self.pass_schedule.schedule_soon(self.now)
        } else {
            self.pass_schedule.needs_full_pass = true
        }
        let session = if was_requested { None } else { self.sessions.get(&process.session) };
        let progress = session.map(|session| session.finished_attempts);
        let target = self.target_mut(attempt.target);
        let is_stopping = target.halt_mode().is_some();
        // An earlier attempt may have sealed the group after all.
        let group = target.groups.get_mut(&attempt.group).filter(|group| !group.is_done());
        let Some(group) = group else {
            return;
        };
        let give_up_cause = group.record_return(attempt.number, progress);
        let decision = if !is_stopping && let Some(cause) = give_up_cause {
            let decision = target.give_up(attempt.target, attempt.group, cause);
            target.remove_from_serial_share(attempt.group, process.session);
            decision
        } else {
            None
        };
        target.reindex_group(attempt.group);
        if let Some(decision) = decision {
            self.commit(vec![decision]);
        }
    }

    /// Handles a spec that was reported as not run. Its process will skip all further specs too.
    pub(super) fn handle_not_run(&mut self, id: ProcessId, attempt: AttemptId) {
        let Some(process) = self.process_mut(id) else {
            return;
        };
        process.start_skipping();
        // An attempt that was interrupted because it hung has clearly started, even though it is reported as not run.
        let hung = process.running_attempts().iter().find(|run| run.attempt == attempt);
        if let Some(hung) = hung
            && process.is_hung(attempt)
        {
            let cause = hang_loss_cause(hung);
            self.lose_attempt(attempt, cause);
        } else {
            self.return_attempt(attempt);
        }
    }

    /// Records that a worker has taken an attempt out of a process's queue, as it was asked to.
    pub(super) fn handle_given_back(&mut self, id: ProcessId, attempt: AttemptId) {
        if self.process(id).is_some_and(|process| process.queued_attempt() == Some(attempt)) {
            self.return_attempt(attempt);
            if let Some(process) = self.process_mut(id) {
                process.renew_group_request();
            }
        }
    }

    /// Handles assignments that the ledger refused. Their orders were never sent.
    pub(super) fn handle_refused_assignments(&mut self, refused: Vec<(AttemptId, Refusal)>) {
        // Ginkgo's process 1 would run its serial groups even though their attempts were refused. It must therefore be
        // stopped, and replaced by a process with an updated list of groups.
        let mut to_stop = BTreeSet::new();
        for (attempt, refusal) in refused {
            match refusal {
                Refusal::OldEpoch { .. } => {
                    self.is_fenced = true;
                    return;
                }
                // The ledger knows of a cancellation that has not reached the scheduler yet.
                Refusal::RunOver => self.cancel(false),
                _ => {}
            }
            // The refused attempt is no longer live if an earlier attempt, believed lost, has sealed the group
            // meanwhile. Its process still holds it, though.
            let live = self.live_process(attempt);
            let holder = live.or_else(|| self.process_holding(attempt));
            let Some(target) = self.targets.get_mut(&attempt.target) else { continue };
            let tally = target.tallies.as_mut().and_then(|tallies| tallies.close(attempt));
            let Some(group) = target.groups.get_mut(&attempt.group) else { continue };
            // Correct the next attempt number: the refused number is free again, unless the ledger expects a different
            // one.
            if live.is_some() || group.live_attempts.is_empty() {
                group.next_attempt = match refusal {
                    Refusal::WrongNumber { expected } => expected,
                    _ => attempt.number.min(group.next_attempt),
                };
            }
            if refusal == Refusal::GroupDone {
                // For a skip retry: this cluster already has a result, or the ledger's format is too old for such
                // retries.
                if let Some((retry, (tally, _))) = group.skip_retry.as_mut().zip(tally) {
                    group.serial_sessions.remove(&tally.session);
                    let is_new = retry.tried_on.insert(tally.cluster);
                    if is_new {
                        self.notices.push(Output::SkipRetryRefused);
                    }
                }
                self.complete_attempt(attempt, false);
                holder.and_then(|process| self.detach_attempt(attempt, process, false));
            } else if let Some(process) = holder {
                self.requeue(attempt, process);
            }
            self.targets
                .entry(attempt.target)
                .and_modify(|target| target.reindex_group(attempt.group));
            let Some(holder) = holder else { continue };
            let group = self.group(attempt.target, attempt.group);
            if group.is_some_and(|group| group.plan.serial) {
                to_stop.insert(holder);
            } else if let Some(process) = self.process_mut(holder) {
                process.renew_group_request();
            }
        }
        for process in to_stop {
            // No order was sent, so none of the process's other attempts has started either.
            self.return_attempts(self.process(process).map(Process::attempts).unwrap_or_default());
            // The order to start the serial phase was never sent, so put the process back in the stage before that
            // phase.
            let now = self.now;
            self.process_mut(process).into_iter().for_each(|process| process.release(now));
            self.stop_process(process, StopMode::Interrupt, StopReason::SessionUnusable);
        }
    }

    /// Removes an attempt from its process. If it is `done` (sealed or lost), returns how long it ran.
    fn detach_attempt(
        &mut self,
        attempt: AttemptId,
        id: ProcessId,
        done: bool,
    ) -> Option<Duration> {
        let now = self.now;
        let duration = if done { self.record_time(attempt, id) } else { None };
        let is_complete = done && !self.lacks_reports(attempt);
        let is_skip =
            self.tallies_mut(attempt.target).is_some_and(|tallies| tallies.has_only_skips(attempt));
        if let Some(session) = self.sessions.get_mut(&id.session) {
            session.finished_attempts += u32::from(done);
            session.has_run_spec |= !is_complete || !is_skip;
        }
        if let Some(process) = self.process_mut(id) {
            process.drop_attempt(attempt, done, now);
        }
        // Only a group that was lost before can have a worker to itself.
        if self.group(attempt.target, attempt.group).is_some_and(Group::was_lost) {
            for worker in self.workers.values_mut() {
                worker.exclusive_attempt.take_if(|alone| *alone == attempt);
            }
        }
        duration
    }

    /// Records an attempt's actual and expected duration for later estimates, and returns the actual one.
    fn record_time(&mut self, attempt: AttemptId, id: ProcessId) -> Option<Duration> {
        let process = self.process(id)?;
        let serial = process.was_told_peers_exited();
        let mut running = *process.running_attempts().iter().find(|run| run.attempt == attempt)?;
        running.timed_out |= process.is_hung(attempt);
        let duration = self.now.since(running.started_at);
        self.target_mut(attempt.target).record_duration(duration, running.expected);
        let session = self.sessions.get_mut(&id.session)?;
        session.pace.add_group(serial, duration, running.expected);
        if !serial {
            self.adapt_concurrency(id.session, &running);
        }
        Some(duration)
    }

    /// Adapts a cluster's concurrency limit after a parallel group has finished.
    fn adapt_concurrency(&mut self, session: SessionId, finished: &RunningAttempt) {
        let Some(session) = self.sessions.get(&session) else { return };
        let now = self.now;
        let processes = session.active_process_count();
        let group = self.group(finished.attempt.target, finished.attempt.group);
        if group.is_some_and(|group| group.plan.has_limit(BuiltInLimit::Disruptive)) {
            return;
        }
        if self.clusters[&session.cluster].auto_bounds.is_some() {
            // Load samples are a better signal than late specs, because specs on a distant cluster are always late.
            if finished.timed_out {
                self.adapt_auto_limit(session.cluster, &LoadLevel::after_timeout());
            }
            return;
        }
        if !self.limits.concurrency.adaptive || self.fixed_concurrency || processes == 0 {
            return;
        }
        let Some(cluster) = self.clusters.get_mut(&session.cluster) else { return };
        if let Some(change) =
            cluster.concurrency_limit.adapt_to_finished_group(now, finished, processes)
        {
            let message = format!("cluster {}: {change}", cluster.name);
            self.emit(EventKind::warning(message));
        }
    }

    /// Waits for the ledger to confirm a loss or return, if the group is serial, is being retried after a skip, or gets
    /// no further attempt.
    fn await_confirmation(&mut self, attempt: AttemptId) {
        let needs_confirmation =
            |group: &Group| group.plan.serial || group.skip_retry.is_some() || group.is_done();
        if self.group(attempt.target, attempt.group).is_some_and(needs_confirmation) {
            self.unconfirmed_attempts.insert(attempt);
        }
    }
}

/// The loss of an attempt that ran longer than its limit.
pub(super) fn hang_loss_cause(running: &RunningAttempt) -> LossCause {
    let limit = running.limit.unwrap_or_default().as_millis();
    LossCause::Hung { limit_ms: u64::try_from(limit).unwrap_or(u64::MAX) }
}
