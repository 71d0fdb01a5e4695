//! Collects the measurements of all workers.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use crate::load::Load;

/// Latencies of one phase of the measurement.
#[derive(Debug, Default)]
pub(super) struct Times {
    /// `None` while nothing is measured.
    measured: Mutex<Option<LatencySamples>>,
}

#[derive(Debug, Default)]
struct LatencySamples {
    hand_outs: Vec<Duration>,
    reports: Vec<Duration>,
}

impl Times {
    pub(super) fn start(&self) {
        *self.lock() = Some(LatencySamples::default());
    }

    /// The results for assignments and for reports. `elapsed` is the time since the beginning.
    pub(super) fn end(&self, elapsed: Duration) -> (Load, Load) {
        let LatencySamples { hand_outs, reports } = self.lock().take().unwrap_or_default();
        (Load::new(elapsed, hand_outs), Load::new(elapsed, reports))
    }

    /// Adds the time from when a process had nothing left until its next group.
    pub(super) fn handed_out(&self, took: Duration) {
        if let Some(measured) = self.lock().as_mut() {
            measured.hand_outs.push(took);
        }
    }

    /// Adds the time from a report to its seal.
    pub(super) fn reported(&self, took: Duration) {
        if let Some(measured) = self.lock().as_mut() {
            measured.reports.push(took);
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Option<LatencySamples>> {
        self.measured.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
