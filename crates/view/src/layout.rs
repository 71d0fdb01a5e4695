//! The live view as a pure function: from the status, the time, and the size of the terminal to lines.

pub mod running;
pub mod target;
mod words;

use multibeam_model::status::RunStatus;
use multibeam_model::time::Timestamp;
use multibeam_pages::short;
use multibeam_results::summary::{RunState, Summary};

use self::target::Table;
use self::words::silent;
use super::narrator::{queued, since_resumed, verdict_role};
use super::summary::{cause_lines, findings, warning_lines};
pub use crate::compat::{render, status_text};
use crate::style::{Line, Role, Style};
use crate::time::between;

/// Lines that are kept for running specs before clusters are shown. This does not depend on the number of
/// running specs, so that the layout does not change all the time.
const RUNNING: usize = 6;

/// The state of the run in at most `height` lines of at most `width` columns. Without enough room, the least
/// important parts are left out first: running specs, clusters, targets that have ended.
#[doc(hidden)]
#[must_use]
pub fn draw(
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

/// The state of the run for `multibeam status`, with any number of lines. It also has the causes and warnings that the
/// live view prints as they happen, and the conclusion.
#[doc(hidden)]
#[must_use]
pub fn snapshot(summary: &Summary<'_>, now: Timestamp, width: usize, style: Style) -> String {
    let notes = [cause_lines(summary), warning_lines(summary), findings(summary)].concat();
    let mut lines = draw(summary, now, width, usize::MAX, style);
    lines.extend(notes.into_iter().map(|line| line.paint(style)));
    lines.into_iter().map(|line| line + "\n").collect()
}

fn arrange(summary: &Summary<'_>, now: Timestamp, width: usize, height: usize) -> Vec<Line> {
    let status = &*summary.status;
    let mut lines = vec![header(summary, now, width)];
    let mut trouble = trouble(status, now);
    // Without a terminal there is room for everything.
    trouble.truncate(match height {
        0..12 => 1,
        usize::MAX => usize::MAX,
        _ => 4,
    });

    let table = Table::new(summary, now, width);
    let room = height.saturating_sub(lines.len() + trouble.len());
    let specs = running::all(status);
    // A third of the terminal is left for earlier output.
    let most = (height / 3).saturating_mul(2);
    let detailed = table.detailed_rows().saturating_add(lines.len() + trouble.len() + RUNNING);
    if detailed <= most {
        lines.extend(table.detailed());
    } else {
        lines.extend(table.short(room));
    }
    let room = most.saturating_sub(lines.len() + trouble.len());
    if summary.state.is_under_way() {
        lines.extend(running::list(status, &specs, now, width, room));
    }
    lines.append(&mut trouble);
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
    let (elapsed, resumed) = (short(between(status.started, now)), since_resumed(status));
    let (time, brief) = match summary.state {
        RunState::Queued => {
            let time = format!("{} for {elapsed}", summary.state);
            (Line::of(Role::Plain, &time), Line::of(Role::Plain, &elapsed))
        }
        RunState::Running | RunState::Cancelling => {
            let left = target::time_left(status, 0..status.targets.len(), now);
            let brief = Line::of(Role::Plain, &elapsed);
            (brief.clone().with(Role::Dim, &format!(" elapsed{resumed}, {left} left")), brief)
        }
        _ => {
            let brief =
                Line::of(summary.verdict.map_or(Role::Warn, verdict_role), &summary.outcome());
            let took = summary.verdict.and(summary.took());
            let took = took.map(|took| format!(" in {}{resumed}", short(took))).unwrap_or_default();
            (brief.clone().with(Role::Plain, &took).with(Role::Warn, summary.caveat()), brief)
        }
    };
    let with = |parts: &[&Line]| {
        let mut line = Line::new();
        for part in parts {
            line.append((*part).clone());
        }
        line
    };
    let id = Line::of(Role::Dim, &format!("  {}", status.run));
    let choices = [
        (with(&[&name, &id, &flags]), &time),
        (with(&[&name, &flags]), &time),
        (with(&[&name, &flags]), &brief),
        (name, &brief),
    ];
    let fits = |(left, right): &&(Line, &Line)| left.width() + 2 + right.width() <= width;
    let (left, right) = choices.iter().find(fits).unwrap_or(&choices[3]);
    left.clone().flush((*right).clone(), width)
}

/// What the run waits for, and clusters that cannot be used at the moment.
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
            (None, false) => match silent(cluster, now).filter(|_| status.verdict.is_none()) {
                Some((_, text)) => text,
                None => continue,
            },
        };
        lines.push(Line::of(Role::Warn, &format!("! {} ", cluster.name)).with(Role::Plain, &text));
    }
    lines
}

#[cfg(test)]
mod tests;
