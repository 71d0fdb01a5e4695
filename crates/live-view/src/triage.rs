//! Renders the summary sections on flakes and known failures, for the terminal and as Markdown for CI.

use multibeam_html::document::Block;
use multibeam_run_format::triage::{TRIAGE_JSON, TriageSection};
use multibeam_text::{fit_to_width, pad, sanitize_line, width};

use multibeam_text::{Line, Role, Style};

/// How many specs a section shows.
const MAX_ROWS: usize = 20;

/// The width limit for a name or a reason.
const MAX_COLUMNS: usize = 400;

pub(super) fn lines(section: &TriageSection<'_>) -> Vec<Line> {
    [vec![Line::new(), Line::styled(Role::Bold, &format!("{}:", section.title))], body(section)]
        .concat()
}

pub(super) fn section(section: &TriageSection<'_>) -> Block {
    let lines = Vec::from_iter(body(section).iter().map(|line| line.paint(Style::PLAIN)));
    Block::Section("", section.title.clone(), vec![Block::Details(String::new(), lines.join("\n"))])
}

fn body(section: &TriageSection<'_>) -> Vec<Line> {
    let escape_and_fit = |text: &str| fit_to_width(&sanitize_line(text), MAX_COLUMNS);
    let (shown, omitted) = section.rows.split_at(section.rows.len().min(MAX_ROWS));
    let finding_width = shown.iter().map(|row| width(&row.finding)).max().unwrap_or(0);
    let mut lines = Vec::new();
    for row in shown {
        let role = if row.failures.is_empty() { Role::Accent } else { Role::Bad };
        lines.push(
            Line::styled(role, &format!("  {}  ", pad(&row.finding, finding_width)))
                .with(Role::Plain, &escape_and_fit(&row.subject)),
        );
        if !row.reason.is_empty() {
            lines.push(Line::styled(
                Role::Dim,
                &format!("  {:finding_width$}  {}", "", escape_and_fit(row.reason)),
            ));
        }
    }
    if !omitted.is_empty() {
        lines.push(Line::styled(
            Role::Plain,
            &format!("  … and {} more, all in {TRIAGE_JSON}", omitted.len()),
        ));
    }
    let remarks = section.remarks.iter().take(MAX_ROWS);
    lines.extend(
        remarks.map(|remark| Line::styled(Role::Warn, &format!("  {}", escape_and_fit(remark)))),
    );
    lines
}
