//! Lists the files of a directory tree.

use std::fs;
use std::path::{Path, PathBuf};

/// The regular files below a directory, by their relative paths. Links are not followed, and directories that cannot
/// be read count as empty.
pub fn files_below(root: &Path) -> impl Iterator<Item = PathBuf> + Send + use<> {
    let (root, mut directories, mut files) = (root.to_owned(), vec![PathBuf::new()], Vec::new());
    std::iter::from_fn(move || {
        while files.is_empty() {
            let directory = directories.pop()?;
            for entry in fs::read_dir(root.join(&directory)).into_iter().flatten().flatten() {
                match entry.file_type() {
                    Ok(kind) if kind.is_dir() => {
                        directories.push(directory.join(entry.file_name()))
                    }
                    Ok(kind) if kind.is_file() => files.push(directory.join(entry.file_name())),
                    _ => {}
                }
            }
            files.sort_by(|a: &PathBuf, b| b.cmp(a));
        }
        files.pop()
    })
}
