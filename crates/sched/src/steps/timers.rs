//! What is due by time alone.
//!
//! | timer | runs while | then |
//! |---|---|---|
//! | time limit of a spec | an attempt runs; it starts again with each report | the process is stopped as hung |
//! | stop | a process is interrupted | it is killed |
//! | cluster not ready | its API server does not answer, from the end of the disruptive group that has caused that | it is given up for the run |
//! | no worker | no usable cluster of a target has a worker | the target ends |
//! | preparation | a worker has not prepared a target | it does not count as one of its workers |
//! | takeover | a worker that should have processes has not come back | its processes are lost |
//! | waiting for another cluster | a process waits although there are groups | that is reconsidered |
//! | health | a cluster is held back or has no worker, or a suite node runs | see `policy::availability`, `policy::suite_nodes` |
//! | ramp | a group or process on a shared host is new | it weighs less (`policy::hosts`) |
//! | clean-up | a worker cleans up | it is no longer waited for |

use multibeam_model::event::What;
use multibeam_model::link::StopHow;
use multibeam_model::{AttemptId, ClusterId, Moment, ProcessId};

use crate::messages::Output;
use crate::state::process::{Process, Running, StopReason};
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::{PREPARE_LIMIT, RECONSIDER, STOP_MARGIN};

impl Run {
    /// When the next thing is due by time, as things stand.
    pub(super) fn next_due(&self) -> Option<Moment> {
        let processes = self.processes().flat_map(|(session, process)| {
            let hung = hung_at(process).map(|(at, _)| at);
            hung.into_iter().chain(self.kill_at(session, process))
        });
        let clusters = self.clusters.values().flat_map(|cluster| {
            let unready = cluster.unready_since.filter(|_| !cluster.given_up);
            let by = cluster.cleaning.values().filter_map(|cleaning| cleaning.by.as_ref());
            let cleaning = by.map(|(_, until)| *until);
            unready.map(|since| since + self.limits.cluster_unready).into_iter().chain(cleaning)
        });
        let targets = self.targets.values().filter_map(|target| {
            let since = target.no_worker_since?;
            target.goes_on().then(|| since + self.limits.no_worker)
        });
        // Whether a worker still counts matters only before the first session of a target, and before its last one.
        let waits = self.targets.values().any(|target| {
            (!target.prepared || target.may_get_last_session()) && target.ended.is_none()
        });
        let unprepared = self.workers.values().map(|worker| worker.since + PREPARE_LIMIT);
        let unprepared = unprepared.filter(|at| waits && *at > self.now);
        let adoption = self.adoption.as_ref().filter(|_| self.missing_workers().next().is_some());
        let reconsider = self.passes.somebody_waits.then(|| self.now + RECONSIDER);
        processes
            .chain(adoption.map(|adoption| adoption.until))
            .chain(reconsider)
            .chain(clusters)
            .chain(targets)
            .chain(unprepared)
            .chain(self.health_due())
            .chain(self.ramp_due())
            .min()
    }

    /// Does what is due.
    pub(super) fn expire(&mut self) {
        self.lose_missing_workers();
        self.stop_overdue();
        self.give_up_clusters();
        let now = self.now;
        for cluster in self.clusters.values_mut() {
            cluster.cleaning.retain(|_, job| job.by.as_ref().is_none_or(|(_, until)| *until > now));
        }
    }

    fn stop_overdue(&mut self) {
        let mut due: Vec<(ProcessId, StopHow, StopReason)> = Vec::new();
        for (session, process) in self.processes() {
            if let Some((at, attempt)) = hung_at(process)
                && at <= self.now
            {
                due.push((process.id, StopHow::Hung, StopReason::Hung(attempt)));
            } else if let Some(stop) = process.stopping()
                && self.kill_at(session, process).is_some_and(|at| at <= self.now)
            {
                due.push((process.id, StopHow::Kill, stop.why));
            }
        }
        for (process, how, why) in due {
            self.stop(process, how, why);
        }
    }

    /// When a process that is being stopped is killed. Process 1 cannot end before the others, so its time
    /// begins when they are gone.
    fn kill_at(&self, session: &Session, process: &Process) -> Option<Moment> {
        let stop = process.stopping().filter(|stop| stop.how != StopHow::Kill)?;
        // One that is recalled finishes its group first. So does one that has gone on to another spec before the order
        // to stop its hung one has come. Its worker watches the time of that spec.
        let finishes = |running: &Running| match stop.how {
            StopHow::Hung => !process.is_hung(running.attempt) || running.last_report > stop.at,
            how => how == StopHow::Recall,
        };
        if process.running().iter().any(finishes) {
            return None;
        }
        let mut since = stop.at;
        if process.id.number.is_first() {
            if !session.only_first() {
                return None;
            }
            // The others may have ended just now.
            since = since.max(session.alone_since.unwrap_or(self.now));
        }
        Some(since + self.limits.teardown().max(self.limits.grace * 2 + STOP_MARGIN))
    }

    /// Takes the time until now off each outage whose disruptive attempt still runs.
    pub(super) fn excuse_outages(&mut self) {
        let disrupted =
            self.clusters.iter().filter_map(|(id, cluster)| Some((*id, cluster.disrupted_by?)));
        let excused = disrupted.filter(|(id, attempt)| self.disruptor(*id) == Some(*attempt));
        let excused: Vec<ClusterId> = excused.map(|(id, _)| id).collect();
        for id in excused {
            if let Some(cluster) = self.clusters.get_mut(&id) {
                cluster.unready_since = Some(self.now);
            }
        }
    }

    fn give_up_clusters(&mut self) {
        let limit = self.limits.cluster_unready;
        for (&id, cluster) in self.clusters.iter_mut().filter(|(_, cluster)| !cluster.given_up) {
            if cluster.unready_since.is_some_and(|since| since + limit <= self.now) {
                cluster.given_up = true;
                cluster.cleaning.clear();
                let (name, secs) = (&cluster.name, limit.as_secs());
                let reason = format!("the API server of {name} was unavailable for {secs} s");
                self.out.push(Output::Event(What::ClusterGivenUp { cluster: id, reason }));
            }
        }
    }
}

/// When a process counts as hung, and because of which attempt.
pub(super) fn hung_at(process: &Process) -> Option<(Moment, AttemptId)> {
    if process.stopping().is_some_and(|stop| stop.how >= StopHow::Hung) {
        return None;
    }
    let due = process.running().iter().filter_map(|running| {
        let limit = running.limit?;
        Some((running.last_report + limit, running.attempt))
    });
    due.min()
}
