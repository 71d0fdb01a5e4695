//! Whether failures repeat, and which of them were known: in a terminal, and in the summary of a job.

use multibeam_model::markdown::block;
use multibeam_results::triage::{Section, TRIAGE_JSON};
use multibeam_text::{clean, fit, pad, width};

use crate::style::{Line, Role, Style};

/// How many specs a section shows.
const MAX_ROWS: usize = 20;

/// Most columns of a name or a reason.
const MAX_COLUMNS: usize = 400;

pub(super) fn lines(section: &Section<'_>) -> Vec<Line> {
    [vec![Line::new(), Line::of(Role::Bold, &format!("{}:", section.title))], body(section)]
        .concat()
}

pub(super) fn markdown(section: &Section<'_>) -> String {
    let lines = Vec::from_iter(body(section).iter().map(|line| line.paint(Style::PLAIN)));
    format!("### {}\n\n{}", section.title, block("text", &lines.join("\n")))
}

fn body(section: &Section<'_>) -> Vec<Line> {
    let short = |text: &str| fit(&clean(text), MAX_COLUMNS);
    let (shown, rest) = section.rows.split_at(section.rows.len().min(MAX_ROWS));
    let columns = shown.iter().map(|row| width(&row.finding)).max().unwrap_or(0);
    let mut lines = Vec::new();
    for row in shown {
        let role = if row.failures.is_empty() { Role::Accent } else { Role::Bad };
        lines.push(
            Line::of(role, &format!("  {}  ", pad(&row.finding, columns)))
                .with(Role::Plain, &short(&row.subject)),
        );
        if !row.reason.is_empty() {
            lines.push(Line::of(Role::Dim, &format!("  {:columns$}  {}", "", short(row.reason))));
        }
    }
    if !rest.is_empty() {
        lines.push(Line::of(
            Role::Plain,
            &format!("  … and {} more, all in {TRIAGE_JSON}", rest.len()),
        ));
    }
    let remarks = section.remarks.iter().take(MAX_ROWS);
    lines.extend(remarks.map(|remark| Line::of(Role::Warn, &format!("  {}", short(remark)))));
    lines
}
