//! Records the cluster state around a spec, and infers from it why the spec is slow or has failed.
//!
//! ```text
//! watch ──▶ Store ──▶ Snapshot ──▶ obstacles ──▶ the note on a spec that waits
//!                        └───────▶ Evidence (evidence.json) ──▶ cause
//! ```
//!
//! This crate opens no file and reads no clock. All times come from the worker's clock, like the times in spec reports.
//! When in doubt, it reports no cause.

pub mod cause;
mod failure_patterns;
mod incidents;
pub mod message;
pub mod objects;
pub mod obstacle;
pub mod record;
pub mod signs;
pub mod snapshot;
pub mod store;
pub mod titles;

#[cfg(test)]
mod tests;

use multibeam_probe::state::{container_statuses, json_items, json_str, status_condition};
use serde_json::Value;

/// Nanoseconds in a second.
pub const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// The name of an object.
fn name(object: &Value) -> &str {
    json_str(&object["metadata"]["name"])
}

fn compile_regex(text: &str) -> regex::Regex {
    regex::Regex::new(text).expect("the patterns are constants, and tests compile them")
}
pub use multibeam_probe::needs::UnmetNeed;
