//! Writing results in the formats of other tools.

mod plugins;
mod sonobuoy;

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use multibeam_results::export::{Subject, testgrid};
use multibeam_results::{ExportError, TargetJson};
pub use sonobuoy::{sonobuoy_archive, sonobuoy_archive_with};

use super::read::RunResults;
use crate::support::error::Error;
use crate::support::files::write_whole;
use crate::support::notice::Notices;

/// Writes the results of a target as a build for TestGrid and Prow below `to`, and gives its directory.
///
/// # Errors
/// When its files cannot be read or written.
pub fn testgrid_build(
    found: &RunResults,
    target: &TargetJson,
    subject: &Subject,
    to: &Path,
    notices: &Notices,
) -> Result<PathBuf, Error> {
    let directory = to.join(&target.dir).join(testgrid::build(subject));
    let small = |name: &str, bytes: Vec<u8>| {
        write_whole(&directory.join(name), |out| Ok(out.write_all(&bytes)?))
    };
    small("started.json", testgrid::started(subject)?)?;
    for (file, place) in testgrid::PLACES {
        let (mut content, _) = found.file(target, file)?;
        write_whole(&directory.join(place), |mut out| {
            io::copy(&mut content, &mut out)?;
            Ok(())
        })?;
    }
    // Written last: tools that import a build wait for this file.
    match testgrid::finished(subject) {
        Ok(bytes) => small("finished.json", bytes)?,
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
