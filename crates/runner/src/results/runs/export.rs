//! Exports results in the formats of Sonobuoy and TestGrid.

mod plugins;
mod sonobuoy;

use std::fs::File;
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
use crate::support::files::write_creating_dirs;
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
    let directory = build_directory(&output_dir.join(&target.dir), metadata);
    let write_bytes = |name: &str, bytes: Vec<u8>| {
        write_creating_dirs(&directory.join(name), |out| Ok(out.write_all(&bytes)?))
    };
    write_bytes("started.json", testgrid::started_json(metadata)?)?;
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

/// The directory of a run's build among `builds`. Runs that start in the same second have the same build number, so a
/// number that another run has taken is passed over.
fn build_directory(builds: &Path, metadata: &ExportMetadata) -> PathBuf {
    let mut build = metadata.clone();
    loop {
        let directory = builds.join(testgrid::build_number(&build));
        if exported_run(&directory).is_none_or(|run| run == metadata.run) {
            return directory;
        }
        build.started += 1;
    }
}

/// The id of the run whose finished build is in `directory`.
fn exported_run(directory: &Path) -> Option<String> {
    let file = File::open(directory.join("finished.json")).ok()?;
    let finished = read_at_most(file, MAX_BUILD_FILE_BYTES).ok()??;
    ProwBuild::read(None, Some(&finished)).ok()?.run
}
