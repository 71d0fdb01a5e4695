//! Metrics as OpenMetrics text. Every module owns its metric families and registers them itself:
//! `register(registry) -> Self` returns a handle that is cheap to clone and to use.
//!
//! Names end in their unit (`_seconds`, `_bytes`), and the library adds `_total` to counters. The values of
//! labels are from fixed lists in the code, or their number has a limit. They are never ids or addresses.

pub mod calls;
mod process;

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};

use prometheus_client::encoding::text;
use prometheus_client::metrics::info::Info;
pub use prometheus_client::registry::Registry;

/// The prefix of all Multibeam-specific metrics.
const PREFIX: &str = "multibeam";

/// The value of `Content-Type` for the text.
pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// All metrics of a process; cheap to clone.
#[derive(Clone)]
pub struct Metrics {
    registry: Arc<Mutex<Registry>>,
}

impl Metrics {
    /// The metrics that every process has: `process_*`, `multibeam_build_info` with the binary's `version` and the
    /// `service`, and `multibeam_task_panics_total`.
    pub fn new(service: &'static str, version: &'static str) -> Self {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(process::ProcessCollector::started_now()));
        let prefixed = registry.sub_registry_with_prefix(PREFIX);
        // The library adds `_info` to the name.
        let labels = [("service", service), ("version", version)];
        prefixed.register("build", "The service and its version", Info::new(labels));
        prefixed.register_collector(Box::new(process::TaskPanicCollector));
        Self { registry: Arc::new(Mutex::new(registry)) }
    }

    /// Lets a module register its families; their names get the prefix `multibeam_`.
    pub fn register<T>(&self, register: impl FnOnce(&mut Registry) -> T) -> T {
        register(self.lock().sub_registry_with_prefix(PREFIX))
    }

    /// All metrics as OpenMetrics text.
    pub fn encode(&self) -> String {
        let mut encoded = String::new();
        if let Err(error) = text::encode(&mut encoded, &self.lock()) {
            // A String accepts everything, so only a bug in one of our collectors can cause this.
            tracing::error!(%error, "cannot write the metrics");
        }
        encoded
    }

    fn lock(&self) -> MutexGuard<'_, Registry> {
        // If a module has panicked while it registered, the registry can still be read.
        self.registry.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}
