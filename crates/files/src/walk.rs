//! Lists directory trees.

use std::io;
use std::path::{Path, PathBuf};

use walkdir::WalkDir;

/// An entry of a [`walk`] that cannot be read.
#[derive(Debug)]
pub struct WalkError {
    /// The path of the entry.
    pub path: PathBuf,
    /// The error of the system.
    pub source: io::Error,
}

impl From<walkdir::Error> for WalkError {
    fn from(error: walkdir::Error) -> Self {
        let path = error.path().map(Path::to_owned).unwrap_or_default();
        let source = error.into_io_error().unwrap_or_else(|| io::Error::other("links form a loop"));
        Self { path, source }
    }
}

impl From<WalkError> for io::Error {
    fn from(error: WalkError) -> Self {
        error.source
    }
}

/// All that is below a directory, in the order of names. Links are listed, but not followed.
pub fn walk(root: &Path) -> WalkDir {
    WalkDir::new(root).min_depth(1).sort_by_file_name()
}

/// The regular files below a directory, by their relative paths. Directories that cannot be read count as empty.
pub fn files_below(root: &Path) -> impl Iterator<Item = PathBuf> + Send + use<> {
    let files = walk(root).into_iter().flatten().filter(|entry| entry.file_type().is_file());
    files.map(|entry| entry.relative_path().to_owned())
}
