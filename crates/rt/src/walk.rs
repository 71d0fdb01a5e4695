//! Lists the files of a directory tree.

use std::fs;
use std::path::{Path, PathBuf};

/// The regular files below a directory, by their relative paths. Links are not followed, and directories that cannot
/// be read count as empty.
pub fn files_below(root: &Path) -> impl Iterator<Item = PathBuf> + Send + use<> {
    let (root, mut folders, mut files) = (root.to_owned(), vec![PathBuf::new()], Vec::new());
    std::iter::from_fn(move || {
        while files.is_empty() {
            let folder = folders.pop()?;
            for entry in fs::read_dir(root.join(&folder)).into_iter().flatten().flatten() {
                match entry.file_type() {
                    Ok(kind) if kind.is_dir() => folders.push(folder.join(entry.file_name())),
                    Ok(kind) if kind.is_file() => files.push(folder.join(entry.file_name())),
                    _ => {}
                }
            }
            files.sort_by(|a: &PathBuf, b| b.cmp(a));
        }
        files.pop()
    })
}
