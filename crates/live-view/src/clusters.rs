//! The per-cluster results in the summary of a run.

use multibeam_runs::page::ClusterBreakdown;
use multibeam_text::{Column, Table, fit_to_width, sanitize_line};

use crate::style::{Line, Role};

const MAX_NAME_WIDTH: usize = 40;
const MAX_STATE_WIDTH: usize = 100;

/// Lines that name the clusters on which failures concentrate.
pub(crate) fn concentrated_failure_lines(targets: &[ClusterBreakdown]) -> Vec<Line> {
    let mut lines = Vec::new();
    for target in targets {
        let name = format!("{}: ", target.target);
        let line = |text: &String| Line::styled(Role::Bad, &name).with(Role::Bold, text);
        lines.extend(target.describe_concentrated_failures().iter().map(line));
    }
    lines.extend((!lines.is_empty()).then(Line::new));
    lines
}

/// A table with one row per cluster, for the targets that have several clusters.
pub(crate) fn table(targets: &[ClusterBreakdown]) -> Vec<Line> {
    if targets.is_empty() {
        return Vec::new();
    }
    let names = ["cluster", "target"].map(Column::left).into_iter();
    let numbers = ["passed", "failed", "skipped", "lost"].map(Column::right);
    let mut table = Table::new(names.chain(numbers).chain([Column::left("state")]));
    for target in targets {
        for row in &target.clusters {
            let names = [&row.name, &target.target]
                .map(|name| fit_to_width(&sanitize_line(name), MAX_NAME_WIDTH).to_string());
            let numbers = [row.passed, row.failed, row.skipped, row.lost].map(|n| n.to_string());
            let state = fit_to_width(&sanitize_line(&row.state), MAX_STATE_WIDTH).to_string();
            table.row(names.into_iter().chain(numbers).chain([state]));
        }
    }
    let roles = std::iter::once(Role::Dim).chain(std::iter::repeat(Role::Plain));
    let rows =
        roles.zip(table.cells()).map(|(role, cells)| Line::styled(role, cells.concat().trim_end()));
    std::iter::once(Line::new()).chain(rows).collect()
}
