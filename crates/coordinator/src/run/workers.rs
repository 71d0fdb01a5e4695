//! The workers of a run: which have joined or left, and whether they can reach their cluster.

use std::collections::BTreeSet;
use std::sync::Arc;

use multibeam_model::event::EventKind;
use multibeam_model::link::{CoordinatorMessage, Hello};
use multibeam_model::load::Load;
use multibeam_model::remark::ClusterFinding;
use multibeam_model::status::WorkerWait;
use multibeam_model::{ClusterId, Moment, TargetId, WorkerId};
use multibeam_sched::Input;

use super::ActiveRun;
use crate::effects::Effect;
use crate::workers::{ShutdownAck, Workers};

impl ActiveRun {
    /// Adds a worker to the run. `unready_reason` is set if the worker's cluster is not ready.
    pub(crate) fn on_worker_joined(
        &mut self,
        hello: &Hello,
        unready_reason: Option<&str>,
        now: Moment,
    ) {
        if self.queued || self.is_scheduling_finished() {
            return;
        }
        let Some(cluster) = self.cluster_named(&hello.cluster) else { return };
        if !self.needs_cluster(cluster) {
            // An earlier coordinator may have exited before it released this worker.
            let forget = CoordinatorMessage::Forget { run: self.id.clone() };
            return self.outgoing_messages.push((hello.worker.clone(), forget));
        }
        self.workers.insert(hello.worker.clone(), cluster);
        self.publish(EventKind::WorkerJoined {
            worker: hello.worker.0.clone(),
            cluster,
            slots: hello.slots,
        });
        if let Some(detail) = unready_reason {
            self.on_cluster_readiness_changed(&hello.worker, false, detail, now);
        }
        let joined =
            Input::WorkerJoined { worker: hello.worker.clone(), cluster, slots: hello.slots };
        self.feed_scheduler(joined, now);
        self.request_target_preparation(&hello.worker, cluster);
    }

    /// Handles a load measurement from a worker with `processes: auto`.
    pub(crate) fn on_load_measured(&mut self, worker: &WorkerId, load: Load, now: Moment) {
        let Some(cluster) = self.workers.get(worker).copied() else { return };
        self.forecasts.set_load(cluster, load);
        let mut outputs = Vec::new();
        self.scheduler.handle_load_sample(now, worker.clone(), load, &mut outputs);
        self.execute_scheduler_outputs(outputs);
    }

    /// Passes on what a worker has observed about its cluster, such as the host that runs the cluster's nodes.
    pub(crate) fn on_cluster_finding(
        &mut self,
        target: TargetId,
        cluster_name: &str,
        finding: ClusterFinding,
        now: Moment,
    ) {
        if self.queued || self.is_scheduling_finished() {
            return;
        }
        let Some(cluster) = self.cluster_named(cluster_name) else { return };
        match &finding {
            ClusterFinding::Host(host) => self.forecasts.set_host(cluster, host.clone()),
            ClusterFinding::Identity(found) => self.record_cluster_identity(cluster, found.clone()),
            _ => {}
        }
        self.scheduler.note_finding(target, cluster, finding);
        self.feed_scheduler(Input::Tick, now);
    }

    /// Kills the processes of workers that are shutting down.
    pub(crate) fn cut_teardown_short(&mut self, now: Moment) {
        self.scheduler.cut_teardown_short();
        self.feed_scheduler(Input::Tick, now);
    }

    /// The names of the needed clusters that have no worker after the connect deadline.
    pub(crate) fn clusters_without_workers(&self) -> Vec<&str> {
        let present: BTreeSet<ClusterId> = self.workers.values().copied().collect();
        (0..)
            .zip(self.cluster_names())
            .filter(|(index, _)| !present.contains(&ClusterId(*index)))
            .filter(|(index, _)| {
                self.needs_cluster(ClusterId(*index)) && self.connect_deadline.is_none()
            })
            .map(|(_, name)| name)
            .collect()
    }

    /// Warns of clusters without a worker, because the run may wait a long time for those workers to connect.
    pub(super) fn warn_of_missing_workers(&mut self) {
        let absent = self.clusters_without_workers();
        if !absent.is_empty() {
            let wait = WorkerWait {
                missing: absent.into_iter().map(str::to_owned).collect(),
                present: None,
            };
            tracing::warn!(run = %self.id, "{}", wait.warnings().concat());
            self.announce_worker_wait(&wait);
        }
    }

    /// While the run warns of clusters without a worker, names those that have one.
    pub(crate) fn report_clusters_with_workers(&mut self, workers: &Workers) {
        if !self.is_scheduling_finished()
            && let Some(mut wait) = self.status.worker_wait.clone()
        {
            wait.present = Some(workers.count_by_cluster().into_keys().collect());
            self.announce_worker_wait(&wait);
        }
    }

    /// Publishes the warnings of `wait` that the run does not have yet.
    fn announce_worker_wait(&mut self, wait: &WorkerWait) {
        let mut messages = wait.warnings();
        messages.retain(|message| !self.status.warnings.contains(message));
        for message in messages {
            self.publish(EventKind::Warning { message, worker_wait: Some(wait.clone()) });
        }
    }

    /// Removes a worker that was unresponsive for so long that none of its processes can be alive.
    pub(crate) fn on_worker_lost(&mut self, worker: &WorkerId, reason: &str, now: Moment) {
        let was_member = self.workers.contains_key(worker);
        self.remove_worker(worker, reason, None, now);
        if was_member && !self.is_scheduling_finished() && !self.scheduler.is_cancelled() {
            self.warn_of_missing_workers();
        }
    }

    /// Records that a worker has shut down cleanly. Its restart is awaited until `until`.
    pub(crate) fn on_worker_stopped(&mut self, worker: &WorkerId, until: Moment, now: Moment) {
        self.remove_worker(worker, "it was stopped", Some(until), now);
    }

    /// Delays acknowledging a worker's shutdown until the ledger has recorded which attempts the worker gave back. The
    /// coordinator may exit right after its workers, and a resumed run would otherwise count those attempts as lost.
    pub(crate) fn delay_shutdown_ack(&self, ack: &Arc<ShutdownAck>) {
        if !self.queued
            && !self.is_scheduling_finished()
            && self.cluster_named(ack.cluster()).is_some()
        {
            self.queue_effect(Effect { shutdown_ack: Some(Arc::clone(ack)), ..Effect::default() });
        }
    }

    fn remove_worker(
        &mut self,
        worker: &WorkerId,
        reason: &str,
        restart_deadline: Option<Moment>,
        now: Moment,
    ) {
        let Some(cluster) = self.workers.remove(worker) else { return };
        self.stop_tracking_heartbeats(worker);
        if let Some(until) = restart_deadline {
            self.expect_worker_restart(worker, cluster, until, now);
        }
        let reason = reason.to_owned();
        self.publish(EventKind::WorkerLeft { worker: worker.0.clone(), cluster, reason });
        self.reassign_catalog_requests(worker);
        self.exclude_clusters_without_usable_workers(now);
        self.try_choose_suite_binaries(now);
        if self.unready_workers.remove(worker) {
            // The other workers may be able to reach the cluster.
            self.update_readiness(cluster, "", now);
        }
        let worker = worker.clone();
        let input = match restart_deadline {
            Some(_) => Input::WorkerStopped { worker },
            None => Input::WorkerLost { worker },
        };
        self.feed_scheduler(input, now);
    }

    pub(crate) fn on_cluster_readiness_changed(
        &mut self,
        worker: &WorkerId,
        ready: bool,
        detail: &str,
        now: Moment,
    ) {
        let Some(cluster) = self.workers.get(worker).copied() else { return };
        if ready {
            self.unready_workers.remove(worker);
        } else {
            self.unready_workers.insert(worker.clone());
        }
        self.update_readiness(cluster, detail, now);
        self.try_choose_suite_binaries(now);
    }

    /// Recomputes and publishes a cluster's readiness. A cluster is ready only if all its workers can reach it, because
    /// specs may be assigned to any of those workers.
    fn update_readiness(&mut self, cluster: ClusterId, detail: &str, now: Moment) {
        let ready =
            !self.unready_workers.iter().any(|worker| self.workers.get(worker) == Some(&cluster));
        // An outage caused by a disruptive spec is expected, so neither its start nor its end is shown.
        if !ready && self.scheduler.is_disrupted(cluster) {
            self.disrupted_clusters.insert(cluster);
        } else if !(self.disrupted_clusters.remove(&cluster) && ready) {
            self.publish(EventKind::ClusterReady { cluster, ready, detail: detail.to_owned() });
        }
        self.feed_scheduler(Input::ClusterReady { cluster, ready, detail: detail.to_owned() }, now);
    }
}
