//! The summary that is printed when a run has ended.

use std::collections::BTreeMap;

use multibeam_model::status::RunStatus;
use multibeam_pages::short;
use multibeam_results::summary::Summary;
use multibeam_runner::certification::Answer;
use multibeam_runner::page::Written;
use multibeam_text as text;
use multibeam_text::{clean, count, fit};

use super::failed::{Reported, failures, known_causes};
use super::narrator::{since_resumed, verdict_role};
use crate::apart::fit_apart;
pub use crate::compat::{causes, full_summary, summary, warnings};
use crate::style::{Line, Role, Style};

/// Most columns of a target's name in the table.
const MAX_NAME: usize = 40;

/// Tables of the targets and clusters, the failures by spec, the warnings, the conclusion, and where the results are.
#[doc(hidden)]
#[must_use]
pub fn text(
    summary: &Summary<'_>,
    reported: &Reported,
    written: &Written,
    results: Option<&str>,
    style: Style,
) -> String {
    let mut lines = crate::clusters::findings(&written.by_cluster);
    lines.extend(known_causes(reported));
    lines.extend(table(summary));
    lines.extend(planned(summary));
    lines.extend(crate::clusters::table(&written.by_cluster));
    lines.extend(cause_lines(summary));
    lines.extend(crate::omissions::lines(&summary.status, &written.omissions));
    failures(summary, reported, &written.by_cluster, &mut lines);
    lines.extend(warning_lines(summary));
    lines.extend(findings(summary));
    lines.extend(certification(&written.certification));
    lines.extend([Line::new(), last_line(summary)]);
    if let Some(results) = results {
        lines.push(Line::of(Role::Plain, "results in ").with(Role::Bold, results));
    }
    if !reported.page.is_empty() {
        lines.push(Line::of(Role::Plain, "HTML report: ").with(Role::Bold, &reported.page));
    }
    lines.iter().map(|line| line.paint(style) + "\n").collect()
}

/// Whether each target can be certified, and why.
fn certification(answers: &[Answer]) -> Vec<Line> {
    let lines = answers.iter().flat_map(|answer| {
        let role = if answer.is_yes() { Role::Good } else { Role::Warn };
        let head = Line::of(Role::Plain, &format!("{}: ", answer.target));
        let details = answer.details().into_iter();
        let details = details.map(|text| Line::of(Role::Plain, "  ").with(Role::Plain, &text));
        std::iter::once(head.with(role, answer.headline())).chain(details)
    });
    paragraph(lines.collect())
}

/// What the conclusion says beyond the verdict.
pub(crate) fn findings(summary: &Summary<'_>) -> Vec<Line> {
    let sections = summary.conclusion.iter().flat_map(|conclusion| conclusion.sections());
    sections.flat_map(|section| crate::triage::lines(&section)).collect()
}

/// The warnings of the run, and workers that were refused. Each reason is given once, unless a cause has it.
#[doc(hidden)]
#[must_use]
pub fn warning_lines(summary: &Summary<'_>) -> Vec<Line> {
    let mut warnings = summary.status.warnings.clone();
    for (target, own) in summary.status.targets.iter().zip(&summary.targets) {
        for refused in &target.refused {
            let has_reason = |warning: &String| warning.ends_with(&refused.reason);
            if own.is_caused_by(&refused.reason) {
                warnings.retain(|warning| !has_reason(warning));
            } else if !warnings.iter().any(has_reason) {
                warnings.push(refused.text(&target.name));
            }
        }
    }
    let line = |text: &String| Line::of(Role::Warn, "warning: ").with(Role::Plain, text.trim());
    paragraph(warnings.iter().map(line).collect())
}

/// Lines after an empty one, if there are any.
fn paragraph(lines: Vec<Line>) -> Vec<Line> {
    (!lines.is_empty()).then(Line::new).into_iter().chain(lines).collect()
}

/// The column that counts attempts instead of specs.
const LOST_ATTEMPTS: &str = "lost attempts";

pub(super) fn table(summary: &Summary<'_>) -> Vec<Line> {
    let targets = &summary.status.targets;
    let mut shown = summary.counts().columns();
    shown.extend(targets.iter().any(|target| target.lost_attempts > 0).then_some(LOST_ATTEMPTS));
    let names: Vec<String> = targets.iter().map(|target| clean(&target.name)).collect();
    let head = ["target", "verdict"].map(text::Column::left).into_iter();
    let head = head.chain(shown.iter().map(|title| text::Column::right(title)));
    let mut table = text::Table::new(head.chain([text::Column::right("time").at_least(6)]));
    let mut roles = vec![vec![Role::Dim; shown.len() + 3]];
    for (index, name) in fit_apart(&names, MAX_NAME).into_iter().enumerate() {
        let (target, own) = (&targets[index], &summary.targets[index]);
        let outcome = (target.verdict.map_or(Role::Plain, verdict_role), summary.outcome_of(index));
        let mut row = vec![(Role::Plain, name), outcome];
        for &title in &shown {
            let number =
                if title == LOST_ATTEMPTS { target.lost_attempts } else { own.counts.get(title) };
            let role = match title {
                _ if number == 0 => Role::Dim,
                "failed" | "lost" => Role::Bad,
                "interrupted" | "not run" | LOST_ATTEMPTS => Role::Warn,
                _ => Role::Plain,
            };
            row.push((role, number.to_string()));
        }
        row.push((Role::Plain, own.took.map_or_else(|| "–".to_owned(), short)));
        table.row(row.iter().map(|(_, cell)| cell));
        roles.push(row.iter().map(|(role, _)| *role).collect());
    }
    let line = |(roles, cells): (Vec<Role>, Vec<String>)| {
        roles.into_iter().zip(cells).fold(Line::new(), |line, (role, cell)| line.with(role, &cell))
    };
    roles.into_iter().zip(table.cells()).map(line).collect()
}

/// Compares the planned time with the time that was needed.
fn planned(summary: &Summary<'_>) -> Vec<Line> {
    let targets = summary.status.targets.iter().zip(&summary.targets);
    let lines = targets.filter(|(target, _)| target.ended.is_some()).filter_map(|(target, own)| {
        let (planned, took) = (target.planned.filter(|plan| !plan.is_guess())?, own.took?);
        let name = match summary.targets.len() {
            1 => String::new(),
            _ => format!("{}: ", fit(&clean(&target.name), MAX_NAME)),
        };
        let text = format!("{name}estimated {}, took {}", short(planned.expected), short(took));
        Some(Line::of(Role::Dim, &text))
    });
    lines.collect()
}

/// Why specs were not run.
#[doc(hidden)]
#[must_use]
pub fn cause_lines(summary: &Summary<'_>) -> Vec<Line> {
    let mut by_cause: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (target, own) in summary.status.targets.iter().zip(&summary.targets) {
        if let Some(cause) = &own.cause {
            by_cause.entry(cause.to_string()).or_default().push(&target.name);
        }
    }
    let line = |(cause, targets): (String, Vec<&str>)| {
        Line::of(Role::Warn, &format!("not everything ran in {}: ", targets.join(", ")))
            .with(Role::Plain, &cause)
    };
    paragraph(by_cause.into_iter().map(line).collect())
}

fn last_line(summary: &Summary<'_>) -> Line {
    let status: &RunStatus = &summary.status;
    let run = if status.run.is_empty() { "?" } else { &status.run };
    let took = summary.took().map(|took| format!(" in {}{}", short(took), since_resumed(status)));
    let targets = count(summary.targets.len(), "target");
    Line::of(Role::Plain, &format!("run {run}: "))
        .with(summary.verdict.map_or(Role::Plain, verdict_role), &summary.outcome())
        .with(Role::Plain, &format!(", {targets}{}", took.unwrap_or_default()))
        .with(Role::Warn, summary.caveat())
}
