//! The names of the files in a run's results directory, which has a subdirectory for each target.

use std::path::{Component, Path, PathBuf};

/// The summary of a run, see [`run_json`](crate::run_json).
pub const RUN_JSON: &str = "run.json";

/// A run's HTML report, with its failures and timeline.
pub const HTML_REPORT: &str = "index.html";

/// The run's schedule, and the times at which problems occurred.
pub const TIMELINE: &str = "timeline.json";

/// One JUnit file for all targets of a run, if the run file asks for it.
pub const MATRIX_JUNIT: &str = "junit_matrix.xml";

/// The run's configuration, as it was submitted. It can be fetched under this name like a result file, but is not
/// stored in the results directory.
pub const SPEC_JSON: &str = "spec.json";

/// The file that marks a run as merged from others, and names them.
pub const MERGED_JSON: &str = "merged.json";

/// The log of a target, as a single run of the suite would have printed it.
pub const E2E_LOG: &str = "e2e.log";

/// A target's JUnit file.
pub const JUNIT: &str = "junit_01.xml";

/// Ginkgo's own report of a target.
pub const REPORT_JSON: &str = "report.json";

/// The tests that the suite's release requires. Only suites with such a list have this file.
pub const REQUIRED_TESTS: &str = "conformance.yaml";

/// The files of a target.
pub const TARGET_FILES: [&str; 4] = [E2E_LOG, JUNIT, REPORT_JSON, REQUIRED_TESTS];

/// The files of a run.
pub const RUN_FILES: [&str; 3] = [RUN_JSON, MATRIX_JUNIT, SPEC_JSON];

/// The directory of one run.
#[derive(Clone, Debug)]
pub struct RunDirectory {
    path: PathBuf,
}

impl RunDirectory {
    /// The directory of a run in a results directory.
    pub fn new(results: &Path, run: &str) -> Self {
        Self { path: results.join(run) }
    }

    /// The directory of a run at this path.
    pub fn at(path: &Path) -> Self {
        Self { path: path.to_owned() }
    }

    /// The directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The parent directory, which holds all runs.
    pub fn results(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new("."))
    }

    /// The run's id.
    pub fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// The path of `run.json`.
    pub fn run_json_path(&self) -> PathBuf {
        self.path.join(RUN_JSON)
    }

    /// The directory with Multibeam's internal files.
    pub fn internal_dir(&self) -> PathBuf {
        self.path.join(".multibeam")
    }

    /// The run's ledger: the on-disk record of each scheduling decision and result.
    pub fn ledger(&self) -> PathBuf {
        self.internal_dir().join("ledger")
    }

    /// The control socket of the `multibeam` process that owns the run.
    pub fn socket(&self) -> PathBuf {
        self.internal_dir().join("control.sock")
    }

    /// The output of the run's suite processes.
    pub fn workers(&self) -> PathBuf {
        self.internal_dir().join("workers")
    }

    /// A file that is locked while any of the run's suite processes is running.
    pub fn suite_processes_lock_path(&self) -> PathBuf {
        self.internal_dir().join("alive.lock")
    }

    /// A file that the owning `multibeam` process keeps locked.
    pub fn owner_lock_path(&self) -> PathBuf {
        self.internal_dir().join("owner.lock")
    }

    /// A marker file that says that the run is starting, and is not in its ledger yet. Only releases before 0.6 write
    /// it.
    pub fn starting_marker_path(&self) -> PathBuf {
        self.internal_dir().join("starting")
    }

    /// The validated run configuration, for the background process that will start the run.
    pub fn prepared_config_path(&self) -> PathBuf {
        self.internal_dir().join("prepared.json")
    }

    /// A file with the run's name. The ledger also has the name, but only one process at a time can open the ledger.
    pub fn name_file_path(&self) -> PathBuf {
        self.internal_dir().join("name")
    }
}

/// Whether a path is a single name: not absolute, not `..`, and without a subdirectory.
pub fn is_single_path_component(name: &str) -> bool {
    let mut parts = Path::new(name).components();
    matches!((parts.next(), parts.next()), (Some(Component::Normal(_)), None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_path_component_is_a_plain_name() {
        assert!(is_single_path_component("v1.36-cilium"));
        for other in ["", ".", "..", "/a", "a/b", "../a"] {
            assert!(!is_single_path_component(other), "{other:?}");
        }
    }
}
