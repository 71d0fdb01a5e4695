//! The directory of a run in one process: making it, and making sure that only one program works in it.

use std::fs::{self, DirBuilder, File, Permissions, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use multibeam_results::layout::RunDirectory;

use crate::support::error::{Error, ErrorKind};

/// The mode of the hidden directory, which has the ledger and the output of suite processes.
const PRIVATE: u32 = 0o700;

/// The right to work in a run's directory, for as long as this or a clone of it exists.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    _lock: Arc<File>,
}

/// Makes the directory of a new run. Its name is the run's id. The run's own name is saved for lists.
///
/// # Errors
/// When it cannot be made. Nothing of it is left then.
pub(crate) fn create(results: &Path, name: &str) -> Result<(RunDirectory, Claim), Error> {
    let directory = RunDirectory::new(results, &multibeam_coordinator::new_run_id());
    let made = || {
        fs::create_dir_all(directory.path())?;
        DirBuilder::new().mode(PRIVATE).create(directory.hidden())?;
        let lock = File::create(directory.owner())?;
        lock.lock()?;
        File::create(directory.starting())?;
        fs::write(directory.title(), name)?;
        Ok(Claim { _lock: Arc::new(lock) })
    };
    match made() {
        Ok(claim) => Ok((directory, claim)),
        Err::<_, io::Error>(error) => {
            remove(&directory);
            let what = format!("cannot make a directory in {}", results.display());
            Err(Error::new(ErrorKind::of_directory(&error), what).caused_by(error))
        }
    }
}

/// A file that exists from the start of a run until a program has done all that follows its specs.
pub(crate) fn unfinished_mark(directory: &RunDirectory) -> PathBuf {
    directory.hidden().join("unfinished")
}

/// Whether a resume has something to do, even if the ledger says that the run is complete.
pub(crate) fn is_unfinished(directory: &RunDirectory) -> bool {
    unfinished_mark(directory).exists()
}

/// Tells other programs that the one with the claim has written the reports, and is at the last steps of the run. The
/// mark is the content of the lock file, so the next claim removes it.
pub(crate) fn begin_last_steps(directory: &RunDirectory) {
    // A run on services has no such file.
    let lock = File::options().write(true).open(directory.owner());
    let _ = lock.and_then(|mut lock| lock.write_all(b"last steps\n"));
}

/// The results directory of the specs that run again after a run.
pub(crate) fn tries(directory: &RunDirectory) -> PathBuf {
    directory.hidden().join("confirm")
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

/// Claims the directory of a run; `None` if another program has it.
///
/// # Errors
/// When it cannot be written to.
pub(crate) fn claim(directory: &RunDirectory) -> io::Result<Option<Claim>> {
    let lock = File::options().create(true).append(true).open(directory.owner())?;
    match lock.try_lock() {
        Ok(()) => lock.set_len(0).map(|()| Some(Claim { _lock: Arc::new(lock) })),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}
