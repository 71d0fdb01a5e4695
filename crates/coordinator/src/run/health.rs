//! Tells the scheduler what it needs to judge the health of clusters, and shows what it finds.

use std::collections::BTreeSet;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::spec_id::Writer;
use multibeam_model::{ClusterId, SpecIndex, TargetId, WorkerId};
use multibeam_sched::Notice;

use super::ActiveRun;

impl ActiveRun {
    /// Has the scheduler watch the clusters of a target. Known failures are no evidence against them.
    pub(super) fn watch_clusters(&mut self, target: TargetId, catalog: &Catalog) {
        let mut known = BTreeSet::new();
        if let Some(names) = self.known_failures.by_target.get(target.0 as usize) {
            let specs = catalog.list();
            let named = names.iter().flat_map(|name| specs.resolve(name, Writer::Person));
            known.extend(named.filter_map(|at| u32::try_from(at).ok()).map(SpecIndex));
        }
        self.scheduler.watch(target, known, self.past.as_deref());
    }

    pub(super) fn act_on_notices(&mut self) {
        for notice in self.scheduler.take_notices() {
            match notice {
                Notice::OfferEnded { target, group } => self.end_offer(target, group),
                Notice::OfferRefused => self.warn_once(
                    "skipped specs are not tried on other clusters while an aggregator is older than 0.7".to_owned(),
                ),
                Notice::Restored { target, cluster } => self.restore_cluster(target, cluster),
                Notice::SetAside { target, cluster, reason } => {
                    self.set_aside(target, cluster, &reason);
                }
            }
        }
    }

    /// Shows and records that a cluster gets work again.
    fn restore_cluster(&mut self, target: TargetId, cluster: ClusterId) {
        let mut workers = self.workers_of(cluster);
        let Some(state) = self.target_mut(target) else { return };
        state.set_aside.remove(&cluster);
        workers.retain(|worker| !state.mismatched.contains(worker));
        for worker in workers {
            self.no_longer_refused(target, &worker);
        }
        let (target, cluster) = (self.target_name(target), self.cluster_name(cluster));
        self.warn_once(format!("for target {target}, cluster {cluster} is no longer set aside"));
    }

    /// Shows and records that a cluster gets only the work that no other can do.
    fn set_aside(&mut self, target: TargetId, cluster: ClusterId, reason: &str) {
        if let Some(state) = self.target_mut(target) {
            state.set_aside.insert(cluster);
        }
        let reason = format!("set aside: {reason}");
        let (of, name) = (self.target_name(target), self.cluster_name(cluster));
        self.warn_once(format!("for target {of}, cluster {name} is {reason}"));
        for worker in self.workers_of(cluster) {
            self.note_refusal(target, &worker, cluster, reason.clone());
        }
    }

    fn workers_of(&self, cluster: ClusterId) -> Vec<WorkerId> {
        let here = self.workers.iter().filter(|(_, of)| **of == cluster);
        here.map(|(worker, _)| worker.clone()).collect()
    }
}
