//! The summary that is printed when a run has ended.

use std::collections::BTreeMap;
use std::path::Path;

use crate::failures::{Failures, results_from_status};
use multibeam_files::shown_path;
use multibeam_html::document::Document;
use multibeam_html::short_duration;
use multibeam_html_report::clusters::ClusterBreakdown;
use multibeam_html_report::commands::Commands;
use multibeam_html_report::findings::{CertificationAnswer, HtmlReport};
use multibeam_html_report::triage::triage_document;
use multibeam_model::secrets::describe_redacted_variables;
use multibeam_model::status::describe_refusal;
use multibeam_run_format::summary::{Summary, resumed_suffix};
use multibeam_text as text;
use multibeam_text::{count, fit_to_width, sanitize_line};

use super::narrator::verdict_role;
use crate::shorten::shorten_keeping_distinct;
use multibeam_text::{Line, Role, Style};

const MAX_NAME_WIDTH: usize = 40;
/// Where the reader of a summary finds what it leaves out.
pub const ALL_IN_REPORT: &str = "all are in the HTML report";

/// Renders the summary: tables of the targets and clusters, the failures in groups, the warnings, flakes and known
/// failures, and the path of the results.
pub fn render_summary(
    summary: &Summary<'_>,
    report: &HtmlReport,
    directory: Option<&Path>,
    commands: Option<&Commands>,
    style: Style,
) -> String {
    let findings = report.by_cluster.iter().flat_map(|target| {
        let line = |text: String| {
            Line::styled(Role::Bad, &format!("{}: ", target.target)).with(Role::Bold, &text)
        };
        target.describe_concentrated_failures().into_iter().map(line)
    });
    let mut lines: Vec<_> = findings.collect();
    if !lines.is_empty() {
        lines.push(Line::new());
    }
    lines.extend(targets_table(summary));
    lines.extend(estimate_lines(summary));
    lines.extend(paragraph(ClusterBreakdown::table(&report.by_cluster).terminal()));
    lines.extend(not_run_cause_lines(summary));
    lines.extend(crate::omissions::lines(report));
    let fallback = results_from_status(summary, &report.results);
    let blocks =
        Failures::new(summary, fallback.as_ref().unwrap_or(&report.results), commands, None)
            .blocks();
    lines.extend(Document { blocks, rest: ALL_IN_REPORT }.terminal());
    lines.extend(warning_lines(summary));
    lines.extend(triage_document(summary).terminal());
    lines.extend(certification_lines(&report.certification));
    lines.extend([Line::new(), last_line(summary)]);
    if let Some(directory) = directory {
        lines.push(
            Line::styled(Role::Plain, "results in ")
                .with(Role::Bold, &shown_path(&directory.to_string_lossy())),
        );
    }
    if let Some(page) = &report.page {
        lines.push(
            Line::styled(Role::Plain, "HTML report: ")
                .with(Role::Bold, &shown_path(&page.to_string_lossy())),
        );
    }
    lines.iter().map(|line| line.paint(style) + "\n").collect()
}

/// Whether each target can be certified, and why.
fn certification_lines(answers: &[CertificationAnswer]) -> Vec<Line> {
    let lines = answers.iter().flat_map(|answer| {
        let role = if answer.is_certifiable() { Role::Good } else { Role::Warn };
        let head = Line::styled(Role::Plain, &format!("{}: ", answer.target));
        let details = answer.details.iter();
        let details = details.map(|text| Line::styled(Role::Plain, "  ").with(Role::Plain, text));
        std::iter::once(head.with(role, answer.headline())).chain(details)
    });
    paragraph(lines.collect())
}

/// Lines for the run's warnings, and for workers that the coordinator refused to use for a target. Each reason for a
/// refusal is listed once. A reason that [`not_run_cause_lines`] already shows is omitted.
pub fn warning_lines(summary: &Summary<'_>) -> Vec<Line> {
    let mut warnings = summary.warnings.clone();
    for target in &summary.targets {
        for refused in &target.refusals {
            let has_reason = |warning: &String| warning.ends_with(&refused.reason);
            if target.is_caused_by(&refused.reason) {
                warnings.retain(|warning| !has_reason(warning));
            } else if !warnings.iter().any(has_reason) {
                warnings.push(describe_refusal(&refused.worker, &target.name, &refused.reason));
            }
        }
    }
    warnings.extend(describe_redacted_variables(&summary.redacted_variables));
    let line = |text: &String| Line::styled(Role::Warn, "warning: ").with(Role::Plain, text.trim());
    paragraph(warnings.iter().map(line).collect())
}

/// Prepends a blank line, unless `lines` is empty.
fn paragraph(lines: Vec<Line>) -> Vec<Line> {
    (!lines.is_empty()).then(Line::new).into_iter().chain(lines).collect()
}

/// The title of the column that counts attempts that ended without a result.
const LOST_ATTEMPTS: &str = "lost attempts";
/// The title of the column that counts failed suite nodes and suite processes.
const OUTSIDE_OF_SPECS: &str = "failed outside specs";

/// A table with each target's verdict, spec counts, and duration.
pub(super) fn targets_table(summary: &Summary<'_>) -> Vec<Line> {
    let targets = &summary.targets;
    let mut count_columns = summary.counts().columns();
    if targets.iter().any(|target| target.lost_attempts > 0) {
        count_columns.push(LOST_ATTEMPTS);
    }
    if targets.iter().any(|target| target.failures_outside_of_specs() > 0) {
        count_columns.push(OUTSIDE_OF_SPECS);
    }
    let names: Vec<String> = targets.iter().map(|target| sanitize_line(&target.name)).collect();
    let header = ["target", "verdict"].map(text::Column::left).into_iter();
    let header = header.chain(count_columns.iter().map(|title| text::Column::right(title)));
    let mut table = text::Table::new(header.chain([text::Column::right("time").min_width(6)]));
    let mut roles = vec![vec![Role::Dim; count_columns.len() + 3]];
    for (index, name) in shorten_keeping_distinct(&names, MAX_NAME_WIDTH).into_iter().enumerate() {
        let target = &targets[index];
        let outcome =
            (target.verdict.map_or(Role::Plain, verdict_role), summary.target_outcome_text(index));
        let mut row = vec![(Role::Plain, name), outcome];
        for &title in &count_columns {
            let number = match title {
                LOST_ATTEMPTS => target.lost_attempts as usize,
                OUTSIDE_OF_SPECS => target.failures_outside_of_specs(),
                _ => target.counts.count_for_column(title) as usize,
            };
            let role = match title {
                "failed" | "lost" | OUTSIDE_OF_SPECS => Role::Bad,
                "interrupted" | "not run" | LOST_ATTEMPTS => Role::Warn,
                _ => Role::Plain,
            };
            row.push((if number == 0 { Role::Dim } else { role }, number.to_string()));
        }
        row.push((Role::Plain, target.elapsed.map_or_else(|| "–".to_owned(), short_duration)));
        table.row(row.iter().map(|(_, cell)| cell));
        roles.push(row.iter().map(|(role, _)| *role).collect());
    }
    let line = |(roles, cells): (Vec<Role>, Vec<String>)| {
        roles.into_iter().zip(cells).fold(Line::new(), |line, (role, cell)| line.with(role, &cell))
    };
    roles.into_iter().zip(table.cells()).map(line).collect()
}

/// Compares each target's estimated and actual duration.
fn estimate_lines(summary: &Summary<'_>) -> Vec<Line> {
    let lines = summary.targets.iter().filter_map(|target| {
        let (estimated, took) = target.estimated_and_actual?;
        let name = match summary.targets.len() {
            1 => String::new(),
            _ => format!("{}: ", fit_to_width(&sanitize_line(&target.name), MAX_NAME_WIDTH)),
        };
        let text =
            format!("{name}estimated {}, took {}", short_duration(estimated), short_duration(took));
        Some(Line::styled(Role::Dim, &text))
    });
    lines.collect()
}

/// Why specs were not run.
pub fn not_run_cause_lines(summary: &Summary<'_>) -> Vec<Line> {
    let mut by_cause: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for target in &summary.targets {
        if let Some(cause) = &target.cause {
            by_cause.entry(cause.to_string()).or_default().push(&target.name);
        }
    }
    let line = |(cause, targets): (String, Vec<&str>)| {
        Line::styled(Role::Warn, &format!("not everything ran in {}: ", targets.join(", ")))
            .with(Role::Plain, &cause)
    };
    paragraph(by_cause.into_iter().map(line).collect())
}

fn last_line(summary: &Summary<'_>) -> Line {
    let run = if summary.run.is_empty() { "?" } else { &summary.run };
    let took = summary
        .elapsed()
        .map(|took| format!(" in {}{}", short_duration(took), resumed_suffix(summary.is_resumed)));
    let targets = count(summary.targets.len(), "target");
    Line::styled(Role::Plain, &format!("run {run}: "))
        .with(summary.verdict.map_or(Role::Plain, verdict_role), &summary.outcome_text())
        .with(Role::Plain, &format!(", {targets}{}", took.unwrap_or_default()))
        .with(Role::Warn, &summary.verdict_caveat())
}
