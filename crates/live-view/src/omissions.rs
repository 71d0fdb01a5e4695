//! The lines of a summary about specs that skipped themselves, and about filters that match nothing.

use std::collections::BTreeMap;

use multibeam_html_report::findings::HtmlReport;
use multibeam_text::{count, fit_to_width, join_with_and, sanitize_line};

use multibeam_text::{Line, Role};

/// How many skip reasons are shown for a target. The HTML report has more.
const MAX_REASONS: usize = 10;

/// The width limit for a reason.
const MAX_COLUMNS: usize = 160;

/// Renders the skip reasons and unmatched filters.
pub(super) fn lines(report: &HtmlReport) -> Vec<Line> {
    let mut lines = Vec::new();
    let mut unmatched: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (target, target_unmatched) in report.results.targets.iter().zip(&report.unmatched_filters) {
        let skipped = target.skipped_by_reason();
        target_unmatched
            .iter()
            .for_each(|sentence| unmatched.entry(sentence).or_default().push(&target.name));
        if skipped.is_empty() {
            continue;
        }
        let scope = if report.results.targets.len() > 1 {
            format!(" in {}", target.name)
        } else {
            String::new()
        };
        lines.extend([
            Line::new(),
            Line::styled(Role::Bold, &format!("skipped themselves{scope}:")),
        ]);
        for group in skipped.iter().take(MAX_REASONS) {
            let reason = fit_to_width(&sanitize_line(&group.reason), MAX_COLUMNS);
            lines.push(Line::styled(
                Role::Plain,
                &format!("  {}: {reason}", count(group.specs.len(), "spec")),
            ));
        }
        if skipped.len() > MAX_REASONS {
            let more = count(skipped.len() - MAX_REASONS, "more reason");
            lines.push(Line::styled(Role::Dim, &format!("  … and {more}, in the HTML report")));
        }
    }
    if !unmatched.is_empty() {
        lines.push(Line::new());
    }
    for (sentence, targets) in unmatched {
        let scope = if targets.len() < report.results.targets.len() {
            format!(" in {}", join_with_and(&targets))
        } else {
            String::new()
        };
        lines.push(
            Line::styled(Role::Warn, "note: ").with(Role::Plain, &format!("{sentence}{scope}")),
        );
    }
    lines
}
