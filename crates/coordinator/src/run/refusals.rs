//! Excludes workers that cannot serve a target. A cluster is refused when it has no usable worker, and the whole target
//! when no cluster is left.

use std::collections::BTreeSet;

use multibeam_model::event::EventKind;
use multibeam_model::incident::Incident;
use multibeam_model::outcome::Verdict;
use multibeam_model::{ClusterId, Moment, NotRunCause, TargetId, WorkerId};
use multibeam_sched::Input;

use super::ActiveRun;

impl ActiveRun {
    /// Records that a worker cannot prepare a target. The cluster's other workers continue without it.
    pub(super) fn on_prepare_failed(
        &mut self,
        target: TargetId,
        worker: &WorkerId,
        cluster: ClusterId,
        reason: String,
        now: Moment,
    ) {
        let Some(state) = self.target_mut(target) else { return };
        state.prepare_errors.insert(worker.clone(), reason.clone());
        self.record_worker_refusal(target, worker, cluster, reason.clone());
        match self.cluster_prepare_error(target, cluster) {
            Some(_) => self.refuse_cluster(target, cluster, reason, now),
            None => self.warn_of_refusal(&format!("worker {worker}"), target, &reason),
        }
        self.try_choose_suite_binary(target, now);
    }

    /// Refuses clusters whose workers all failed to prepare a target. Called when the deadline for workers to connect
    /// passes, and whenever a worker leaves.
    pub(super) fn exclude_clusters_without_usable_workers(&mut self, now: Moment) {
        let clusters: BTreeSet<ClusterId> = self.workers.values().copied().collect();
        for target in self.target_ids() {
            for cluster in &clusters {
                if let Some(reason) = self.cluster_prepare_error(target, *cluster) {
                    self.refuse_cluster(target, *cluster, reason, now);
                }
            }
            self.refuse_target_if_unservable(target, now);
        }
    }

    /// If all of a cluster's workers failed to prepare a target, returns the last worker's error. Returns `None` if
    /// some worker has not failed, or if more workers may still connect.
    fn cluster_prepare_error(&self, target: TargetId, cluster: ClusterId) -> Option<String> {
        if self.silent_workers.expects_reconnect_in(&[cluster.0]) {
            return None;
        }
        let errors = &self.targets.get(target.0 as usize)?.prepare_errors;
        let in_cluster =
            self.workers.iter().filter(|(_, worker_cluster)| **worker_cluster == cluster);
        let reasons: Option<Vec<&String>> =
            in_cluster.map(|(worker, _)| errors.get(worker)).collect();
        let reasons = reasons?;
        let expected = self.spec.clusters.get(cluster.0 as usize)?.workers as usize;
        let all_connected = self.connect_deadline.is_none() || reasons.len() >= expected;
        if !all_connected {
            return None;
        }
        reasons.last().map(|reason| (*reason).clone())
    }

    fn refuse_cluster(
        &mut self,
        target: TargetId,
        cluster: ClusterId,
        reason: String,
        now: Moment,
    ) {
        let Some(state) = self.target_mut(target) else { return };
        if !state.refused_clusters.insert(cluster) {
            return;
        }
        let refused_count = state.refused_clusters.len();
        // No warning for the last cluster: the target then ends, with this reason as its cause.
        if self
            .spec
            .targets
            .get(target.0 as usize)
            .is_some_and(|spec| refused_count < spec.clusters.len())
        {
            let name = self.cluster_name(cluster).to_owned();
            self.warn_of_refusal(&format!("cluster {name}"), target, &reason);
        }
        self.feed_scheduler(Input::ClusterRefused { target, cluster, reason }, now);
    }

    /// Refuses a worker whose suite binary differs from the target's. If this leaves no worker with the suite that the
    /// run started with, the target is refused too.
    pub(super) fn refuse_worker(
        &mut self,
        target: TargetId,
        worker: &WorkerId,
        reason: String,
        now: Moment,
    ) {
        if let Some(cluster) = self.workers.get(worker).copied() {
            self.record_worker_refusal(target, worker, cluster, reason.clone());
        }
        self.warn_of_refusal(&format!("worker {worker}"), target, &reason);
        let Some(state) = self.target_mut(target) else { return };
        state.mismatched_workers.insert(worker.clone());
        self.refuse_target_if_unservable(target, now);
    }

    /// Refuses a target if all expected workers have connected and no worker has the required suite binary.
    fn refuse_target_if_unservable(&mut self, target: TargetId, now: Moment) {
        let Some(clusters) = self.spec.targets.get(target.0 as usize).map(|spec| &spec.clusters)
        else {
            return;
        };
        let serving: Vec<(&WorkerId, &ClusterId)> =
            self.workers.iter().filter(|(_, cluster)| clusters.contains(&cluster.0)).collect();
        let has_all_workers = |cluster: &u32| {
            let connected =
                serving.iter().filter(|(_, worker_cluster)| worker_cluster.0 == *cluster).count();
            let expected = self.spec.clusters.get(*cluster as usize).map_or(1, |spec| spec.workers);
            connected > 0 && (self.connect_deadline.is_none() || connected >= expected as usize)
        };
        // After a takeover, wait for the previous coordinator's workers, which may still reconnect.
        let all_connected = clusters.iter().all(has_all_workers)
            && !self.silent_workers.expects_reconnect_in(clusters);
        let Some(state) = self.targets.get(target.0 as usize).filter(|state| !state.is_refused)
        else {
            return;
        };
        let is_unusable = |worker| {
            state.mismatched_workers.contains(worker) || state.prepare_errors.contains_key(worker)
        };
        let all_unusable = serving.iter().all(|(worker, _)| is_unusable(*worker));
        if state.mismatched_workers.is_empty()
            || state.chosen_suite.is_some()
            || !all_connected
            || !all_unusable
        {
            return;
        }
        let refused = self.status.targets.get(target.0 as usize).map(|target| &target.refused);
        if let Some(last) = refused.and_then(|refused| refused.last()) {
            self.refuse_target(target, last.reason.clone(), now);
        }
    }

    /// Shows and records that a worker cannot serve a target.
    pub(super) fn record_worker_refusal(
        &mut self,
        target: TargetId,
        worker: &WorkerId,
        cluster: ClusterId,
        reason: String,
    ) {
        self.scheduler.note_worker_refusal(target, worker);
        let worker_name = worker.0.clone();
        let shown_reason = reason.clone();
        self.publish(EventKind::WorkerRefused {
            worker: worker_name,
            cluster,
            target,
            reason: shown_reason,
        });
        let worker = worker.clone();
        let reason = Some(reason);
        self.record_incident(Incident::WorkerRefused { target, worker, cluster, reason });
    }

    /// Withdraws a worker's earlier refusal for a target, if any, in the run's status and in the ledger.
    pub(super) fn clear_worker_refusal(&mut self, target: TargetId, worker: &WorkerId) {
        let status = self.status.targets.get(target.0 as usize);
        let mut refused = status.into_iter().flat_map(|status| &status.refused);
        // The status lacks refusals made by an earlier coordinator. So after a resume or takeover, always record the
        // withdrawal, as a refusal without a reason.
        let was_refused = refused.any(|refusal| refusal.worker == worker.0);
        if !was_refused && self.prior_record.is_none() {
            return;
        }
        let Some(cluster) = self.workers.get(worker).copied() else { return };
        if let Some(state) = self.target_mut(target) {
            state.mismatched_workers.remove(worker);
            if state.unhealthy_clusters.contains(&cluster) {
                return;
            }
        }
        if was_refused {
            self.publish(EventKind::WorkerAccepted { worker: worker.0.clone(), target });
        }
        let worker = worker.clone();
        let reason = None;
        self.record_incident(Incident::WorkerRefused { target, worker, cluster, reason });
    }

    fn warn_of_refusal(&mut self, subject: &str, target: TargetId, reason: &str) {
        let Some(target) = self.spec.targets.get(target.0 as usize) else { return };
        let message = format!("{subject} cannot serve target {}: {reason}", target.name);
        self.publish(EventKind::warning(message));
    }

    pub(super) fn refuse_target(&mut self, target: TargetId, reason: String, now: Moment) {
        if let Some(state) = self.target_mut(target) {
            state.is_refused = true;
        }
        let cause = NotRunCause::Refused(reason);
        let verdict = Verdict::Environment;
        self.feed_scheduler(Input::TargetRefused { target, cause, verdict }, now);
    }
}
