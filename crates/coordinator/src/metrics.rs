//! The coordinator's Prometheus metrics.

use std::collections::BTreeMap;

use multibeam_model::command::Decision;
use multibeam_model::{Epoch, RunId};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::effects::CommitOutcome;
use crate::run::ActiveRun;

/// A coordinator's metrics across all its epochs (terms as the active coordinator). Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct CoordinatorMetrics {
    epoch: Gauge,
    workers: Gauge,
    runs_in_progress: Gauge,
    runs_queued: Gauge,
    queue_messages: Gauge,
    assignments: Counter,
    attempts_lost: Counter,
    workers_lost: Counter,
}

impl CoordinatorMetrics {
    pub(crate) fn register(&self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("coordinator");
        for (name, help, gauge) in [
            ("epoch", "The epoch in which it is active; 0 while it is on standby", &self.epoch),
            ("workers", "Workers with a running lease", &self.workers),
            ("runs_under_way", "Runs in progress", &self.runs_in_progress),
            ("runs_queued", "Runs that wait for a cluster", &self.runs_queued),
            ("queue_messages", "Messages that wait for the hub", &self.queue_messages),
        ] {
            registry.register(name, help, gauge.clone());
        }
        for (name, help, counter) in [
            ("hand_outs", "Groups assigned to processes", &self.assignments),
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

    /// Sets the gauges from the state of an active coordinator.
    pub(crate) fn update(
        &self,
        epoch: Epoch,
        workers: usize,
        runs: &BTreeMap<RunId, ActiveRun>,
        queued_messages: usize,
    ) {
        let unfinished = runs.values().filter(|run| !run.has_published_end());
        let (queued, started): (Vec<_>, Vec<_>) = unfinished.partition(|run| run.is_queued());
        set_gauge(&self.epoch, usize::try_from(epoch.0).unwrap_or(usize::MAX));
        set_gauge(&self.workers, workers);
        set_gauge(&self.runs_in_progress, started.len());
        set_gauge(&self.runs_queued, queued.len());
        set_gauge(&self.queue_messages, queued_messages);
    }

    /// Resets the gauges when the coordinator is no longer active.
    pub(crate) fn clear(&self) {
        self.update(Epoch(0), 0, &BTreeMap::new(), 0);
    }

    /// Counts decisions that took effect in the ledger.
    pub(crate) fn count_committed(&self, outcome: &CommitOutcome) {
        self.assignments.inc_by(outcome.assignment_count);
        let is_loss = |decision: &&Decision| matches!(decision, Decision::Lose { .. });
        self.attempts_lost.inc_by(outcome.ended_attempts.iter().filter(is_loss).count() as u64);
    }

    pub(crate) fn count_lost_worker(&self) {
        self.workers_lost.inc();
    }
}

fn set_gauge(gauge: &Gauge, value: usize) {
    gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
}
