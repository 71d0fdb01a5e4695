//! The output of `multibeam coverage gate`: whether the new API operations of a release have conformance tests.

use multibeam_conformance::Minor;
use multibeam_coverage::answers::Coverage;
use multibeam_text::junit::{self, Case, Outcome, Suite};
use serde::Serialize;

use super::text::untested_table;
use crate::terminal::{Style, count};

/// The new operations of a release that need a conformance test.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Gate<'a> {
    /// The release.
    pub(crate) release: Minor,
    /// Whether every new operation has a conformance test or is listed as pending (its test is due later).
    pub(crate) passed: bool,
    /// The new operations without a conformance test.
    pub(crate) missing: Vec<&'a Coverage>,
    /// All new operations.
    pub(crate) new: Vec<&'a Coverage>,
}

/// The result of the gate as text.
pub(crate) fn text(gate: &Gate<'_>, style: Style) -> String {
    let new = count(gate.new.len(), "new operation");
    if gate.passed {
        return format!("{}: {new}, all with a conformance test or due later\n", gate.release);
    }
    format!(
        "{}: {new}, {} without a conformance test\n{}",
        gate.release,
        gate.missing.len(),
        untested_table(&gate.missing, style)
    )
}

/// The result of the gate as JUnit, with a case for each new operation.
pub(crate) fn junit(gate: &Gate<'_>) -> String {
    let case = |entry: &&Coverage| {
        let (outcome, message, text) = if gate.missing.contains(entry) {
            let request = format!("{} {}", entry.method, entry.path);
            (Outcome::Failed, "no conformance test uses this operation", request)
        } else if entry.conformance {
            (Outcome::Passed, "", String::new())
        } else {
            (Outcome::Skipped, "it needs a conformance test later", String::new())
        };
        let (classname, name) = (gate.release.to_string(), entry.operation.clone());
        Case { classname, name, seconds: None, outcome, message: message.to_owned(), text }
    };
    let cases = gate.new.iter().map(case).collect();
    junit::write(&[Suite { name: "API coverage".to_owned(), cases, ..Suite::default() }])
}
