//! The metadata that a Multibeam run records about each of its targets. Results of other tools have none.

use std::collections::BTreeSet;

use multibeam_model::Timestamp;
use multibeam_results::expected::{MatrixScope, RunFileOutline};
use serde::{Deserialize, Serialize};

/// The metadata that a run recorded about one of its targets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetRunMetadata {
    /// When the run or the merge started.
    pub created: Timestamp,
    /// How much of the test matrix (the set of targets, or configurations under test) the run covers.
    pub scope: MatrixScope,
    /// The matrix that the run file defines.
    pub run_file: Option<RunFileOutline>,
    /// The text of the run's known-failures file.
    pub notes: Option<String>,
    /// The jobs that contributed results to the target. Empty if a merge found none for it.
    pub jobs: BTreeSet<String>,
    /// The jobs of all targets of the run.
    pub all_jobs: BTreeSet<String>,
    /// A reason why the job fails regardless of flaky specs and known failures.
    pub objection: Option<String>,
}
