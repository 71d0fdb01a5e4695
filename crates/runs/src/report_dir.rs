//! Implements `--report-dir` and `--report-prefix` as Kubernetes' e2e suite does. After a run, the JUnit file and all
//! other files that the suite processes wrote are copied to the directory that the user chose.

use std::path::PathBuf;
use std::{fs, io};

use multibeam_coordinator::files::folder::SUITE_FILES_DIRECTORY;
use multibeam_files::files_below;
use multibeam_ginkgo::argv::given::{
    COMPLETE_JSON, COMPLETE_JUNIT, junit_name, last_flag_value, wants_complete_reports,
};
use multibeam_ginkgo::render::junit;
use multibeam_model::run::RunSpec;
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::{JUNIT, REPORT_JSON, RunDirectory};
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::files::{copy_file, resolve_regular_file, write_error, write_file_with};
use serde::{Deserialize, Serialize};

use crate::report_file::ReportFile;

/// The name of the suite's own flag for its report directory. Each suite process gets a separate directory as the
/// value.
pub const REPORT_DIR_FLAG: &str = "report-dir";

/// Where reports are copied at the end of a run. With several targets, each gets a subdirectory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportDir {
    /// The directory.
    pub path: PathBuf,
    /// The JUnit file is `junit_<prefix>01.xml`.
    pub prefix: String,
}

impl ReportDir {
    /// Parses the report directory and prefix from a suite's arguments.
    pub fn from_suite_args(args: &[String]) -> Option<Self> {
        let path = last_flag_value(args, REPORT_DIR_FLAG).filter(|path| !path.is_empty())?.into();
        Some(Self { path, prefix: last_flag_value(args, "report-prefix").unwrap_or_default() })
    }

    /// Combines Multibeam's flags with the same flags in the suite's arguments. Fails if the directories differ.
    pub fn from_flags_and_suite_args(
        from_flags: Option<Self>,
        args: &[String],
    ) -> Result<Option<Self>, Error> {
        let from_suite_args = Self::from_suite_args(args);
        let Some(mut from_flags) = from_flags else { return Ok(from_suite_args) };
        if from_suite_args.is_some_and(|from_suite_args| from_suite_args.path != from_flags.path) {
            return Err(Error::input("--report-dir names two directories, before and after `--`"));
        }
        if from_flags.prefix.is_empty() {
            from_flags.prefix = last_flag_value(args, "report-prefix").unwrap_or_default();
        }
        Ok(Some(from_flags))
    }

    /// Creates the directory early, so that a bad path or prefix is reported before the run.
    pub fn create(&self) -> Result<(), Error> {
        if self.prefix.contains('/') {
            let prefix = &self.prefix;
            return Err(Error::input(format!(
                "expected a report prefix without /, got {prefix:?}"
            )));
        }
        fs::create_dir_all(&self.path).map_err(|error| {
            let message = format!("cannot create the report directory {}", self.path.display());
            Error::new(ErrorKind::from_create_dir_error(&error), message).caused_by(error)
        })
    }

    /// Deletes old reports at the paths that this run will write to, so that they are not mistaken for this run's
    /// results. Without `spec`, the targets are unknown, and only the top-level JUnit file is deleted.
    pub fn delete_stale_reports(&self, spec: Option<&RunSpec>) -> Result<(), Error> {
        if self.prefix.contains('/') {
            return Ok(());
        }
        let junit = junit_name(&self.prefix);
        let mut paths = Vec::new();
        if spec.is_none() {
            paths.push(self.path.join(&junit));
        }
        let targets = spec.map_or(&[][..], |spec| &spec.targets);
        for target in targets {
            let directory = self.target_dir(&target.dir_name, targets.len());
            paths.push(directory.join(&junit));
            if wants_complete_reports(&target.suite.args) {
                paths.extend([COMPLETE_JSON, COMPLETE_JUNIT].map(|name| directory.join(name)));
            }
        }
        // For a symlink, delete the file that it points to and keep the link. A file that is mounted into a container
        // cannot be deleted, so it is truncated instead.
        let files = paths
            .iter()
            .filter_map(|path| resolve_regular_file(path))
            .filter(|path| path.is_file());
        for path in files {
            fs::remove_file(&path)
                .or_else(|_| fs::write(&path, ""))
                .map_err(|error| write_error(&path, error))?;
        }
        Ok(())
    }

    fn target_dir(&self, target: &str, target_count: usize) -> PathBuf {
        if target_count == 1 { self.path.clone() } else { self.path.join(target) }
    }

    /// Copies the files of a run into the report directory.
    pub fn copy_reports(&self, run: &RunDirectory, summary: &RunJson) -> Result<(), Error> {
        let run = run.path();
        for target in &summary.targets {
            let Some(suite) = &target.suite else { continue };
            let from = run.join(&target.dir);
            let to = self.target_dir(&target.dir, summary.targets.len());
            copy_file(&from.join(JUNIT), &to.join(junit_name(&self.prefix)))?;
            if wants_complete_reports(&suite.arguments) {
                copy_file(&from.join(REPORT_JSON), &to.join(COMPLETE_JSON))?;
                let report = ReportFile::for_target(run, target)?;
                let path = to.join(COMPLETE_JUNIT);
                write_file_with(&path, |out| {
                    junit::write_complete(&report, report.dialect, out).map_err(io::Error::other)
                })?;
            }
            let files = from.join(SUITE_FILES_DIRECTORY);
            files_below(&files)
                .try_for_each(|name| copy_file(&files.join(&name), &to.join(&name)))?;
        }
        Ok(())
    }
}
