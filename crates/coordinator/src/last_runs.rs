//! Prometheus metrics of the last run of each name.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric as _};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Registry, Unit};

/// How a run has ended.
#[derive(Clone, Copy, Debug)]
pub struct RunEnding {
    /// The exit status of its conclusion.
    pub exit_status: u8,
    /// When it ended, in seconds since 1970.
    pub ended_at: i64,
}

/// The metrics. All clones share their values.
#[derive(Clone, Debug, Default)]
pub struct LastRunMetrics(Arc<Mutex<BTreeMap<String, RunEnding>>>);

impl LastRunMetrics {
    /// Registers `last_run_exit_status` and `last_run_end_timestamp_seconds`.
    pub fn register(&self, registry: &mut Registry) {
        registry.register_collector(Box::new(self.clone()));
    }

    /// Replaces all values. The names become label values, which are not escaped.
    pub fn set(&self, by_name: BTreeMap<String, RunEnding>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = by_name;
    }
}

impl Collector for LastRunMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let runs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut encode = |metric, help, unit, value: fn(&RunEnding) -> i64| {
            let mut family = encoder.encode_descriptor(metric, help, unit, MetricType::Gauge)?;
            runs.iter().try_for_each(|(name, run)| {
                ConstGauge::new(value(run))
                    .encode(family.encode_family(&[("name", name.as_str())])?)
            })
        };
        let help = "The exit status of the last run of this name; 0 if it passed";
        encode("last_run_exit_status", help, None, |run| run.exit_status.into())?;
        let help = "When the last run of this name ended, since 1970";
        encode("last_run_end_timestamp", help, Some(&Unit::Seconds), |run| run.ended_at)
    }
}
