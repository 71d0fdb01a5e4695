//! Updates a run's status from its events. An attempt is one execution of a group, which is a single spec or an Ordered
//! container.

use std::time::Duration;

use super::WorkerWait;
use super::{
    ClusterStatus, Failure, QueueReason, RefusedWorker, RemainingTimeEstimate, RunStatus,
    RunningSpec, SessionStatus, TargetStatus, UnresponsivePeriod, UnsealedAttempt,
};
use crate::counted::LedgerCounts;
use crate::event::{Event, EventKind, Phase, Work};
use crate::ids::{AttemptId, ClusterId, TargetId};
use crate::outcome::{SUITE_PROCESS, SpecState, Verdict};
use crate::remark::SpecWait;
use crate::time::Timestamp;

impl TargetStatus {
    /// Tracks a spec result until its attempt is sealed (stored completely in the ledger) or lost.
    fn track_unsealed(
        &mut self,
        attempt: AttemptId,
        state: SpecState,
        expected: Duration,
        serial: bool,
    ) {
        let remaining_work = self.left.part_mut(serial);
        let finished_work = expected.min(*remaining_work);
        *remaining_work -= finished_work;
        let existing = self.unsealed.iter().position(|unsealed| unsealed.attempt == attempt);
        let index = existing.unwrap_or_else(|| {
            let work = Work::default();
            self.unsealed.push(UnsealedAttempt { attempt, states: Vec::new(), work });
            self.unsealed.len() - 1
        });
        let unsealed = &mut self.unsealed[index];
        unsealed.states.push(state);
        *unsealed.work.part_mut(serial) += finished_work;
    }

    /// Replaces the numbers with those of the ledger.
    fn replace_counts(&mut self, counts: &LedgerCounts) {
        self.done = counts.states.values().sum();
        self.states.clone_from(&counts.states);
        self.lost_attempts = counts.lost_attempts;
        self.failed_suite_nodes = counts.failed_suite_nodes;
        self.failures.clone_from(&counts.failures);
        self.unsealed.clear();
    }

    /// Removes a lost attempt's results from the counts, because the attempt will be retried. Its failures stay listed,
    /// except for interrupted specs. If `given_up` is set, there is no retry, and all results are kept.
    fn discard_lost_attempt(&mut self, attempt: AttemptId, given_up: bool) {
        let Some(index) = self.unsealed.iter().position(|u| u.attempt == attempt) else {
            return;
        };
        let unsealed = self.unsealed.swap_remove(index);
        if given_up {
            return;
        }
        self.failures.retain(|failure| {
            failure.attempt != Some(attempt) || failure.state != SpecState::Interrupted
        });
        self.left.parallel += unsealed.work.parallel;
        self.left.serial += unsealed.work.serial;
        for state in unsealed.states {
            self.done = self.done.saturating_sub(1);
            if let Some(count) = self.states.get_mut(&state) {
                *count = count.saturating_sub(1);
            }
        }
    }
}

impl RunStatus {
    /// Updates the status with an event.
    pub fn apply(&mut self, event: &Event) {
        let at = event.at;
        let what = &event.what;
        // Never go back in time: a coordinator that takes over replays earlier end events with their original times.
        self.updated = self.updated.max(at);
        self.end_waits(what);
        match what {
            EventKind::RunStarted { .. }
            | EventKind::Queued { .. }
            | EventKind::Dequeued
            | EventKind::Cancelling { .. }
            | EventKind::Warning { .. }
            | EventKind::VariableRedacted { .. }
            | EventKind::RunEnded { .. } => self.apply_run_event(what, at),
            EventKind::WorkerJoined { .. }
            | EventKind::WorkerLeft { .. }
            | EventKind::WorkerSilent { .. }
            | EventKind::WorkerHeard { .. }
            | EventKind::ClusterReady { .. }
            | EventKind::ClusterGivenUp { .. } => self.apply_cluster_event(what),
            EventKind::TargetPrepared { .. }
            | EventKind::WorkerRefused { .. }
            | EventKind::WorkerAccepted { .. }
            | EventKind::TargetCounted { .. }
            | EventKind::TargetPlanned { .. }
            | EventKind::Outlook { .. }
            | EventKind::TargetEnded { .. } => self.apply_target_event(what, at),
            EventKind::SessionOpened { .. }
            | EventKind::PhaseBegan { .. }
            | EventKind::SerialShare { .. }
            | EventKind::SessionClosed { .. }
            | EventKind::ProcessEnded { .. }
            | EventKind::SpecStarted { .. }
            | EventKind::SpecWaiting(_) => self.apply_session_event(what, at),
            EventKind::SpecDone { .. }
            | EventKind::SuiteNodeDone { .. }
            | EventKind::AttemptSealed { .. }
            | EventKind::AttemptLost { .. } => self.apply_result_event(what),
            EventKind::CleanedUp { .. } => {}
        }
    }

    /// Removes the waits that an event ends or replaces.
    fn end_waits(&mut self, event: &EventKind) {
        self.waiting.retain(|wait| match event {
            EventKind::SpecStarted { process, .. }
            | EventKind::SpecDone { process, .. }
            | EventKind::ProcessEnded { process, .. }
            | EventKind::SpecWaiting(SpecWait { process, .. }) => wait.process != *process,
            EventKind::SessionClosed { session, .. } => wait.process.session != *session,
            _ => true,
        });
    }

    /// Applies an event about the run as a whole.
    fn apply_run_event(&mut self, event: &EventKind, at: Timestamp) {
        match event {
            EventKind::RunStarted {
                run,
                name,
                certified,
                targets,
                clusters,
                serves,
                since,
                resumed,
            } => {
                *self = Self {
                    run: run.0.clone(),
                    name: name.clone(),
                    certified: *certified,
                    started: start_time_or(*since, at),
                    resumed: *resumed,
                    updated: at,
                    targets: targets
                        .iter()
                        .zip(serves)
                        .map(|(name, clusters)| TargetStatus {
                            name: name.clone(),
                            clusters: clusters.clone(),
                            ..TargetStatus::default()
                        })
                        .collect(),
                    clusters: clusters
                        .iter()
                        .map(|name| ClusterStatus {
                            name: name.clone(),
                            ..ClusterStatus::default()
                        })
                        .collect(),
                    ..Self::default()
                };
            }
            EventKind::Queued { behind, cluster } => {
                self.queued = Some(QueueReason { behind: behind.0.clone(), cluster: *cluster });
            }
            EventKind::Dequeued => self.queued = None,
            EventKind::Cancelling { .. } => {
                self.cancelling = true;
                // A queued run may end without ever starting.
                self.queued = None;
            }
            EventKind::Warning { message, worker_wait: None } => {
                self.warnings.push(message.clone())
            }
            EventKind::Warning { worker_wait: Some(wait), .. } => {
                self.set_worker_wait(wait.clone())
            }
            EventKind::VariableRedacted { variable } => {
                self.redacted_variables.insert(variable.clone());
            }
            EventKind::RunEnded { verdict } => self.verdict = Some(*verdict),
            _ => {}
        }
    }

    /// Applies an event about a cluster or its workers.
    fn apply_cluster_event(&mut self, event: &EventKind) {
        match event {
            EventKind::WorkerJoined { worker, cluster, slots } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    cluster.workers.insert(worker.clone(), *slots);
                    cluster.silent.remove(worker);
                    let name = cluster.name.clone();
                    self.clear_no_worker_warning(&name);
                }
            }
            EventKind::WorkerLeft { worker, cluster, .. } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    cluster.workers.remove(worker);
                    cluster.silent.remove(worker);
                }
            }
            EventKind::WorkerSilent { worker, cluster, since, until } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    let silence = UnresponsivePeriod { since: *since, until: *until };
                    cluster.silent.insert(worker.clone(), silence);
                }
            }
            EventKind::WorkerHeard { worker, cluster } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    cluster.silent.remove(worker);
                }
            }
            EventKind::ClusterReady { cluster, ready, detail } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    cluster.unready = !ready;
                    // When one worker regains access while others still cannot reach the cluster, the event says "not
                    // ready" without a detail. Keep the previous detail in that case.
                    if *ready || !detail.is_empty() {
                        cluster.detail = if *ready { String::new() } else { detail.clone() };
                    }
                }
            }
            EventKind::ClusterGivenUp { cluster, reason } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    cluster.given_up = Some(reason.clone());
                }
            }
            _ => {}
        }
    }

    /// Applies an event about a target.
    fn apply_target_event(&mut self, event: &EventKind, at: Timestamp) {
        match event {
            EventKind::TargetPrepared {
                target,
                selected,
                serial,
                done,
                expected,
                work,
                since,
                ..
            } => {
                if let Some(target) = self.target_mut(*target) {
                    target.prepared = true;
                    target.selected = *selected;
                    target.serial = *serial;
                    target.done = *done;
                    target.expected = *expected;
                    target.left = *work;
                    target.prepared_at = start_time_or(*since, at);
                }
            }
            EventKind::WorkerRefused { worker, cluster, target, reason } => {
                self.clear_refusal(worker, *target);
                if let Some(target) = self.target_mut(*target) {
                    let worker = worker.clone();
                    let cluster = *cluster;
                    let reason = reason.clone();
                    target.refused.push(RefusedWorker { worker, cluster, reason });
                }
            }
            EventKind::WorkerAccepted { worker, target } => self.clear_refusal(worker, *target),
            EventKind::TargetCounted { target, counted } => {
                if let Some(target) = self.target_mut(*target) {
                    target.replace_counts(counted);
                }
            }
            EventKind::TargetPlanned { target, planned, .. } => {
                if let Some(target) = self.target_mut(*target) {
                    target.planned = Some(*planned);
                }
            }
            EventKind::Outlook { target, left } => {
                if let Some(target) = self.target_mut(*target) {
                    target.outlook = Some(RemainingTimeEstimate { at, left: *left });
                }
            }
            EventKind::TargetEnded { target, verdict, cause } => {
                if let Some(target) = self.target_mut(*target) {
                    if *verdict <= Verdict::Failed && cause.is_some() {
                        // The target is complete although specs did not run, which means that the whole suite skipped
                        // itself. Count the unreported specs as skipped.
                        let unreported = target.selected.saturating_sub(target.done);
                        *target.states.entry(SpecState::Skipped).or_default() += unreported;
                        target.done += unreported;
                    }
                    target.verdict = Some(*verdict);
                    target.cause.clone_from(cause);
                    target.ended = Some(at);
                }
            }
            _ => {}
        }
    }

    /// Applies an event about a session or what its processes run.
    fn apply_session_event(&mut self, event: &EventKind, at: Timestamp) {
        match event {
            EventKind::SessionOpened { session, target, cluster, processes } => {
                self.sessions.insert(
                    *session,
                    SessionStatus {
                        target: *target,
                        cluster: *cluster,
                        phase: Phase::Starting,
                        processes: *processes,
                        serial_left: None,
                        running: Vec::new(),
                    },
                );
            }
            EventKind::PhaseBegan { session, phase } => {
                if let Some(session) = self.sessions.get_mut(session) {
                    session.phase = *phase;
                }
            }
            EventKind::SerialShare { session, expected } => {
                if let Some(session) = self.sessions.get_mut(session) {
                    session.serial_left = Some(*expected);
                }
            }
            EventKind::SessionClosed { session, .. } => {
                self.sessions.remove(session);
            }
            EventKind::ProcessEnded { process, .. } => {
                if let Some(session) = self.sessions.get_mut(&process.session) {
                    session.running.retain(|running| running.process != *process);
                }
            }
            EventKind::SpecStarted { attempt, process, spec, .. } => {
                self.discard_earlier_attempts(*attempt);
                if let Some(session) = self.sessions.get_mut(&process.session) {
                    session.running.retain(|running| running.process != *process);
                    session.running.push(RunningSpec {
                        process: *process,
                        attempt: *attempt,
                        spec: spec.clone(),
                        since: at,
                    });
                }
            }
            EventKind::SpecWaiting(wait) if wait.note.is_empty() => {}
            EventKind::SpecWaiting(wait) => self.waiting.push(wait.clone()),
            _ => {}
        }
    }

    /// Applies an event about the result of a spec, a suite node, or an attempt.
    fn apply_result_event(&mut self, event: &EventKind) {
        match event {
            EventKind::SpecDone {
                attempt,
                process,
                cluster,
                spec,
                state,
                message,
                selected,
                run_time,
                expected,
            } => {
                let mut serial = false;
                if let Some(session) = self.sessions.get_mut(&process.session) {
                    // Match by attempt, not by process. The event for a skipped spec is delayed until no other cluster
                    // will retry the spec, and by then the process may be running another group.
                    session.running.retain(|running| running.attempt != *attempt);
                    // Only serial specs run in that phase.
                    serial = session.phase == Phase::Serial;
                    if *selected && let Some(left) = &mut session.serial_left {
                        *left = left.saturating_sub(*expected);
                    }
                }
                if *selected && let Some(target) = self.open_target_mut(attempt.target) {
                    target.done += 1;
                    target.ran += *run_time;
                    target.ran_expected += *expected;
                    *target.states.entry(*state).or_default() += 1;
                    target.track_unsealed(*attempt, *state, *expected, serial);
                    let is_from_earlier_attempt = |failure: &Failure| {
                        failure.spec == *spec
                            && failure.attempt.is_some_and(|earlier| {
                                earlier.group == attempt.group && earlier != *attempt
                            })
                    };
                    if state.is_failure() && !target.failures.iter().any(is_from_earlier_attempt) {
                        target.failures.push(Failure {
                            attempt: Some(*attempt),
                            spec: spec.clone(),
                            state: *state,
                            cluster: *cluster,
                            message: message.clone(),
                            node_text: String::new(),
                            lost: false,
                        });
                    }
                }
            }
            EventKind::SuiteNodeDone { session, node, text, state, message }
                if state.is_failure() =>
            {
                let location = self.sessions.get(session).map(|s| (s.target, s.cluster));
                if let Some((target, cluster)) = location
                    && let Some(target) = self.open_target_mut(target)
                {
                    target.failed_suite_nodes += u32::from(node != SUITE_PROCESS);
                    target.failures.push(Failure {
                        attempt: None,
                        spec: node.clone(),
                        node_text: text.clone(),
                        state: *state,
                        cluster,
                        message: message.clone(),
                        lost: false,
                    });
                }
            }
            EventKind::AttemptSealed { attempt } => {
                if let Some(target) = self.target_mut(attempt.target) {
                    target.unsealed.retain(|unsealed| unsealed.attempt != *attempt);
                }
            }
            EventKind::AttemptLost { attempt, given_up, .. } => {
                if let Some(target) = self.open_target_mut(attempt.target) {
                    target.lost_attempts += 1;
                    target.discard_lost_attempt(*attempt, *given_up);
                }
            }
            _ => {}
        }
    }

    /// Removes the leftover state of a group's earlier attempts, because no event is sent when an attempt is returned
    /// to the queue.
    fn discard_earlier_attempts(&mut self, current: AttemptId) {
        if current.number == 1 {
            return;
        }
        let is_earlier = |id: &AttemptId| {
            AttemptId { number: current.number, ..*id } == current && *id != current
        };
        for session in self.sessions.values_mut() {
            session.running.retain(|running| !is_earlier(&running.attempt));
        }
        if let Some(target) = self.open_target_mut(current.target) {
            let attempts = target.unsealed.iter().map(|unsealed| unsealed.attempt);
            for attempt in attempts.filter(is_earlier).collect::<Vec<_>>() {
                target.discard_lost_attempt(attempt, false);
            }
        }
    }

    /// Removes a worker from the target's list of refused workers, and withdraws the corresponding warning.
    fn clear_refusal(&mut self, worker: &str, target: TargetId) {
        let Some(target) = self.targets.get_mut(target.0 as usize) else { return };
        let Some(index) = target.refused.iter().position(|refused| refused.worker == worker) else {
            return;
        };
        let text = target.refused.remove(index).text(&target.name);
        self.warnings.retain(|warning| *warning != text);
    }

    /// Takes a cluster out of the warning that it has no worker.
    fn clear_no_worker_warning(&mut self, cluster: &str) {
        if let Some(mut wait) = self.worker_wait.clone() {
            wait.missing.retain(|name| name != cluster);
            self.set_worker_wait(wait);
        }
    }

    /// Replaces the wait for workers and its warnings. If no worker is missing, they are only withdrawn.
    fn set_worker_wait(&mut self, wait: WorkerWait) {
        if let Some(earlier) = self.worker_wait.take() {
            let outdated = earlier.warnings();
            self.warnings.retain(|warning| !outdated.contains(warning));
        }
        if !wait.missing.is_empty() {
            self.warnings.extend(wait.warnings());
            self.worker_wait = Some(wait);
        }
    }

    fn target_mut(&mut self, id: TargetId) -> Option<&mut TargetStatus> {
        self.targets.get_mut(id.0 as usize)
    }

    /// The target, unless it has ended. Later events from its workers no longer count, or were already counted.
    fn open_target_mut(&mut self, id: TargetId) -> Option<&mut TargetStatus> {
        self.target_mut(id).filter(|target| target.verdict.is_none())
    }

    fn cluster_mut(&mut self, id: ClusterId) -> Option<&mut ClusterStatus> {
        self.clusters.get_mut(id.0 as usize)
    }
}

/// Older coordinators do not send a start time, so fall back to the time of the event.
fn start_time_or(since: Timestamp, event_time: Timestamp) -> Timestamp {
    if since == Timestamp::default() { event_time } else { since }
}
