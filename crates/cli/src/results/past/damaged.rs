//! Results that cannot be read. They are a broken run, so that nobody takes the run before it for the newest.

use std::path::Path;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use multibeam_compare::input::Target;
use multibeam_grid::{Column, End};
use multibeam_results::TargetJson;

use super::super::find::{runs_in, summary};
use super::find::{Kind, Place};
use super::read::{changed, names};

const UNREADABLE: &str = "its results cannot be read";

/// How a run ends if one of its files is damaged.
pub(super) fn end() -> End {
    End::Incomplete(UNREADABLE.to_owned())
}

/// Whether a file of this run is damaged.
pub(super) fn is_damaged(column: &Column) -> bool {
    column.end == end()
}

/// Columns without tests for a place that cannot be read.
pub(super) fn columns(place: &Place) -> Vec<(Column, Target)> {
    let path = &place.path;
    let (run, target) = names(path);
    let place_name = path.to_string_lossy().into_owned();
    let started = started(&run).unwrap_or_else(|| changed(path));
    let column =
        Column { run, target, started, end: end(), place: place_name, ..Column::default() };
    let targets = if place.kind == Kind::Run { targets(path) } else { Vec::new() };
    if targets.is_empty() {
        return vec![(column, Target::default())];
    }
    let of = |it: TargetJson| Column { target: it.name, labels: it.labels, ..column.clone() };
    targets.into_iter().map(|target| (of(target), Target::default())).collect()
}

/// The time at the beginning of the id of a run.
fn started(run: &str) -> Option<i64> {
    let time = DateTime::strptime("%Y%m%d-%H%M%S", run.get(..15)?).ok()?;
    i64::try_from(time.to_zoned(TimeZone::UTC).ok()?.timestamp().as_nanosecond()).ok()
}

/// The targets of a run without a summary: those of the runs beside it for which it has a directory.
fn targets(run: &Path) -> Vec<TargetJson> {
    let others = run.parent().map(runs_in).unwrap_or_default();
    let mut found: Vec<TargetJson> = Vec::new();
    for target in others.iter().rev().filter_map(summary).flat_map(|other| other.targets) {
        if run.join(&target.dir).is_dir() && found.iter().all(|it| it.dir != target.dir) {
            found.push(target);
        }
    }
    found
}
