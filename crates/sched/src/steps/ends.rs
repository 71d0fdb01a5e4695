//! Handles the exit of a suite process and the loss of a worker. A session is one Ginkgo run on one cluster. An attempt
//! is one execution of a group (a single spec or an Ordered container).

use multibeam_model::command::Decision;
use multibeam_model::event::{EventKind, Phase};
use multibeam_model::link::StopMode;
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{AttemptId, ClusterId, LossCause, ProcessId, WorkerId};

use super::attempts::hang_loss_cause;
use crate::messages::Output;
use crate::state::cluster::PendingCleanup;
use crate::state::group::SIGKILL;
use crate::state::process::{Process, StopOrder, StopReason};
use crate::state::run::Run;
use crate::state::target::HaltMode;
use crate::tuning::{CLEANUP_TIMEOUT, MAX_UNPRODUCTIVE_STARTS};

impl Run {
    /// Removes a process that has exited, marks its attempts as lost or unstarted, and schedules a clean-up if needed.
    /// `complete` says whether the process finished its suite.
    pub(super) fn handle_process_exit(
        &mut self,
        id: ProcessId,
        end: ProcessEnd,
        complete: bool,
        last_output: &str,
    ) {
        let Some(cluster) = self.sessions.get(&id.session).map(|state| state.cluster) else {
            return;
        };
        // Whether the worker has recorded this exit as the suite's outcome. It does so if the process exited by itself,
        // or was killed from outside after its last spec.
        let outcome_is_recorded = self.process(id).is_some_and(|process| match end {
            ProcessEnd::Exit(_) => true,
            ProcessEnd::Signal(_) => {
                process.was_told_peers_exited()
                    && process.has_no_attempts()
                    && process.stop_order().is_none()
            }
            ProcessEnd::LeaseExpired | ProcessEnd::NotStarted => false,
        });
        let now = self.now;
        let Some(process) = self.remove_process(id, end, complete) else {
            return;
        };
        if id.number.is_first()
            && (complete || outcome_is_recorded)
            && let Some((session, target)) = self.session_and_target_mut(id.session)
            && !session.is_side
        {
            target.unfinished_suites.mark_finished(session.cluster);
            let times = &mut target.suite_node_times;
            let duration = times.teardown_started_at(&process).map(|since| now.since(since));
            times.teardown = times.teardown.max(duration);
        }
        // A spec that crashed its process counts as failed rather than lost, but still needs a clean-up.
        let has_crashed = !complete
            && process.last_group_failed
            && process.stop_order().is_none()
            && !matches!(end, ProcessEnd::Signal(SIGKILL) | ProcessEnd::LeaseExpired);
        for running in process.running_attempts() {
            if has_crashed {
                // The next serial attempt is marked as running as soon as the previous one ends. After a crash, it
                // never really started.
                self.return_attempt(running.attempt);
                continue;
            }
            if process.is_hung(running.attempt) {
                self.lose_attempt(running.attempt, hang_loss_cause(running));
                continue;
            }
            let cause = match process.stop_order() {
                Some(StopOrder { reason: StopReason::ClusterGivenUp, .. }) => {
                    LossCause::ClusterLost { cluster: self.clusters[&cluster].name.clone() }
                }
                Some(StopOrder {
                    mode: StopMode::Kill,
                    reason: StopReason::TargetStops | StopReason::SessionUnusable,
                    ..
                }) => LossCause::Killed,
                _ if end == ProcessEnd::LeaseExpired => {
                    LossCause::WorkerLost { worker: process.worker.0.clone() }
                }
                _ => LossCause::ProcessDied { end, last_output: last_output.to_owned() },
            };
            self.lose_attempt(running.attempt, cause);
        }
        self.return_attempts(process.unstarted_attempts());
        // A cancelled process is never recorded as complete, so that a resumed run still finishes the suite.
        let is_cancelled = self.cancelled.is_some() && process.stop_order().is_some();
        self.commit(vec![Decision::EndProcess {
            process: id,
            complete: complete && !is_cancelled,
        }]);
        // An expired lease is not the suite's fault.
        if end != ProcessEnd::LeaseExpired {
            self.track_unproductive_exit(&process, complete, last_output);
        }
        let lost: Vec<AttemptId> =
            process.running_attempts().iter().map(|run| run.attempt).collect();
        // A spec that was interrupted for its time limit has a result, so it is not in `lost`. Its own clean-up may have
        // failed with it, even if the suite has then ended in order.
        let has_hung =
            process.stop_order().is_some_and(|order| matches!(order.reason, StopReason::Hung(_)));
        let has_timed_out = process.last_group_failed && (process.has_timed_out || has_hung);
        if has_crashed || has_timed_out || !lost.is_empty() || process.has_leftovers && !complete {
            self.schedule_cleanup(id, cluster, &lost, Some(process.worker));
        }
    }

    /// Takes a process out of its session.
    pub(super) fn remove_process(
        &mut self,
        id: ProcessId,
        end: ProcessEnd,
        complete: bool,
    ) -> Option<Process> {
        self.process(id)?;
        let session = self.sessions.get_mut(&id.session)?;
        let process = session.processes.remove(&id.number)?;
        if let Some(number) = session.process_numbers.get_mut(&id.number) {
            number.finished = complete;
        }
        self.pass_schedule.needs_full_pass |= !complete;
        if id.number.is_first() && !complete {
            session.lose_first_process();
            if (session.finished_attempts > 0 || !session.is_lost())
                && !session.is_side
                && let Some(target) = self.targets.get_mut(&session.target)
            {
                target.unfinished_suites.mark_unfinished(session.cluster);
            }
            // An interrupted process 1 skips its remaining specs. The other processes continue, and no serial spec runs
            // until they have finished and a new process 1 has started.
            if session.phase == Phase::Draining && !session.processes.is_empty() {
                self.set_phase(id.session, Phase::Parallel);
            }
        }
        self.emit(EventKind::ProcessEnded { process: id, end, complete });
        Some(process)
    }

    /// Counts processes that exit without running anything, and closes the session after too many in a row.
    fn track_unproductive_exit(&mut self, process: &Process, complete: bool, last_output: &str) {
        let Some(session) = self.sessions.get_mut(&process.id.session) else {
            return;
        };
        let is_productive =
            process.has_finished_attempt() || !process.running_attempts().is_empty();
        // A process that never asked for a group failed in its before-suite.
        let is_abnormal = !complete || process.is_skipping() || !process.has_requested_group();
        if process.stop_order().is_none() && !is_productive && is_abnormal {
            session.unproductive_exits += 1;
            last_output.clone_into(&mut session.last_output);
            session.closing |= session.unproductive_exits >= MAX_UNPRODUCTIVE_STARTS;
        } else if is_productive {
            session.unproductive_exits = 0;
        }
    }

    /// Schedules a clean-up of the resources that a dead process's attempts may have left. `owner` runs it if given,
    /// otherwise the next available worker.
    pub(super) fn schedule_cleanup(
        &mut self,
        process: ProcessId,
        cluster: ClusterId,
        attempts: &[AttemptId],
        owner: Option<WorkerId>,
    ) {
        let deadline = self.now + CLEANUP_TIMEOUT;
        let Some(cluster) = self.clusters.get_mut(&cluster) else {
            return;
        };
        let is_enabled = self.limits.cleanup && self.cancelled != Some(HaltMode::Kill);
        if !is_enabled || cluster.given_up {
            return;
        }
        let groups = attempts.iter().map(|attempt| (attempt.target, attempt.group)).collect();
        let assignee = owner.clone().map(|worker| (worker, deadline));
        cluster.cleanups.insert(process, PendingCleanup { groups, assignee });
        self.outputs.extend(owner.map(|worker| Output::CleanUp { worker, process }));
    }

    /// Finds a worker for each clean-up that has none.
    pub(super) fn assign_cleanups(&mut self) {
        let deadline = self.now + CLEANUP_TIMEOUT;
        for id in self.clusters.keys().copied().collect::<Vec<_>>() {
            let cleaner = self.cleanup_worker(id);
            let Some((cluster, worker)) = self.clusters.get_mut(&id).zip(cleaner) else {
                continue;
            };
            for (&process, cleanup) in &mut cluster.cleanups {
                if cleanup.assignee.is_none() {
                    cleanup.assignee = Some((worker.clone(), deadline));
                    self.outputs.push(Output::CleanUp { worker: worker.clone(), process });
                }
            }
        }
    }

    /// A worker that may clean up a cluster: one that already works for this run, because it has prepared a target or
    /// has processes.
    fn cleanup_worker(&self, cluster: ClusterId) -> Option<WorkerId> {
        let has_processes =
            |id: &WorkerId| self.processes_on(cluster).any(|process| process.worker == *id);
        let mut workers = self.workers_on(cluster);
        workers
            .find(|(id, worker)| !worker.prepared_targets.is_empty() || has_processes(id))
            .map(|worker| worker.0.clone())
    }

    /// Removes a worker, and ends all its processes with `end`.
    pub(super) fn remove_worker(&mut self, id: &WorkerId, end: ProcessEnd) {
        self.workers.remove(id);
        self.loads.remove(id);
        for cluster in self.clusters.values_mut() {
            cluster.workers.remove(id);
            for cleanup in cluster.cleanups.values_mut() {
                cleanup.assignee.take_if(|(worker, _)| worker == id);
            }
        }
        let worker_processes = self.processes().filter(|(_, process)| process.worker == *id);
        for (cluster, id) in worker_processes
            .map(|(session, process)| (session.cluster, process.id))
            .collect::<Vec<_>>()
        {
            let Some(process) = self.remove_process(id, end, false) else {
                continue;
            };
            // Events may have been lost with the worker, so any of the process's attempts may have started.
            if !process.attempts().is_empty() {
                self.schedule_cleanup(id, cluster, &process.attempts(), None);
            }
            let cannot_have_started = |attempt: &AttemptId| {
                let failover = self.failover.as_ref();
                failover.is_some_and(|failover| failover.unstarted.contains(attempt))
            };
            let (unstarted, started): (Vec<_>, Vec<_>) =
                process.pre_failover_attempts().partition(cannot_have_started);
            let running = process.running_attempts().iter().map(|running| running.attempt);
            for attempt in running.chain(started) {
                let worker = process.worker.0.clone();
                self.lose_attempt(attempt, LossCause::WorkerLost { worker });
            }
            self.return_attempts(unstarted.into_iter().chain(process.unstarted_attempts()));
            self.commit(vec![Decision::EndProcess { process: id, complete: false }]);
        }
    }
}
