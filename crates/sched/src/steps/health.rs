//! Updates the cluster availability of multi-cluster targets, and moves serial groups of specs off unhealthy or delayed
//! clusters. A session is one Ginkgo run on one cluster, and its share is its part of the serial groups.

use multibeam_model::link::StopMode;
use multibeam_model::remark::ClusterFinding;
use multibeam_model::{ClusterId, Moment, SessionId, TargetId};

use crate::messages::SchedulerNotice;
use crate::policy::recall::can_be_recalled;
use crate::state::group::Group;
use crate::state::health::ClusterHealth;
use crate::state::process::{Process, StopReason};
use crate::state::run::Run;
use crate::tuning::RECHECK_INTERVAL;

impl Run {
    pub(super) fn update_health(&mut self) {
        let tracked = self
            .targets
            .iter()
            .filter(|(_, target)| target.tracks_cluster_health() && target.is_open());
        for id in Vec::from_iter(tracked.map(|(id, _)| *id)) {
            let sessions = Vec::from_iter(self.sessions_of(id).map(|session| session.id));
            sessions.iter().for_each(|session| self.watch_before_suite(*session));
            self.update_availability(id);
            for session in sessions {
                self.watch_after_suite(session);
                self.withdraw_share(session);
            }
        }
    }

    /// When [`Self::update_health`] must run again.
    pub(super) fn next_health_check(&self) -> Option<Moment> {
        let tables = self
            .targets
            .values()
            .filter(|target| target.is_open())
            .flat_map(|target| target.availability.deadlines());
        let sessions = self.sessions.values().flat_map(|session| {
            let share_recheck_at =
                self.may_lose_share(session).then(|| self.now + RECHECK_INTERVAL);
            let after_suite_stalls_at = self.after_suite_stall_times(session).map(|(_, at)| at);
            [
                self.before_suite_stalls_at(session),
                self.before_suite_deadline(session),
                share_recheck_at,
                after_suite_stalls_at,
            ]
        });
        tables.chain(sessions.flatten()).filter(|at| *at > self.now).min()
    }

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
            ClusterFinding::Leaving(worker) => return self.note_worker_shutdown(id, &worker),
            ClusterFinding::Works => Ok(()),
            ClusterFinding::Broken(error) => Err(error),
        };
        if let Some(target) =
            self.targets.get_mut(&target).filter(|state| state.clusters.contains(&id))
        {
            target.health.note_probe(id, probe);
        }
    }

    fn update_availability(&mut self, id: TargetId) {
        let table = self.availability_table(id);
        let Some(target) = self.targets.get_mut(&id) else { return };
        let before = std::mem::replace(&mut target.availability, table);
        for &cluster in &target.clusters {
            match (before.health(cluster), target.availability.health(cluster)) {
                (ClusterHealth::Quarantined(_), ClusterHealth::Quarantined(_)) => {}
                (ClusterHealth::Quarantined(_), _) => {
                    self.notices.push(SchedulerNotice::QuarantineLifted { target: id, cluster });
                }
                (_, ClusterHealth::Quarantined(reason)) => {
                    let reason = reason.clone();
                    self.notices.push(SchedulerNotice::SetAside { target: id, cluster, reason });
                }
                _ => {}
            }
        }
        if !before.reachable_clusters().eq(target.availability.reachable_clusters()) {
            target.offers.clone().into_iter().for_each(|group| target.reindex_group(group));
        }
        target.mark_restricted_clusters();
        self.passes.changed |= before != target.availability;
    }

    /// Takes serial groups away from a session if another cluster is preferred, or if the session would run them too
    /// late.
    fn withdraw_share(&mut self, id: SessionId) {
        let session = &self.sessions[&id];
        let target = &self.targets[&session.target];
        let is_outranked = |sample: &Group| !target.is_preferred_cluster(sample, session.cluster);
        if let Some(first_process) =
            session.first_process().filter(|first_process| first_process.knows_others_ended())
        {
            let is_unstarted = |id| !first_process.is_running_group(id);
            // The share of process 1 is fixed, so the process must exit before its groups can move.
            if target.availability.is_quarantine_enforced(session.cluster)
                && can_be_recalled(session, first_process)
                && self
                    .remaining_serial_share(session)
                    .any(|(sample, groups)| is_outranked(sample) && groups.ids().any(is_unstarted))
            {
                self.stop_process(first_process.id, StopMode::Recall, StopReason::Recalled);
            }
            return;
        }
        if session.first_process().is_some_and(Process::awaits_inventory) {
            return;
        }
        let is_late = self.is_late_for_share(session);
        // A self-skipped group must be retried on each cluster, so this cluster's retry cannot move to another.
        let must_run_here =
            |sample: &Group| sample.offer.is_some() && sample.needs_attempt_on(session.cluster);
        let withdrawn = self
            .remaining_serial_share(session)
            .filter(|(sample, _)| is_outranked(sample) || is_late && !must_run_here(sample));
        let withdrawn = withdrawn.flat_map(|(_, batch)| batch.ids());
        let (withdrawn, target) = (Vec::from_iter(withdrawn), session.target);
        self.passes.changed |= !withdrawn.is_empty();
        withdrawn
            .into_iter()
            .for_each(|group| self.target_mut(target).remove_from_share(group, id));
    }
}
