//! Refuses what cannot serve a target: a worker, a cluster with no other worker, or the whole target if
//! nobody is left.

use std::collections::BTreeSet;

use multibeam_model::event::What;
use multibeam_model::incident::Incident;
use multibeam_model::outcome::Verdict;
use multibeam_model::{Cause, ClusterId, Moment, TargetId, WorkerId};
use multibeam_sched::Input;

use super::ActiveRun;

impl ActiveRun {
    /// Notes that a worker cannot prepare a target. The others of its cluster continue without it.
    pub(super) fn is_unable(
        &mut self,
        target: TargetId,
        worker: &WorkerId,
        cluster: ClusterId,
        reason: String,
        now: Moment,
    ) {
        let Some(state) = self.target_mut(target) else { return };
        state.unable.insert(worker.clone(), reason.clone());
        self.note_refusal(target, worker, cluster, reason.clone());
        match self.without_able(target, cluster) {
            Some(_) => self.refuse_cluster(target, cluster, reason, now),
            None => self.warn_of_refusal(&format!("worker {worker}"), target, &reason),
        }
        self.settle_suite(target, now);
    }

    /// Refuses clusters whose workers all failed to prepare a target. This is checked when all workers should
    /// have connected, and whenever one has left.
    pub(super) fn refuse_clusters(&mut self, now: Moment) {
        let clusters: BTreeSet<ClusterId> = self.workers.values().copied().collect();
        for target in self.target_ids() {
            for cluster in &clusters {
                if let Some(reason) = self.without_able(target, *cluster) {
                    self.refuse_cluster(target, *cluster, reason, now);
                }
            }
            self.refuse_hopeless(target, now);
        }
    }

    /// Why no worker of a cluster can prepare a target: the reason that the last one gave. `None` if one can,
    /// or if some are still expected.
    fn without_able(&self, target: TargetId, cluster: ClusterId) -> Option<String> {
        if self.silent.awaits(&[cluster.0]) {
            return None;
        }
        let unable = &self.targets.get(target.0 as usize)?.unable;
        let there = self.workers.iter().filter(|(_, of)| **of == cluster);
        let reasons: Option<Vec<&String>> = there.map(|(worker, _)| unable.get(worker)).collect();
        let reasons = reasons?;
        let expected = self.spec.clusters.get(cluster.0 as usize)?.workers as usize;
        let all_there = self.workers_due.is_none() || reasons.len() >= expected;
        reasons.last().filter(|_| all_there).map(|reason| (*reason).clone())
    }

    fn refuse_cluster(
        &mut self,
        target: TargetId,
        cluster: ClusterId,
        reason: String,
        now: Moment,
    ) {
        let Some(state) = self.target_mut(target) else { return };
        if !state.out.insert(cluster) {
            return;
        }
        let out = state.out.len();
        // Without another cluster the target ends, and its cause has the reason.
        if self.spec.targets.get(target.0 as usize).is_some_and(|spec| out < spec.clusters.len()) {
            let name = self.cluster_name(cluster).to_owned();
            self.warn_of_refusal(&format!("cluster {name}"), target, &reason);
        }
        self.schedule(Input::ClusterRefused { target, cluster, reason }, now);
    }

    /// Refuses a worker whose suite is not that of the target. The others continue without it. If all workers
    /// have a different suite than the run began with, the target is refused.
    pub(super) fn refuse_worker(
        &mut self,
        target: TargetId,
        worker: &WorkerId,
        reason: String,
        now: Moment,
    ) {
        if let Some(cluster) = self.workers.get(worker).copied() {
            self.note_refusal(target, worker, cluster, reason.clone());
        }
        self.warn_of_refusal(&format!("worker {worker}"), target, &reason);
        let Some(state) = self.target_mut(target) else { return };
        state.mismatched.insert(worker.clone());
        self.refuse_hopeless(target, now);
    }

    /// Refuses a target if all its workers are there and none has its suite.
    fn refuse_hopeless(&mut self, target: TargetId, now: Moment) {
        let Some(clusters) = self.spec.targets.get(target.0 as usize).map(|spec| &spec.clusters)
        else {
            return;
        };
        let serving: Vec<(&WorkerId, &ClusterId)> =
            self.workers.iter().filter(|(_, cluster)| clusters.contains(&cluster.0)).collect();
        let is_complete = |cluster: &u32| {
            let there = serving.iter().filter(|(_, serves)| serves.0 == *cluster).count();
            let expected = self.spec.clusters.get(*cluster as usize).map_or(1, |spec| spec.workers);
            there > 0 && (self.workers_due.is_none() || there >= expected as usize)
        };
        // Workers with processes of an earlier coordinator may come back.
        let complete = clusters.iter().all(is_complete) && !self.silent.awaits(clusters);
        let Some(state) = self.targets.get(target.0 as usize).filter(|state| !state.refused) else {
            return;
        };
        let is_no_use =
            |worker| state.mismatched.contains(worker) || state.unable.contains_key(worker);
        let none_of_use = serving.iter().all(|(worker, _)| is_no_use(*worker));
        if state.mismatched.is_empty() || state.first.is_some() || !complete || !none_of_use {
            return;
        }
        let refused = self.status.targets.get(target.0 as usize).map(|target| &target.refused);
        if let Some(last) = refused.and_then(|refused| refused.last()) {
            self.refuse_target(target, last.reason.clone(), now);
        }
    }

    /// Shows and records that a worker cannot serve a target.
    pub(super) fn note_refusal(
        &mut self,
        target: TargetId,
        worker: &WorkerId,
        cluster: ClusterId,
        reason: String,
    ) {
        self.scheduler.note_refusal(target, worker);
        let (who, why) = (worker.0.clone(), reason.clone());
        self.show(What::WorkerRefused { worker: who, cluster, target, reason: why });
        let (worker, reason) = (worker.clone(), Some(reason));
        self.record(Incident::WorkerRefused { target, worker, cluster, reason });
    }

    /// Notes that a worker may serve a target, and shows and records it if the worker was refused before.
    pub(super) fn no_longer_refused(&mut self, target: TargetId, worker: &WorkerId) {
        let status = self.status.targets.get(target.0 as usize);
        let mut refused = status.into_iter().flat_map(|status| &status.refused);
        // Only the ledger knows which workers an earlier coordinator has refused.
        let known = refused.any(|refusal| refusal.worker == worker.0);
        let Some(cluster) =
            self.workers.get(worker).copied().filter(|_| known || self.past.is_some())
        else {
            return;
        };
        if let Some(state) = self.target_mut(target) {
            state.mismatched.remove(worker);
            if state.set_aside.contains(&cluster) {
                return;
            }
        }
        if known {
            self.show(What::WorkerAccepted { worker: worker.0.clone(), target });
        }
        let (worker, reason) = (worker.clone(), None);
        self.record(Incident::WorkerRefused { target, worker, cluster, reason });
    }

    fn warn_of_refusal(&mut self, who: &str, target: TargetId, reason: &str) {
        let Some(target) = self.spec.targets.get(target.0 as usize) else { return };
        let message = format!("{who} cannot serve target {}: {reason}", target.name);
        self.show(What::Warning { message });
    }

    pub(super) fn refuse_target(&mut self, target: TargetId, reason: String, now: Moment) {
        if let Some(state) = self.target_mut(target) {
            state.refused = true;
        }
        let cause = Cause::Refused(reason);
        let verdict = Verdict::Environment;
        self.schedule(Input::TargetRefused { target, cause, verdict }, now);
    }
}
