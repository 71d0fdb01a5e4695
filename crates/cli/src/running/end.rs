//! The end of a run that was followed: the summary and the exit status.

use std::path::Path;

use multibeam_model::run::RunMode;
use multibeam_model::status::RunStatus;
use multibeam_results::RunJson;
use multibeam_results::status::end_status;

use crate::error::{CliError, Exit};
use crate::report::{self, Written};
use crate::results::fetch::FetchError;
use crate::results::paste::{RunAt, command};
use crate::terminal::{Style, note, print_text, shown_path};
use crate::view::{Look, Reason, Reported, full_summary};

/// Prints a note if the mode cannot lead to a certificate. This is done before and after the run.
pub(super) fn warn_of_mode(mode: Option<&RunMode>) {
    if let Some(warning) = mode.and_then(RunMode::warning) {
        note(warning);
    }
}

/// Prints the summary of a run, and gives its exit status. `place` is where commands find the run.
///
/// # Errors
/// When it cannot be printed.
pub(super) fn show(
    watched: &RunStatus,
    found: &RunJson,
    directory: &Path,
    place: RunAt<'_>,
    look: Look,
) -> Result<Exit, CliError> {
    // Others may want the page, even if nobody reads the summary.
    let written = report::add(directory, directory.parent().unwrap_or(Path::new(".")), place);
    if !look.json {
        let end = end_status(found, watched);
        print_text(&text(&end, found, directory, &written, place, look.style()))?;
    }
    warn_of_mode(found.mode.as_ref());
    Ok(watched.verdict.map_or(Exit::INCOMPLETE, Exit::from))
}

/// The summary of a run whose files are in `directory`, with what its reports say about failures, and where its page
/// is.
pub(crate) fn text(
    status: &RunStatus,
    found: &RunJson,
    directory: &Path,
    written: &Written,
    place: RunAt<'_>,
    style: Style,
) -> String {
    let rerun = ["run", "--rerun-failed", &found.run];
    let mut reported = Reported::default();
    for (index, target) in found.targets.iter().enumerate() {
        for (spec, failure) in written.failures(index, target) {
            let reason = Reason {
                message: failure.message.clone(),
                place: failure.place.clone(),
                again: command(&[&rerun[..], &["--spec", spec]].concat(), place),
            };
            reported.reasons.insert((index, spec.to_owned()), reason);
        }
    }
    if !reported.reasons.is_empty() {
        reported.logs = command(&["logs", &found.run, "--failed"], place);
        reported.again = command(&rerun, place);
    }
    let page = written.page.as_ref().map(|page| shown_path(&page.to_string_lossy()).into_owned());
    reported.page = page.unwrap_or_default();
    let directory = directory.to_string_lossy();
    full_summary(status, &reported, Some(&shown_path(&directory)), style)
}

/// The error when the results of a finished run cannot be written here. They are still in the ledger.
pub(super) fn unwritten(error: &FetchError, run: &str) -> CliError {
    CliError::of(Exit::ENVIRONMENT, error).hint(format!(
        "nothing is lost: `multibeam results {run} --to DIR` writes the files to another directory"
    ))
}
