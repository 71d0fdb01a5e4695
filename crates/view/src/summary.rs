//! The summary that is printed when a run has ended.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_model::outcome::SpecState;
use multibeam_model::status::{RunStatus, TargetStatus};
use multibeam_model::time::Timestamp;
use multibeam_pages::short;
use multibeam_results::Conclusion;
use multibeam_runner::page::Written;
use multibeam_text as text;
use multibeam_text::{clean, count, fit};

use super::failed::{Reported, failures, known_causes};
use super::narrator::{since_resumed, verdict_role};
use crate::apart::fit_apart;
pub use crate::compat::{full_summary, summary};
use crate::style::{Line, Role, Style};
use crate::time::between;

/// Most columns of a target's name in the table.
const MAX_NAME: usize = 40;

/// Tables of the targets and clusters, the failures by spec, the warnings, the conclusion, and where the results are.
#[doc(hidden)]
#[must_use]
pub fn text(
    status: &RunStatus,
    reported: &Reported,
    written: &Written,
    conclusion: Option<&Conclusion>,
    results: Option<&str>,
    style: Style,
) -> String {
    let mut lines = crate::clusters::findings(&written.by_cluster);
    lines.extend(known_causes(reported));
    lines.extend(table(status));
    planned(status, &mut lines);
    lines.extend(crate::clusters::table(&written.by_cluster));
    causes(status, &mut lines);
    lines.extend(crate::omissions::lines(status, &written.omissions));
    failures(status, reported, &written.by_cluster, &mut lines);
    warnings(status, &mut lines);
    lines.extend(conclusion.into_iter().flat_map(findings));
    lines.push(Line::new());
    lines.push(verdict(status).with(Role::Warn, conclusion.map_or("", Conclusion::caveat)));
    if let Some(results) = results {
        lines.push(Line::of(Role::Plain, "results in ").with(Role::Bold, results));
    }
    if !reported.page.is_empty() {
        lines.push(Line::of(Role::Plain, "HTML report: ").with(Role::Bold, &reported.page));
    }
    lines.iter().map(|line| line.paint(style) + "\n").collect()
}

/// What a conclusion says beyond the verdict.
#[doc(hidden)]
#[must_use]
pub fn findings(conclusion: &Conclusion) -> Vec<Line> {
    conclusion.sections().iter().flat_map(crate::triage::lines).collect()
}

/// The warnings of the run, and workers that were refused.
pub fn warnings(status: &RunStatus, lines: &mut Vec<Line>) {
    let refused = status.targets.iter().flat_map(|target| {
        // Most of them are also among the warnings.
        let is_shown =
            |reason: &str| status.warnings.iter().any(|warning| warning.ends_with(reason));
        let silent = target.refused.iter().filter(move |refused| !is_shown(&refused.reason));
        silent.map(|refused| refused.text(&target.name))
    });
    let warnings: Vec<String> = status.warnings.iter().cloned().chain(refused).collect();
    if !warnings.is_empty() {
        lines.push(Line::new());
    }
    for warning in &warnings {
        lines.push(Line::of(Role::Warn, "warning: ").with(Role::Plain, warning.trim()));
    }
}

/// A column: its title, whether every table has it, and its value. Other columns are only shown if a target
/// has a value other than 0.
type Column = (&'static str, bool, fn(&TargetStatus) -> u32);

const COLUMNS: [Column; 10] = [
    ("passed", true, |target| state(target, SpecState::Passed)),
    ("failed", true, |target| state(target, SpecState::Failed)),
    ("panicked", false, |target| state(target, SpecState::Panicked)),
    ("timed out", false, |target| state(target, SpecState::TimedOut)),
    ("interrupted", false, |target| state(target, SpecState::Interrupted)),
    ("aborted", false, |target| state(target, SpecState::Aborted)),
    ("skipped", false, |target| state(target, SpecState::Skipped)),
    ("pending", false, |target| state(target, SpecState::Pending)),
    ("not run", false, |target| target.selected.saturating_sub(target.done)),
    ("lost attempts", false, |target| target.lost_attempts),
];

fn state(target: &TargetStatus, state: SpecState) -> u32 {
    target.states.get(&state).copied().unwrap_or(0)
}

pub(super) fn table(status: &RunStatus) -> Vec<Line> {
    let shown = COLUMNS
        .iter()
        .filter(|(_, always, of)| *always || status.targets.iter().any(|target| of(target) > 0));
    let shown: Vec<&Column> = shown.collect();
    let names: Vec<String> = status.targets.iter().map(|target| clean(&target.name)).collect();
    let names = fit_apart(&names, MAX_NAME);
    let unfinished = if is_known(&status.updated) { "running" } else { "unfinished" };
    let head = ["target", "verdict"].map(text::Column::left).into_iter();
    let head = head.chain(shown.iter().map(|(title, ..)| text::Column::right(title)));
    let mut table = text::Table::new(head.chain([text::Column::right("time").at_least(6)]));
    let mut roles = vec![vec![Role::Dim; shown.len() + 3]];
    for (target, name) in status.targets.iter().zip(names) {
        let verdict = target.verdict.map_or_else(|| unfinished.to_owned(), |v| v.to_string());
        let mut row =
            vec![(Role::Plain, name), (target.verdict.map_or(Role::Plain, verdict_role), verdict)];
        for (title, _, of) in &shown {
            let number = of(target);
            let role = match *title {
                _ if number == 0 => Role::Dim,
                "passed" | "skipped" | "pending" => Role::Plain,
                "not run" | "lost attempts" => Role::Warn,
                _ => Role::Bad,
            };
            row.push((role, number.to_string()));
        }
        row.push((Role::Plain, time(status, target)));
        table.row(row.iter().map(|(_, cell)| cell));
        roles.push(row.iter().map(|(role, _)| *role).collect());
    }
    let line = |(roles, cells): (Vec<Role>, Vec<String>)| {
        roles.into_iter().zip(cells).fold(Line::new(), |line, (role, cell)| line.with(role, &cell))
    };
    roles.into_iter().zip(table.cells()).map(line).collect()
}

fn time(status: &RunStatus, target: &TargetStatus) -> String {
    took(status, target).map_or_else(|| "–".to_owned(), short)
}

/// How long a target has run; `None` if it has not started, or if the time of its last activity is unknown.
fn took(status: &RunStatus, target: &TargetStatus) -> Option<Duration> {
    let until = target.ended.or_else(|| Some(status.updated).filter(is_known));
    until.filter(|_| target.prepared).map(|until| between(target.prepared_at, until))
}

/// Whether the time of the last activity is known. It is not if nobody serves the run.
fn is_known(updated: &Timestamp) -> bool {
    *updated != Timestamp::default()
}

/// Compares the planned time with the time that was needed.
fn planned(status: &RunStatus, lines: &mut Vec<Line>) {
    let ended = status.targets.iter().filter(|target| target.ended.is_some());
    let ended = ended.filter_map(|target| Some((target, target.planned?, took(status, target)?)));
    for (target, planned, took) in ended.filter(|(_, planned, _)| !planned.is_guess()) {
        let name = match status.targets.len() {
            1 => String::new(),
            _ => format!("{}: ", fit(&clean(&target.name), MAX_NAME)),
        };
        let text = format!("{name}estimated {}, took {}", short(planned.expected), short(took));
        lines.push(Line::of(Role::Dim, &text));
    }
}

/// Why specs were not run.
pub fn causes(status: &RunStatus, lines: &mut Vec<Line>) {
    let mut by_cause: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for target in &status.targets {
        if let Some(cause) = &target.cause {
            by_cause.entry(cause.to_string()).or_default().push(&target.name);
        }
    }
    if !by_cause.is_empty() {
        lines.push(Line::new());
    }
    for (cause, targets) in by_cause {
        lines.push(
            Line::of(Role::Warn, &format!("not everything ran in {}: ", targets.join(", ")))
                .with(Role::Plain, &cause),
        );
    }
}

fn verdict(status: &RunStatus) -> Line {
    let run = if status.run.is_empty() { "?" } else { &status.run };
    let mut line = Line::of(Role::Plain, &format!("run {run}: "));
    match status.verdict {
        Some(verdict) => line.push(verdict_role(verdict), &verdict.to_string()),
        None => line.push(Role::Plain, "unfinished"),
    }
    let targets = count(status.targets.len(), "target");
    line.push(Role::Plain, &format!(", {targets}"));
    if is_known(&status.updated) {
        let time = short(between(status.started, status.updated));
        line.push(Role::Plain, &format!(" in {time}{}", since_resumed(status)));
    }
    line
}
