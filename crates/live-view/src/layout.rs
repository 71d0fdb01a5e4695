//! The live view as a pure function: from the status, the time, and the size of the terminal to lines.

mod phrases;
pub mod running;
pub mod target;

use multibeam_html::short_duration;
use multibeam_html_report::triage::triage_document;
use multibeam_model::status::RunStatus;
use multibeam_model::time::Timestamp;
use multibeam_run_format::summary::{RunState, Summary, resumed_suffix};

use self::phrases::unresponsive_workers;
use self::target::ProgressTable;
use super::narrator::{queue_wait_text, verdict_role};
use super::summary::{not_run_cause_lines, warning_lines};
use crate::time::elapsed_between;
use multibeam_text::{Line, Role, Style};

/// Cluster rows are shown only if this many rows remain for running specs. Using the actual number of running specs
/// would make the cluster rows appear and disappear.
const RESERVED_SPEC_ROWS: usize = 6;

/// The state of the run in at most `height` lines of at most `width` columns. Without enough room, the least
/// important parts are left out first: running specs, clusters, targets that have ended.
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
pub fn render_full_status(
    summary: &Summary<'_>,
    now: Timestamp,
    width: usize,
    style: Style,
) -> String {
    let notes =
        [not_run_cause_lines(summary), warning_lines(summary), triage_document(summary).terminal()]
            .concat();
    let mut lines = render_live_view(summary, now, width, usize::MAX, style);
    lines.extend(notes.into_iter().map(|line| line.paint(style)));
    lines.into_iter().map(|line| line + "\n").collect()
}

/// Divides the available rows among the header, the progress table, the running specs, and the warnings.
fn arrange(summary: &Summary<'_>, now: Timestamp, width: usize, height: usize) -> Vec<Line> {
    let live = summary.live.as_deref();
    let mut lines = vec![header(summary, now, width)];
    let mut problems = live.map(|status| problem_lines(status, now)).unwrap_or_default();
    // `usize::MAX` means that there is no height limit.
    problems.truncate(match height {
        0..12 => 1,
        usize::MAX => usize::MAX,
        _ => 4,
    });

    let table = ProgressTable::new(summary, now, width);
    let free_rows = height.saturating_sub(lines.len() + problems.len());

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
    if summary.state.is_under_way()
        && let Some(status) = live
    {
        let specs = running::running_specs(status);
        lines.extend(running::running_spec_lines(status, &specs, now, width, free_rows));
    }
    lines.append(&mut problems);
    lines
}

/// The first line: the run's name and id on the left, and its time or outcome on the right. Details are dropped until
/// the line fits.
fn header(summary: &Summary<'_>, now: Timestamp, width: usize) -> Line {
    let name = if summary.name.is_empty() { "run" } else { &summary.name };
    let name = Line::styled(Role::Bold, name);
    let mut badges = Line::new();
    if summary.is_certified {
        badges.push(Role::Good, "  for certification");
    }
    if summary.state == RunState::Cancelling {
        badges.push(Role::Warn, &format!("  {}", summary.state));
    }
    let elapsed = short_duration(elapsed_between(summary.started, now));
    let resumed = resumed_suffix(summary.is_resumed);
    let (full_time, brief_time) = match summary.state {
        RunState::Queued => {
            let full_time = format!("{} for {elapsed}", summary.state);
            (Line::styled(Role::Plain, &full_time), Line::styled(Role::Plain, &elapsed))
        }
        RunState::Running | RunState::Cancelling => {
            let left = target::time_left(summary, 0..summary.targets.len(), now);
            let brief_time = Line::styled(Role::Plain, &elapsed);
            (
                brief_time.clone().with(Role::Dim, &format!(" elapsed{resumed}, {left} left")),
                brief_time,
            )
        }
        _ => {
            let brief_time = Line::styled(
                summary.verdict.map_or(Role::Warn, verdict_role),
                &summary.outcome_text(),
            );
            let took = summary.verdict.and(summary.elapsed());
            let took = took
                .map(|took| format!(" in {}{resumed}", short_duration(took)))
                .unwrap_or_default();
            (
                brief_time
                    .clone()
                    .with(Role::Plain, &took)
                    .with(Role::Warn, &summary.verdict_caveat()),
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
    let id = Line::styled(Role::Dim, &format!("  {}", summary.run));
    let choices = [
        (concat(&[&name, &id, &badges]), &full_time),
        (concat(&[&name, &badges]), &full_time),
        (concat(&[&name, &badges]), &brief_time),
        (name, &brief_time),
    ];
    let fits = |(left, right): &&(Line, &Line)| left.width() + 2 + right.width() <= width;
    let (left, right) = choices.iter().find(fits).unwrap_or(&choices[3]);
    left.clone().append_right_aligned((*right).clone(), width)
}

/// Warning lines for a queued run, and for clusters that are currently unusable.
pub fn problem_lines(status: &RunStatus, now: Timestamp) -> Vec<Line> {
    let mut lines = Vec::new();
    if let Some(text) = queue_wait_text(status) {
        lines.push(Line::styled(Role::Warn, &format!("! {text}")));
    }
    for cluster in &status.clusters {
        let text = match (&cluster.given_up, cluster.unready) {
            (Some(reason), _) => format!("given up: {reason}"),
            (None, true) if cluster.detail.is_empty() => "is unavailable".to_owned(),
            (None, true) => format!("is unavailable: {}", cluster.detail),
            (None, false) => match unresponsive_workers(cluster, now) {
                Some((_, text)) if status.verdict.is_none() => text,
                _ => continue,
            },
        };
        lines.push(
            Line::styled(Role::Warn, &format!("! {} ", cluster.name)).with(Role::Plain, &text),
        );
    }
    lines
}

#[cfg(test)]
mod tests;
