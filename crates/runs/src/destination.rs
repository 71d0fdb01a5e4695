//! The directory that the user names for a copy of a run's files. It becomes that run's own directory, so none of those
//! files may be there yet, unless they are an earlier copy of the same run.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use multibeam_coordinator::files::folder::SUITE_FILES_DIRECTORY;
use multibeam_evidence::record::EVIDENCE_DIR;
use multibeam_files::{OutputDir, OutputError};
use multibeam_reader::checksums::CHECKSUMS_FILE;
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::RunJson;
use multibeam_run_format::context::CONTEXT_JSON;
use multibeam_run_format::expected::EXPECTED_JSON;
use multibeam_run_format::layout::{
    HTML_REPORT, MATRIX_JUNIT, RUN_JSON, RunDirectory, TARGET_FILES, TIMELINE,
};
use multibeam_run_format::plugins::PLUGINS;
use multibeam_run_format::triage::TRIAGE_JSON;
use multibeam_shards::SHARD_JSON;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;

use crate::find::read_summary;
use crate::write::lock_output_dir;

/// The files in the directory of a run.
const RUN_FILES: [&str; 8] = [
    RUN_JSON,
    HTML_REPORT,
    MATRIX_JUNIT,
    TIMELINE,
    EXPECTED_JSON,
    TRIAGE_JSON,
    SHARD_JSON,
    CHECKSUMS_FILE,
];

/// What the directory of a target has besides [`TARGET_FILES`].
const TARGET_ENTRIES: [&str; 4] = [CONTEXT_JSON, SUITE_FILES_DIRECTORY, PLUGINS, EVIDENCE_DIR];

pub(super) struct Destination<'a> {
    path: &'a Path,
    /// Set after the first check. A second attempt of the same command finds the files of the first.
    is_claimed: AtomicBool,
}

impl<'a> Destination<'a> {
    pub(crate) fn new(path: &'a Path) -> Self {
        Self { path, is_claimed: AtomicBool::new(false) }
    }

    /// Creates and locks the directory for the files of `run`.
    pub(crate) async fn lock(
        &self,
        run: &RunJson,
        notices: &Notices,
    ) -> Result<RunDirOwner, Error> {
        if self.path.is_dir() && !self.is_claimed.load(Ordering::Relaxed) {
            self.check(run)?;
        }
        self.is_claimed.store(true, Ordering::Relaxed);
        lock_output_dir(self.path, notices).await
    }

    fn check(&self, run: &RunJson) -> Result<(), OutputError> {
        match read_summary(&RunDirectory::at(self.path)) {
            Some(earlier) if earlier.run == run.run => return Ok(()),
            Some(earlier) => return Err(OutputError::OtherRun(self.path.to_owned(), earlier.run)),
            None => {}
        }
        let of_targets = run.targets.iter().flat_map(|target| {
            TARGET_FILES.iter().chain(&TARGET_ENTRIES).map(|name| Path::new(&target.dir).join(name))
        });
        let mut names = RUN_FILES.iter().map(Into::into).chain(of_targets);
        names.try_for_each(|name| OutputDir::for_run(self.path, &run.run).check(name))
    }
}
