//! The output of `multibeam plan --json`.
//!
//! ```json
//! {
//!   "format": 1,
//!   "expectedSeconds": 523.2,
//!   "assumptions": "…",
//!   "durations": {"same-labels": 380, "table": 22},
//!   "targets": [{
//!     "name": "v1.36", "expectedSeconds": 523.2, "lowSeconds": 510.0, "highSeconds": 560.0, "hasUpperLimit": true,
//!     "limitSeconds": 515.1, "ratio": 1.016,
//!     "oneMoreClusterSeconds": 395.8, "moreProcessesSeconds": 415.9,
//!     "criticalPath": [{"spec": "…", "cluster": "a", "process": 3, "serial": false,
//!                       "from": 4.0, "to": 304.1}]
//!   }],
//!   "clusters": [{"name": "a", "processes": 8, "memoryBytes": 2147483648}],
//!   "bars": [{"target": 0, "spec": "…", "cluster": "a", "process": 3, "serial": false,
//!             "from": 4.0, "to": 304.1}]
//! }
//! ```
//!
//! Times are seconds from the start of the run. New keys may be added within format 1.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::Duration;

use multibeam_durations::EstimateBasis;
use multibeam_forecast::GroupExecution;
use serde::Serialize;

use super::PlanView;
use super::shards::PlannedShard;
use crate::terminal::write_json;

/// Version of the format.
pub(crate) const JSON_FORMAT_VERSION: u32 = 1;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Plan<'a> {
    format: u32,
    expected_seconds: f64,
    assumptions: String,
    /// The number of selected specs by the source of their durations.
    durations: &'a BTreeMap<EstimateBasis, usize>,
    targets: Vec<Target<'a>>,
    clusters: Vec<Cluster<'a>>,
    /// Every execution in the simulated run: the bars of the timeline chart.
    bars: Vec<Execution<'a>>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    shards: &'a [PlannedShard],
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Target<'a> {
    name: &'a str,
    expected_seconds: f64,
    low_seconds: f64,
    high_seconds: f64,
    /// Whether a real run can be expected to end within `high_seconds`.
    has_upper_limit: bool,
    /// A lower bound for the target's duration: the best case.
    #[serde(rename = "limitSeconds")]
    lower_bound_seconds: f64,
    /// The expected duration divided by the lower bound.
    ratio: f64,
    one_more_cluster_seconds: f64,
    more_processes_seconds: f64,
    critical_path: Vec<Execution<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Cluster<'a> {
    name: &'a str,
    processes: u64,
    memory_bytes: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Execution<'a> {
    target: u32,
    spec: String,
    cluster: &'a str,
    process: u32,
    serial: bool,
    from: f64,
    to: f64,
}

/// Writes a plan as JSON. The total duration and the bars come from `Forecast::course`, the simulated run.
pub(crate) fn write(out: &mut impl Write, view: &PlanView<'_>) -> io::Result<()> {
    let forecast = view.forecast;
    let targets = view.scenario.targets.iter().zip(&forecast.targets);
    let clusters = view.scenario.clusters().map(|(id, cluster)| {
        let processes = view.peak_processes(id);
        Cluster { name: &cluster.name, processes, memory_bytes: processes * view.process_memory }
    });
    let plan = Plan {
        format: JSON_FORMAT_VERSION,
        expected_seconds: secs(forecast.course.end()),
        assumptions: view.assumptions(),
        durations: &view.duration_sources,
        targets: targets
            .map(|(scenario, target)| Target {
                name: &scenario.name,
                expected_seconds: secs(target.expected),
                low_seconds: secs(target.range.0),
                high_seconds: secs(target.range.1),
                has_upper_limit: view.environment.has_reliable_high_estimate(scenario, target),
                lower_bound_seconds: secs(target.limit),
                ratio: target.ratio(),
                one_more_cluster_seconds: secs(target.with_cluster),
                more_processes_seconds: secs(target.with_processes),
                critical_path: target.critical.iter().map(|bar| execution(view, bar)).collect(),
            })
            .collect(),
        clusters: clusters.collect(),
        shards: view.shards,
        bars: forecast.course.bars.iter().map(|bar| execution(view, bar)).collect(),
    };
    write_json(out, &plan)
}

fn execution<'a>(view: &'a PlanView<'_>, bar: &GroupExecution) -> Execution<'a> {
    let cluster = view.scenario.clusters.get(bar.cluster.0 as usize);
    Execution {
        target: bar.target.0,
        spec: view.bar_name(bar),
        cluster: cluster.map_or("", |cluster| &cluster.name),
        process: bar.process.number.0,
        serial: bar.serial,
        from: secs(bar.from),
        to: secs(bar.to),
    }
}

fn secs(time: Duration) -> f64 {
    time.as_secs_f64()
}
