//! The rule for directories that Multibeam shares with the user: it replaces or deletes only what it has written
//! itself, and only while that is unchanged. A hidden file in the directory records what that is.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::digest::sha256;
use crate::read::read_at_most;
use crate::write::AtomicFile;

/// The name of the record in an output directory.
const RECORD_FILE: &str = ".multibeam-files.json";

/// The version of the record.
const FORMAT: u32 = 1;

/// The size limit of the record. That is enough for 100,000 files.
const MAX_RECORD_BYTES: u64 = 16 << 20;

/// A directory in which Multibeam chooses the names of files, and in which the user may keep others.
#[derive(Clone, Copy, Debug)]
pub struct OutputDir<'a> {
    root: &'a Path,
    run: Option<&'a str>,
}

/// Why a file of an [`OutputDir`] was not written or deleted.
#[derive(Debug, thiserror::Error)]
pub enum OutputError {
    /// The record does not have the file.
    #[error("{} is in the way, and Multibeam has no record of writing it", .0.display())]
    Foreign(PathBuf),
    /// The file has other content than was written.
    #[error("{} was changed after Multibeam wrote it", .0.display())]
    Changed(PathBuf),
    /// The file has the results of another run.
    #[error("{} has the results of run {}", .0.display(), .1)]
    OtherRun(PathBuf, String),
    /// The file is among those of a run, but the run itself lacks it.
    #[error("{} would be lost, because a new copy of its run does not have it", .0.display())]
    OnlyCopy(PathBuf),
    /// A file or the record cannot be read or written.
    #[error("cannot write {}", .0.display())]
    Io(PathBuf, #[source] io::Error),
}

#[derive(Deserialize, Serialize)]
struct Record {
    format: u32,
    #[serde(default)]
    files: BTreeMap<PathBuf, WrittenFile>,
}

#[derive(Deserialize, Serialize)]
struct WrittenFile {
    sha256: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    run: Option<String>,
}

impl<'a> OutputDir<'a> {
    /// A directory for files that each command brings up to date. It need not exist.
    pub fn new(root: &'a Path) -> Self {
        Self { root, run: None }
    }

    /// A directory for the results of `run`, which never replace those of another run.
    pub fn for_run(root: &'a Path, run: &'a str) -> Self {
        Self { root, run: Some(run) }
    }

    /// The rule. Fails unless nothing is lost when `name` is deleted, or replaced with content that has the digest
    /// `replacement`.
    fn ensure_no_loss(self, name: &Path, replacement: Option<&str>) -> Result<(), OutputError> {
        let path = self.root.join(name);
        match path.symlink_metadata() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => return Err(OutputError::Io(path, error)),
            Ok(metadata) if !metadata.is_file() => return Err(OutputError::Foreign(path)),
            Ok(_) => {}
        }
        let present = file_digest(&path)?;
        match self.read_record()?.files.remove(name) {
            _ if replacement == Some(&present) => Ok(()),
            None => Err(OutputError::Foreign(path)),
            Some(written) if written.sha256 != present => Err(OutputError::Changed(path)),
            Some(WrittenFile { run: Some(run), .. }) if Some(&*run) != self.run => {
                Err(OutputError::OtherRun(path, run))
            }
            Some(_) => Ok(()),
        }
    }

    /// Fails unless any content may replace `name`. A command checks all its files before it changes the first.
    pub fn check(self, name: impl AsRef<Path>) -> Result<(), OutputError> {
        self.ensure_no_loss(name.as_ref(), None)
    }

    /// Fails if [`Self::write`] would be refused.
    pub fn check_write(self, name: impl AsRef<Path>, content: &[u8]) -> Result<(), OutputError> {
        self.ensure_no_loss(name.as_ref(), Some(&hex::encode(Sha256::digest(content))))
    }

    /// Fails if [`Self::move_in`] would be refused.
    pub fn check_move(self, name: impl AsRef<Path>, staged: &Path) -> Result<(), OutputError> {
        self.ensure_no_loss(name.as_ref(), Some(&file_digest(staged)?))
    }

    /// Writes a file atomically, with the permissions `mode` less the umask.
    pub fn write(
        self,
        name: impl AsRef<Path>,
        mode: u32,
        content: &[u8],
    ) -> Result<(), OutputError> {
        self.check_write(&name, content)?;
        self.replace(name.as_ref(), |path| {
            AtomicFile::with_unique_temp(path).mode(mode).write(content)
        })
    }

    /// Gives a finished file on the same file system its name.
    pub fn move_in(self, name: impl AsRef<Path>, staged: &Path) -> Result<(), OutputError> {
        self.check_move(&name, staged)?;
        self.replace(name.as_ref(), |path| fs::rename(staged, path))
    }

    fn replace(
        self,
        name: &Path,
        write: impl FnOnce(&Path) -> io::Result<()>,
    ) -> Result<(), OutputError> {
        let path = self.root.join(name);
        let written = path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| write(&path));
        written.map_err(|error| OutputError::Io(path, error))?;
        self.adopt(name)
    }

    /// Deletes a file, and returns whether it existed.
    pub fn remove(self, name: impl AsRef<Path>) -> Result<bool, OutputError> {
        self.check(&name)?;
        let path = self.root.join(name);
        match fs::remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            removed => removed.map(|()| true).map_err(|error| OutputError::Io(path, error)),
        }
    }

    /// Whether the directory has a record. Releases up to 0.8 kept none.
    pub fn has_record(self) -> bool {
        self.root.join(RECORD_FILE).exists()
    }

    /// Records a file as Multibeam's, with the content that it has now.
    pub fn adopt(self, name: impl AsRef<Path>) -> Result<(), OutputError> {
        let sha256 = file_digest(&self.root.join(&name))?;
        // Commands may share the directory. Without the lock, one could lose its entry, and later be refused.
        let lock = File::open(self.root);
        let _ = lock.as_ref().map(File::lock);
        let mut record = self.read_record()?;
        record.files.retain(|name, _| self.root.join(name).exists());
        let written = WrittenFile { sha256, run: self.run.map(str::to_owned) };
        record.files.insert(name.as_ref().to_owned(), written);
        let path = self.root.join(RECORD_FILE);
        let json = serde_json::to_vec_pretty(&record).map_err(io::Error::from);
        let saved = json.and_then(|json| AtomicFile::with_unique_temp(&path).write(json));
        saved.map_err(|error| OutputError::Io(path, error))
    }

    fn read_record(self) -> Result<Record, OutputError> {
        let path = self.root.join(RECORD_FILE);
        let read = || {
            let json = read_at_most(File::open(&path)?, MAX_RECORD_BYTES)?;
            match serde_json::from_slice(&json.ok_or(io::ErrorKind::FileTooLarge)?)? {
                record @ Record { format: FORMAT, .. } => Ok(record),
                Record { format, .. } => {
                    Err(io::Error::other(format!("expected format {FORMAT}, found {format}")))
                }
            }
        };
        match read() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                Ok(Record { format: FORMAT, files: BTreeMap::new() })
            }
            record => record.map_err(|error| OutputError::Io(path, error)),
        }
    }
}

fn file_digest(path: &Path) -> Result<String, OutputError> {
    File::open(path).and_then(sha256).map_err(|error| OutputError::Io(path.to_owned(), error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_own_unchanged_files_are_replaced_or_deleted() {
        let home = tempfile::tempdir().unwrap();
        let (root, dir) = (home.path(), OutputDir::new(home.path()));
        dir.write("a/own", 0o666, b"1").unwrap();
        dir.write("a/own", 0o666, b"2").unwrap();
        assert_eq!(fs::read(root.join("a/own")).unwrap(), b"2");

        fs::write(root.join("a/own"), "edited").unwrap();
        fs::write(root.join("theirs"), "theirs").unwrap();
        std::os::unix::fs::symlink("nowhere", root.join("link")).unwrap();
        assert!(matches!(dir.write("a/own", 0o666, b"3"), Err(OutputError::Changed(_))));
        assert!(matches!(dir.remove("a/own"), Err(OutputError::Changed(_))));
        for name in ["theirs", "link", "a"] {
            assert!(matches!(dir.write(name, 0o666, b"3"), Err(OutputError::Foreign(_))), "{name}");
            assert!(matches!(dir.remove(name), Err(OutputError::Foreign(_))), "{name}");
        }
        assert_eq!(fs::read(root.join("a/own")).unwrap(), b"edited");

        // Equal content loses nothing.
        dir.write("theirs", 0o666, b"theirs").unwrap();
        assert!(dir.remove("theirs").unwrap() && !dir.remove("theirs").unwrap());
    }

    #[test]
    fn one_run_does_not_replace_the_results_of_another() {
        let home = tempfile::tempdir().unwrap();
        let write = |run, content| OutputDir::for_run(home.path(), run).write("t", 0o666, content);
        write("first", b"1").unwrap();
        write("first", b"2").unwrap();
        assert!(
            matches!(write("second", b"3"), Err(OutputError::OtherRun(_, run)) if run == "first")
        );
    }

    #[test]
    fn an_unreadable_record_is_an_error() {
        let home = tempfile::tempdir().unwrap();
        let dir = OutputDir::new(home.path());
        dir.write("own", 0o666, b"1").unwrap();
        for record in ["{", r#"{"format": 2}"#] {
            fs::write(home.path().join(RECORD_FILE), record).unwrap();
            assert!(matches!(dir.remove("own"), Err(OutputError::Io(..))), "{record}");
        }
    }
}
