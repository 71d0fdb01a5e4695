//! How each event changes the status of a run.

use std::time::Duration;

use super::{
    ClusterStatus, Failure, Outlook, Queue, RefusedWorker, RunStatus, RunningSpec, SessionStatus,
    Silence, TargetStatus, Unsealed,
};
use crate::counted::Counted;
use crate::event::{Event, Phase, What, Work};
use crate::ids::{AttemptId, ClusterId, TargetId};
use crate::outcome::{SUITE_PROCESS, SpecState, Verdict};
use crate::remark::Waiting;
use crate::time::Timestamp;

impl TargetStatus {
    /// Remembers what an attempt has reported until it is sealed or lost.
    fn note(&mut self, attempt: AttemptId, state: SpecState, expected: Duration, serial: bool) {
        let left = self.left.part_mut(serial);
        let done = expected.min(*left);
        *left -= done;
        let known = self.unsealed.iter().position(|unsealed| unsealed.attempt == attempt);
        let place = known.unwrap_or_else(|| {
            let work = Work::default();
            self.unsealed.push(Unsealed { attempt, states: Vec::new(), work });
            self.unsealed.len() - 1
        });
        let unsealed = &mut self.unsealed[place];
        unsealed.states.push(state);
        *unsealed.work.part_mut(serial) += done;
    }

    /// Replaces the numbers with those of the ledger.
    fn count(&mut self, counted: &Counted) {
        self.done = counted.states.values().sum();
        self.states.clone_from(&counted.states);
        self.lost_attempts = counted.lost_attempts;
        self.failed_suite_nodes = counted.failed_suite_nodes;
        self.failures.clone_from(&counted.failures);
        self.unsealed.clear();
    }

    /// Removes the reports of a lost attempt, unless its group was given up: then they count. Its failed specs stay
    /// in the list of failures.
    fn lose(&mut self, attempt: AttemptId, given_up: bool) {
        let Some(place) = self.unsealed.iter().position(|u| u.attempt == attempt) else {
            return;
        };
        let unsealed = self.unsealed.swap_remove(place);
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
        // After a takeover, earlier ends are replayed with their old times.
        self.updated = self.updated.max(at);
        self.waiting.retain(|wait| match &event.what {
            What::SpecStarted { process, .. }
            | What::SpecDone { process, .. }
            | What::ProcessEnded { process, .. }
            | What::SpecWaiting(Waiting { process, .. }) => wait.process != *process,
            What::SessionClosed { session, .. } => wait.process.session != *session,
            _ => true,
        });
        match &event.what {
            What::SpecWaiting(wait) if wait.note.is_empty() => {}
            What::SpecWaiting(wait) => self.waiting.push(wait.clone()),
            What::RunStarted {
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
                    started: sent_or(*since, at),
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
            What::Queued { behind, cluster } => {
                self.queued = Some(Queue { behind: behind.0.clone(), cluster: *cluster });
            }
            What::Dequeued => self.queued = None,
            What::WorkerJoined { worker, cluster, slots } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    cluster.workers.insert(worker.clone(), *slots);
                    cluster.silent.remove(worker);
                    let name = cluster.name.clone();
                    self.no_longer_waits_for(&name);
                }
            }
            What::WorkerLeft { worker, cluster, .. } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    cluster.workers.remove(worker);
                    cluster.silent.remove(worker);
                }
            }
            What::WorkerSilent { worker, cluster, since, until } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    let silence = Silence { since: *since, until: *until };
                    cluster.silent.insert(worker.clone(), silence);
                }
            }
            What::WorkerHeard { worker, cluster } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    cluster.silent.remove(worker);
                }
            }
            What::TargetPrepared {
                target, selected, serial, done, expected, work, since, ..
            } => {
                if let Some(target) = self.target_mut(*target) {
                    target.prepared = true;
                    target.selected = *selected;
                    target.serial = *serial;
                    target.done = *done;
                    target.expected = *expected;
                    target.left = *work;
                    target.prepared_at = sent_or(*since, at);
                }
            }
            What::WorkerRefused { worker, cluster, target, reason } => {
                self.accept(worker, *target);
                if let Some(target) = self.target_mut(*target) {
                    let (worker, cluster, reason) = (worker.clone(), *cluster, reason.clone());
                    target.refused.push(RefusedWorker { worker, cluster, reason });
                }
            }
            What::WorkerAccepted { worker, target } => self.accept(worker, *target),
            What::TargetCounted { target, counted } => {
                if let Some(target) = self.target_mut(*target) {
                    target.count(counted);
                }
            }
            What::TargetPlanned { target, planned } => {
                if let Some(target) = self.target_mut(*target) {
                    target.planned = Some(*planned);
                }
            }
            What::Outlook { target, left } => {
                if let Some(target) = self.target_mut(*target) {
                    target.outlook = Some(Outlook { at, left: *left });
                }
            }
            What::SessionOpened { session, target, cluster, processes } => {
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
            What::PhaseBegan { session, phase } => {
                if let Some(session) = self.sessions.get_mut(session) {
                    session.phase = *phase;
                }
            }
            What::SerialShare { session, expected } => {
                if let Some(session) = self.sessions.get_mut(session) {
                    session.serial_left = Some(*expected);
                }
            }
            What::SessionClosed { session, .. } => {
                self.sessions.remove(session);
            }
            What::ProcessEnded { process, .. } => {
                if let Some(session) = self.sessions.get_mut(&process.session) {
                    session.running.retain(|running| running.process != *process);
                }
            }
            What::SpecStarted { attempt, process, spec, .. } => {
                self.supersede(*attempt);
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
            What::SpecDone {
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
                    // A skip is shown when it counts, and by then the process may run another group.
                    session.running.retain(|running| running.attempt != *attempt);
                    // Only serial specs run in that phase.
                    serial = session.phase == Phase::Serial;
                    if let Some(left) = session.serial_left.as_mut().filter(|_| *selected) {
                        *left = left.saturating_sub(*expected);
                    }
                }
                if let Some(target) = self.open_target_mut(attempt.target).filter(|_| *selected) {
                    target.done += 1;
                    target.ran += *run_time;
                    target.ran_expected += *expected;
                    *target.states.entry(*state).or_default() += 1;
                    target.note(*attempt, *state, *expected, serial);
                    let is_listed = |failure: &Failure| {
                        failure.spec == *spec
                            && failure.attempt.is_some_and(|earlier| {
                                earlier.group == attempt.group && earlier != *attempt
                            })
                    };
                    if state.is_failure() && !target.failures.iter().any(is_listed) {
                        target.failures.push(Failure {
                            attempt: Some(*attempt),
                            spec: spec.clone(),
                            state: *state,
                            cluster: *cluster,
                            message: message.clone(),
                            lost: false,
                        });
                    }
                }
            }
            What::SuiteNodeDone { session, node, state, message } if state.is_failure() => {
                let place = self.sessions.get(session).map(|s| (s.target, s.cluster));
                if let Some((target, cluster)) = place
                    && let Some(target) = self.open_target_mut(target)
                {
                    target.failed_suite_nodes += u32::from(node != SUITE_PROCESS);
                    target.failures.push(Failure {
                        attempt: None,
                        spec: node.clone(),
                        state: *state,
                        cluster,
                        message: message.clone(),
                        lost: false,
                    });
                }
            }
            What::AttemptSealed { attempt } => {
                if let Some(target) = self.target_mut(attempt.target) {
                    target.unsealed.retain(|unsealed| unsealed.attempt != *attempt);
                }
            }
            What::AttemptLost { attempt, given_up, .. } => {
                if let Some(target) = self.open_target_mut(attempt.target) {
                    target.lost_attempts += 1;
                    target.lose(*attempt, *given_up);
                }
            }
            What::ClusterReady { cluster, ready, detail } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    cluster.unready = !ready;
                    // If one of several workers can reach it again, there is no other detail.
                    if *ready || !detail.is_empty() {
                        cluster.detail = if *ready { String::new() } else { detail.clone() };
                    }
                }
            }
            What::ClusterGivenUp { cluster, reason } => {
                if let Some(cluster) = self.cluster_mut(*cluster) {
                    cluster.given_up = Some(reason.clone());
                }
            }
            What::Cancelling { .. } => {
                self.cancelling = true;
                // It may end before it has begun.
                self.queued = None;
            }
            What::Warning { message } => self.warnings.push(message.clone()),
            What::TargetEnded { target, verdict, cause } => {
                if let Some(target) = self.target_mut(*target) {
                    if *verdict <= Verdict::Failed && cause.is_some() {
                        // The suite skipped itself: no spec is missing.
                        let rest = target.selected.saturating_sub(target.done);
                        *target.states.entry(SpecState::Skipped).or_default() += rest;
                        target.done += rest;
                    }
                    target.verdict = Some(*verdict);
                    target.cause.clone_from(cause);
                    target.ended = Some(at);
                }
            }
            What::RunEnded { verdict } => self.verdict = Some(*verdict),
            What::SuiteNodeDone { .. } | What::CleanedUp { .. } => {}
        }
    }

    /// Removes what is left of the earlier attempts of a group. No event says that they were returned.
    fn supersede(&mut self, by: AttemptId) {
        if by.number == 1 {
            return;
        }
        let is_earlier = |id: &AttemptId| AttemptId { number: by.number, ..*id } == by && *id != by;
        for session in self.sessions.values_mut() {
            session.running.retain(|running| !is_earlier(&running.attempt));
        }
        if let Some(target) = self.open_target_mut(by.target) {
            let open = target.unsealed.iter().map(|unsealed| unsealed.attempt);
            for attempt in open.filter(is_earlier).collect::<Vec<_>>() {
                target.lose(attempt, false);
            }
        }
    }

    /// Removes a worker from the refused ones, and the warning about it.
    fn accept(&mut self, worker: &str, target: TargetId) {
        let Some(target) = self.targets.get_mut(target.0 as usize) else { return };
        let Some(place) = target.refused.iter().position(|refused| refused.worker == worker) else {
            return;
        };
        let text = target.refused.remove(place).text(&target.name);
        self.warnings.retain(|warning| *warning != text);
    }

    /// Takes a cluster out of the warning that it has no worker.
    fn no_longer_waits_for(&mut self, cluster: &str) {
        self.warnings.retain_mut(|warning| {
            let Some(clusters) = warning.strip_prefix(WAITING) else { return true };
            let others: Vec<&str> = clusters.split(", ").filter(|name| *name != cluster).collect();
            let is_left = !others.is_empty();
            *warning = waiting_for(&others);
            is_left
        });
    }

    fn target_mut(&mut self, id: TargetId) -> Option<&mut TargetStatus> {
        self.targets.get_mut(id.0 as usize)
    }

    /// A target that has not ended. After the end, news of its workers does not count any more, or was
    /// already counted.
    fn open_target_mut(&mut self, id: TargetId) -> Option<&mut TargetStatus> {
        self.target_mut(id).filter(|target| target.verdict.is_none())
    }

    fn cluster_mut(&mut self, id: ClusterId) -> Option<&mut ClusterStatus> {
        self.clusters.get_mut(id.0 as usize)
    }
}

/// Events and snapshots carry warnings as text, also those of other versions, so these words must stay.
const WAITING: &str = "waiting for a worker of cluster ";

/// The warning that these clusters have no worker. It is withdrawn when one joins.
#[must_use]
pub fn waiting_for(clusters: &[&str]) -> String {
    format!("{WAITING}{}", clusters.join(", "))
}

/// Older coordinators do not send this start time. Then the time of the event is used.
fn sent_or(since: Timestamp, at: Timestamp) -> Timestamp {
    if since == Timestamp::default() { at } else { since }
}
