//! The HTML report of a Multibeam run that is inside of an archive or a directory. Its `run.json` says how it ended,
//! which the result files of its targets do not.

use std::path::Path;

use multibeam_html_report::page::render_report;
use multibeam_reader::unpack::UnpackedRuns;
use multibeam_reader::{OwnRun, ReadError, RunLocationKind};
use multibeam_run_format::layout::RunDirectory;
use multibeam_support::error::Error;

use super::run_data;
use crate::paste::RunAt;

/// Renders the report of the only Multibeam run in `path`, if there are no other results, or if it is incomplete.
///
/// # Errors
/// When that run has no results, or one of several is incomplete. A report of their result files would hide that.
pub(super) fn render_enclosed_run(path: &Path) -> Result<Option<String>, Error> {
    let unpacked = UnpackedRuns::at(path)?;
    let own = unpacked.locations.iter().filter(|place| place.kind == RunLocationKind::Own);
    let own: Vec<_> = own.map(|place| RunDirectory::at(&place.path)).collect();
    let is_incomplete = |run: &&RunDirectory| {
        !OwnRun::in_directory(run.path()).is_ok_and(|own| own.conclusion.is_complete())
    };
    let run = match (&own[..], own.iter().find(is_incomplete)) {
        ([run], Some(_)) => run,
        ([run], None) if unpacked.locations.len() == 1 => run,
        (_, None) => return Ok(None),
        (_, Some(run)) => {
            let path = path.display();
            let run = run.name();
            return Err(Error::input(format!("{path} has several runs, and run {run} is incomplete"))
                .hint("name the directory of one run, unpacked, or join the jobs of a matrix with `multibeam merge`"));
        }
    };
    let context = format!("run {} in {}", run.name(), path.display());
    render(run.path()).map(Some).map_err(|error| error.with_context(context))
}

fn render(directory: &Path) -> Result<String, Error> {
    let results = match OwnRun::in_directory(directory) {
        Err(ReadError::NoSummary { .. }) => {
            return Err(Error::input(
                "it has no results, because it was killed, or is still running",
            ));
        }
        results => results?,
    };
    let parent = directory.parent().unwrap_or(directory);
    let mut data = run_data::load(&results, parent, RunAt::Here(parent))?;
    // They would name a temporary directory.
    data.run.commands = None;
    Ok(render_report(&data.run))
}
