//! Renders the findings from the test history as Markdown, for a CI job summary or a chat message.

use std::fmt::Write as _;

use multibeam_compare::show::gaps;
use multibeam_text::markdown::{cell, code, code_block};
use multibeam_text::{capitalize_first, count};

use super::words;
use crate::digest::{NewFailureGroup, TestClassification};
use crate::gate_report::GateReport;

/// How many lines of a message are shown.
const MESSAGE_LINES: usize = 8;

/// How many tests of each kind are listed. GitHub refuses a summary of more than 1 MiB.
const MAX_TESTS: usize = 100;

impl GateReport {
    /// Renders the whole report. Text from test results is put in code spans and blocks, so that it cannot inject
    /// Markdown.
    pub fn render_markdown(&self) -> String {
        let digest = &self.digest;
        let mut out = format!("## {}\n\n", capitalize_first(&self.verdict_sentence()));
        for blocker in self.blockers.iter().take(MAX_TESTS) {
            let _ = writeln!(
                out,
                "- {}: {}. {}.",
                code(&blocker.target),
                code(&blocker.message),
                capitalize_first(&blocker.hint)
            );
        }
        out.extend(self.blockers.first().map(|_| '\n'));
        for group in digest.causes.iter().take(MAX_TESTS) {
            write_failure_group(&mut out, group);
        }
        out.push_str(&gaps::markdown(&self.gaps));
        write_targets_table(&mut out, self);
        for kind in [
            TestClassification::Flaky,
            TestClassification::Old,
            TestClassification::Known,
            TestClassification::Mended,
        ] {
            let tests: Vec<_> = digest.tests(kind).collect();
            if tests.is_empty() {
                continue;
            }
            let _ = writeln!(out, "### {}\n", words::heading(kind));
            for (target, test) in tests.iter().take(MAX_TESTS) {
                let description = code(&words::describe_test(test));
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
fn write_failure_group(out: &mut String, group: &NewFailureGroup) {
    let subject = count(group.tests.len(), "test");
    let frequency = if group.steady { "consistently" } else { "for the first time" };
    let fails = if group.tests.len() == 1 { "fails" } else { "fail" };
    let explanation = group.explanation.as_deref().map(|text| format!(": {}", code(text)));
    let _ = writeln!(out, "### {subject} {fails} {frequency}{}\n", explanation.unwrap_or_default());
    if let Some(support) = &group.support {
        let _ = writeln!(out, "{}.\n", code(support));
    }
    for test in group.tests.iter().take(MAX_TESTS) {
        let _ = writeln!(out, "- {}", code(test));
    }
    out.push('\n');
    let lines: Vec<&str> = group.message.lines().take(MESSAGE_LINES).collect();
    if !group.message.trim().is_empty() {
        let _ = writeln!(out, "{}", code_block("text", &lines.join("\n")));
    }
}

fn write_targets_table(out: &mut String, report: &GateReport) {
    out.push_str("| target | status | newest run | last good run | what has changed |\n");
    out.push_str("|---|---|---|---|---|\n");
    for target in &report.digest.targets {
        let run = |run: &Option<String>| run.as_deref().map_or("none".to_owned(), cell);
        let changes: Vec<String> =
            target.changes.iter().map(|change| cell(&words::describe_change(change))).collect();
        let (newest, good) = (run(&target.run), run(&target.last_good));
        let (name, status, changes) =
            (cell(&target.name), report.target_status_label(target), changes.join(", "));
        let _ = writeln!(out, "| {name} | {status} | {newest} | {good} | {changes} |");
    }
    out.push('\n');
}
