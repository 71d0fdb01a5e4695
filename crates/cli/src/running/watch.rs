//! Watching a run that another program runs.

use std::path::Path;

use multibeam_model::status::RunStatus;
use multibeam_results::layout::RunDirectory;
use multibeam_rt::drain::Signals;
use multibeam_runner::plugins::last_status;
use multibeam_runner::runs::status::current;
use multibeam_runner::services::served::Served;
use multibeam_view::layout::status_text;

use super::follow::look_on;
use crate::args::ColorChoice;
use crate::error::{CliError, Exit, OrFail as _};
use crate::terminal::{columns, now, print_text, style};
use crate::view::Look;

/// Follows a run until it ends or the user leaves, and gives its last status. Of a run that has already ended, only
/// the JSON view has something to show.
///
/// # Errors
/// When the run cannot be watched, or the output cannot be written.
pub(crate) async fn watch(served: &Served, look: Look) -> Result<RunStatus, CliError> {
    if !look.json
        && let Some(status) = final_status(served).await
    {
        return Ok(status);
    }
    look_on(multibeam_runner::watch(served.clone()), look).await
}

/// The status of a whole run in this results directory, whose suite was `watched`. If it has plugins, this waits for
/// them. It has no verdict if the user leaves.
///
/// # Errors
/// When its summary cannot be read.
pub(crate) async fn with_plugins(
    results: &Path,
    watched: RunStatus,
) -> Result<RunStatus, CliError> {
    let directory = RunDirectory::new(results, &watched.run);
    let mut signals = Signals::new().or_fail(Exit::ENVIRONMENT)?;
    tokio::select! {
        status = last_status(&directory, watched) => Ok(status?),
        _ = signals.asked() => Ok(RunStatus::default()),
    }
}

/// The status of a run that has ended. `None` also if that is not known: the caller's next call then says why.
async fn final_status(served: &Served) -> Option<RunStatus> {
    current(served).await.ok().filter(|status| status.verdict.is_some())
}

/// Prints a status for people, with the causes and warnings that it has.
pub(crate) fn print_status(status: &RunStatus, color: ColorChoice) -> Result<(), CliError> {
    let at = if status.verdict.is_some() { status.updated } else { now() };
    Ok(print_text(&status_text(status, at, columns(), style(color)))?)
}
