//! Scheduling rules for parallel spec groups that need exclusive use of their cluster.
//!
//! A *disruptive* group is treated like a serial one, as far as Ginkgo allows: process 1 runs it once no other group
//! waits and the other processes have exited. So no process starts or exits while the API server is unavailable.
//!
//! A group that *binds pods* fails if concurrent specs have used up the node's free pod capacity. With
//! `processes: auto` on small nodes, it starts only on an idle cluster.

use multibeam_model::load::Capacity;
use multibeam_model::plan::{BuiltInLimit, GroupPlan};
use multibeam_model::{AttemptId, ClusterId};

use crate::state::cluster::Cluster;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::SMALL_NODE_PODS;

/// Whether the specs that run at once can fill a node of a cluster with this capacity.
fn has_small_nodes(capacity: Capacity) -> bool {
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
        let mut waiting = self.targets[&session.target].pool_for(session.cluster);
        // Do not wait for groups that process 1 cannot run (`avoid_first`): they may need the worker slot that process
        // 1 occupies.
        session.has_only_first_process()
            && waiting.all(|(group, _)| group.plan.takes_cluster() || group.plan.avoid_first)
    }

    /// Whether a disruptive group, serial or not, is in progress on a cluster.
    pub(crate) fn is_disrupted(&self, cluster: ClusterId) -> bool {
        self.disruptive_attempt(cluster).is_some()
    }

    /// The attempt of the disruptive group that is running or queued on a cluster.
    pub(crate) fn disruptive_attempt(&self, cluster: ClusterId) -> Option<AttemptId> {
        let first_process = self.session_on(cluster)?.first_process()?;
        let running = first_process.running().iter().map(|running| running.attempt);
        running.chain(first_process.queued()).find(|attempt| {
            let group = self.group(attempt.target, attempt.group);
            group.is_some_and(|group| group.plan.has_limit(BuiltInLimit::Disruptive))
        })
    }
}
