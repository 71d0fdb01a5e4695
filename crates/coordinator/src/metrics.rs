//! The metrics of a coordinator.

use std::collections::BTreeMap;

use multibeam_model::command::Decision;
use multibeam_model::{Epoch, RunId};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::effects::Performed;
use crate::run::ActiveRun;

/// The metrics of a coordinator over all epochs in which it is active. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct CoordinatorMetrics {
    epoch: Gauge,
    workers: Gauge,
    runs_under_way: Gauge,
    runs_queued: Gauge,
    queue_messages: Gauge,
    hand_outs: Counter,
    attempts_lost: Counter,
    workers_lost: Counter,
}

impl CoordinatorMetrics {
    pub(crate) fn register(&self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("coordinator");
        for (name, help, gauge) in [
            ("epoch", "The epoch in which it is active; 0 while it is on standby", &self.epoch),
            ("workers", "Workers with a running lease", &self.workers),
            ("runs_under_way", "Runs in progress", &self.runs_under_way),
            ("runs_queued", "Runs that wait for a cluster", &self.runs_queued),
            ("queue_messages", "Messages that wait for the hub", &self.queue_messages),
        ] {
            registry.register(name, help, gauge.clone());
        }
        for (name, help, counter) in [
            ("hand_outs", "Groups assigned to processes", &self.hand_outs),
            ("attempts_lost", "Attempts that were lost", &self.attempts_lost),
            (
                "workers_lost",
                "Workers given up because they were silent for too long",
                &self.workers_lost,
            ),
        ] {
            registry.register(name, help, counter.clone());
        }
    }

    /// The state of an active coordinator.
    pub(crate) fn update(
        &self,
        epoch: Epoch,
        workers: usize,
        runs: &BTreeMap<RunId, ActiveRun>,
        waiting: usize,
    ) {
        let under_way = runs.values().filter(|run| !run.has_shown_end());
        let (queued, begun): (Vec<_>, Vec<_>) = under_way.partition(|run| run.is_queued());
        set(&self.epoch, usize::try_from(epoch.0).unwrap_or(usize::MAX));
        set(&self.workers, workers);
        set(&self.runs_under_way, begun.len());
        set(&self.runs_queued, queued.len());
        set(&self.queue_messages, waiting);
    }

    /// Resets everything when the coordinator is no longer active.
    pub(crate) fn clear(&self) {
        self.update(Epoch(0), 0, &BTreeMap::new(), 0);
    }

    /// Counts decisions that took effect in the ledger.
    pub(crate) fn performed(&self, performed: &Performed) {
        self.hand_outs.inc_by(performed.handed_out);
        let lost = |decision: &&Decision| matches!(decision, Decision::Lose { .. });
        self.attempts_lost.inc_by(performed.ended.iter().filter(lost).count() as u64);
    }

    pub(crate) fn worker_lost(&self) {
        self.workers_lost.inc();
    }
}

fn set(gauge: &Gauge, value: usize) {
    gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
}
