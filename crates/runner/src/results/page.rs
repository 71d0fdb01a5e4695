//! The HTML page of a run (`index.html`): collecting what it shows, and writing it.

mod certificate;
mod evidence;
mod others;
mod own;
mod written;

use std::path::{Path, PathBuf};

use multibeam_reader::own::is_foreign;
#[doc(hidden)]
pub use multibeam_report::clusters::ByCluster;
use multibeam_report::page::render_alone;
use multibeam_results::layout::PAGE;
use multibeam_state::Owner;
pub(crate) use own::failed_suite_nodes;
pub use written::{KnownCause, Written};

use crate::results::certification::answers;
use crate::results::runs::checksums::{is_sealed, seal};
pub use crate::results::runs::compat::without_phase::add;
use crate::results::runs::paste::RunAt;
use crate::results::runs::read::RunResults;
use crate::results::runs::summary::add_causes;
use crate::support::error::Error;
use crate::support::files::write_file;
use crate::support::notice::Notices;

/// Writes the page of a run, or of another tool's results; without a name, of the newest run. Gives its path.
///
/// # Errors
/// When there are no such results, or they cannot be read, or the page cannot be written.
pub fn write(
    results: &Path,
    run: Option<&str>,
    output: Option<&Path>,
    notices: &Notices,
) -> Result<PathBuf, Error> {
    let (text, usual) = match run.map(Path::new).filter(|path| is_foreign(results, path)) {
        Some(path) => {
            let (run, details) = others::input(path, notices)?;
            (render_alone(&run, &[], &details), beside(path))
        }
        None => {
            let found = RunResults::open(results, run)?;
            (text_in_place(&found.directory)?, found.directory.join(PAGE))
        }
    };
    let path = output.map_or(usual, Path::to_owned);
    write_file(&path, text.as_bytes())?;
    Ok(path)
}

/// Writes the page of a run that has just ended, and the checksums of its files. The run is not worse without them,
/// so the user only gets a note if that fails. `place` is where commands find the run, and `results` has earlier
/// runs.
pub(crate) fn finish(
    owner: &Owner,
    results: &Path,
    place: RunAt<'_>,
    notices: &Notices,
) -> Written {
    let directory = owner.path();
    let path = directory.join(PAGE);
    let Some(found) = RunResults::of(directory) else { return Written::default() };
    let input = own::input(found.clone(), results, place).and_then(|input| {
        write_file(&path, own::page(&input, directory, false).as_bytes()).map(|()| input)
    });
    let is_sealed = is_sealed(directory);
    let written = match input {
        Ok(own::PageInput { run, details, judged }) => {
            let certification = answers(&found.summary, directory, judged);
            let written = Written::new(run, details.omissions, certification, path);
            if !is_sealed && let Err(error) = add_causes(owner, &written) {
                tracing::warn!(%error, "the summary of the run lacks its causes");
            }
            written
        }
        Err(error) => {
            let _ = notices.announce(error);
            notices.note("the run has no HTML report (hint: `multibeam report` generates it)");
            Written::read(&found.clone().with_plugins(), None)
        }
    };
    if !is_sealed
        && found.summary.ended.is_some()
        && let Err(error) = seal(owner, &found)
    {
        notices.note(format_args!("the files of the run have no checksums: {error}"));
    }
    written
}

/// Writes only the page of a run.
pub(crate) fn refresh(owner: &Owner) -> Result<(), Error> {
    write_file(&owner.path().join(PAGE), text_in_place(owner.path())?.as_bytes())
}

/// The page of a run that may lie outside of the usual results directory.
fn text_in_place(directory: &Path) -> Result<String, Error> {
    let place =
        directory.parent().filter(|at| !at.as_os_str().is_empty()).unwrap_or(Path::new("."));
    text(directory, place, RunAt::Here(place))
}

/// Reads the page's path, the causes, and the failures of a run that another program has finished.
pub fn written(found: &RunResults) -> Written {
    Written::read(found, Some(found.directory.join(PAGE)).filter(|path| path.is_file()))
}

/// The page of the run in a directory, without writing it.
///
/// # Errors
/// When its results cannot be read.
pub fn text(directory: &Path, results: &Path, place: RunAt<'_>) -> Result<String, Error> {
    text_of(directory, results, place, false)
}

/// Like [`text`]. `is_running`: whether the files have just come from the coordinator of the run.
///
/// # Errors
/// The same.
#[doc(hidden)]
pub fn text_of(
    directory: &Path,
    results: &Path,
    place: RunAt<'_>,
    is_running: bool,
) -> Result<String, Error> {
    let found = RunResults::in_directory(directory.to_owned())?;
    Ok(own::page(&own::input(found, results, place)?, directory, is_running))
}

/// The path of the page for another tool's results: beside them. Nothing is written into directories of other tools.
pub fn beside(path: &Path) -> PathBuf {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let mut name = path.into_os_string();
    name.push(".html");
    name.into()
}
