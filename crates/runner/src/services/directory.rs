//! The directory of a run in one process.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use multibeam_reader::own;
use multibeam_results::expected::EXPECTED_JSON;
use multibeam_results::layout::RunDirectory;
use multibeam_state::{Owner, Phase};
use nix::errno::Errno;

use super::disk::OTHER_DIRECTORY;
use crate::results::runs::expected;
use crate::support::error::{Error, ErrorKind};

/// The mode of the hidden directory, which has the ledger and the output of suite processes.
const PRIVATE: u32 = 0o700;

/// The place of a new run. Its id sorts after those of the same second, because ids tell which run is the newest.
pub(crate) fn next(results: &Path) -> RunDirectory {
    let entries = fs::read_dir(results).into_iter().flatten().flatten();
    let taken = Vec::from_iter(entries.filter_map(|entry| entry.file_name().into_string().ok()));
    loop {
        let id = multibeam_coordinator::new_run_id();
        let (second, _) = id.rsplit_once('-').unwrap_or_default();
        if !taken.iter().any(|other| other.starts_with(second) && *other >= id) {
            return RunDirectory::new(results, &id);
        }
        std::thread::sleep(std::time::Duration::from_millis(1));
    }
}

/// Makes the directory of a new run. Its name is the run's id. The run's own name is saved for lists.
///
/// # Errors
/// When it cannot be made. Nothing of it is left then.
pub(crate) fn create(results: &Path, name: &str) -> Result<Owner, Error> {
    let directory = next(results);
    let made = Owner::create(&directory)
        .and_then(|owner| fs::write(directory.title(), name).map(|()| owner));
    made.map_err(|error| {
        remove(&directory);
        if lacks_locks(&error) {
            return without_locks(results).caused_by(error);
        }
        let what = format!("cannot create a directory in {}", results.display());
        Error::new(ErrorKind::of_directory(&error), what).caused_by(error)
    })
}

/// The error for a results directory in which nothing can be locked.
pub(crate) fn without_locks(results: &Path) -> Error {
    Error::environment(format!("the file system of {} has no file locks", results.display()))
        .hint(OTHER_DIRECTORY)
}

fn lacks_locks(error: &std::io::Error) -> bool {
    error.kind() == std::io::ErrorKind::Unsupported
        || error.raw_os_error() == Some(Errno::ENOLCK as i32)
}

/// Moves a run to its next phase. On a full disk it still has to clean up, and later counts as having died.
pub(crate) fn enter(owner: &Owner, phase: Phase) {
    if let Err(error) = owner.enter(phase) {
        tracing::warn!(%error, "cannot store the phase of the run");
    }
}

/// The results directory of the specs that run again after a run.
pub(crate) fn tries(directory: &RunDirectory) -> PathBuf {
    directory.hidden().join("confirm")
}

/// Leaves only the record of a run that did not start, with the reason. Without a record, nothing is left.
pub(crate) fn give_up(owner: &Owner, error: &Error) {
    let Ok(Some(record)) = own::expected(owner.path()) else { return remove(owner.directory()) };
    // On a full disk, the files that are there still show that the run has no results.
    if expected::write(owner, Some(expected::not_started(record, error))).is_ok() {
        let entries = fs::read_dir(owner.path()).into_iter().flatten().flatten();
        for path in entries.map(|entry| entry.path()).filter(|path| !path.ends_with(EXPECTED_JSON))
        {
            let _ = fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path));
        }
    }
}

/// Removes the directory of a run that did not start.
pub(crate) fn remove(directory: &RunDirectory) {
    if let Err(error) = fs::remove_dir_all(directory.path()) {
        tracing::warn!(%error, "cannot remove the directory of a run that did not start");
    }
}

/// Closes the hidden directory of a run of an earlier version to other users.
pub(crate) fn make_private(directory: &RunDirectory) {
    let mode = fs::symlink_metadata(directory.hidden()).ok().filter(fs::Metadata::is_dir);
    if let Some(mode) = mode.map(|meta| meta.permissions().mode()).filter(|mode| mode & 0o077 != 0)
    {
        // It may be read-only, or somebody else's.
        let _ = fs::set_permissions(directory.hidden(), Permissions::from_mode(mode & PRIVATE));
    }
}
