//! The output of `multibeam plan --shards`: how long each CI job would take if the run were divided.

use std::io::{self, Write};
use std::time::Duration;

use multibeam_forecast::Scenario;
use multibeam_runner::shards::Shard;
use multibeam_text::{Column, Table};
use serde::Serialize;

use crate::terminal::{count, short_duration};

/// The forecast for one job.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PlannedShard {
    shard: Shard,
    /// The number of specs, over all targets.
    specs: usize,
    serial_seconds: f64,
    expected_seconds: f64,
}

impl PlannedShard {
    /// A shard with this many specs, which runs `scenario` in the expected time.
    pub(crate) fn new(shard: Shard, specs: usize, scenario: &Scenario, expected: Duration) -> Self {
        let groups = scenario.targets.iter().flat_map(|target| &target.plan.groups);
        let serial: Duration = groups
            .filter(|group| group.needs_exclusive_cluster())
            .map(|group| group.expected)
            .sum();
        Self {
            shard,
            specs,
            serial_seconds: serial.as_secs_f64(),
            expected_seconds: expected.as_secs_f64(),
        }
    }
}

/// Writes how many specs each shard has, for a plan without times.
pub(super) fn write_sizes(out: &mut impl Write, shards: &[PlannedShard]) -> io::Result<()> {
    if shards.is_empty() {
        return Ok(());
    }
    let mut table = Table::new([Column::left("shard"), Column::right("specs")]);
    for planned in shards {
        table.row([planned.shard.to_string(), planned.specs.to_string()]);
    }
    writeln!(out, "\n{}", table.lines().join("\n"))
}

/// Writes a line for each shard, if there are any. `unsharded_time` is the run's duration as a single job.
pub(super) fn write(
    out: &mut impl Write,
    shards: &[PlannedShard],
    unsharded_time: Duration,
) -> io::Result<()> {
    let Some(slowest) = shards.iter().map(|planned| planned.expected_seconds).reduce(f64::max)
    else {
        return Ok(());
    };
    let time = |seconds| short_duration(Duration::from_secs_f64(seconds));
    let mut table = Table::new(
        [Column::left("shard")]
            .into_iter()
            .chain(["specs", "serial", "expected"].map(Column::right)),
    );
    for planned in shards {
        table.row([
            planned.shard.to_string(),
            planned.specs.to_string(),
            time(planned.serial_seconds),
            time(planned.expected_seconds),
        ]);
    }
    writeln!(out, "\n{}", table.lines().join("\n"))?;
    let jobs = count(shards.len(), "job");
    writeln!(
        out,
        "With {jobs}, each on its own clusters: {} instead of {}.",
        time(slowest),
        short_duration(unsharded_time)
    )
}
