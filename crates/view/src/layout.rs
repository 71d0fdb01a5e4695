//! The live view as a pure function: from the status, the time, and the size of the terminal to lines.

mod phrases;
pub mod running;
pub mod target;

use multibeam_model::status::RunStatus;
use multibeam_model::time::Timestamp;
use multibeam_pages::short_duration;
use multibeam_results::summary::{RunState, Summary};

use self::phrases::unresponsive_workers;
use self::target::Table;
use super::narrator::{queued, since_resumed, verdict_role};
use super::summary::{cause_lines, conclusion_lines, warning_lines};
pub use crate::compat::{render, status_text};
use crate::style::{Line, Role, Style};
use crate::time::between;

/// Cluster rows are shown only if this many rows remain for running specs. The number is fixed, so that the layout
/// stays stable.
const RESERVED_SPEC_ROWS: usize = 6;

/// The state of the run in at most `height` lines of at most `width` columns. Without enough room, the least
/// important parts are left out first: running specs, clusters, targets that have ended.
#[doc(hidden)]
#[must_use]
pub fn render_live_view(
    summary: &Summary<'_>,
    now: Timestamp,
    width: usize,
    height: usize,
    style: Style,
) -> Vec<String> {
    let lines = arrange(summary, now, width, height);
    let fitting = lines.into_iter().map(|line| line.fit(width));
    fitting.map(|line| line.paint(style)).take(height).collect()
}

/// The state of the run for `multibeam status`, without a height limit. Unlike [`render_live_view`], this adds why specs were not
/// run, the warnings, and whether the job passes.
#[doc(hidden)]
#[must_use]
pub fn render_full_status(
    summary: &Summary<'_>,
    now: Timestamp,
    width: usize,
    style: Style,
) -> String {
    let notes = [cause_lines(summary), warning_lines(summary), conclusion_lines(summary)].concat();
    let mut lines = render_live_view(summary, now, width, usize::MAX, style);
    lines.extend(notes.into_iter().map(|line| line.paint(style)));
    lines.into_iter().map(|line| line + "\n").collect()
}

fn arrange(summary: &Summary<'_>, now: Timestamp, width: usize, height: usize) -> Vec<Line> {
    let status = &*summary.status;
    let mut lines = vec![header(summary, now, width)];
    let mut problems = trouble(status, now);
    // `usize::MAX` means that there is no height limit.
    problems.truncate(match height {
        0..12 => 1,
        usize::MAX => usize::MAX,
        _ => 4,
    });

    let table = Table::new(summary, now, width);
    let free_rows = height.saturating_sub(lines.len() + problems.len());
    let specs = running::all(status);
    // A third of the terminal is left for earlier output.
    let max_rows = (height / 3).saturating_mul(2);
    let detailed_height =
        table.detailed_height().saturating_add(lines.len() + problems.len() + RESERVED_SPEC_ROWS);
    if detailed_height <= max_rows {
        lines.extend(table.detailed());
    } else {
        lines.extend(table.compact(free_rows));
    }
    let free_rows = max_rows.saturating_sub(lines.len() + problems.len());
    if summary.state.is_under_way() {
        lines.extend(running::list(status, &specs, now, width, free_rows));
    }
    lines.append(&mut problems);
    lines
}

fn header(summary: &Summary<'_>, now: Timestamp, width: usize) -> Line {
    let status = &*summary.status;
    let name = if status.name.is_empty() { "run" } else { &status.name };
    let name = Line::of(Role::Bold, name);
    let mut flags = Line::new();
    if status.certified {
        flags.push(Role::Good, "  for certification");
    }
    if summary.state == RunState::Cancelling {
        flags.push(Role::Warn, &format!("  {}", summary.state));
    }
    let (elapsed, resumed) = (short_duration(between(status.started, now)), since_resumed(status));
    let (full_time, brief_time) = match summary.state {
        RunState::Queued => {
            let full_time = format!("{} for {elapsed}", summary.state);
            (Line::of(Role::Plain, &full_time), Line::of(Role::Plain, &elapsed))
        }
        RunState::Running | RunState::Cancelling => {
            let left = target::time_left(status, 0..status.targets.len(), now);
            let brief_time = Line::of(Role::Plain, &elapsed);
            (
                brief_time.clone().with(Role::Dim, &format!(" elapsed{resumed}, {left} left")),
                brief_time,
            )
        }
        _ => {
            let brief_time =
                Line::of(summary.verdict.map_or(Role::Warn, verdict_role), &summary.outcome_text());
            let took = summary.verdict.and(summary.elapsed());
            let took = took
                .map(|took| format!(" in {}{resumed}", short_duration(took)))
                .unwrap_or_default();
            (
                brief_time
                    .clone()
                    .with(Role::Plain, &took)
                    .with(Role::Warn, summary.verdict_caveat()),
                brief_time,
            )
        }
    };
    let concat = |parts: &[&Line]| {
        let mut line = Line::new();
        for part in parts {
            line.append((*part).clone());
        }
        line
    };
    let id = Line::of(Role::Dim, &format!("  {}", status.run));
    let choices = [
        (concat(&[&name, &id, &flags]), &full_time),
        (concat(&[&name, &flags]), &full_time),
        (concat(&[&name, &flags]), &brief_time),
        (name, &brief_time),
    ];
    let fits = |(left, right): &&(Line, &Line)| left.width() + 2 + right.width() <= width;
    let (left, right) = choices.iter().find(fits).unwrap_or(&choices[3]);
    left.clone().append_right_aligned((*right).clone(), width)
}

/// Warning lines for a queued run, and for clusters that are currently unusable.
pub fn trouble(status: &RunStatus, now: Timestamp) -> Vec<Line> {
    let mut lines = Vec::new();
    if let Some(text) = queued(status) {
        lines.push(Line::of(Role::Warn, &format!("! {text}")));
    }
    for cluster in &status.clusters {
        let text = match (&cluster.given_up, cluster.unready) {
            (Some(reason), _) => format!("given up: {reason}"),
            (None, true) if cluster.detail.is_empty() => "is unavailable".to_owned(),
            (None, true) => format!("is unavailable: {}", cluster.detail),
            (None, false) => {
                match unresponsive_workers(cluster, now).filter(|_| status.verdict.is_none()) {
                    Some((_, text)) => text,
                    None => continue,
                }
            }
        };
        lines.push(Line::of(Role::Warn, &format!("! {} ", cluster.name)).with(Role::Plain, &text));
    }
    lines
}

#[cfg(test)]
mod tests;
