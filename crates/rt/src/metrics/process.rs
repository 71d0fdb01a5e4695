//! Standard process metrics, read from `/proc` at each scrape.

use std::{fmt, fs};

use procfs::process::{Process, Status};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;

use crate::{clock, tasks};

/// `process_start_time_seconds`, `process_resident_memory_bytes`, `process_open_fds`, and `process_threads`:
/// the names that dashboards for other programs use as well.
#[derive(Debug)]
pub(super) struct ProcessCollector {
    start_seconds: f64,
}

impl ProcessCollector {
    pub(super) fn started_now() -> Self {
        Self { start_seconds: clock::wall_ns() as f64 / 1e9 }
    }
}

impl Collector for ProcessCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut gauge = |name, help, unit: Option<Unit>, value: f64| {
            let gauge = ConstGauge::new(value);
            gauge.encode(encoder.encode_descriptor(name, help, unit.as_ref(), MetricType::Gauge)?)
        };
        gauge(
            "process_start_time",
            "When the process started, since 1970",
            Some(Unit::Seconds),
            self.start_seconds,
        )?;
        // A value that cannot be read is left out, because 0 would be wrong.
        if let Ok(Status { vmrss: Some(resident_kib), threads, .. }) =
            Process::myself().and_then(|process| process.status())
        {
            gauge(
                "process_resident_memory",
                "Resident memory of the process",
                Some(Unit::Bytes),
                (resident_kib << 10) as f64,
            )?;
            gauge("process_threads", "Threads of the process", None, threads as f64)?;
        }
        if let Ok(open) = fs::read_dir("/proc/self/fd") {
            // Do not count the descriptor that `read_dir` itself has opened.
            let open = open.count().saturating_sub(1);
            gauge("process_open_fds", "Open files and sockets", None, open as f64)?;
        }
        Ok(())
    }
}

/// `multibeam_task_panics_total`.
#[derive(Debug)]
pub(super) struct TaskPanicCollector;

impl Collector for TaskPanicCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let panics = ConstCounter::new(tasks::panics());
        panics.encode(encoder.encode_descriptor(
            "task_panics",
            "Tasks that panicked",
            None,
            MetricType::Counter,
        )?)
    }
}
