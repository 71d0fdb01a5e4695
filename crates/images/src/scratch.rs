//! A temporary directory for incomplete files.
//!
//! The directory is locked while its process lives, so the next process can recognise and delete those of killed
//! processes.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use tempfile::TempDir;

use crate::error::ImageError;

/// The name prefix of scratch directories.
const PREFIX: &str = ".unfinished-";

/// A directory that is deleted on drop.
#[derive(Debug)]
pub struct LockedTempDir {
    dir: TempDir,
    _lock: File,
}

impl LockedTempDir {
    /// Creates a scratch directory in `parent`, and deletes any that dead processes left there.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn new(parent: &Path) -> Result<Self, ImageError> {
        fs::create_dir_all(parent)
            .and_then(|()| remove_abandoned_dirs(parent))
            .map_err(ImageError::writing(parent))?;
        loop {
            if let Some(scratch) = Self::try_create(parent).map_err(ImageError::writing(parent))? {
                return Ok(scratch);
            }
        }
    }

    /// `None` if another process deleted the directory before it was locked.
    fn try_create(parent: &Path) -> io::Result<Option<Self>> {
        let dir = TempDir::with_prefix_in(PREFIX, parent)?;
        let lock = match File::open(&dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        // Ignore a failure, because some network file systems cannot lock directories. That is safe: other processes
        // delete a directory only after locking it, which fails there too.
        let _ = lock.lock();
        let still_exists = fs::metadata(&dir)
            .is_ok_and(|current| lock.metadata().is_ok_and(|locked| current.ino() == locked.ino()));
        Ok(still_exists.then_some(Self { dir, _lock: lock }))
    }

    /// The path of the directory.
    pub fn path(&self) -> &Path {
        self.dir.path()
    }
}

/// Deletes the scratch directories of dead processes.
fn remove_abandoned_dirs(parent: &Path) -> io::Result<()> {
    for entry in fs::read_dir(parent)? {
        let entry = entry?;
        if !entry.file_name().to_string_lossy().starts_with(PREFIX) {
            continue;
        }
        // Ignore errors, which come from another process deleting the same directory.
        if let Ok(lock) = File::open(entry.path())
            && lock.try_lock().is_ok()
        {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    fn names(dir: &Path) -> Vec<PathBuf> {
        fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect()
    }

    #[test]
    fn only_directories_of_dead_processes_are_removed() {
        let here = tempfile::tempdir().unwrap();
        let dead = here.path().join(format!("{PREFIX}1-0"));
        fs::create_dir(&dead).unwrap();
        fs::write(dead.join("half"), "x").unwrap();
        let other = here.path().join("v1.36.2");
        fs::create_dir(&other).unwrap();

        let first = LockedTempDir::new(here.path()).unwrap();
        let second = LockedTempDir::new(here.path()).unwrap();
        assert!(first.path().is_dir() && second.path().is_dir());
        assert_ne!(first.path(), second.path());
        assert!(!dead.exists());
        drop((first, second));
        assert_eq!(names(here.path()), [other]);
    }

    #[test]
    fn a_file_in_place_of_the_directory_is_reported() {
        let here = tempfile::tempdir().unwrap();
        let file = here.path().join("cache");
        fs::write(&file, "").unwrap();
        let error = LockedTempDir::new(&file).unwrap_err().to_string();
        assert!(error.starts_with(&format!("cannot write {}: ", file.display())), "{error}");
    }
}
