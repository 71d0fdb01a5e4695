//! The metadata that a Multibeam run records about each of its targets. Results of other tools have none.

use std::collections::BTreeSet;

use multibeam_model::Timestamp;
use multibeam_run_format::expected::{MatrixScope, RunFileOutline};
use serde::{Deserialize, Serialize};

/// The metadata that a run recorded about one of its targets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetRunMetadata {
    /// When the run started. For results that were merged from several CI jobs, when the merge started.
    pub created: Timestamp,
    /// How much of the test matrix (the set of targets) the run covers.
    pub scope: MatrixScope,
    /// The matrix that the run file defines.
    pub run_file: Option<RunFileOutline>,
    /// The text of the run's known-failures file.
    #[serde(rename = "notes")]
    pub known_failures_text: Option<String>,
    /// The CI jobs that contributed results to the target. Empty if none of the merged jobs ran it.
    pub jobs: BTreeSet<String>,
    /// The jobs of all targets of the run.
    pub all_jobs: BTreeSet<String>,
    /// Set if the CI job must fail even when flaky specs and known failures are tolerated: the reason.
    #[serde(rename = "objection")]
    pub job_failure_reason: Option<String>,
    /// The tests that failed in a way that no known failure excuses, such as a crash.
    pub inexcusable_tests: BTreeSet<String>,
    /// Whether failed specs hide the exit status of the suite's `TestMain`, and the run has not checked it.
    pub hides_test_main: bool,
}
