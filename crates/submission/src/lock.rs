//! Lets only one `bundle` at a time write to a directory, so that all files of a submission come from the same call, and
//! no call loses the checksums of another.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use multibeam_support::error::Error;
use multibeam_support::files::write_error;
use multibeam_support::notice::Notices;
use multibeam_text::with_hint;

/// The lock is on a file, because `OutputDir` locks the directory itself whenever it records a file.
const LOCK_FILE: &str = ".multibeam-bundle.lock";

/// The exclusive use of a directory for submissions. Dropping it removes the lock file, and also the directory if that
/// is new and still empty.
pub(crate) struct BundleLock {
    directory: PathBuf,
    is_new_directory: bool,
    _file: File,
}

impl BundleLock {
    /// Creates the directory if necessary, and waits until no other command holds it.
    pub(crate) fn acquire(directory: &Path, notices: &Notices) -> Result<Self, Error> {
        loop {
            let is_new_directory = !directory.exists();
            let locked =
                lock_in(directory, notices).map_err(|error| write_error(directory, error))?;
            if let Some(file) = locked {
                return Ok(Self { directory: directory.to_owned(), is_new_directory, _file: file });
            }
        }
    }
}

impl Drop for BundleLock {
    fn drop(&mut self) {
        // A lock file that stays is harmless: the next command uses it.
        let _ = fs::remove_file(self.directory.join(LOCK_FILE));
        if self.is_new_directory {
            // This fails unless the directory is empty.
            let _ = fs::remove_dir(&self.directory);
        }
    }
}

/// Opens and locks the lock file. Returns `None` if its last holder has removed it, or the directory, in the meantime.
fn lock_in(directory: &Path, notices: &Notices) -> io::Result<Option<File>> {
    fs::create_dir_all(directory)?;
    let path = directory.join(LOCK_FILE);
    let file = match File::options().create(true).append(true).open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound && !directory.exists() => {
            return Ok(None);
        }
        Err(error) => return Err(error),
    };
    let directory = directory.display();
    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            notices.note(format_args!("waiting for another `bundle` that writes to {directory}"));
            file.lock()?;
        }
        // Some network file systems have no locks.
        Err(TryLockError::Error(error)) => {
            notices.warn(with_hint(
                format!("cannot lock {directory}: {error}"),
                "run only one `bundle` at a time there",
            ));
            return Ok(Some(file));
        }
    }
    match fs::metadata(&path) {
        Ok(current) if current.ino() == file.metadata()?.ino() => Ok(Some(file)),
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(None),
    }
}
