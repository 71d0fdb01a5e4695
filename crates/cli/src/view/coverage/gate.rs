//! Whether new operations have conformance tests.

use maud::html;
use multibeam_conformance::Minor;
use multibeam_coverage::answers::Coverage;
use serde::Serialize;

use super::text::untested;
use crate::terminal::{Style, count};

/// The new operations of a release that need a conformance test.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Gate<'a> {
    /// The release.
    pub(crate) release: Minor,
    /// Whether each has one, or needs it later.
    pub(crate) passed: bool,
    /// Those without one.
    pub(crate) missing: Vec<&'a Coverage>,
    /// All of them.
    pub(crate) new: Vec<&'a Coverage>,
}

/// For people.
pub(crate) fn text(gate: &Gate<'_>, style: Style) -> String {
    let new = count(gate.new.len(), "new operation");
    if gate.passed {
        return format!("{}: {new}, all with a conformance test or due later\n", gate.release);
    }
    format!(
        "{}: {new}, {} without a conformance test\n{}",
        gate.release,
        gate.missing.len(),
        untested(&gate.missing, style)
    )
}

/// For CI systems.
pub(crate) fn junit(gate: &Gate<'_>) -> String {
    let suite = html! {
        testsuites tests=(gate.new.len()) failures=(gate.missing.len()) {
            testsuite name="API coverage" tests=(gate.new.len()) failures=(gate.missing.len()) {
                @for it in &gate.new {
                    testcase classname=(gate.release) name=(it.operation) {
                        @if gate.missing.contains(it) {
                            failure message="no conformance test uses this operation" {
                                (it.method) " " (it.path)
                            }
                        } @else if !it.conformance {
                            skipped message="it needs a conformance test later" {}
                        }
                    }
                }
            }
        }
    };
    format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{}\n", suite.into_string())
}
