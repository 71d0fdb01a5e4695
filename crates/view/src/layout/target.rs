//! The table in the live view: a line of progress for each target, and their clusters where there is room.

use std::ops::Range;

use multibeam_model::event::Phase;
use multibeam_model::ids::ClusterId;
use multibeam_model::outcome::Verdict;
use multibeam_model::status::{RunStatus, SessionStatus, TargetStatus};
use multibeam_model::time::Timestamp;
use multibeam_pages::short;
use multibeam_results::summary::{RunState, Summary};
use multibeam_text::{clean, pad, width as width_of};

use super::words::{and_more, silent};
use crate::apart::fit_apart;
pub use crate::compat::{state, time};
use crate::eta;
use crate::narrator::{cluster_name, verdict_role};
use crate::style::{Line, Role};

/// Columns of a progress bar.
const BAR: std::ops::RangeInclusive<usize> = 8..=24;

/// From this width on, numbers have words instead of signs.
const WORDS_FROM: usize = 70;

/// Names get at least this width before the state gets a column.
const FAIR_NAME: usize = 20;

/// The indentation of every line.
const INDENT: &str = "  ";

/// The cells of a target's line.
struct Row {
    name: String,
    state: (Role, String),
    part: f64,
    count: String,
    failed: String,
    interrupted: String,
    lost: String,
    time: String,
    ended: bool,
}

/// Widths of the columns; 0 leaves a column out.
#[derive(Default)]
struct Columns {
    name: usize,
    state: usize,
    bar: usize,
    count: usize,
    failed: usize,
    interrupted: usize,
    lost: usize,
    time: usize,
}

/// All targets.
pub(super) struct Table<'a> {
    status: &'a RunStatus,
    now: Timestamp,
    rows: Vec<Row>,
    columns: Columns,
}

impl<'a> Table<'a> {
    pub(super) fn new(summary: &'a Summary<'_>, now: Timestamp, width: usize) -> Self {
        let status = &*summary.status;
        let words = width >= WORDS_FROM;
        let mut rows: Vec<Row> =
            (0..status.targets.len()).map(|index| Row::new(summary, index, now, words)).collect();
        let columns = Columns::for_rows(&rows, width);
        let names: Vec<String> = rows.iter().map(|row| row.name.clone()).collect();
        for (row, name) in rows.iter_mut().zip(fit_apart(&names, columns.name)) {
            row.name = name;
        }
        Self { status, now, rows, columns }
    }

    /// How many lines [`Table::detailed`] needs.
    pub(super) fn detailed_rows(&self) -> usize {
        let targets = 0..self.status.targets.len();
        let clusters = targets.map(|index| clusters_shown(self.status, index).len());
        self.rows.len() + clusters.sum::<usize>()
    }

    /// One line per target, at most `room` lines. Targets that have ended are left out first.
    pub(super) fn short(&self, room: usize) -> Vec<Line> {
        if self.rows.len() <= room {
            return self.rows.iter().map(|row| self.line(row)).collect();
        }
        let Some(most) = room.checked_sub(1) else {
            return Vec::new();
        };
        let mut order: Vec<usize> = (0..self.rows.len()).collect();
        order.sort_by_key(|index| self.rows[*index].ended);
        order.truncate(most);
        order.sort_unstable();
        let mut lines: Vec<Line> = order.into_iter().map(|i| self.line(&self.rows[i])).collect();
        lines.push(and_more(INDENT, self.rows.len() - most, "target"));
        lines
    }

    /// Every target with its clusters.
    pub(super) fn detailed(&self) -> Vec<Line> {
        let mut lines = Vec::new();
        for (index, row) in self.rows.iter().enumerate() {
            lines.push(self.line(row));
            for cluster in clusters_shown(self.status, index) {
                lines.push(cluster_line(self.status, index, *cluster, self.now));
            }
        }
        lines
    }

    fn line(&self, row: &Row) -> Line {
        let columns = &self.columns;
        let mut line = Line::of(Role::Plain, INDENT);
        line.push(Role::Bold, &pad(&row.name, columns.name));
        let (role, state) = &row.state;
        if columns.state > 0 {
            line.push(Role::Plain, "  ");
            line.push(*role, state);
            line.push(Role::Plain, &blanks(columns.state, state));
        }
        if columns.bar > 0 {
            let full = (row.part * columns.bar as f64).floor() as usize;
            let full = full.min(columns.bar);
            line.push(Role::Plain, "  ");
            line.push(*role, &"━".repeat(full));
            line.push(Role::Dim, &"─".repeat(columns.bar - full));
        }
        for (role, text, width) in [
            (Role::Plain, &row.count, columns.count),
            (Role::Bad, &row.failed, columns.failed),
            (Role::Warn, &row.interrupted, columns.interrupted),
            (Role::Warn, &row.lost, columns.lost),
            (Role::Plain, &row.time, columns.time),
        ] {
            if width > 0 {
                line.push(Role::Plain, &format!("  {}", blanks(width, text)));
                line.push(role, text);
            }
        }
        line
    }
}

/// The blanks that fill up a column.
fn blanks(column: usize, text: &str) -> String {
    " ".repeat(column.saturating_sub(width_of(text)))
}

impl Row {
    fn new(summary: &Summary<'_>, index: usize, now: Timestamp, words: bool) -> Self {
        let (target, counts) = (&summary.status.targets[index], summary.targets[index].counts);
        // A failed suite node is not a spec, but it must show.
        let has_failure = summary.failures(index).any(|of| of.attempt.is_none() && !of.lost);
        let number = |number: u32, word: &str, sign: &str| match number {
            0 => String::new(),
            n if words => format!("{n} {word}"),
            n => format!("{sign}{n}"),
        };
        Self {
            name: clean(&target.name),
            state: state_of(summary, index),
            part: match counts.selected() {
                0 => 0.0,
                all => f64::from(counts.finished()) / f64::from(all),
            },
            count: if target.prepared {
                format!("{}/{}", counts.finished(), counts.selected())
            } else {
                String::new()
            },
            failed: number(counts.failed.max(has_failure.into()), "failed", "✗"),
            interrupted: number(counts.interrupted, "interrupted", "!"),
            lost: number(
                target.lost_attempts,
                if target.lost_attempts == 1 { "lost attempt" } else { "lost attempts" },
                "↻",
            ),
            // The header has the time left.
            time: target.ended.map(|_| time_of(summary, index, now, words)).unwrap_or_default(),
            ended: target.verdict.is_some(),
        }
    }
}

impl Columns {
    /// Divides the width. Without enough room, the least important columns are left out.
    fn for_rows(rows: &[Row], width: usize) -> Self {
        let widest = |of: fn(&Row) -> &str| rows.iter().map(|row| width_of(of(row))).max();
        let widest = |of| widest(of).unwrap_or(0);
        let name = widest(|row| &row.name);
        let count = widest(|row| &row.count);
        let mut columns = Self { name: name.min((width / 4).max(8)), count, ..Self::default() };
        let used = INDENT.len() + columns.name + if count > 0 { count + 2 } else { 0 };
        let mut left = width.saturating_sub(used);
        columns.failed = grant(&mut left, widest(|row| &row.failed));
        columns.time = grant(&mut left, widest(|row| &row.time));
        // The names of a matrix often differ at the end, so give them more room.
        let more = (name.min(FAIR_NAME).saturating_sub(columns.name)).min(left);
        columns.name += more;
        left -= more;
        columns.state = grant(&mut left, widest(|row| &row.state.1));
        columns.interrupted = grant(&mut left, widest(|row| &row.interrupted));
        columns.lost = grant(&mut left, widest(|row| &row.lost));
        let more = (name - columns.name).min(left);
        columns.name += more;
        left -= more;
        if count > 0 && left >= BAR.start() + 2 {
            columns.bar = (left - 2).min(*BAR.end());
        }
        columns
    }
}

/// Takes a column of this width and its gap from the remaining width; 0 if it does not fit.
fn grant(left: &mut usize, wish: usize) -> usize {
    if wish == 0 || wish + 2 > *left {
        return 0;
    }
    *left -= wish + 2;
    wish
}

/// How long a target took, or still takes.
#[doc(hidden)]
#[must_use]
pub fn time_of(summary: &Summary<'_>, index: usize, now: Timestamp, words: bool) -> String {
    let target = &summary.status.targets[index];
    match target.ended.and(summary.targets[index].took).map(short) {
        Some(took) if words => format!("in {took}"),
        Some(took) => took,
        None if target.prepared && target.verdict.is_none() && summary.state.is_under_way() => {
            time_left(&summary.status, index..index + 1, now) + if words { " left" } else { "" }
        }
        None => String::new(),
    }
}

/// The time that some targets still take, in few columns.
pub(super) fn time_left(status: &RunStatus, targets: Range<usize>, now: Timestamp) -> String {
    let left = eta::text(status, targets, now);
    left.as_deref().map_or("–", |left| left.trim_start_matches("about ")).to_owned()
}

fn sessions(status: &RunStatus, target: usize) -> impl Iterator<Item = &SessionStatus> {
    let of_target = move |s: &&SessionStatus| s.target.0 as usize == target;
    status.sessions.values().filter(of_target)
}

/// The state of a target, from the phases of its clusters.
#[doc(hidden)]
#[must_use]
pub fn state_of(summary: &Summary<'_>, index: usize) -> (Role, String) {
    let (status, target) = (&*summary.status, &summary.status.targets[index]);
    if let Some(verdict) = target.verdict {
        let text = match verdict {
            Verdict::Environment => "environment".to_owned(),
            other => other.to_string(),
        };
        return (verdict_role(verdict), text);
    }
    if !matches!(summary.state, RunState::Running | RunState::Cancelling) {
        return (Role::Dim, summary.outcome_of(index));
    }
    if !target.prepared {
        return (Role::Dim, "preparing".to_owned());
    }
    let phases = || sessions(status, index).map(|session| session.phase);
    let Some(earliest) = phases().min() else { return (Role::Dim, "waiting".to_owned()) };
    let has = |wanted| phases().any(|phase| phase == wanted);
    // Clusters reach their serial phases at different times.
    let text = match (has(Phase::Parallel), has(Phase::Serial)) {
        (true, true) => "parallel+serial",
        (true, false) => phase(Phase::Parallel),
        (false, true) => phase(Phase::Serial),
        (false, false) => phase(earliest),
    };
    (Role::Accent, text.to_owned())
}

fn phase(phase: Phase) -> &'static str {
    match phase {
        Phase::Starting => "starting",
        Phase::Parallel => "parallel",
        Phase::Draining => "finishing",
        Phase::Serial => "serial",
        Phase::Done => "ending",
    }
}

/// The clusters of a target that get lines of their own. A single cluster gets one only if another target
/// uses it as well.
fn clusters_shown(status: &RunStatus, index: usize) -> &[ClusterId] {
    let target = &status.targets[index];
    if target.verdict.is_some() || status.queued.is_some() {
        return &[];
    }
    match target.clusters.as_slice() {
        [one] if !others(status, index).any(|other| other.clusters.contains(one)) => &[],
        clusters => clusters,
    }
}

/// The other targets that have not ended.
fn others(status: &RunStatus, index: usize) -> impl Iterator<Item = &TargetStatus> {
    let others = status.targets.iter().enumerate().filter(move |(other, _)| *other != index);
    others.map(|(_, target)| target).filter(|target| target.verdict.is_none())
}

/// What a cluster does for a target.
pub fn cluster_line(status: &RunStatus, target: usize, id: ClusterId, now: Timestamp) -> Line {
    let mut line = Line::of(Role::Plain, "    ");
    line.push(Role::Accent, &cluster_name(status, id));
    line.push(Role::Plain, "  ");
    let Some(cluster) = status.clusters.get(id.0 as usize) else {
        return line;
    };
    let silent = silent(cluster, now);
    let on_it = || status.sessions.values().filter(|session| session.cluster == id);
    let of_target = |session: &&SessionStatus| session.target.0 as usize == target;
    match (on_it().find(of_target), silent) {
        _ if cluster.given_up.is_some() => line.push(Role::Bad, "given up"),
        _ if cluster.unready => line.push(Role::Warn, "unavailable"),
        (_, Some((true, text))) => line.push(Role::Warn, &text),
        (Some(session), silent) => {
            let (running, processes) = (session.running.len(), session.processes);
            line.push(Role::Plain, phase(session.phase));
            // More processes may have started since the session began.
            let of = if running > processes as usize {
                String::new()
            } else {
                format!(" of {processes}")
            };
            line.push(Role::Dim, &format!(", {running}{of} running"));
            if let Some((_, text)) = silent {
                line.push(Role::Warn, &format!(", {text}"));
            }
        }
        (None, _) if cluster.workers.is_empty() => line.push(Role::Dim, "no worker"),
        // A cluster has one session at a time.
        (None, _) => match on_it().next() {
            Some(other) => {
                line.push(Role::Dim, "busy with ");
                line.push(Role::Plain, &status.target_name(other.target));
            }
            None => line.push(Role::Dim, "idle"),
        },
    }
    line
}
