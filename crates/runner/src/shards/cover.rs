//! Adds up Go's coverage profiles: those of processes, of packages, and of the jobs of a merge.

use std::path::PathBuf;

use multibeam_ginkgo::cover;

use crate::error::Error;
use crate::files::read;

/// The profile of a job in one of its runs, and the sum of all jobs in the merged run.
pub(super) const COVER_PROFILE: &str = "coverprofile.out";

/// The largest profile that is read.
const MAX_PROFILE_BYTES: usize = 256 << 20;

/// The sum of those profiles that exist, or `None` if none does.
///
/// # Errors
/// When one cannot be read, or they do not fit together.
pub fn merge_profiles(paths: &[PathBuf]) -> Result<Option<String>, Error> {
    let mut profiles = Vec::new();
    for path in paths.iter().filter(|path| path.symlink_metadata().is_ok_and(|file| file.is_file()))
    {
        let bytes = read(path, MAX_PROFILE_BYTES).map_err(|error| {
            Error::environment(format!("cannot read {}: {error}", path.display()))
        })?;
        profiles.push(String::from_utf8_lossy(&bytes).into_owned());
    }
    let sum = cover::merge(&Vec::from_iter(profiles.iter().map(String::as_str)))
        .map_err(|error| Error::input(format!("cannot merge coverage profiles: {error}")))?;
    Ok((!profiles.is_empty()).then_some(sum))
}
