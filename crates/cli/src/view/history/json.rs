//! The output of `multibeam history list --json`.
//!
//! ```json
//! {
//!   "format": 1,
//!   "specs": [{"spec": "…", "labels": {"cni": "cilium"}, "expectedSeconds": 41.2,
//!              "spreadSeconds": 3.1, "seconds": [40.8, 41.2, 45.0]}]
//! }
//! ```
//!
//! `seconds` has the newest run first. New keys may be added within format 1.

use std::io::{self, Write};
use std::time::Duration;

use multibeam_durations::{History, Labels};
use serde::Serialize;

use super::{DurationFilter, matching_entries};
use crate::terminal::write_json;

/// Version of the format.
const JSON_FORMAT_VERSION: u32 = 1;

#[derive(Serialize)]
struct Listing<'a> {
    format: u32,
    specs: Vec<Spec<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Spec<'a> {
    spec: &'a str,
    labels: &'a Labels,
    expected_seconds: f64,
    spread_seconds: f64,
    seconds: Vec<f64>,
}

/// Writes the durations that match the filter.
pub(crate) fn write(
    out: &mut impl Write,
    history: &History,
    filter: &DurationFilter,
) -> io::Result<()> {
    let specs = matching_entries(history, filter).into_iter().map(|entry| Spec {
        spec: entry.spec,
        labels: entry.labels,
        expected_seconds: entry.estimate.typical.as_secs_f64(),
        spread_seconds: entry.estimate.spread.as_secs_f64(),
        seconds: entry.durations.iter().map(Duration::as_secs_f64).collect(),
    });
    write_json(out, &Listing { format: JSON_FORMAT_VERSION, specs: specs.collect() })
}
