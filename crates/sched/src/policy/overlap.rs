//! Lets one serial group, which only waits, run beside the parallel groups of its target.
//!
//! Ginkgo runs serial specs only in a process 1, after all its other processes have exited. So the group gets a *side
//! session*: a second Ginkgo run on the cluster, with one process. It opens only together with an ordinary session, and
//! is never restarted. If it ends without a result, the group waits for a serial phase like any other.

use std::collections::BTreeSet;

use multibeam_model::{ClusterId, GroupId, TargetId};

use super::alone::has_small_nodes;
use crate::state::run::Run;
use crate::state::session::{BeforeSuiteState, Session};
use crate::tuning::MIN_OVERLAP;

impl Run {
    /// The group in the serial share of a new session that should get a side session.
    pub(crate) fn group_to_overlap(
        &self,
        id: TargetId,
        cluster: ClusterId,
        share: &BTreeSet<GroupId>,
    ) -> Option<GroupId> {
        let target = &self.targets[&id];
        let group = &target.groups[share.get(&target.hints.overlapping?)?];
        let plan = &group.plan;
        let pool = &target.parallel_pool;
        let has_twin = target
            .serial_groups(|other| other.plan.twin.is_some())
            .any(|other| other.plan.id != plan.id && other.plan.twin == plan.twin);
        let is_safe = !self.certified
            && !has_twin
            && plan.tag_limits.is_empty()
            && !group.was_skipped_or_lost()
            && target
                .groups
                .values()
                .all(|other| other.plan.serial || !other.plan.needs_exclusive_cluster())
            && !self.clusters[&cluster].capacity.is_some_and(has_small_nodes);
        let slots = self.count_free_slots(id, cluster);
        let processes = f64::from(slots.max(1)) * target.clusters.len() as f64;
        let parallel_time = pool.longest_duration().max(pool.total_duration().div_f64(processes));
        (is_safe && slots > 1 && plan.expected.min(parallel_time) >= MIN_OVERLAP).then_some(plan.id)
    }

    /// Whether the other session on its cluster keeps a session from starting its serial groups. A side session waits
    /// for the other's before-suite, which shows that the cluster is ready. An ordinary session waits until the side
    /// session has closed, and what a lost process has left of the group is deleted.
    pub(crate) fn waits_for_other_session(&self, session: &Session) -> bool {
        if session.is_side {
            return self
                .session_on(session.cluster)
                .is_some_and(|main| main.before_suite != BeforeSuiteState::Done);
        }
        let cluster = &self.clusters[&session.cluster];
        let overlapping = self.targets[&session.target].hints.overlapping;
        cluster.side_session.is_some()
            || overlapping
                .is_some_and(|group| cluster.has_pending_cleanup_for(session.target, group))
    }
}
