//! Computes the [`AvailabilityTable`] of a multi-cluster target, and uses it to decide which clusters may run a group.
//!
//! Poor health never excludes a cluster, it only lowers the cluster's rank. A group goes to the best cluster that can
//! take it now. Quarantined clusters rank last, and among the rest, those that have already lost an attempt of the
//! group. Even the worst cluster gets the groups that no other cluster can run.

use multibeam_model::{ClusterId, Moment, TargetId};

use super::{Ineligibility, refuse_if};
use crate::state::availability::{Availability, AvailabilityRow, AvailabilityTable};
use crate::state::group::Group;
use crate::state::health::ClusterHealth;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::state::target::{SampledBatch, Target};
use crate::tuning::{MAX_TEARDOWN_WAIT, PREPARE_TIMEOUT};

impl Target {
    /// Whether a cluster may run a parallel group.
    pub(crate) fn check_cluster_allowed(
        &self,
        group: &Group,
        cluster: ClusterId,
    ) -> Result<(), Ineligibility> {
        refuse_if(
            group.skip_retry.is_some() && !group.needs_attempt_on(cluster),
            Ineligibility::RetryNotNeeded,
        )?;
        refuse_if(!self.is_preferred_cluster(group, cluster), Ineligibility::Outranked)
    }

    /// The waiting groups that a cluster may run, in batches of groups with the same scheduling properties. Each batch
    /// comes with one representative group.
    pub(crate) fn waiting_batches_for(
        &self,
        cluster: ClusterId,
    ) -> impl Iterator<Item = SampledBatch<'_>> {
        self.sampled_batches(&self.parallel_pool)
            .filter(move |(sample, _)| self.check_cluster_allowed(sample, cluster).is_ok())
    }

    /// Whether no higher-ranked cluster can run the group. Serial groups with the same spec text (twins) must run on
    /// the same cluster, so a loss of one counts against that cluster for all of them.
    pub(crate) fn is_preferred_cluster(&self, group: &Group, cluster: ClusterId) -> bool {
        let twin = if self.has_lost_twin { group.plan.twin } else { None };
        let twins = || {
            self.sampled_batches(&self.serial_pool).filter(|(sample, _)| sample.plan.twin == twin)
        };
        let has_lost = |id| {
            group.lost_on.contains(&id)
                || twin.is_some() && twins().any(|(sample, _)| sample.lost_on.contains(&id))
        };
        let rank = |id: ClusterId| (self.availability.is_quarantined(id), has_lost(id));
        let has_tried =
            |id| group.skip_retry.as_ref().is_some_and(|retry| retry.tried_on.contains(&id));
        let cluster_rank = rank(cluster);
        cluster_rank == (false, false)
            || !self
                .availability
                .available_now()
                .any(|id| !has_tried(id) && rank(id) < cluster_rank)
    }

    /// Whether a group that was skipped or lost waits for this cluster.
    pub(crate) fn has_retry_for(&self, cluster: ClusterId) -> bool {
        let mut batches = self
            .sampled_batches(&self.parallel_pool)
            .chain(self.sampled_batches(&self.serial_pool));
        batches.any(|(sample, _)| {
            sample.was_skipped_or_lost()
                && sample.needs_attempt_on(cluster)
                && self.is_preferred_cluster(sample, cluster)
        })
    }

    pub(crate) fn mark_restricted_clusters(&mut self) {
        for id in self.clusters.clone() {
            let is_restricted = self.availability.is_quarantine_enforced(id)
                || self
                    .sample_groups()
                    .any(|sample| self.check_cluster_allowed(sample, id).is_err());
            self.availability.0.entry(id).and_modify(|row| row.is_restricted = is_restricted);
        }
    }
}

impl Run {
    /// Computes a target's table, with no cluster marked as restricted.
    pub(crate) fn availability_table(&self, id: TargetId) -> AvailabilityTable {
        let clusters = self.targets[&id].clusters.iter();
        let mut table = AvailabilityTable(
            clusters.map(|cluster| (*cluster, self.availability_row(id, *cluster))).collect(),
        );
        let healthy =
            table.available_now().filter(|other| *table.health(*other) == ClusterHealth::Healthy);
        let limit = healthy.filter_map(|other| self.results_expected_until(id, other)).max();
        for row in table.0.values_mut() {
            if let ClusterHealth::Suspect(resume_at) = row.health {
                row.throttled_until = limit.map(|limit| resume_at.min(limit));
            }
        }
        table
    }

    /// Until when it is worth waiting for a cluster's results for a target. `None` if it is not. A session that has run
    /// out of specs may never end by itself: its `ReportAfterSuite` waits for the specs of the other clusters.
    fn results_expected_until(&self, id: TargetId, cluster: ClusterId) -> Option<Moment> {
        let session = self.session_on(cluster);
        let teardown = session.and_then(Session::first_process).and_then(Process::teardown_since);
        let until = teardown.map_or(Moment(u64::MAX), |since| since + MAX_TEARDOWN_WAIT);
        (session.is_none_or(|session| session.target == id) && self.now < until).then_some(until)
    }

    /// Computes a cluster's row, without its throttle and restrictions. A cluster without a prepared worker has a
    /// deadline for getting one, after which it counts as never available.
    fn availability_row(&self, id: TargetId, cluster: ClusterId) -> AvailabilityRow {
        let target = &self.targets[&id];
        let now = self.now;
        let Some(state) = self.clusters.get(&cluster) else {
            return AvailabilityRow {
                availability: Availability::Never,
                ..AvailabilityRow::default()
            };
        };
        let workers = || self.workers_on(cluster).map(|(_, worker)| worker);
        let is_prepared = workers().any(|worker| worker.prepared_targets.contains(&id));
        let prepare_deadline = (!is_prepared).then(|| {
            let candidates = workers().filter(|worker| !worker.refused_targets.contains(&id));
            candidates
                .map(|worker| worker.joined_at + PREPARE_TIMEOUT)
                .filter(|until| now < *until)
                .max()
        });
        let worker_wait = prepare_deadline.map(|prepare_deadline| {
            let previous = target.availability.0.get(&cluster).and_then(|row| row.worker_wait);
            let since = previous.map_or(now, |(since, _)| since);
            (
                since,
                prepare_deadline.unwrap_or(
                    since + self.limits.no_worker.min(self.limits.worker_loss_timeout()),
                ),
            )
        });
        let is_stalled = self.session_on(cluster).is_some_and(|session| {
            session.target == id
                && session.before_suite_stalled
                && session.starting_since().is_some()
                && !session.processes.values().any(Process::has_requested_group)
        });
        let has_timed_out = worker_wait.is_some_and(|(_, until)| until <= now);
        let availability =
            if has_timed_out || state.given_up || self.is_cluster_excluded(id, cluster) {
                Availability::Never
            } else if prepare_deadline == Some(None) || is_stalled || !state.is_ready() {
                Availability::Later
            } else {
                Availability::Now
            };
        AvailabilityRow {
            availability,
            health: target.health.cluster_health(cluster),
            worker_wait,
            ..AvailabilityRow::default()
        }
    }
}
