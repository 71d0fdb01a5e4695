//! The run file's `results` key: where reports are written.

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::table::{Object, Ty, optional};
use multibeam_document::yaml::{Node, Span};
use serde::{Deserialize, Serialize};

use super::read_template;
use crate::template::{MatrixRow, ReferenceScope};

/// The default directory for reports, relative to the run file.
pub const DEFAULT_RESULTS_DIR: &str = "results";

pub(crate) static RESULTS: Object = Object {
    name: "results",
    doc: "Where reports are written.",
    fields: &[
        optional(
            "dir",
            Ty::Text,
            "Results directory, with one subdirectory per run. Relative to the run file.",
        )
        .with_default(|| format!("{DEFAULT_RESULTS_DIR:?}")),
        optional(
            "matrixJUnit",
            Ty::Bool,
            "Whether to also write one JUnit file with the results of all targets, junit_matrix.xml. Default false.",
        ),
    ],
    extra: None,
};

/// Where reports are written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Results {
    /// The path as written; the caller resolves it relative to the run file.
    pub dir: String,
    /// Whether to also write one JUnit file with the results of all targets.
    #[serde(rename = "matrixJUnit")]
    pub matrix_junit: bool,
}

/// Reads the `results` key, or returns the defaults. Also returns the position of `dir` in the file.
pub(crate) fn read(run: &Node, sink: &mut DiagnosticSink<'_>) -> (Results, Option<Span>) {
    let mut results = Results { dir: DEFAULT_RESULTS_DIR.to_owned(), matrix_junit: false };
    let Some(node) = run.get("results") else {
        return (results, None);
    };
    let dir = read_template(node, "dir", ReferenceScope::Run, sink);
    if let Some(template) = &dir {
        results.dir = template.expand(&MatrixRow::new(), 0);
        if results.dir.trim().is_empty() {
            let hint = "write \".\" for the directory of the run file".to_owned();
            sink.error(Code::BadValue, template.span, "results.dir is empty", Some(hint));
        }
    }
    results.matrix_junit = node.get("matrixJUnit").and_then(Node::boolean).unwrap_or(false);
    (results, dir.map(|template| template.span))
}
