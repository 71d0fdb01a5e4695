//! Lists directory trees.

use std::path::{Path, PathBuf};

use walkdir::WalkDir;

/// All that is below a directory, in the order of names. Links are listed, but not followed.
pub fn walk(root: &Path) -> WalkDir {
    WalkDir::new(root).min_depth(1).sort_by_file_name()
}

/// The regular files below a directory, by their relative paths. Directories that cannot be read count as empty.
pub fn files_below(root: &Path) -> impl Iterator<Item = PathBuf> + Send + use<> {
    let files = walk(root).into_iter().flatten().filter(|entry| entry.file_type().is_file());
    files.map(|entry| entry.relative_path().to_owned())
}
