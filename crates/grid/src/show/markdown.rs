//! Renders the findings from the test history as Markdown, for a CI job summary or a chat message.

use std::fmt::Write as _;

use multibeam_compare::show::gaps;
use multibeam_model::markdown::{block, cell, code};
use multibeam_text::internal::capitalize_first;

use super::words::{self, count};
pub use crate::compat::markdown as write;
use crate::digest::{Cause, Kind};
use crate::gate_report::GateReport;

/// How many lines of a message are shown.
const MESSAGE_LINES: usize = 8;

/// How many tests of each kind are listed. GitHub refuses a summary of more than 1 MiB.
const MAX_TESTS: usize = 100;

impl GateReport {
    /// Renders the whole report. Text from results is in code spans and blocks, where Markdown has no effect.
    #[must_use]
    pub fn render_markdown(&self) -> String {
        let digest = &self.digest;
        let mut out = format!("## {}\n\n", capitalize_first(&self.verdict_sentence()));
        for blocker in self.blockers.iter().take(MAX_TESTS) {
            let _ = writeln!(
                out,
                "- {}: {}. {}.",
                code(&blocker.target),
                code(&blocker.message),
                capitalize_first(blocker.hint)
            );
        }
        out.extend(self.blockers.first().map(|_| '\n'));
        for cause in digest.causes.iter().take(MAX_TESTS) {
            write_cause(&mut out, cause);
        }
        out.push_str(&gaps::markdown(&self.gaps));
        write_targets_table(&mut out, self);
        for kind in [Kind::Flaky, Kind::Old, Kind::Known, Kind::Mended] {
            let tests: Vec<_> = digest.tests(kind).collect();
            if tests.is_empty() {
                continue;
            }
            let _ = writeln!(out, "### {}\n", words::heading(kind));
            for (target, test) in tests.iter().take(MAX_TESTS) {
                let description = code(&words::test(test));
                let _ = writeln!(
                    out,
                    "- {} in {}: {description}",
                    code(&test.test),
                    code(&target.name)
                );
            }
            if let Some(more) = tests.len().checked_sub(MAX_TESTS).filter(|more| *more > 0) {
                let _ = writeln!(out, "- and {more} more");
            }
            out.push('\n');
        }
        out.truncate(out.trim_end().len());
        out.push('\n');
        out
    }
}

/// Writes a group of tests that started failing together.
fn write_cause(out: &mut String, cause: &Cause) {
    let subject = count(cause.tests.len(), "test");
    let frequency = if cause.steady { "consistently" } else { "for the first time" };
    let fails = if cause.tests.len() == 1 { "fails" } else { "fail" };
    let explanation = cause.explanation.as_deref().map(|text| format!(": {}", code(text)));
    let _ = writeln!(out, "### {subject} {fails} {frequency}{}\n", explanation.unwrap_or_default());
    if let Some(support) = &cause.support {
        let _ = writeln!(out, "{}.\n", code(support));
    }
    for test in cause.tests.iter().take(MAX_TESTS) {
        let _ = writeln!(out, "- {}", code(test));
    }
    out.push('\n');
    let lines: Vec<&str> = cause.message.lines().take(MESSAGE_LINES).collect();
    if !cause.message.trim().is_empty() {
        let _ = writeln!(out, "{}", block("text", &lines.join("\n")));
    }
}

fn write_targets_table(out: &mut String, report: &GateReport) {
    out.push_str("| target | status | newest run | last good run | what has changed |\n");
    out.push_str("|---|---|---|---|---|\n");
    for target in &report.digest.targets {
        let run = |run: &Option<String>| run.as_deref().map_or("none".to_owned(), cell);
        let changes: Vec<String> =
            target.changes.iter().map(|change| cell(&words::change(change))).collect();
        let (newest, good) = (run(&target.run), run(&target.last_good));
        let (name, status, changes) =
            (cell(&target.name), report.target_status_label(target), changes.join(", "));
        let _ = writeln!(out, "| {name} | {status} | {newest} | {good} | {changes} |");
    }
    out.push('\n');
}
