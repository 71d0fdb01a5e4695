//! Upper limits for reading test results. Archives and XML are also subject to [the limits of
//! `verify`](multibeam_conformance::limits).

/// Bytes of a `run.json` or `timeline.json`.
pub const MAX_SUMMARY_BYTES: u64 = 64 << 20;

/// Bytes of a JSON report of Jest or another tool, of which only the counts are read.
pub(crate) const MAX_COUNTED_REPORT_BYTES: u64 = 256 << 20;

/// Archives in the archives among the files of one run.
pub(crate) const MAX_INNER_ARCHIVES: usize = 200;

/// Bytes of a `started.json` or `finished.json`.
pub const MAX_BUILD_FILE_BYTES: u64 = 4 << 20;

/// Bytes of a plugin's file in Sonobuoy's own format.
pub(crate) const MAX_MANUAL_FILE_BYTES: u64 = 64 << 20;

/// YAML nodes of a plugin's file in Sonobuoy's own format.
pub(crate) const MAX_MANUAL_YAML_NODES: usize = 2_000_000;

/// Test cases in all files of a run.
pub(crate) const MAX_RUN_CASES: usize = 1_000_000;

/// Bytes of the names, messages, and output of all test cases of a run.
pub(crate) const MAX_TOTAL_CASE_BYTES: usize = 256 << 20;

/// Bytes of a line of `go test -json`.
pub(crate) const MAX_EVENT_LINE_BYTES: usize = 4 << 20;

/// Files of a run that may be results, and all files of a zip archive.
pub(crate) const MAX_RUN_FILES: usize = 100_000;

/// Levels of directories that are searched.
pub const MAX_SEARCH_DEPTH: usize = 24;

/// Earlier runs that are read to find out when a spec started failing.
pub(crate) const MAX_EARLIER_RUNS: usize = 10;

/// Bytes of the reports of all earlier runs that are read.
pub(crate) const MAX_EARLIER_REPORT_BYTES: u64 = 512 << 20;

/// Bytes of the names of all specs of a run, including those that did not run. Beyond this limit the list is
/// incomplete, so reports no longer say which specs a run left out.
pub(crate) const MAX_ROSTER_BYTES: usize = 128 << 20;

/// Bytes that are kept of the reason why a spec skipped itself.
pub(crate) const MAX_SKIP_REASON_BYTES: usize = 300;

/// Bytes of a `context.json`.
pub(crate) const MAX_CONTEXT_BYTES: u64 = 4 << 20;

/// Bytes that are kept of a message, a stack, or a report entry in a JSON report of Ginkgo.
pub(crate) const MAX_MESSAGE_BYTES: usize = 16 << 10;

/// Bytes of the output and stacks of failures that are kept of one JSON report of Ginkgo. Twice as much is kept for
/// failures with a message of their own.
pub(crate) const MAX_REPORT_TEXT_BYTES: usize = 24 << 20;
