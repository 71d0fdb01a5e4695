//! The public functions from before a run had a phase and an owner.

use std::path::{Path, PathBuf};

use multibeam_results::layout::RunDirectory;
use multibeam_state::{Owner, Step, observe_phase};

use crate::results::page::{self, HtmlReport};
use crate::results::runs::access::RunAccess;
use crate::results::runs::paste::RunAt;
use crate::services::served::RunClient;
use crate::support::error::Error;
use crate::support::location::Location;
use crate::support::notice::Notices;

/// Where a run was found.
#[derive(Clone, Debug)]
pub enum Found {
    /// A coordinator, or the program that runs it, answers questions about the run.
    Served(Box<RunClient>),
    /// No coordinator serves the run: it is starting, its suite has ended, or its program was killed. This is its
    /// directory.
    Left(RunDirectory),
}

/// Finds a run and whoever serves it; without an id, the newest run.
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

/// The socket that a program has while it runs the plugins of a run. It is the run's control socket.
#[must_use]
pub fn socket(directory: &RunDirectory) -> PathBuf {
    directory.socket()
}

/// Whether a program runs the plugins of this run. No coordinator serves the run then.
pub async fn are_running(directory: &RunDirectory) -> bool {
    observe_phase(directory) == Step::Plugins.into()
}

/// Writes the page of a run that has just ended, and the checksums of its files. The user only gets a note if that
/// fails. `location` is where commands find the run, and `results` has earlier runs.
pub fn add(directory: &Path, results: &Path, location: RunAt<'_>, notices: &Notices) -> HtmlReport {
    page::write_report_and_checksums(&Owner::unlocked(directory), results, location, notices)
}
