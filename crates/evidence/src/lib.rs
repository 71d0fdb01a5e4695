//! What a cluster shows about a spec, and what follows from it.
//!
//! ```text
//! watch ──▶ Store ──▶ Snapshot ──▶ obstacles ──▶ the note on a spec that waits
//!                        └───────▶ Evidence (evidence.json) ──▶ cause
//! ```
//!
//! This crate opens no file and reads no clock. All times are those of the worker, which are also those in the
//! reports of its suite processes. No cause is better than a false one.

pub mod cause;
mod incidents;
pub mod message;
pub mod obstacle;
pub mod record;
pub mod snapshot;
pub mod store;
pub mod titles;

use serde_json::Value;

/// Nanoseconds in a second.
pub const SECOND: i64 = 1_000_000_000;

/// A text of an object; empty if it has none there.
fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The items of a list; none if there is no list.
fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The name of an object.
fn name(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}

/// A condition of a pod or node; null if it has none of this type.
fn condition<'a>(object: &'a Value, kind: &str) -> &'a Value {
    let mut all = items(&object["status"]["conditions"]).iter();
    all.find(|it| it["type"] == kind).unwrap_or(&Value::Null)
}

/// The states of a pod's containers, those for its start first.
fn containers(pod: &Value) -> impl Iterator<Item = &Value> {
    items(&pod["status"]["initContainerStatuses"])
        .iter()
        .chain(items(&pod["status"]["containerStatuses"]))
}

fn pattern(text: &str) -> regex::Regex {
    regex::Regex::new(text).expect("the patterns are constants, and tests compile them")
}
