//! What follows when a process or a worker is gone.

use multibeam_model::command::Decision;
use multibeam_model::event::{Phase, What};
use multibeam_model::link::StopHow;
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{AttemptId, ClusterId, LossCause, ProcessId, WorkerId};

use super::attempts::hung_for;
use crate::messages::Output;
use crate::state::cluster::Cleaning;
use crate::state::group::SIGKILL;
use crate::state::process::{Process, Stop, StopReason};
use crate::state::run::Run;
use crate::state::target::Halt;
use crate::tuning::{CLEANUP_LIMIT, MAX_USELESS};

impl Run {
    pub(super) fn process_ended(
        &mut self,
        id: ProcessId,
        end: ProcessEnd,
        complete: bool,
        last_output: &str,
    ) {
        let Some(cluster) = self.sessions.get(&id.session).map(|of| of.cluster) else { return };
        // Its worker reports a crash as a failure, and also a kill after the last spec.
        let is_reported = self.process(id).is_some_and(|process| match end {
            ProcessEnd::Exit(_) => true,
            ProcessEnd::Signal(_) => {
                process.is_told_alone() && process.is_empty() && process.stopping().is_none()
            }
            ProcessEnd::LeaseExpired | ProcessEnd::NotStarted => false,
        });
        let now = self.now;
        let Some(process) = self.remove(id, end, complete) else {
            return;
        };
        if id.number.is_first()
            && (complete || is_reported)
            && let Some((session, target)) = self.session_mut(id.session)
        {
            target.unfinished.finish(session.cluster);
            let times = &mut target.node_times;
            let took = times.ending_since(&process).map(|since| now.since(since));
            times.wind_down = times.wind_down.max(took);
        }
        // The spec of a process that has crashed is not lost but failed, and it has not cleaned up either.
        let has_crashed = !complete
            && process.has_failed_last
            && process.stopping().is_none()
            && !matches!(end, ProcessEnd::Signal(SIGKILL) | ProcessEnd::LeaseExpired);
        for running in process.running() {
            if has_crashed {
                // A serial group counts as begun when it is handed out, and this one came after the crash.
                self.return_attempt(running.attempt);
                continue;
            }
            let cause = match process.stopping() {
                _ if process.is_hung(running.attempt) => hung_for(running),
                Some(Stop { why: StopReason::ClusterGivenUp, .. }) => {
                    LossCause::ClusterLost { cluster: self.clusters[&cluster].name.clone() }
                }
                Some(Stop {
                    how: StopHow::Kill,
                    why: StopReason::TargetStops | StopReason::Useless,
                    ..
                }) => LossCause::Killed,
                _ if end == ProcessEnd::LeaseExpired => {
                    LossCause::WorkerLost { worker: process.worker.0.clone() }
                }
                _ => LossCause::ProcessDied { end, last_output: last_output.to_owned() },
            };
            self.lose(running.attempt, cause);
        }
        self.return_all(process.not_begun());
        // The exit status of a cancelled process says nothing about its suite, and a resume has to know that.
        let is_cancelled = self.cancelled.is_some() && process.stopping().is_some();
        self.commit(vec![Decision::EndProcess {
            process: id,
            complete: complete && !is_cancelled,
        }]);
        // That a worker was cut off from its coordinator says nothing about the suite.
        if end != ProcessEnd::LeaseExpired {
            self.judge_end(&process, complete, last_output);
        }
        let lost: Vec<AttemptId> = process.running().iter().map(|run| run.attempt).collect();
        // A spec that had failed before it hung is not lost, but its clean-up was cut off all the same.
        let has_hung = process.stopping().is_some_and(|of| matches!(of.why, StopReason::Hung(_)));
        let has_leftovers = process.has_leftovers || has_hung && process.has_failed_last;
        if has_crashed || !lost.is_empty() || has_leftovers && !complete {
            self.clean_up(id, cluster, &lost, Some(process.worker));
        }
    }

    /// Takes a process out of its session.
    pub(super) fn remove(
        &mut self,
        id: ProcessId,
        end: ProcessEnd,
        complete: bool,
    ) -> Option<Process> {
        self.process(id)?;
        let session = self.sessions.get_mut(&id.session)?;
        let process = session.processes.remove(&id.number)?;
        if let Some(number) = session.numbers.get_mut(&id.number) {
            number.finished = complete;
        }
        self.passes.needs_full |= !complete;
        if id.number.is_first() && !complete {
            session.lose_first();
            if (session.progress > 0 || !session.is_lost())
                && let Some(target) = self.targets.get_mut(&session.target)
            {
                target.unfinished.lose(session.cluster);
            }
            // An interrupted process 1 skips what is left, as if there was nothing more to do. The others go on, and
            // there are no serial specs before they have finished and another process 1 has started.
            if session.phase == Phase::Draining && !session.processes.is_empty() {
                self.set_phase(id.session, Phase::Parallel);
            }
        }
        self.emit(What::ProcessEnded { process: id, end, complete });
        Some(process)
    }

    /// Decides whether the end of a process speaks against starting more like it.
    fn judge_end(&mut self, process: &Process, complete: bool, last_output: &str) {
        let Some(session) = self.sessions.get_mut(&process.id.session) else {
            return;
        };
        let is_productive = process.is_productive() || !process.running().is_empty();
        // One that never asked for a group failed in its before-suite.
        let is_useless = !complete || process.is_skipping() || !process.has_asked();
        if process.stopping().is_none() && !is_productive && is_useless {
            session.useless_ends += 1;
            last_output.clone_into(&mut session.last_output);
            session.closing |= session.useless_ends >= MAX_USELESS;
        } else if is_productive {
            session.useless_ends = 0;
        }
    }

    /// Has a worker remove what a dead process may have left in the cluster with these attempts: its own worker,
    /// or the next that can.
    pub(super) fn clean_up(
        &mut self,
        process: ProcessId,
        cluster: ClusterId,
        attempts: &[AttemptId],
        own: Option<WorkerId>,
    ) {
        let until = self.now + CLEANUP_LIMIT;
        let Some(cluster) = self.clusters.get_mut(&cluster) else {
            return;
        };
        let is_wanted = self.limits.cleanup && self.cancelled != Some(Halt::Kill);
        if !is_wanted || cluster.given_up {
            return;
        }
        let groups = attempts.iter().map(|attempt| (attempt.target, attempt.group)).collect();
        let by = own.clone().map(|worker| (worker, until));
        cluster.cleaning.insert(process, Cleaning { groups, by });
        self.out.extend(own.map(|worker| Output::CleanUp { worker, process }));
    }

    /// Finds a worker for each clean-up that has none.
    pub(super) fn order_clean_ups(&mut self) {
        let until = self.now + CLEANUP_LIMIT;
        for id in self.clusters.keys().copied().collect::<Vec<_>>() {
            let cleaner = self.cleaner(id);
            let Some((cluster, worker)) = self.clusters.get_mut(&id).zip(cleaner) else {
                continue;
            };
            for (&process, cleaning) in &mut cluster.cleaning {
                if cleaning.by.is_none() {
                    cleaning.by = Some((worker.clone(), until));
                    self.out.push(Output::CleanUp { worker: worker.clone(), process });
                }
            }
        }
    }

    /// A worker that holds a cluster for this run, because it has prepared a target or has processes.
    fn cleaner(&self, cluster: ClusterId) -> Option<WorkerId> {
        let has_processes =
            |id: &WorkerId| self.processes_on(cluster).any(|process| process.worker == *id);
        let mut workers = self.workers_on(cluster);
        workers.find(|(id, of)| !of.prepared.is_empty() || has_processes(id)).map(|of| of.0.clone())
    }

    /// Records that a worker is gone, and its processes have ended in this way.
    pub(super) fn worker_gone(&mut self, id: &WorkerId, end: ProcessEnd) {
        self.workers.remove(id);
        self.loads.remove(id);
        for cluster in self.clusters.values_mut() {
            cluster.workers.remove(id);
            for cleaning in cluster.cleaning.values_mut() {
                cleaning.by.take_if(|(worker, _)| worker == id);
            }
        }
        let here = self.processes().filter(|(_, process)| process.worker == *id);
        for (cluster, id) in Vec::from_iter(here.map(|(on, process)| (on.cluster, process.id))) {
            let Some(process) = self.remove(id, end, false) else {
                continue;
            };
            // News may have been lost with the worker, so any of its attempts may have begun.
            if !process.attempts().is_empty() {
                self.clean_up(id, cluster, &process.attempts(), None);
            }
            let cannot_have_begun = |attempt: &AttemptId| {
                let adoption = self.adoption.as_ref();
                adoption.is_some_and(|adoption| adoption.not_begun.contains(attempt))
            };
            let (not_begun, begun): (Vec<_>, Vec<_>) =
                process.inherited_attempts().partition(cannot_have_begun);
            let running = process.running().iter().map(|running| running.attempt);
            for attempt in running.chain(begun) {
                let worker = process.worker.0.clone();
                self.lose(attempt, LossCause::WorkerLost { worker });
            }
            self.return_all(not_begun.into_iter().chain(process.not_begun()));
            self.commit(vec![Decision::EndProcess { process: id, complete: false }]);
        }
    }
}
