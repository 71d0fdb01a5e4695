//! Chooses the *share* of a new session (one Ginkgo run on one cluster): the serial spec groups that its process 1 will
//! run.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_model::{ClusterId, GroupId, TargetId};

use super::division::{ClusterLoad, first_cluster_serial_share};
use crate::state::cluster::Cluster;
use crate::state::group::Group;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::state::target::Target;
use crate::tuning::{MIN_SERIAL_ONLY_SHARE, SERIAL_ONLY_TOLERANCE};

impl Run {
    /// The serial groups that a new session of a target on a cluster takes.
    pub(crate) fn choose_serial_share(
        &self,
        id: TargetId,
        cluster: ClusterId,
    ) -> BTreeSet<GroupId> {
        let target = &self.targets[&id];
        let is_assigned =
            |group: &Group| group.skip_retry.is_none() && !group.serial_sessions.is_empty();
        let is_unavailable = |group: &Group| {
            is_assigned(group) || self.clusters[&cluster].has_pending_cleanup_for(id, group.plan.id)
        };
        let is_eligible = |group: &Group| {
            group.needs_attempt_on(cluster) && target.is_preferred_cluster(group, cluster)
        };
        // Twins (groups with the same spec text) must be in the same share. If one twin is unavailable, skip them all.
        let twins = target.serial_groups(|group| group.plan.twin.is_some());
        let blocked_twins: BTreeSet<_> = twins
            .filter(|group| is_unavailable(group))
            .filter_map(|group| group.plan.twin)
            .collect();
        let has_blocked_twin =
            |group: &Group| group.plan.twin.is_some_and(|twin| blocked_twins.contains(&twin));
        let eligible = target.serial_groups(|group| {
            !is_assigned(group) && !has_blocked_twin(group) && is_eligible(group)
        });
        let eligible: Vec<_> = eligible.filter(|group| !is_unavailable(group)).collect();
        // Take every group that was skipped or lost elsewhere, because other clusters may not be allowed to run it.
        let tried_twins: BTreeSet<_> = eligible
            .iter()
            .filter(|group| group.was_skipped_or_lost())
            .filter_map(|group| group.plan.twin)
            .collect();
        let is_retry = |group: &&Group| {
            group.was_skipped_or_lost()
                || group.plan.twin.is_some_and(|group| tried_twins.contains(&group))
        };
        let (retries, first_attempts): (Vec<_>, Vec<_>) = eligible.into_iter().partition(is_retry);
        let mut share: BTreeSet<_> = retries.iter().map(|group| group.plan.id).collect();
        if first_attempts.is_empty() {
            return share;
        }
        let mut clusters = self.cluster_loads(id, target, cluster);
        let mut pool: Vec<Duration> =
            target.parallel_pool.ranks().map(|rank| rank.expected.0).collect();
        pool.sort_unstable_by(|a, b| b.cmp(a));
        if let Some(host_busy_time) = self.host_bottleneck_time(id, cluster) {
            // The shared host is the bottleneck, so the parallel groups take `host_busy_time` however they are
            // distributed. Treat that time as a fixed load on this cluster, unless it runs its serial groups first.
            pool.clear();
            if !self.runs_serial_first(id, cluster) {
                clusters[0].serial = host_busy_time;
            }
        }
        share.extend(first_cluster_serial_share(
            first_attempts.iter().map(|group| &group.plan),
            &clusters,
            &pool,
        ));
        share
    }

    /// Whether the other clusters can finish the rest of a target while `cluster` runs its serial share. If so,
    /// `cluster` needs only process 1: more processes would get no group, and their start-up would delay the share.
    pub(crate) fn should_run_only_serial_groups(
        &self,
        id: TargetId,
        cluster: ClusterId,
        share: &BTreeSet<GroupId>,
    ) -> bool {
        let target = &self.targets[&id];
        let share_time: Duration = share.iter().map(|id| target.groups[id].plan.expected).sum();
        let other_serial_time = target.serial_pool.total_duration().saturating_sub(share_time);
        let others = &self.cluster_loads(id, target, cluster)[1..];
        let processes: usize = others.iter().map(|other| other.processes.len()).sum();
        if processes == 0
            || target.parallel_pool.count(|kind| kind.has_guessed_duration) > 0
            || target.has_retry_for(cluster)
        {
            return false;
        }
        let others_time = other_serial_time.div_f64(others.len() as f64)
            + target.parallel_pool.total_duration().div_f64(processes as f64);
        share_time >= MIN_SERIAL_ONLY_SHARE
            && others_time.max(target.parallel_pool.longest_duration())
                <= share_time.mul_f64(SERIAL_ONLY_TOLERANCE)
    }

    /// How many processes of a target a cluster can have now.
    pub(crate) fn slots_for(&self, id: TargetId, cluster: ClusterId) -> u32 {
        let prepared =
            self.workers_on(cluster).filter(|(_, worker)| worker.prepared_targets.contains(&id));
        let slots: u32 = prepared.map(|(_, worker)| worker.slots).sum();
        slots.min(self.limits.concurrency.per_cluster.unwrap_or(u32::MAX))
    }

    /// The current load of each cluster among which the target's serial groups are divided, starting with `cluster`.
    fn cluster_loads(&self, id: TargetId, target: &Target, cluster: ClusterId) -> Vec<ClusterLoad> {
        let slots = |cluster: ClusterId| self.slots_for(id, cluster);
        let local_slots = slots(cluster);
        // Assume that each idle cluster starts one process per unclaimed parallel group, up to its number of slots. A
        // cluster that has no workers yet is assumed to have as many slots as `cluster`.
        let mut unclaimed_groups =
            u32::try_from(self.count_unclaimed_groups(id, cluster)).unwrap_or(u32::MAX);
        let mut idle_cluster_load = |cluster: ClusterId| {
            let slots = if slots(cluster) == 0 { local_slots } else { slots(cluster) };
            let processes = slots.min(unclaimed_groups);
            unclaimed_groups -= processes;
            ClusterLoad::idle(processes)
        };
        let mut loads = vec![idle_cluster_load(cluster)];
        let others = target.clusters.iter().filter(|other| **other != cluster);
        for other in others.filter(|other| !target.availability.is_quarantine_enforced(**other)) {
            let session = self.session_on(*other).filter(|session| session.target == id);
            if let Some(session) = session
                && self.can_serve_target(id, *other)
            {
                loads.push(self.session_load(session));
            } else if self.should_reserve_share(id, cluster, *other) {
                loads.push(idle_cluster_load(*other));
            }
        }
        loads
    }

    fn session_load(&self, session: &Session) -> ClusterLoad {
        let processes = session.processes.values();
        let serving = processes
            .filter(|process| process.accepts_groups() && !session.declines_parallel_groups);
        ClusterLoad {
            serial: self.serial_time_left(session),
            has_share: true,
            processes: serving.map(|process| self.remaining_work(process)).collect(),
        }
    }

    /// Whether `cluster` should leave some serial groups for `other`. It should if `other` is running the target or
    /// could start it now, or if neither cluster has run the target yet.
    fn should_reserve_share(&self, id: TargetId, cluster: ClusterId, other: ClusterId) -> bool {
        let is_new = |cluster_id| {
            self.clusters
                .get(&cluster_id)
                .is_none_or(|state| !state.last_session_by_target.contains_key(&id))
        };
        let is_first_round = is_new(cluster) && is_new(other);
        let is_running = self.sessions_of(id).any(|session| session.cluster == other);
        let is_free = self.clusters.get(&other).is_some_and(Cluster::is_free);
        let can_start = is_free && self.worker_with_free_slot(id, other).is_some();
        self.can_serve_target(id, other) && (is_first_round || is_running || can_start)
    }

    /// Whether a session's process 1 would wrongly run a group that has been completed or reassigned since the process
    /// started.
    pub(crate) fn has_stale_serial_share(&self, session: &Session) -> bool {
        self.remaining_serial_share(session).map(|(_, batch)| batch.len()).sum::<usize>()
            < session.serial_share.len()
    }
}
