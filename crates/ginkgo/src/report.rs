//! Reads Ginkgo's JSON reports (`types.Report`, `types.SpecReport`). Unknown keys are not an error. The
//! original bytes of each spec report are kept, so that the merged report is complete.
//!
//! A spec report has three forms: [`SpecSummary`] (small, and kept in memory for every spec), the original bytes, and
//! [`SpecReport`] (complete, and in memory only while the spec is rendered).

pub mod amend;
pub mod attempts;
pub mod cut;
pub mod duration;
mod enums;
mod failed_process;
mod spec;
mod stream;
mod substitute;
mod suite;
mod summary;
mod time;

pub use enums::{EntryVisibility, FailureContext, NodeType, SpecEventType};
pub use failed_process::{FailedProcess, last_lines};
pub use spec::{
    AdditionalFailure, EntryValue, Failure, FunctionCall, Goroutine, Location, ProgressReport,
    ReportEntry, SpecEvent, SpecReport, TimelineLocation,
};
pub use stream::{read_raw_reports, read_reports};
pub use substitute::SyntheticOutcome;
pub use suite::{PreRunStats, Report, SuiteConfig, SuiteHeader, parse_reports};
pub use summary::SpecSummary;
pub use time::GoTime;

/// Why a report could not be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReportError {
    /// The bytes are not a spec report.
    #[error("expected the JSON of a Ginkgo spec report ({bytes} bytes)")]
    Spec {
        /// How many bytes there are.
        bytes: usize,
        /// The error of the parser.
        #[source]
        source: serde_json::Error,
    },
    /// The bytes are not a list of suite reports.
    #[error("expected a Ginkgo JSON report: a list of suite reports ({bytes} bytes)")]
    Suite {
        /// How many bytes there are.
        bytes: usize,
        /// The error of the parser.
        #[source]
        source: serde_json::Error,
    },
    /// The stream is not a list of suite reports, or is incomplete.
    #[error("expected a Ginkgo JSON report: a list of suite reports")]
    Stream(#[source] serde_json::Error),
}
