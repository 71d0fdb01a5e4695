//! The scheduler's timers. A session is one Ginkgo run on one cluster. An attempt is one execution of a group (a single
//! spec or an Ordered container).
//!
//! | timer | runs while | on expiry |
//! |---|---|---|
//! | spec timeout | a spec runs | the process is stopped as hung |
//! | stop | an interrupted process has not exited | the process is killed |
//! | cluster not ready | the API server is down, except during a disruptive group | the cluster is given up |
//! | no worker | no usable cluster of a target has a worker | the target ends |
//! | preparation | a worker has not prepared a target | the target stops waiting for the worker |
//! | takeover | a worker has not reconnected after a failover | its processes count as lost |
//! | idle process | a process leaves waiting groups to another cluster | the decision is rechecked |
//! | health | a cluster is throttled or has no worker, or a suite node runs | cluster health is updated |
//! | ramp-up | a group or process on a shared host has just started | it counts with its normal load weight |
//! | clean-up | a worker removes a dead process's objects | the scheduler stops waiting for the clean-up |

use multibeam_model::event::EventKind;
use multibeam_model::link::StopMode;
use multibeam_model::{AttemptId, ClusterId, Moment, ProcessId};

use crate::messages::Output;
use crate::state::process::{Process, RunningAttempt, StopReason};
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::{PREPARE_TIMEOUT, RECHECK_INTERVAL, STOP_MARGIN};

impl Run {
    /// When the next timer expires.
    pub(super) fn next_timer_deadline(&self) -> Option<Moment> {
        let processes = self.processes().flat_map(|(session, process)| {
            let hung = hang_deadline(process).map(|(at, _)| at);
            hung.into_iter().chain(self.kill_deadline(session, process))
        });
        let clusters = self.clusters.values().flat_map(|cluster| {
            let unready = if cluster.given_up { None } else { cluster.unready_since };
            let assignees =
                cluster.cleanups.values().filter_map(|cleaning| cleaning.assignee.as_ref());
            let cleaning = assignees.map(|(_, until)| *until);
            unready.map(|since| since + self.limits.cluster_unready).into_iter().chain(cleaning)
        });
        let targets = self.targets.values().filter_map(|target| {
            let since = target.no_worker_since?;
            target.is_active().then(|| since + self.limits.no_worker)
        });
        // The preparation timeout matters only while a target waits for its first session, or for a final teardown
        // session.
        let needs_worker = self.targets.values().any(|target| {
            (!target.prepared || target.may_need_teardown_session()) && target.ended.is_none()
        });
        let unprepared = self.workers.values().map(|worker| worker.joined_at + PREPARE_TIMEOUT);
        let unprepared = unprepared.filter(|at| needs_worker && *at > self.now);
        let failover_deadline = match &self.failover {
            Some(failover) if self.missing_workers().next().is_some() => Some(failover.deadline),
            _ => None,
        };
        let reconsider =
            self.pass_schedule.has_waiting_process.then(|| self.now + RECHECK_INTERVAL);
        processes
            .chain(failover_deadline)
            .chain(reconsider)
            .chain(clusters)
            .chain(targets)
            .chain(unprepared)
            .chain(self.next_health_check())
            .chain(self.next_ramp_up_end())
            .min()
    }

    /// Handles all expired timers.
    pub(super) fn expire_timers(&mut self) {
        self.lose_missing_workers();
        self.stop_overdue_processes();
        self.give_up_clusters();
        let now = self.now;
        for cluster in self.clusters.values_mut() {
            cluster
                .cleanups
                .retain(|_, job| job.assignee.as_ref().is_none_or(|(_, until)| *until > now));
        }
    }

    fn stop_overdue_processes(&mut self) {
        let mut due: Vec<(ProcessId, StopMode, StopReason)> = Vec::new();
        for (session, process) in self.processes() {
            if let Some((at, attempt)) = hang_deadline(process)
                && at <= self.now
            {
                due.push((process.id, StopMode::Hung, StopReason::Hung(attempt)));
            } else if let Some(stop) = process.stop_order()
                && self.kill_deadline(session, process).is_some_and(|at| at <= self.now)
            {
                due.push((process.id, StopMode::Kill, stop.reason));
            }
        }
        for (process, mode, reason) in due {
            self.stop_process(process, mode, reason);
        }
    }

    /// When to kill a process that is being stopped. Process 1 cannot exit before the others, so its grace period
    /// starts when they have exited.
    fn kill_deadline(&self, session: &Session, process: &Process) -> Option<Moment> {
        let stop = process.stop_order().filter(|stop| stop.mode != StopMode::Kill)?;
        // In two cases the running group may finish first, so there is no deadline yet: the process is only being
        // stopped to redistribute its serial groups (`Recall`), or the spec that hung ended before the stop order
        // arrived. The worker enforces the time limit of any spec that follows.
        let may_finish_first = |running: &RunningAttempt| match stop.mode {
            StopMode::Hung => !process.is_hung(running.attempt) || running.last_report > stop.at,
            mode => mode == StopMode::Recall,
        };
        if process.running_attempts().iter().any(may_finish_first) {
            return None;
        }
        let mut since = stop.at;
        if process.id.number.is_first() {
            if !session.has_only_first_process() {
                return None;
            }
            // The others may have ended just now.
            since = since.max(session.first_process_alone_since.unwrap_or(self.now));
        }
        Some(since + self.limits.teardown_timeout().max(self.limits.grace * 2 + STOP_MARGIN))
    }

    /// Restarts the outage timer of each cluster on which the disruptive attempt that caused the outage is still
    /// running. Such an outage is expected.
    pub(super) fn restart_disruption_timers(&mut self) {
        let disrupted =
            self.clusters.iter().filter_map(|(id, cluster)| Some((*id, cluster.disrupted_by?)));
        let expected_outages =
            disrupted.filter(|(id, attempt)| self.disruptive_attempt(*id) == Some(*attempt));
        let expected_outages: Vec<ClusterId> = expected_outages.map(|(id, _)| id).collect();
        for id in expected_outages {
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
                cluster.cleanups.clear();
                let name = &cluster.name;
                let secs = limit.as_secs();
                let reason = format!("{name} could not be used for {secs} s");
                self.outputs.push(Output::Event(EventKind::ClusterGivenUp { cluster: id, reason }));
            }
        }
    }
}

/// When a process counts as hung, and because of which attempt.
pub(super) fn hang_deadline(process: &Process) -> Option<(Moment, AttemptId)> {
    if process.stop_order().is_some_and(|stop| stop.mode >= StopMode::Hung) {
        return None;
    }
    let due = process.running_attempts().iter().filter_map(|running| {
        let limit = running.limit?;
        Some((running.last_report + limit, running.attempt))
    });
    due.min()
}
