//! What a front end gets back.

use multibeam_model::status::RunStatus;
use multibeam_results::RunJson;
use multibeam_results::layout::RunDirectory;

use crate::page::Written;

/// A run that is left to another program.
#[derive(Debug)]
pub enum Detached {
    /// A coordinator service runs it under this id.
    Submitted(String),
    /// It is checked and saved in this directory. [`Run::resume`](super::Run::resume) begins or continues it.
    Saved(RunDirectory),
}

/// A run that has ended or was stopped.
#[derive(Debug)]
pub struct Outcome {
    /// Its last status. It has no verdict if the run was stopped.
    pub status: RunStatus,
    /// Its summary, as in `run.json`.
    pub summary: RunJson,
    /// Where its files are.
    pub directory: RunDirectory,
    /// Its page, and why specs failed.
    pub page: Written,
}
