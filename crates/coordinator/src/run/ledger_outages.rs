//! Tells a run's watchers and the log while the coordinator, or a worker of the run's clusters, cannot use the ledger.

use multibeam_model::event::EventKind;

use super::ActiveRun;
use crate::clock::timestamped_event;
use crate::workers::Workers;

impl ActiveRun {
    /// Warns of each outage that has started, and takes those that have ended out of the run's status. `outage` is the
    /// coordinator's own, which explains those of the workers.
    pub(crate) fn report_ledger_outages(&mut self, outage: Option<&str>, workers: &Workers) {
        let mut current: Vec<String> = Vec::new();
        if !self.has_published_end() {
            current.extend(outage.map(str::to_owned));
            if !workers.is_ledger_down {
                let of_workers = workers.ledger_outages().filter_map(|(hello, reason)| {
                    self.cluster_named(&hello.cluster)
                        .filter(|cluster| self.needs_cluster(*cluster))?;
                    let worker = &hello.worker;
                    let cluster = &hello.cluster;
                    Some(format!(
                        "worker {worker} of cluster {cluster} cannot store results: {reason}"
                    ))
                });
                current.extend(of_workers);
            }
        }
        let previous = std::mem::replace(&mut self.outage_warnings, current.clone());
        self.status
            .warnings
            .retain(|warning| current.contains(warning) || !previous.contains(warning));
        if current.is_empty() && !previous.is_empty() && !workers.is_ledger_down {
            // Watchers keep every warning, so they need to be told that it is outdated.
            let message = "the run no longer waits for the ledger".to_owned();
            tracing::info!(run = %self.id, "{message}");
            let _ = self.events.send(timestamped_event(EventKind::warning(message)));
        }
        for message in current.into_iter().filter(|message| !previous.contains(message)) {
            tracing::warn!(run = %self.id, reason = message, "the run may have to wait");
            self.publish(EventKind::warning(message));
        }
    }
}
