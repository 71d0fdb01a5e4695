//! Updates the cluster availability of multi-cluster targets, and moves serial groups of specs off unhealthy or delayed
//! clusters. A session is one Ginkgo run on one cluster, and its share is its part of the serial groups.

use multibeam_model::link::StopMode;
use multibeam_model::remark::ClusterFinding;
use multibeam_model::{ClusterId, Moment, SessionId, TargetId};

use crate::messages::Output;
use crate::policy::recall::can_be_recalled;
use crate::state::group::Group;
use crate::state::health::ClusterHealth;
use crate::state::process::{Process, StopReason};
use crate::state::run::Run;
use crate::tuning::RECHECK_INTERVAL;

impl Run {
    /// Ends a step with its outputs about the health of clusters and about skipped groups, which follow its orders.
    pub(crate) fn emit_notices(&mut self, out: &mut Vec<Output>) {
        for (&target, state) in &mut self.targets {
            let ended = state.ended_skip_retries.drain(..);
            self.notices.extend(ended.map(|group| Output::SkipRetriesEnded { target, group }));
        }
        let run_end = out.pop_if(|output| matches!(output, Output::RunEnded { .. }));
        out.extend(self.notices.drain(..).chain(run_end));
    }

    pub(super) fn update_health(&mut self) {
        let tracked = self
            .targets
            .iter()
            .filter(|(_, target)| target.tracks_cluster_health() && target.can_start_groups());
        let tracked: Vec<_> = tracked.map(|(id, _)| *id).collect();
        for id in tracked {
            let sessions: Vec<_> = self.sessions_of(id).map(|session| session.id).collect();
            sessions.iter().for_each(|session| self.check_before_suite_stall(*session));
            self.update_availability(id);
            for session in sessions {
                self.check_after_suite_stall(session);
                self.withdraw_serial_groups(session);
            }
        }
    }

    /// When [`Self::update_health`] must run again.
    pub(super) fn next_health_check(&self) -> Option<Moment> {
        let availability_deadlines = self
            .targets
            .values()
            .filter(|target| target.can_start_groups())
            .flat_map(|target| target.availability.deadlines());
        let session_deadlines = self.sessions.values().flat_map(|session| {
            let share_recheck_at =
                self.may_lose_serial_share(session).then(|| self.now + RECHECK_INTERVAL);
            let after_suite_stalls_at = self.after_suite_stall_times(session).map(|(_, at)| at);
            [
                self.before_suite_stalls_at(session),
                self.before_suite_deadline(session),
                share_recheck_at,
                after_suite_stalls_at,
            ]
        });
        availability_deadlines.chain(session_deadlines.flatten()).filter(|at| *at > self.now).min()
    }

    /// Records what a worker reports about its cluster: the host, the worker's own shutdown, or the result of a health
    /// probe.
    pub(crate) fn note_finding(
        &mut self,
        target: TargetId,
        id: ClusterId,
        finding: ClusterFinding,
    ) {
        let probe = match finding {
            ClusterFinding::Host(host) => {
                self.clusters.entry(id).and_modify(|cluster| cluster.host = Some(host));
                return;
            }
            ClusterFinding::WorkerShuttingDown(worker) => {
                return self.note_worker_shutdown(id, &worker);
            }
            ClusterFinding::Identity(_) => return,
            ClusterFinding::Healthy => Ok(()),
            ClusterFinding::Broken(error) => Err(error),
        };
        if let Some(target) =
            self.targets.get_mut(&target).filter(|state| state.clusters.contains(&id))
        {
            target.health.note_probe(id, probe);
        }
    }

    /// Recomputes a target's availability table, and emits a notice for each cluster that enters (`SetAside`) or leaves
    /// quarantine.
    fn update_availability(&mut self, id: TargetId) {
        let table = self.availability_table(id);
        let Some(target) = self.targets.get_mut(&id) else { return };
        let before = std::mem::replace(&mut target.availability, table);
        for &cluster in &target.clusters {
            match (before.health(cluster), target.availability.health(cluster)) {
                (ClusterHealth::Quarantined(_), ClusterHealth::Quarantined(_)) => {}
                (ClusterHealth::Quarantined(_), _) => {
                    self.notices.push(Output::QuarantineLifted { target: id, cluster });
                }
                (_, ClusterHealth::Quarantined(reason)) => {
                    let reason = reason.clone();
                    self.notices.push(Output::SetAside { target: id, cluster, reason });
                }
                _ => {}
            }
        }
        if !before.potential_clusters().eq(target.availability.potential_clusters()) {
            target.skip_retries.clone().into_iter().for_each(|group| target.reindex_group(group));
        }
        target.mark_restricted_clusters();
        self.pass_schedule.changed |= before != target.availability;
    }

    /// Takes serial groups away from a session if another cluster is preferred, or if the session would run them too
    /// late.
    fn withdraw_serial_groups(&mut self, id: SessionId) {
        let session = &self.sessions[&id];
        let target = &self.targets[&session.target];
        let prefers_other_cluster =
            |sample: &Group| !target.is_preferred_cluster(sample, session.cluster);
        if let Some(first_process) =
            session.first_process().filter(|first_process| first_process.was_told_peers_exited())
        {
            let is_unstarted = |id| !first_process.is_running_group(id);
            // Process 1 is already running its serial share, which cannot be changed. To move the remaining groups,
            // recall the process: stop it after its current group.
            if target.availability.is_quarantine_enforced(session.cluster)
                && can_be_recalled(session, first_process)
                && self.remaining_serial_share(session).any(|(sample, groups)| {
                    prefers_other_cluster(sample) && groups.ids().any(is_unstarted)
                })
            {
                self.stop_process(first_process.id, StopMode::Recall, StopReason::Recalled);
            }
            return;
        }
        if session.first_process().is_some_and(Process::is_unknown_since_failover) {
            return;
        }
        let is_late = self.is_serial_share_delayed(session);
        // A self-skipped group must be retried on each cluster, so this cluster's retry cannot move to another.
        let must_run_here = |sample: &Group| {
            sample.skip_retry.is_some() && sample.needs_attempt_on(session.cluster)
        };
        let withdrawn = self.remaining_serial_share(session).filter(|(sample, _)| {
            prefers_other_cluster(sample) || is_late && !must_run_here(sample)
        });
        let withdrawn: Vec<_> = withdrawn.flat_map(|(_, batch)| batch.ids()).collect();
        let target = session.target;
        self.pass_schedule.changed |= !withdrawn.is_empty();
        withdrawn
            .into_iter()
            .for_each(|group| self.target_mut(target).remove_from_serial_share(group, id));
    }
}
