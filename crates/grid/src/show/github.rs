//! Renders the findings of the test history's CI gate as GitHub Actions annotations.

use std::fmt::Write as _;

use multibeam_compare::show::gaps::{describe_stop_cause, stopped_specs_headline};
use multibeam_model::github::{data, no_command, property};
use multibeam_text::{sanitize_line, visible};

use super::words;
pub use crate::compat::github as write;
use crate::digest::{Kind, Verdict};
use crate::gate_report::GateReport;

/// How many annotations of one level GitHub shows for a step.
const MAX_ANNOTATIONS: usize = 10;

impl GateReport {
    /// Errors for whatever fails the gate, warnings for whatever may fail it later, and the verdict.
    #[must_use]
    pub fn github_annotations(&self) -> String {
        let (digest, mut out) = (&self.digest, String::new());
        let failing = digest.tests(Kind::Failing).chain(self.old_failures());
        for (tests, level) in
            [(Vec::from_iter(failing), "error"), (digest.tests(Kind::New).collect(), "warning")]
        {
            for (target, test) in tests.into_iter().take(MAX_ANNOTATIONS) {
                let title = property(&visible(&format!("{}: {}", target.name, test.test)));
                let text = format!("{}\n{}", words::test(test), test.message);
                let _ = writeln!(out, "::{level} title={title}::{}", data(&visible(&text)));
            }
        }
        let level = if self.is_strict() { "error" } else { "warning" };
        for group in
            self.gaps.stopped.iter().filter(|group| group.is_coverage_loss()).take(MAX_ANNOTATIONS)
        {
            let (title, text) = (
                property(&visible(&stopped_specs_headline(group))),
                data(&visible(&describe_stop_cause(group))),
            );
            let _ = writeln!(out, "::{level} title={title}::{text}");
        }
        for blocker in &self.blockers {
            let _ = writeln!(out, "{}", no_command(&sanitize_line(&blocker.to_string())));
        }
        let verdict = visible(&self.verdict_sentence()).into_owned();
        match digest.verdict {
            Verdict::Unknown => {
                let _ = writeln!(out, "::error title=unknown::{}", data(&verdict));
            }
            _ => {
                let _ = writeln!(out, "{}", no_command(&verdict));
            }
        }
        out
    }
}
