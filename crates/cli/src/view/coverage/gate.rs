//! The output of `multibeam coverage gate`: whether the new API operations of a release have conformance tests.

use multibeam_conformance::MinorRelease;
use multibeam_coverage::answers::OperationCoverage;
use multibeam_text::junit::{self, Case, Outcome, Suite};
use serde::Serialize;

use super::text::untested_table;
use crate::terminal::{Style, count};

/// The new operations of a release that need a conformance test.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct GateResult<'a> {
    /// The release.
    pub(crate) release: MinorRelease,
    /// Whether every new operation has a conformance test or is listed as pending (its test is due later).
    pub(crate) passed: bool,
    /// The new operations without a conformance test.
    #[serde(rename = "missing")]
    pub(crate) untested: Vec<&'a OperationCoverage>,
    /// All new operations.
    #[serde(rename = "new")]
    pub(crate) new_operations: Vec<&'a OperationCoverage>,
}

/// The result of the gate as text.
pub(crate) fn text(gate: &GateResult<'_>, style: Style) -> String {
    let new = count(gate.new_operations.len(), "new operation");
    if gate.passed {
        return format!("{}: {new}, all with a conformance test or due later\n", gate.release);
    }
    format!(
        "{}: {new}, {} without a conformance test\n{}",
        gate.release,
        gate.untested.len(),
        untested_table(&gate.untested, style)
    )
}

/// The result of the gate as JUnit, with a case for each new operation.
pub(crate) fn gate_junit(gate: &GateResult<'_>) -> String {
    let case = |entry: &&OperationCoverage| {
        let (outcome, message, text) = if gate.untested.contains(entry) {
            let request = format!("{} {}", entry.method, entry.path);
            (Outcome::Failed, "no conformance test uses this operation", request)
        } else if entry.conformance {
            (Outcome::Passed, "", String::new())
        } else {
            (Outcome::Skipped, "it needs a conformance test later", String::new())
        };
        let classname = gate.release.to_string();
        let name = entry.operation.clone();
        Case { classname, name, seconds: None, outcome, message: message.to_owned(), text }
    };
    let cases = gate.new_operations.iter().map(case).collect();
    junit::write(&[Suite { name: "API coverage".to_owned(), cases, ..Suite::default() }])
}
