//! Errors of archives and exports.

use multibeam_ginkgo::render::RenderError;
use multibeam_ginkgo::report::ReportError;
use multibeam_text::Hinted;

/// Why results could not be exported.
#[derive(Debug, thiserror::Error, Hinted)]
#[non_exhaustive]
pub enum ExportError {
    /// The report cannot be read.
    #[message("cannot read the target's report.json")]
    Report(#[from] ReportError),
    /// A spec cannot be converted to a JUnit case.
    #[message("cannot convert a spec of the target's report.json to JUnit")]
    Render(#[from] RenderError),
    /// A file does not have the expected length.
    #[message("expected {file} to have {expected} bytes, found {found}")]
    #[hint("is it still being written?")]
    Length {
        /// The file.
        file: &'static str,
        /// The file's length when it was opened.
        expected: u64,
        /// The number of bytes read, at most `expected + 1`.
        found: u64,
    },
    /// The target has not ended.
    #[message("the target has not ended, so it has no result yet")]
    NotEnded,
    /// An I/O error.
    #[message("cannot read or write")]
    Io(#[from] std::io::Error),
    /// A small file cannot be written as JSON.
    #[message("cannot write JSON")]
    Json(#[from] serde_json::Error),
}
