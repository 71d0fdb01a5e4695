//! The HTML report of a Multibeam run that is inside of an archive or a directory. Its `run.json` says how it ended,
//! which the result files of its targets do not.

use std::path::Path;

use multibeam_reader::unpack::UnpackedRuns;
use multibeam_reader::{ReadError, RunLocationKind, RunResults, recorded};
use multibeam_results::layout::RunDirectory;

use super::run_data;
use crate::results::runs::conclusion::conclusion_in;
use crate::results::runs::paste::RunAt;
use crate::support::error::Error;

/// Renders the report if a Multibeam run is all that `path` has.
///
/// # Errors
/// When that run has no results, or is one of several and incomplete. A report of their result files would hide that.
pub(super) fn render_enclosed_run(path: &Path) -> Result<Option<String>, Error> {
    let places = match recorded::find(path) {
        Err(ReadError::NoRuns { .. }) => return Ok(None),
        discovered => discovered?.places,
    };
    let mut unpacked = UnpackedRuns::default();
    places.iter().try_for_each(|place| unpacked.add(place).map(drop))?;
    let mut own = unpacked.locations.iter().filter(|place| place.kind == RunLocationKind::Own);
    if unpacked.locations.len() == 1 {
        return own.next().map(|place| render(&place.path)).transpose();
    }
    match own.find(|place| !conclusion_in(&place.path).is_some_and(|end| end.is_complete())) {
        Some(place) => Err(Error::input(format!(
            "{} has several runs, and run {} is incomplete",
            path.display(),
            RunDirectory::at(&place.path).name()
        ))
        .hint(
            "name the directory of one run, or join the jobs of a matrix with `multibeam merge`",
        )),
        None => Ok(None),
    }
}

fn render(directory: &Path) -> Result<String, Error> {
    let (results, parent) =
        (RunResults::in_directory(directory.to_owned())?, directory.parent().unwrap_or(directory));
    let mut data = run_data::load(results, parent, RunAt::Here(parent))?;
    // They would name a temporary directory.
    data.run.commands = None;
    Ok(run_data::render_html(&data, directory, false))
}
