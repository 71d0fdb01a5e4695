//! Runs that wait for their turn, because another run uses one of their clusters.

use multibeam_model::RunId;
use multibeam_model::event::What;

use super::ActiveRun;

impl ActiveRun {
    /// Shows watchers which run it waits for, unless they already know.
    pub(crate) fn wait_for(&mut self, run: &RunId, cluster: &str) {
        let Some(cluster) = self.cluster_named(cluster) else { return };
        let shown = self.status.queued.as_ref();
        if shown.is_none_or(|shown| shown.behind != run.0 || shown.cluster != cluster) {
            self.show(What::Queued { behind: run.clone(), cluster });
        }
    }

    /// The run that this one waits for, if any.
    pub(crate) fn waits_for(&self) -> Option<RunId> {
        let queue = self.status.queued.as_ref().filter(|_| self.queued)?;
        Some(RunId(queue.behind.clone()))
    }

    /// Ends the run's wait for its clusters.
    pub(super) fn dequeue(&mut self) {
        self.queued = false;
        if self.status.queued.is_some() {
            self.show(What::Dequeued);
        }
    }
}
