//! Exports results in the formats of Sonobuoy and TestGrid.

mod plugins;
mod sonobuoy;

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use multibeam_files::read_at_most;
use multibeam_reader::limits::MAX_BUILD_FILE_BYTES;
use multibeam_results::build::ProwBuild;
use multibeam_results::export::{ExportMetadata, testgrid};
use multibeam_results::{ExportError, TargetJson};
pub use sonobuoy::{sonobuoy_archive, write_sonobuoy_archive};

use super::read::RunResults;
pub use crate::compat::runs_export_names::*;
use crate::support::error::Error;
use crate::support::files::{write_creating_dirs, write_error, write_new};
use crate::support::notice::Notices;

/// Writes a target's results as a TestGrid and Prow build below `output_dir`, and returns the build's directory.
///
/// # Errors
/// When its files cannot be read or written.
pub fn write_testgrid_build(
    results: &RunResults,
    target: &TargetJson,
    metadata: &ExportMetadata,
    output_dir: &Path,
    notices: &Notices,
) -> Result<PathBuf, Error> {
    let started = testgrid::started_json(metadata)?;
    let directory = claim_build(&output_dir.join(&target.dir), metadata, &started)?;
    let write_bytes = |name: &str, bytes: Vec<u8>| {
        write_creating_dirs(&directory.join(name), |out| Ok(out.write_all(&bytes)?))
    };
    write_bytes("started.json", started)?;
    for (file, destination) in testgrid::BUILD_FILE_PATHS {
        let (mut content, _) = results.open_target_file(target, file)?;
        write_creating_dirs(&directory.join(destination), |mut out| {
            io::copy(&mut content, &mut out)?;
            Ok(())
        })?;
    }
    // Written last: tools that import a build wait for this file.
    match testgrid::finished_json(metadata) {
        Ok(bytes) => write_bytes("finished.json", bytes)?,
        Err(ExportError::NotEnded) => {
            notices.note(format_args!(
                "target {} has not ended, so it has no finished.json",
                target.name
            ));
        }
        Err(error) => return Err(error.into()),
    }
    Ok(directory)
}

/// Returns the directory of a run's build among `builds`, which then has a `started.json`. Runs that start in the same
/// second have the same build number, so a number that another run has taken is passed over.
fn claim_build(builds: &Path, metadata: &ExportMetadata, started: &[u8]) -> Result<PathBuf, Error> {
    let mut build = metadata.clone();
    loop {
        let directory = builds.join(testgrid::build_number(&build));
        let path = directory.join("started.json");
        fs::create_dir_all(&directory).map_err(|error| write_error(&directory, error))?;
        match write_new(&path, started) {
            Ok(()) => return Ok(directory),
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
                return Err(write_error(&path, error));
            }
            Err(_) if may_replace(&directory, &metadata.run) => return Ok(directory),
            Err(_) => build.started += 1,
        }
    }
}

/// Whether the build in `directory` is readable, and names no run other than `run`.
fn may_replace(directory: &Path, run: &str) -> bool {
    let [started, finished] = ["started.json", "finished.json"].map(|name| {
        read_at_most(File::open(directory.join(name)).ok()?, MAX_BUILD_FILE_BYTES).ok()?
    });
    ProwBuild::read(started.as_deref(), finished.as_deref())
        .is_ok_and(|build| build.run.is_none_or(|id| id == run))
}
