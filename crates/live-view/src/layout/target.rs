//! The progress table of the live terminal view: one line per target, plus lines for its clusters if they fit.

use std::ops::Range;

use multibeam_html::short_duration;
use multibeam_model::event::Phase;
use multibeam_model::ids::ClusterId;
use multibeam_model::outcome::Verdict;
use multibeam_model::status::{RunStatus, SessionStatus, TargetStatus};
use multibeam_model::time::Timestamp;
use multibeam_run_format::summary::{RunState, Summary};
use multibeam_text::{pad, sanitize_line, width as width_of};

use super::phrases::{omitted_count_line, unresponsive_workers};
use crate::eta;
use crate::narrator::{cluster_name, verdict_role};
use crate::shorten::shorten_keeping_distinct;
use multibeam_text::{Line, Role};

const PROGRESS_BAR_WIDTH: std::ops::RangeInclusive<usize> = 8..=24;

/// At this width or more, counts are labelled with words instead of symbols.
const MIN_WIDTH_FOR_WORDS: usize = 70;

/// The name column grows to this width before any space goes to the state column.
const PREFERRED_NAME_WIDTH: usize = 20;

/// The indentation of every line.
const INDENT: &str = "  ";

/// The cells of a target's line.
struct Row {
    name: String,
    state: (Role, String),
    progress: f64,
    /// The finished and selected specs, such as `12/402`.
    count: String,
    failed: String,
    interrupted: String,
    /// The number of spec attempts that ended without a result.
    lost: String,
    time: String,
    ended: bool,
}

/// Widths of the columns; 0 leaves a column out.
#[derive(Default)]
struct ColumnWidths {
    name: usize,
    state: usize,
    bar: usize,
    count: usize,
    failed: usize,
    interrupted: usize,
    lost: usize,
    time: usize,
}

/// The progress table of all targets.
pub(super) struct ProgressTable<'a> {
    live: Option<&'a RunStatus>,
    now: Timestamp,
    rows: Vec<Row>,
    columns: ColumnWidths,
}

impl<'a> ProgressTable<'a> {
    pub(super) fn new(summary: &'a Summary<'_>, now: Timestamp, width: usize) -> Self {
        let verbose = width >= MIN_WIDTH_FOR_WORDS;
        let mut rows: Vec<Row> = (0..summary.targets.len())
            .map(|index| Row::new(summary, index, now, verbose))
            .collect();
        let columns = ColumnWidths::for_rows(&rows, width);
        let names: Vec<String> = rows.iter().map(|row| row.name.clone()).collect();
        for (row, name) in rows.iter_mut().zip(shorten_keeping_distinct(&names, columns.name)) {
            row.name = name;
        }
        Self { live: summary.live.as_deref(), now, rows, columns }
    }

    /// How many lines [`ProgressTable::detailed`] needs.
    pub(super) fn detailed_height(&self) -> usize {
        let Some(status) = self.live else { return self.rows.len() };
        let clusters = (0..self.rows.len()).map(|index| clusters_shown(status, index).len());
        self.rows.len() + clusters.sum::<usize>()
    }

    /// One line per target, at most `max_rows` lines. Targets that have ended are left out first.
    pub(super) fn compact(&self, max_rows: usize) -> Vec<Line> {
        if self.rows.len() <= max_rows {
            return self.rows.iter().map(|row| self.line(row)).collect();
        }
        let Some(shown_count) = max_rows.checked_sub(1) else {
            return Vec::new();
        };
        let mut order: Vec<usize> = (0..self.rows.len()).collect();
        order.sort_by_key(|index| self.rows[*index].ended);
        order.truncate(shown_count);
        order.sort_unstable();
        let mut lines: Vec<Line> = order.into_iter().map(|i| self.line(&self.rows[i])).collect();
        lines.push(omitted_count_line(INDENT, self.rows.len() - shown_count, "target"));
        lines
    }

    /// Every target with its clusters.
    pub(super) fn detailed(&self) -> Vec<Line> {
        let mut lines = Vec::new();
        for (index, row) in self.rows.iter().enumerate() {
            lines.push(self.line(row));
            let Some(status) = self.live else { continue };
            for cluster in clusters_shown(status, index) {
                lines.push(cluster_line(status, index, *cluster, self.now));
            }
        }
        lines
    }

    fn line(&self, row: &Row) -> Line {
        let columns = &self.columns;
        let mut line = Line::styled(Role::Plain, INDENT);
        line.push(Role::Bold, &pad(&row.name, columns.name));
        let (role, state) = &row.state;
        if columns.state > 0 {
            line.push(Role::Plain, "  ");
            line.push(*role, state);
            line.push(Role::Plain, &padding(columns.state, state));
        }
        if columns.bar > 0 {
            let filled = (row.progress * columns.bar as f64).floor() as usize;
            let filled = filled.min(columns.bar);
            line.push(Role::Plain, "  ");
            line.push(*role, &"━".repeat(filled));
            line.push(Role::Dim, &"─".repeat(columns.bar - filled));
        }
        for (role, text, width) in [
            (Role::Plain, &row.count, columns.count),
            (Role::Bad, &row.failed, columns.failed),
            (Role::Warn, &row.interrupted, columns.interrupted),
            (Role::Warn, &row.lost, columns.lost),
            (Role::Plain, &row.time, columns.time),
        ] {
            if width > 0 {
                line.push(Role::Plain, &format!("  {}", padding(width, text)));
                line.push(role, text);
            }
        }
        line
    }
}

/// The spaces that pad `text` to the width `column`.
fn padding(column: usize, text: &str) -> String {
    " ".repeat(column.saturating_sub(width_of(text)))
}

impl Row {
    fn new(summary: &Summary<'_>, index: usize, now: Timestamp, verbose: bool) -> Self {
        let target = &summary.targets[index];
        let counts = target.counts;
        // A failed suite node, such as `BeforeSuite`, is not counted as a spec, but must still show as a failure.
        let other_failures = u32::try_from(target.failures_outside_of_specs()).unwrap_or(u32::MAX);
        let number = |number: u32, word: &str, sign: &str| match number {
            0 => String::new(),
            n if verbose => format!("{n} {word}"),
            n => format!("{sign}{n}"),
        };
        Self {
            name: sanitize_line(&target.name),
            state: state_label(summary, index),
            progress: match counts.selected() {
                0 => 0.0,
                total => f64::from(counts.finished()) / f64::from(total),
            },
            count: if target.is_prepared {
                format!("{}/{}", counts.finished(), counts.selected())
            } else {
                String::new()
            },
            failed: number(counts.failed.saturating_add(other_failures), "failed", "✗"),
            interrupted: number(counts.interrupted, "interrupted", "!"),
            lost: number(
                target.lost_attempts,
                if target.lost_attempts == 1 { "lost attempt" } else { "lost attempts" },
                "↻",
            ),
            // Empty for a running target, because the view's header shows the remaining time.
            time: if target.has_ended {
                time_text(summary, index, now, verbose)
            } else {
                String::new()
            },
            ended: target.verdict.is_some(),
        }
    }
}

impl ColumnWidths {
    /// Distributes `width` among the columns, omitting the least important ones if it is too small.
    fn for_rows(rows: &[Row], width: usize) -> Self {
        let widest = |cell: fn(&Row) -> &str| rows.iter().map(|row| width_of(cell(row))).max();
        let widest = |cell| widest(cell).unwrap_or(0);
        let name = widest(|row| &row.name);
        let count = widest(|row| &row.count);
        let mut columns = Self { name: name.min((width / 4).max(8)), count, ..Self::default() };
        let used = INDENT.len() + columns.name + if count > 0 { count + 2 } else { 0 };
        let mut remaining = width.saturating_sub(used);
        columns.failed = allocate_column(&mut remaining, widest(|row| &row.failed));
        columns.time = allocate_column(&mut remaining, widest(|row| &row.time));
        // Target names in a matrix often differ only at the end, so widen the name column.
        let extra = (name.min(PREFERRED_NAME_WIDTH).saturating_sub(columns.name)).min(remaining);
        columns.name += extra;
        remaining -= extra;
        columns.state = allocate_column(&mut remaining, widest(|row| &row.state.1));
        columns.interrupted = allocate_column(&mut remaining, widest(|row| &row.interrupted));
        columns.lost = allocate_column(&mut remaining, widest(|row| &row.lost));
        let extra = (name - columns.name).min(remaining);
        columns.name += extra;
        remaining -= extra;
        if count > 0 && remaining >= PROGRESS_BAR_WIDTH.start() + 2 {
            columns.bar = (remaining - 2).min(*PROGRESS_BAR_WIDTH.end());
        }
        columns
    }
}

/// Subtracts a column's `width`, plus a gap of two, from `remaining`, and returns `width`. Returns 0 if the column does
/// not fit.
fn allocate_column(remaining: &mut usize, width: usize) -> usize {
    if width == 0 || width + 2 > *remaining {
        return 0;
    }
    *remaining -= width + 2;
    width
}

/// A target's duration, or its remaining time if it is still running.
pub fn time_text(summary: &Summary<'_>, index: usize, now: Timestamp, verbose: bool) -> String {
    let target = &summary.targets[index];
    if target.has_ended
        && let Some(elapsed) = target.elapsed
    {
        let took = short_duration(elapsed);
        if verbose { format!("in {took}") } else { took }
    } else if target.is_prepared && target.verdict.is_none() && summary.state.is_under_way() {
        time_left(summary, index..index + 1, now) + if verbose { " left" } else { "" }
    } else {
        String::new()
    }
}

/// The remaining time of `targets`, in a short form.
pub(super) fn time_left(summary: &Summary<'_>, targets: Range<usize>, now: Timestamp) -> String {
    let left = summary.live.as_deref().and_then(|status| eta::time_left_text(status, targets, now));
    left.as_deref().map_or("–", |left| left.trim_start_matches("about ")).to_owned()
}

/// The target's sessions. A session is one Ginkgo run on one cluster.
fn sessions(status: &RunStatus, target: usize) -> impl Iterator<Item = &SessionStatus> {
    let of_target = move |s: &&SessionStatus| s.target.0 as usize == target;
    status.sessions.values().filter(of_target)
}

/// The state of a target, from the phases of its clusters.
pub fn state_label(summary: &Summary<'_>, index: usize) -> (Role, String) {
    let target = &summary.targets[index];
    if let Some(verdict) = target.verdict {
        let text = match verdict {
            Verdict::Environment => "environment".to_owned(),
            other => other.to_string(),
        };
        return (verdict_role(verdict), text);
    }
    let (RunState::Running | RunState::Cancelling, Some(status)) =
        (summary.state, summary.live.as_deref())
    else {
        return (Role::Dim, summary.target_outcome_text(index));
    };
    if !target.is_prepared {
        return (Role::Dim, "preparing".to_owned());
    }
    let phases = || sessions(status, index).map(|session| session.phase);
    let Some(earliest) = phases().min() else { return (Role::Dim, "waiting".to_owned()) };
    let has_phase = |expected| phases().any(|phase| phase == expected);
    // Clusters reach their serial phases at different times.
    let text = match (has_phase(Phase::Parallel), has_phase(Phase::Serial)) {
        (true, true) => "parallel+serial",
        (true, false) => phase_label(Phase::Parallel),
        (false, true) => phase_label(Phase::Serial),
        (false, false) => phase_label(earliest),
    };
    (Role::Accent, text.to_owned())
}

fn phase_label(phase: Phase) -> &'static str {
    match phase {
        Phase::Starting => "starting",
        Phase::Parallel => "parallel",
        Phase::Draining => "finishing",
        Phase::Serial => "serial",
        Phase::Done => "ending",
    }
}

/// The clusters of a target that get lines of their own. A target's only cluster gets a line only if another target
/// shares that cluster.
fn clusters_shown(status: &RunStatus, index: usize) -> &[ClusterId] {
    let target = &status.targets[index];
    if target.verdict.is_some() || status.queued.is_some() {
        return &[];
    }
    match target.clusters.as_slice() {
        [only]
            if !other_active_targets(status, index).any(|other| other.clusters.contains(only)) =>
        {
            &[]
        }
        clusters => clusters,
    }
}

/// The other targets that have not ended.
fn other_active_targets(status: &RunStatus, index: usize) -> impl Iterator<Item = &TargetStatus> {
    let others = status.targets.iter().enumerate().filter(move |(other, _)| *other != index);
    others.map(|(_, target)| target).filter(|target| target.verdict.is_none())
}

/// A line that says what a cluster is doing for a target, or why it is doing nothing. "Given up" means that the run no
/// longer uses the cluster.
pub fn cluster_line(status: &RunStatus, target: usize, id: ClusterId, now: Timestamp) -> Line {
    let mut line = Line::styled(Role::Plain, "    ");
    line.push(Role::Accent, &cluster_name(status, id));
    line.push(Role::Plain, "  ");
    let Some(cluster) = status.clusters.get(id.0 as usize) else {
        return line;
    };
    if cluster.given_up.is_some() {
        line.push(Role::Bad, "given up");
        return line;
    }
    if cluster.unready {
        line.push(Role::Warn, "unavailable");
        return line;
    }
    let unresponsive = unresponsive_workers(cluster, now);
    let cluster_sessions = || status.sessions.values().filter(|session| session.cluster == id);
    let of_target = |session: &&SessionStatus| session.target.0 as usize == target;
    match (cluster_sessions().find(of_target), unresponsive) {
        (_, Some((true, text))) => line.push(Role::Warn, &text),
        (Some(session), unresponsive) => {
            let running: usize = cluster_sessions().map(|session| session.running.len()).sum();
            let processes: u32 = cluster_sessions().map(|session| session.processes).sum();
            line.push(Role::Plain, phase_label(session.phase));
            // `processes` is the session's initial count, and more may have started since. Omit it instead of printing
            // "6 of 4".
            let total = if running > processes as usize {
                String::new()
            } else {
                format!(" of {processes}")
            };
            line.push(Role::Dim, &format!(", {running}{total} running"));
            if let Some((_, text)) = unresponsive {
                line.push(Role::Warn, &format!(", {text}"));
            }
        }
        (None, _) if cluster.workers.is_empty() => line.push(Role::Dim, "no worker"),
        // A cluster serves one target at a time.
        (None, _) => match cluster_sessions().next() {
            Some(other) => {
                line.push(Role::Dim, "busy with ");
                line.push(Role::Plain, &status.target_name(other.target));
            }
            None => line.push(Role::Dim, "idle"),
        },
    }
    line
}
