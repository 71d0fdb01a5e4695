//! Which serial groups a new session takes.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_model::{ClusterId, GroupId, TargetId};

use super::division::{ClusterLoad, first_share};
use crate::state::group::Group;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::state::target::Target;
use crate::tuning::{FILLING_TOLERANCE, MIN_FILLING};

impl Run {
    /// The serial groups that a new session of a target on a cluster takes.
    pub(crate) fn share_for(&self, id: TargetId, cluster: ClusterId) -> BTreeSet<GroupId> {
        let target = &self.targets[&id];
        let is_shared = |of: &Group| of.offer.is_none() && !of.shares.is_empty();
        let is_taken = |of: &Group| is_shared(of) || self.clusters[&cluster].blocks(id, of.plan.id);
        let is_wanted = |of: &Group| of.waits_for(cluster) && target.prefers(of, cluster);
        // Twins run together, so one that is taken holds the others back.
        let twins = target.serial_groups(|of| of.plan.twin.is_some());
        let held =
            BTreeSet::from_iter(twins.filter(|of| is_taken(of)).filter_map(|of| of.plan.twin));
        let is_held = |of: &Group| of.plan.twin.is_some_and(|twin| held.contains(&twin));
        let wanted = target.serial_groups(|of| !is_shared(of) && !is_held(of) && is_wanted(of));
        let wanted = Vec::from_iter(wanted.filter(|of| !is_taken(of)));
        // What was skipped or lost elsewhere is not left for others, which may not be allowed to take it.
        let tried = wanted.iter().filter(|of| of.was_tried()).filter_map(|of| of.plan.twin);
        let tried = BTreeSet::from_iter(tried);
        let is_own =
            |of: &&Group| of.was_tried() || of.plan.twin.is_some_and(|of| tried.contains(&of));
        let (own, waiting): (Vec<_>, Vec<_>) = wanted.into_iter().partition(is_own);
        let mut share = BTreeSet::from_iter(own.iter().map(|of| of.plan.id));
        if waiting.is_empty() {
            return share;
        }
        let mut clusters = self.cluster_loads(id, target, cluster);
        let mut pool: Vec<Duration> = target.pool.ranks().map(|rank| rank.expected.0).collect();
        pool.sort_unstable_by(|a, b| b.cmp(a));
        if let Some(busy) = self.host_bound(id, cluster) {
            // The parallel groups take this long wherever they run.
            pool.clear();
            if !self.begins_with_serial(id, cluster) {
                clusters[0].serial = busy;
            }
        }
        share.extend(first_share(waiting.iter().map(|of| &of.plan), &clusters, &pool));
        share
    }

    /// Whether the other clusters can finish the rest of a target while this one runs its share. Then it needs only
    /// process 1: further ones would get no group, and delay the share until they have started.
    pub(crate) fn is_filled_by(
        &self,
        id: TargetId,
        cluster: ClusterId,
        share: &BTreeSet<GroupId>,
    ) -> bool {
        let target = &self.targets[&id];
        let own: Duration = share.iter().map(|id| target.groups[id].plan.expected).sum();
        let rest = target.serial.time().saturating_sub(own);
        let others = &self.cluster_loads(id, target, cluster)[1..];
        let processes: usize = others.iter().map(|other| other.processes.len()).sum();
        if processes == 0
            || target.pool.count(|kind| kind.is_guessed) > 0
            || target.has_offer_for(cluster)
        {
            return false;
        }
        let even = rest.div_f64(others.len() as f64) + target.pool.time().div_f64(processes as f64);
        own >= MIN_FILLING && even.max(target.pool.longest()) <= own.mul_f64(FILLING_TOLERANCE)
    }

    /// How many processes of a target a cluster can have now.
    pub(crate) fn slots_for(&self, id: TargetId, cluster: ClusterId) -> u32 {
        let prepared = self.workers_on(cluster).filter(|(_, worker)| worker.prepared.contains(&id));
        let slots: u32 = prepared.map(|(_, worker)| worker.slots).sum();
        slots.min(self.limits.concurrency.per_cluster.unwrap_or(u32::MAX))
    }

    /// The clusters that the serial groups of a target are divided over, `cluster` first.
    fn cluster_loads(&self, id: TargetId, target: &Target, cluster: ClusterId) -> Vec<ClusterLoad> {
        let slots = |cluster: ClusterId| self.slots_for(id, cluster);
        let here = slots(cluster);
        // Whoever comes first starts as many processes as there are groups for. A cluster that is expected but
        // not there yet is assumed to be like this one.
        let mut groups = u32::try_from(self.unclaimed(id, cluster)).unwrap_or(u32::MAX);
        let mut idle = |cluster: ClusterId| {
            let slots = if slots(cluster) == 0 { here } else { slots(cluster) };
            let processes = slots.min(groups);
            groups -= processes;
            ClusterLoad::idle(processes)
        };
        let mut loads = vec![idle(cluster)];
        let others = target.clusters.iter().filter(|other| **other != cluster);
        for other in others.filter(|other| !target.table.is_set_aside(**other)) {
            let session = self.session_on(*other).filter(|session| session.target == id);
            if let Some(session) = session.filter(|_| self.serves(id, *other)) {
                loads.push(self.session_load(session));
            } else if self.is_expected(id, cluster, *other) {
                loads.push(idle(*other));
            }
        }
        loads
    }

    fn session_load(&self, session: &Session) -> ClusterLoad {
        let processes = session.processes.values();
        let serving = processes.filter(|process| process.serves() && !session.left_pool);
        ClusterLoad {
            serial: self.serial_load(session),
            has_share: true,
            processes: serving.map(|process| self.load(process)).collect(),
        }
    }

    /// Whether a part of the serial groups is left for another cluster when `cluster` takes its own: that
    /// works for the target or can, or nobody has worked for it yet and that may still come.
    fn is_expected(&self, id: TargetId, cluster: ClusterId, other: ClusterId) -> bool {
        let is_new = |on| self.clusters.get(&on).is_none_or(|of| !of.served.contains_key(&id));
        let is_first_round = is_new(cluster) && is_new(other);
        let works = self.sessions_of(id).any(|session| session.cluster == other);
        let is_free = self.clusters.get(&other).is_some_and(|c| c.session.is_none());
        let can = is_free && self.worker_with_room(id, other).is_some();
        self.serves(id, other) && (is_first_round || works || can)
    }

    /// Whether the process 1 of a session was started with a group that is done by now, or was taken from it: it
    /// would run that too.
    pub(crate) fn would_repeat(&self, session: &Session) -> bool {
        self.share_left(session).map(|(_, batch)| batch.len()).sum::<usize>() < session.share.len()
    }
}
