//! Parallel groups that need their cluster to themselves.
//!
//! A *disruptive* group is treated like a serial one, as far as Ginkgo allows: process 1 runs it when the other
//! groups are gone and the other processes have ended. So no process starts or ends while the API server is away.
//!
//! A group that *binds pods* fails if its neighbours have filled the node. With `processes: auto` on small nodes, it
//! begins only on an idle cluster.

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
    /// Whether nothing may run here beside a parallel group.
    pub(crate) fn must_run_alone(&self, plan: &GroupPlan) -> bool {
        plan.has_limit(BuiltInLimit::Disruptive)
            || self.capacity.is_some_and(has_small_nodes) && plan.has_limit(BuiltInLimit::BindsPods)
    }
}

impl Run {
    /// Whether it is the turn of the disruptive groups in a session.
    pub(crate) fn may_disrupt(&self, session: &Session) -> bool {
        let mut waiting = self.targets[&session.target].pool_for(session.cluster);
        // Groups that process 1 cannot run may be waiting for its slot.
        session.has_only_first_process()
            && waiting.all(|(group, _)| group.plan.takes_cluster() || group.plan.avoid_first)
    }

    /// Whether a disruptive group, serial or not, is in progress on a cluster.
    pub(crate) fn is_disrupted(&self, cluster: ClusterId) -> bool {
        self.disruptive_attempt(cluster).is_some()
    }

    /// The attempt of that group.
    pub(crate) fn disruptive_attempt(&self, cluster: ClusterId) -> Option<AttemptId> {
        let first_process = self.session_on(cluster)?.first_process()?;
        let running = first_process.running().iter().map(|running| running.attempt);
        running.chain(first_process.queued()).find(|attempt| {
            let group = self.group(attempt.target, attempt.group);
            group.is_some_and(|group| group.plan.has_limit(BuiltInLimit::Disruptive))
        })
    }
}
