//! The files of a run: their names in the run's directory and in the directories of its targets.

use std::path::{Component, Path, PathBuf};

/// The summary of a run, see [`run_json`](crate::run_json).
pub const RUN_JSON: &str = "run.json";

/// The page of a run, which shows its failures and what ran when.
pub const PAGE: &str = "index.html";

/// The plan of a run and when things went wrong, as its coordinator has seen it.
pub const TIMELINE: &str = "timeline.json";

/// One JUnit file for all targets of a run, if the run file asks for it.
pub const MATRIX_JUNIT: &str = "junit_matrix.xml";

/// The run as it was submitted. It can be fetched, but is not written to disk.
pub const SPEC_JSON: &str = "spec.json";

/// The log of a target, as a single run of the suite would have printed it.
pub const LOG: &str = "e2e.log";

/// A target's JUnit file.
pub const JUNIT: &str = "junit_01.xml";

/// Ginkgo's own report of a target.
pub const REPORT: &str = "report.json";

/// The tests that the suite's release requires. Only suites with such a list have this file.
pub const REQUIRED_TESTS: &str = "conformance.yaml";

/// The files of a target.
pub const TARGET_FILES: [&str; 4] = [LOG, JUNIT, REPORT, REQUIRED_TESTS];

/// The files of a run.
pub const RUN_FILES: [&str; 3] = [RUN_JSON, MATRIX_JUNIT, SPEC_JSON];

/// The directory of one run.
#[derive(Clone, Debug)]
pub struct RunDirectory {
    path: PathBuf,
}

impl RunDirectory {
    /// The directory of a run in a results directory.
    #[must_use]
    pub fn new(results: &Path, run: &str) -> Self {
        Self { path: results.join(run) }
    }

    /// The directory of a run at this path.
    #[must_use]
    pub fn at(path: &Path) -> Self {
        Self { path: path.to_owned() }
    }

    /// Where the reports are.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The results directory that it lies in.
    #[must_use]
    pub fn results(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new("."))
    }

    /// The run's id.
    #[must_use]
    pub fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// The summary.
    #[must_use]
    pub fn summary(&self) -> PathBuf {
        self.path.join(RUN_JSON)
    }

    /// Files for the program itself.
    #[must_use]
    pub fn hidden(&self) -> PathBuf {
        self.path.join(".multibeam")
    }

    /// The run's ledger.
    #[must_use]
    pub fn ledger(&self) -> PathBuf {
        self.hidden().join("ledger")
    }

    /// The socket of the program that runs it.
    #[must_use]
    pub fn socket(&self) -> PathBuf {
        self.hidden().join("control.sock")
    }

    /// The output of the run's suite processes.
    #[must_use]
    pub fn workers(&self) -> PathBuf {
        self.hidden().join("workers")
    }

    /// A file that is locked while any of its suite processes is running.
    #[must_use]
    pub fn alive(&self) -> PathBuf {
        self.hidden().join("alive.lock")
    }

    /// A file that the program that runs it keeps locked.
    #[must_use]
    pub fn owner(&self) -> PathBuf {
        self.hidden().join("owner.lock")
    }

    /// A file that releases before 0.6 keep until the run is in its ledger.
    #[must_use]
    pub fn starting(&self) -> PathBuf {
        self.hidden().join("starting")
    }

    /// The run as it was checked, for a program in the background that is to begin it.
    #[must_use]
    pub fn prepared(&self) -> PathBuf {
        self.hidden().join("prepared.json")
    }

    /// A file with the run's name. The name is also in the ledger, but only one program can open that.
    #[must_use]
    pub fn title(&self) -> PathBuf {
        self.hidden().join("name")
    }
}

/// Whether a path is a single name: not absolute, not `..`, and without a subdirectory.
#[must_use]
pub fn is_plain_name(name: &str) -> bool {
    let mut parts = Path::new(name).components();
    matches!((parts.next(), parts.next()), (Some(Component::Normal(_)), None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_path_component_is_a_plain_name() {
        assert!(is_plain_name("v1.36-cilium"));
        for other in ["", ".", "..", "/a", "a/b", "../a"] {
            assert!(!is_plain_name(other), "{other:?}");
        }
    }
}
