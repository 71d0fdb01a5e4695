//! Queues runs that share clusters. A run waits until all its clusters are free, and releases each cluster as soon as
//! the cluster is no longer needed.

use multibeam_model::event::EventKind;
use multibeam_model::{ClusterId, Moment, RunId, WorkerId};
use multibeam_sched::Input;

use super::ActiveRun;

impl ActiveRun {
    /// Tells watching clients, once, that this run is queued behind `blocking_run`. `clusters_without_workers` lists
    /// the blocking run's clusters that have no worker; if it is not empty, a warning is added.
    pub(crate) fn report_queued_behind(
        &mut self,
        blocking_run: &RunId,
        cluster: &str,
        clusters_without_workers: &str,
    ) {
        let Some(cluster) = self.cluster_named(cluster) else { return };
        let shown = self.status.queued.as_ref();
        if shown.is_none_or(|shown| shown.behind != blocking_run.0 || shown.cluster != cluster) {
            self.publish(EventKind::Queued { behind: blocking_run.clone(), cluster });
        }
        if !clusters_without_workers.is_empty() {
            self.warn_once(format!(
                "run {blocking_run}, which comes first, has no worker for {clusters_without_workers}"
            ));
        }
    }

    /// The run that this one waits for, if any.
    pub(crate) fn blocking_run(&self) -> Option<RunId> {
        if !self.queued {
            return None;
        }
        let queue = self.status.queued.as_ref()?;
        Some(RunId(queue.behind.clone()))
    }

    /// Whether the cluster is used by an unfinished target, or is being cleaned up.
    pub(super) fn needs_cluster(&self, cluster: ClusterId) -> bool {
        let mut targets = self.status.targets.iter();
        targets.any(|target| target.verdict.is_none() && target.clusters.contains(&cluster))
            || self.scheduler.is_cleaning(cluster)
    }

    /// The names of the clusters that no other run may use.
    pub(crate) fn needed_clusters(&self) -> impl Iterator<Item = &str> {
        let clusters = (0..).map(ClusterId).zip(self.cluster_names());
        // A cluster stays taken until its workers have been released.
        let is_taken = move |id: ClusterId| {
            self.needs_cluster(id)
                || self.workers.values().any(|worker_cluster| *worker_cluster == id)
        };
        clusters.filter(move |(id, _)| is_taken(*id)).map(|(_, name)| name)
    }

    /// Removes and returns the workers of the clusters that the run no longer needs.
    pub(crate) fn take_unneeded_workers(&mut self, now: Moment) -> Vec<WorkerId> {
        let mut unneeded = self.workers.clone();
        unneeded
            .retain(|_, cluster| !self.is_scheduling_finished() && !self.needs_cluster(*cluster));
        for (worker, &cluster) in &unneeded {
            self.workers.remove(worker);
            self.unready_workers.remove(worker);
            self.stop_tracking_heartbeats(worker);
            self.feed_scheduler(Input::WorkerStopped { worker: worker.clone() }, now);
            self.feed_scheduler(
                Input::ClusterReady { cluster, ready: true, detail: String::new() },
                now,
            );
        }
        unneeded.into_keys().collect()
    }

    /// Ends the run's wait for its clusters.
    pub(super) fn dequeue(&mut self) {
        self.queued = false;
        if self.status.queued.is_some() {
            self.publish(EventKind::Dequeued);
        }
    }
}
