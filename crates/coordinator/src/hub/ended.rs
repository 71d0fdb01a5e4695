//! Keeps the status of the last runs that have ended, for watchers. All else of a run is in the ledger.

use multibeam_model::status::RunStatus;
use multibeam_model::{RunId, TargetId};
use tokio::sync::broadcast;

use super::HubTask;
use crate::run::{ActiveRun, RunSubscription};

/// How many ended runs keep their status in memory.
const MAX_ENDED_RUNS: usize = 32;

impl HubTask {
    /// Releases the workers of a run that has ended. It stays whole until the next one ends, because its forecast and its
    /// timeline may still change. Of the earlier ones, only the status stays.
    pub(super) fn retire_run(&mut self, id: &RunId) {
        self.release_workers(id, ActiveRun::take_workers);
        for (id, mut run) in
            self.runs.extract_if(.., |other, run| other != id && run.has_published_end())
        {
            run.store_timeline();
            self.ended_statuses.push((id, run.status().clone()));
        }
        self.ended_statuses.drain(..self.ended_statuses.len().saturating_sub(MAX_ENDED_RUNS));
    }

    pub(super) fn subscribe(&self, id: &RunId) -> Option<RunSubscription> {
        self.runs.get(id).map(ActiveRun::subscribe).or_else(|| {
            let status = self.status(id)?.clone();
            Some(RunSubscription { status, events: broadcast::channel(1).1 })
        })
    }

    /// The names of a target's clusters. Their workers may upload files after the run's end.
    pub(super) fn target_cluster_names(&self, id: &RunId, target: TargetId) -> Option<Vec<String>> {
        let status = self.status(id)?;
        let clusters = status.targets.get(target.0 as usize)?.clusters.iter();
        clusters
            .map(|cluster| Some(status.clusters.get(cluster.0 as usize)?.name.clone()))
            .collect()
    }

    fn status(&self, id: &RunId) -> Option<&RunStatus> {
        let ended =
            || self.ended_statuses.iter().rfind(|(ended, _)| ended == id).map(|(_, status)| status);
        self.runs.get(id).map(ActiveRun::status).or_else(ended)
    }
}
