//! Public functions for finding a run and writing its HTML report, kept for compatibility. They date from before runs
//! stored their phase and locked their directory.

use std::path::{Path, PathBuf};

use multibeam_results::layout::RunDirectory;
use multibeam_state::{FinishingStep, RunDirOwner, observe_phase};

use crate::results::page::{self, HtmlReport};
use crate::results::runs::access::RunAccess;
use crate::results::runs::paste::RunAt;
use crate::services::served::RunClient;
use crate::support::error::Error;
use crate::support::location::Location;
use crate::support::notice::Notices;

/// The result of [`look`]: a run's coordinator, or else its directory.
#[derive(Clone, Debug)]
pub enum Found {
    /// A coordinator service, or the run's own process, serves the run.
    Served(Box<RunClient>),
    /// The directory of a run that no coordinator serves: it is starting, its suite has finished, or its process was
    /// killed.
    Left(RunDirectory),
}

/// Finds a run, and connects to its coordinator if it has one. `run` defaults to the newest run.
///
/// # Errors
/// When there is no such run, or the coordinator cannot be reached.
pub async fn look(
    location: &Location,
    run: Option<&str>,
    notices: &Notices,
) -> Result<Found, Error> {
    Ok(match RunAccess::find(location, run, notices).await? {
        RunAccess::Service(client) | RunAccess::Running(_, client) => Found::Served(client),
        RunAccess::Starting(run) | RunAccess::Finishing(run, _) | RunAccess::Idle(run) => {
            Found::Left(run)
        }
    })
}

/// The run's control socket, on which its process also listens while plugins run.
#[must_use]
pub fn socket(directory: &RunDirectory) -> PathBuf {
    directory.socket()
}

/// Whether the run's plugins are running. No coordinator serves the run then.
pub async fn are_running(directory: &RunDirectory) -> bool {
    observe_phase(directory) == FinishingStep::Plugins.into()
}

/// Writes the HTML report and the file checksums of a run that has just finished. A failure is only reported.
/// `location` is used in suggested commands, and `results` contains earlier runs.
pub fn add(directory: &Path, results: &Path, location: RunAt<'_>, notices: &Notices) -> HtmlReport {
    page::write_report_and_checksums(&RunDirOwner::unlocked(directory), results, location, notices)
}
