//! The Prometheus metrics of a worker, and the state of its connection to the coordinator.

use std::fmt;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::{Registry, Unit};

use tokio::sync::watch;

use crate::guard::clock::BootMillis;

/// The file with the output of a suite process, in the directory of that process.
pub(crate) const PROCESS_OUTPUT_FILE: &str = "output";

/// The metrics of a worker. They are cheap to clone, and keep counting when the worker connects again under a
/// new id.
#[derive(Clone, Debug, Default)]
pub struct WorkerMetrics {
    processes: Gauge,
    events_waiting: Gauge,
    reports_waiting: Gauge,
    reports: Counter,
    assigned_groups: Counter,
    processes_lost: Counter,
    /// When the lease expires, in milliseconds on the boot clock.
    lease: Arc<AtomicU64>,
    coordinator: Arc<watch::Sender<CoordinatorConnection>>,
}

/// Whether the worker is connected to a coordinator.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum CoordinatorConnection {
    /// No coordinator has answered yet.
    #[default]
    Unknown,
    /// A coordinator is connected.
    Known,
    /// No coordinator can be reached, with the reason.
    Away(String),
}

impl WorkerMetrics {
    /// Subscribes to the state of the coordinator connection.
    pub fn watch_coordinator(&self) -> watch::Receiver<CoordinatorConnection> {
        self.coordinator.subscribe()
    }

    pub(crate) fn set_connected(&self) {
        self.set_coordinator(CoordinatorConnection::Known);
    }

    pub(crate) fn set_disconnected(&self, reason: String) {
        self.set_coordinator(CoordinatorConnection::Away(reason));
    }

    fn set_coordinator(&self, state: CoordinatorConnection) {
        self.coordinator
            .send_if_modified(|current| std::mem::replace(current, state.clone()) != state);
    }

    /// Registers `worker_*`: suite processes, the queues to the coordinator and the ledger, the lease, and the size of
    /// the suite processes' output in `data`, the worker's directory.
    pub fn register(&self, registry: &mut Registry, data: PathBuf) {
        let registry = registry.sub_registry_with_prefix("worker");
        for (name, help, gauge) in [
            ("processes", "Running suite processes", &self.processes),
            ("news_waiting", "Updates that wait for the coordinator", &self.events_waiting),
            ("reports_waiting", "Reports on their way to the ledger", &self.reports_waiting),
        ] {
            registry.register(name, help, gauge.clone());
        }
        for (name, help, counter) in [
            ("reports", "Reports stored in the ledger", &self.reports),
            ("hand_outs", "Groups assigned to this worker", &self.assigned_groups),
            ("processes_lost", "Suite processes that ended too early", &self.processes_lost),
        ] {
            registry.register(name, help, counter.clone());
        }
        registry
            .register_collector(Box::new(ScrapeCollector { lease: Arc::clone(&self.lease), data }));
    }

    pub(crate) fn set_counts(&self, processes: usize, queued_events: usize) {
        self.processes.set(i64::try_from(processes).unwrap_or(i64::MAX));
        self.events_waiting.set(i64::try_from(queued_events).unwrap_or(i64::MAX));
    }

    pub(crate) fn set_lease_deadline(&self, deadline: BootMillis) {
        self.lease.store(deadline.0, Ordering::Relaxed);
    }

    pub(crate) fn count_assigned_groups(&self, groups: usize) {
        self.assigned_groups.inc_by(groups as u64);
    }

    pub(crate) fn count_lost_process(&self) {
        self.processes_lost.inc();
    }

    /// Whether a spec report is being uploaded to the ledger, the run's durable record.
    pub(crate) fn has_reports_in_flight(&self) -> bool {
        self.reports_waiting.get() > 0
    }

    /// Counts a report as in flight until the returned guard is dropped.
    pub(crate) fn track_report(&self) -> InFlightReport {
        self.reports_waiting.inc();
        InFlightReport(self.clone())
    }
}

/// A report on its way to the ledger.
#[derive(Debug)]
pub(crate) struct InFlightReport(WorkerMetrics);

impl InFlightReport {
    /// Notes that the report is in the ledger.
    pub(crate) fn mark_stored(&self) {
        self.0.reports.inc();
    }
}

impl Drop for InFlightReport {
    fn drop(&mut self) {
        self.0.reports_waiting.dec();
    }
}

/// Metrics that are computed for each scrape.
#[derive(Debug)]
struct ScrapeCollector {
    lease: Arc<AtomicU64>,
    data: PathBuf,
}

impl ScrapeCollector {
    /// The total size of the suite processes' output files, over all runs.
    fn output_bytes_on_disk(&self) -> u64 {
        let entries = |path: PathBuf| fs::read_dir(path).into_iter().flatten().flatten();
        let processes = entries(self.data.clone()).flat_map(|run| entries(run.path()));
        let output_files = processes.map(|process| process.path().join(PROCESS_OUTPUT_FILE));
        output_files.filter_map(|output_file| Some(fs::metadata(output_file).ok()?.len())).sum()
    }
}

impl Collector for ScrapeCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let until = self.lease.load(Ordering::Relaxed);
        let seconds_left = until.saturating_sub(BootMillis::now().0) as f64 / 1000.0;
        let name = "lease_left";
        let help = "Time until the guards kill the suite processes, unless the lease is renewed";
        let unit = Some(&Unit::Seconds);
        let lease = encoder.encode_descriptor(name, help, unit, MetricType::Gauge)?;
        ConstGauge::new(seconds_left).encode(lease)?;
        let name = "spool";
        let help = "Output of suite processes on disk";
        let spool = encoder.encode_descriptor(name, help, Some(&Unit::Bytes), MetricType::Gauge)?;
        ConstGauge::new(i64::try_from(self.output_bytes_on_disk()).unwrap_or(i64::MAX))
            .encode(spool)
    }
}

#[cfg(test)]
mod tests {
    use multibeam_rt::metrics::Metrics;

    use super::*;

    /// The value of a metric that has no labels.
    fn value(metrics: &Metrics, name: &str) -> f64 {
        let text = metrics.encode();
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.unwrap_or_else(|| panic!("no {name} in {text}")).parse().unwrap()
    }

    #[test]
    fn metrics_show_the_state_of_a_worker() {
        let data = tempfile::tempdir().unwrap();
        for (process, bytes) in [("run-1/0", 10), ("run-1/1", 20), ("run-2/0", 5)] {
            let directory = data.path().join(process);
            fs::create_dir_all(&directory).unwrap();
            fs::write(directory.join(PROCESS_OUTPUT_FILE), vec![b'x'; bytes]).unwrap();
        }
        fs::write(data.path().join("lock"), "").unwrap();
        let (metrics, worker) = (Metrics::new("worker", "1"), WorkerMetrics::default());
        metrics.register(|registry| worker.register(registry, data.path().to_owned()));
        assert!(value(&metrics, "multibeam_worker_spool_bytes") == 35.0);
        assert!(value(&metrics, "multibeam_worker_lease_left_seconds") == 0.0);

        worker.set_counts(3, 2);
        worker.count_assigned_groups(4);
        worker.count_lost_process();
        worker.set_lease_deadline(BootMillis(BootMillis::now().0 + 1_000_000));
        let (first, second) = (worker.track_report(), worker.track_report());
        first.mark_stored();
        drop(first);
        for (name, expected) in [
            ("multibeam_worker_processes", 3.0),
            ("multibeam_worker_news_waiting", 2.0),
            ("multibeam_worker_reports_waiting", 1.0),
            ("multibeam_worker_reports_total", 1.0),
            ("multibeam_worker_hand_outs_total", 4.0),
            ("multibeam_worker_processes_lost_total", 1.0),
        ] {
            assert!(value(&metrics, name) == expected, "{name}");
        }
        let left = value(&metrics, "multibeam_worker_lease_left_seconds");
        assert!(0.0 < left && left <= 1000.0, "{left}");
        drop(second);
        assert!(value(&metrics, "multibeam_worker_reports_waiting") == 0.0);
    }
}
