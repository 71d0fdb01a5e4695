//! The Prometheus histograms of the ledger's commits and disk writes.

use std::time::Duration;

use prometheus_client::metrics::histogram::Histogram;

/// Latency buckets, in seconds. They range from a write to a fast disk up to a commit delayed by a leader election.
const LATENCY_BUCKETS: [f64; 9] = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.2, 1.0, 5.0];

/// How long commits take.
pub(crate) fn new_commit_time_histogram() -> Histogram {
    Histogram::new(LATENCY_BUCKETS)
}

/// The histogram's buckets for the number of entries in one write.
const ENTRY_COUNT_BUCKETS: [f64; 10] = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0];

/// The duration and entry count of synced disk writes.
#[derive(Clone, Debug)]
pub(crate) struct WriteMetrics {
    pub(crate) seconds: Histogram,
    pub(crate) entries: Histogram,
}

impl Default for WriteMetrics {
    fn default() -> Self {
        Self {
            seconds: Histogram::new(LATENCY_BUCKETS),
            entries: Histogram::new(ENTRY_COUNT_BUCKETS),
        }
    }
}

impl WriteMetrics {
    pub(crate) fn observe(&self, entries: usize, duration: Duration) {
        self.seconds.observe(duration.as_secs_f64());
        self.entries.observe(entries as f64);
    }
}
