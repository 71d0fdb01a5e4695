//! The values that the caller gets when a run has ended or was detached.

use multibeam_model::status::RunStatus;
use multibeam_reader::{OwnRun, RunResults};
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::summary::RunState;
use multibeam_run_format::{Conclusion, RunJson};
use multibeam_runs::page::HtmlReport;
use multibeam_support::error::Error;

/// A run that was handed to another process.
#[derive(Debug)]
pub enum DetachedRun {
    /// A coordinator service runs it under this id.
    Submitted(String),
    /// The run is checked and saved in this directory. [`Run::resume`](super::Run::resume) starts or continues it.
    Saved(RunDirectory),
}

/// A run that has ended or was stopped.
#[derive(Debug)]
pub struct Outcome {
    /// The last status of the run. It has no verdict if the run was stopped.
    pub status: RunStatus,
    /// The summary of the run, as in `run.json`.
    pub summary: RunJson,
    /// Where the run's files are.
    pub directory: RunDirectory,
    /// The run's HTML report, with failure causes.
    pub page: HtmlReport,
}

impl Outcome {
    /// Whether the CI job passes, and if not, why. The verdict reflects only test results. The conclusion also excuses
    /// known failures, and requires a rerun to cover all earlier failures.
    ///
    /// # Errors
    /// When the files of the run are damaged.
    pub fn conclusion(&self) -> Result<Conclusion, Error> {
        Ok(self.open()?.conclusion)
    }

    /// The run with its plugins, its counts, and its conclusion.
    ///
    /// # Errors
    /// When the files of the run are damaged.
    pub fn open(&self) -> Result<OwnRun, Error> {
        let mut summary = self.summary.clone();
        let mut state = RunState::from_run_json(&summary);
        if self.status.verdict.is_none() {
            summary = summary.stopped();
            state = RunState::Stopped;
        }
        Ok(OwnRun::new(RunResults { directory: self.directory.path().to_owned(), summary }, state)?)
    }
}
