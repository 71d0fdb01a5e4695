//! Scheduling rules for parallel spec groups that need exclusive use of their cluster.
//!
//! A *disruptive* group restarts cluster components, so it is treated much like a serial group. Ginkgo's process 1 runs
//! it when no other group is waiting and all other processes have exited. This ensures that no process starts or exits
//! while the API server is unavailable.
//!
//! A group that *binds pods* directly to a node fails if concurrent specs have used up that node's pod capacity. With
//! `processes: auto` on small nodes, such a group starts only on an idle cluster.

use multibeam_model::load::Capacity;
use multibeam_model::plan::{BuiltInLimit, GroupPlan};
use multibeam_model::{AttemptId, ClusterId};

use crate::state::cluster::Cluster;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::SMALL_NODE_PODS;

/// Whether the nodes have room for so few pods that concurrent specs could fill a node.
pub(super) fn has_small_nodes(capacity: Capacity) -> bool {
    capacity.pods < capacity.nodes.saturating_mul(SMALL_NODE_PODS)
}

impl Cluster {
    /// Whether a parallel group needs exclusive use of this cluster.
    pub(crate) fn must_run_alone(&self, plan: &GroupPlan) -> bool {
        plan.has_limit(BuiltInLimit::Disruptive)
            || self.capacity.is_some_and(has_small_nodes) && plan.has_limit(BuiltInLimit::BindsPods)
    }
}

impl Run {
    /// Whether a session (one Ginkgo run on one cluster) may run its disruptive groups now.
    pub(crate) fn may_disrupt(&self, session: &Session) -> bool {
        let mut waiting = self.targets[&session.target].waiting_batches_for(session.cluster);
        // Do not wait for groups that process 1 cannot run (`avoid_first`): they may need the worker slot that process
        // 1 occupies.
        session.has_only_first_process()
            && waiting
                .all(|(group, _)| group.plan.needs_exclusive_cluster() || group.plan.avoid_first)
    }

    /// Whether a disruptive group, serial or not, is in progress on a cluster.
    pub(crate) fn is_disrupted(&self, cluster: ClusterId) -> bool {
        self.disruptive_attempt(cluster).is_some()
    }

    /// The attempt of the disruptive group that is running or queued on a cluster.
    pub(crate) fn disruptive_attempt(&self, cluster: ClusterId) -> Option<AttemptId> {
        let first_process = self.session_on(cluster)?.first_process()?;
        let running = first_process.running_attempts().iter().map(|running| running.attempt);
        running.chain(first_process.queued_attempt()).find(|attempt| {
            let group = self.group(attempt.target, attempt.group);
            group.is_some_and(|group| group.plan.has_limit(BuiltInLimit::Disruptive))
        })
    }
}
