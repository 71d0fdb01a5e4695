//! Results that cannot be read. They are a broken run, so that nobody takes the run before it for the newest.

use std::path::Path;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use multibeam_compare::input::Target;
use multibeam_grid::{Column, End, Results};
use multibeam_results::TargetJson;
use multibeam_results::layout::LOG;

use super::super::find::{runs_in, summary};
use super::find::{Kind, Place};
use super::paths::{changed, names};
use crate::error::CliError;

const UNREADABLE: &str = "its results cannot be read";

/// The start of a run whose files do not tell it, until [`date`] has found one.
pub(super) const UNDATED: i64 = i64::MIN;

/// Why a place cannot be read.
pub(super) struct Unread {
    pub(super) error: CliError,
    /// Whether nothing in it looks like results.
    pub(super) may_be_unrelated: bool,
}

impl From<CliError> for Unread {
    fn from(error: CliError) -> Self {
        Self { error, may_be_unrelated: false }
    }
}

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
    let started = started(&run).unwrap_or(UNDATED);
    let column =
        Column { run, target, started, end: end(), place: place_name, ..Column::default() };
    let targets = if place.kind == Kind::Run { targets(path) } else { Vec::new() };
    if targets.is_empty() {
        return vec![(column, Target::default())];
    }
    let of = |it: TargetJson| Column { target: it.name, labels: it.labels, ..column.clone() };
    targets.into_iter().map(|target| (of(target), Target::default())).collect()
}

/// Whether something without results is named like a run: a run that tested nothing must not go unnoticed.
pub(super) fn is_named_like_a_run(column: &Column, dated: &Results) -> bool {
    column.run.contains("_sonobuoy_") || siblings(column, dated).next().is_some()
}

/// A start for a run that has none, which puts it among the others of its target by its name. The time of
/// its files is only when they were copied or damaged.
pub(super) fn date(column: &Column, dated: &Results) -> i64 {
    let own = numbers(&column.run);
    let later = siblings(column, dated).filter(|it| numbers(&it.run) > own);
    if let Some(next) = later.map(|it| it.started).min() {
        return next.saturating_sub(1);
    }
    let place = Path::new(&column.place);
    let written = changed(&place.join(LOG));
    let written = if column.end == End::Running && written > 0 { written } else { changed(place) };
    siblings(column, dated).map(|it| it.started.saturating_add(1)).fold(written, i64::max)
}

/// The runs of the same target, if their names tell which of them come before this one.
fn siblings<'a>(column: &'a Column, dated: &'a Results) -> impl Iterator<Item = &'a Column> {
    let count = numbers(&column.run).len();
    let is_alike = move |other: &Column| count > 0 && numbers(&other.run).len() == count;
    dated.columns().filter(move |other| other.target == column.target && is_alike(other))
}

/// The number or the date in the name of a run, such as `night-9` or `2026-12-21`. A commit has none.
fn numbers(run: &str) -> Vec<u64> {
    let parts = run.split(|c: char| c == 'T' || !c.is_alphanumeric()).map(|it| it.parse().ok());
    parts.skip_while(Option::is_none).map_while(|number| number).collect()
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
