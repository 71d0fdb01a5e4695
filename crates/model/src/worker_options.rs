//! Options for the worker that users give as environment variables.

/// Makes discovery ask a suite for `--version`.
pub const ASK_VERSION_VARIABLE: &str = "MULTIBEAM_ASK_VERSION";
