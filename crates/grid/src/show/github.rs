//! Renders the findings of the test history's CI gate as GitHub Actions annotations.

use std::fmt::Write as _;

use multibeam_compare::show::gaps::{describe_stop_cause, stopped_specs_headline};
use multibeam_text::github::{escape_legacy_commands, escape_message, escape_property};
use multibeam_text::{escape_unprintable, sanitize_line};

use super::words;
use crate::digest::{TestClassification, Verdict};
use crate::gate_report::GateReport;

/// How many annotations of one level GitHub shows for a step.
const MAX_ANNOTATIONS: usize = 10;

impl GateReport {
    /// Errors for whatever fails the gate, warnings for whatever may fail it later, and the verdict.
    pub fn github_annotations(&self) -> String {
        let (digest, mut out) = (&self.digest, String::new());
        let failing = digest.tests(TestClassification::Failing).chain(self.old_failures());
        for (tests, level) in [
            (Vec::from_iter(failing), "error"),
            (digest.tests(TestClassification::New).collect(), "warning"),
        ] {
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
        let level = if self.is_strict() { "error" } else { "warning" };
        for group in
            self.gaps.stopped.iter().filter(|group| group.is_coverage_loss()).take(MAX_ANNOTATIONS)
        {
            let (title, text) = (
                escape_property(&escape_unprintable(&stopped_specs_headline(group))),
                escape_message(&escape_unprintable(&describe_stop_cause(group))),
            );
            let _ = writeln!(out, "::{level} title={title}::{text}");
        }
        for blocker in &self.blockers {
            let _ =
                writeln!(out, "{}", escape_legacy_commands(&sanitize_line(&blocker.to_string())));
        }
        let verdict = escape_unprintable(&self.verdict_sentence()).into_owned();
        match digest.verdict {
            Verdict::Unknown => {
                let _ = writeln!(out, "::error title=unknown::{}", escape_message(&verdict));
            }
            _ => {
                let _ = writeln!(out, "{}", escape_legacy_commands(&verdict));
            }
        }
        out
    }
}
