//! Sets up the scheduler's detection of unhealthy clusters, and reports its findings. An unhealthy cluster is
//! quarantined ("set aside" in messages): it gets only the work that no other cluster can do.

use std::collections::BTreeSet;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::spec_id::NameSource;
use multibeam_model::{ClusterId, SpecIndex, TargetId, WorkerId};

use super::ActiveRun;

impl ActiveRun {
    /// Makes the scheduler monitor the health of a target's clusters. Known failures do not count against a cluster.
    pub(super) fn monitor_cluster_health(&mut self, target: TargetId, catalog: &Catalog) {
        let mut known_failures = BTreeSet::new();
        if let Some(names) = self.spec.known_failures.get(target.0 as usize) {
            let specs = catalog.spec_list();
            let indices = names.iter().flat_map(|name| specs.resolve(name, NameSource::User));
            known_failures
                .extend(indices.filter_map(|index| u32::try_from(index).ok()).map(SpecIndex));
        }
        self.scheduler.enable_cluster_tracking(
            target,
            known_failures,
            self.prior_record.as_deref(),
        );
    }

    /// Shows and records that a cluster gets work again.
    pub(super) fn lift_quarantine(&mut self, target: TargetId, cluster: ClusterId) {
        let mut workers = self.workers_of(cluster);
        let Some(state) = self.target_mut(target) else { return };
        state.unhealthy_clusters.remove(&cluster);
        workers.retain(|worker| !state.mismatched_workers.contains(worker));
        for worker in workers {
            self.clear_worker_refusal(target, &worker);
        }
        let target = self.target_name(target);
        let cluster = self.cluster_name(cluster);
        self.warn_once(format!("for target {target}, cluster {cluster} is no longer set aside"));
    }

    /// Marks a cluster as quarantined, warns the user, and records the reason for each of the cluster's workers.
    pub(super) fn quarantine_cluster(
        &mut self,
        target: TargetId,
        cluster: ClusterId,
        reason: &str,
    ) {
        if let Some(state) = self.target_mut(target) {
            state.unhealthy_clusters.insert(cluster);
        }
        let reason = format!("set aside: {reason}");
        let target_name = self.target_name(target);
        let cluster_name = self.cluster_name(cluster);
        self.warn_once(format!("for target {target_name}, cluster {cluster_name} is {reason}"));
        for worker in self.workers_of(cluster) {
            self.record_worker_refusal(target, &worker, cluster, reason.clone());
        }
    }

    fn workers_of(&self, cluster: ClusterId) -> Vec<WorkerId> {
        let in_cluster =
            self.workers.iter().filter(|(_, worker_cluster)| **worker_cluster == cluster);
        in_cluster.map(|(worker, _)| worker.clone()).collect()
    }
}
