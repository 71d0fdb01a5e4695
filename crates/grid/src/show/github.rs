//! Renders the findings of the test history's CI gate as GitHub Actions annotations.

use multibeam_model::judgement::Evidence;
use std::fmt::Write as _;

use multibeam_compare::show::gaps::{describe_stop_cause, stopped_specs_headline};
use multibeam_text::github::{escape_legacy_commands, escape_message, escape_property};
use multibeam_text::{escape_unprintable, sanitize_line};

use super::words;
use crate::digest::TestClassification;
use crate::gate_report::GateReport;

/// How many annotations of one level GitHub shows for a step.
const MAX_ANNOTATIONS: usize = 10;

impl GateReport {
    /// Errors for whatever fails the gate, warnings for whatever may fail it later, and the verdict.
    pub fn github_annotations(&self) -> String {
        let digest = &self.digest;
        let mut out = String::new();
        let failing: Vec<_> =
            digest.tests(TestClassification::Failing).chain(self.old_failures()).collect();
        let new = digest.tests(TestClassification::New).collect();
        for (tests, level) in [(failing, "error"), (new, "warning")] {
            for (target, test) in tests.into_iter().take(MAX_ANNOTATIONS) {
                let title = escape_property(&escape_unprintable(&format!(
                    "{}: {}",
                    target.name,
                    test.title()
                )));
                let text = format!(
                    "{}\n{}",
                    words::describe_test(test),
                    words::describe_failure(test.cause.as_ref(), &test.message)
                );
                let _ = writeln!(
                    out,
                    "::{level} title={title}::{}",
                    escape_message(&escape_unprintable(&text))
                );
            }
        }
        for group in self.coverage_losses().take(MAX_ANNOTATIONS) {
            let title = escape_property(&escape_unprintable(&stopped_specs_headline(group)));
            let text = escape_message(&escape_unprintable(&describe_stop_cause(group)));
            let _ = writeln!(out, "::error title={title}::{text}");
        }
        let known = self.known_lines();
        let caption = known.first().map(|_| format!("{}:", words::KNOWN_LINES_CAPTION));
        let lines = caption.into_iter().chain(known.into_iter().map(str::to_owned));
        for line in lines.chain(self.blockers.iter().map(ToString::to_string)) {
            let _ = writeln!(out, "{}", escape_legacy_commands(&sanitize_line(&line)));
        }
        let verdict = escape_unprintable(&self.verdict_sentence()).into_owned();
        match digest.verdict.worst() {
            Evidence::Gap => {
                let _ = writeln!(out, "::error title=unknown::{}", escape_message(&verdict));
            }
            _ => {
                let _ = writeln!(out, "{}", escape_legacy_commands(&verdict));
            }
        }
        out
    }
}
