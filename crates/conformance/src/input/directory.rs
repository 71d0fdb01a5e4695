//! Collects conformance results from a directory tree on disk.

use std::fs::{self, File};
use std::path::Path;

use multibeam_files::{WalkError, walk};

use super::InputError;
use super::collector::EvidenceCollector;
use crate::evidence::{Evidence, FileKind};
use crate::limits::MAX_TREE_DEPTH;

/// Directories of version control systems, which are skipped.
const SKIPPED_DIRS: [&str; 1] = [".git"];

/// Reads a directory tree. Links are listed, but never followed.
pub(super) fn read(root: &Path) -> Result<Vec<Evidence>, InputError> {
    let display_path = root.display().to_string();
    let display_path =
        display_path.strip_suffix('/').filter(|rest| !rest.is_empty()).unwrap_or(&display_path);
    let absolute = fs::canonicalize(root).map_err(|source| io_error(root, source))?;
    let mut collector = EvidenceCollector::new(display_path.to_owned());
    let unreadable = |error: WalkError| io_error(&error.path, error.source);
    let mut entries = walk(root).into_iter();
    while let Some(entry) = entries.next() {
        collector.count_entry()?;
        let entry = entry.map_err(WalkError::from).map_err(unreadable)?;
        let path = entry.path();
        let kind = entry.file_type();
        if kind.is_dir() && SKIPPED_DIRS.iter().any(|skipped| entry.file_name() == *skipped) {
            entries.skip_current_dir();
        } else if kind.is_dir() && entry.depth() > MAX_TREE_DEPTH {
            let what = format!("more than {MAX_TREE_DEPTH} levels of directories");
            return Err(InputError::Limit { path: path.display().to_string(), what });
        } else if !kind.is_dir() {
            let kind = match () {
                () if kind.is_file() => FileKind::File,
                () if kind.is_symlink() => FileKind::Link,
                () => FileKind::Special,
            };
            let size = entry.metadata().map_err(WalkError::from).map_err(unreadable)?.len();
            let name = entry.relative_path().to_string_lossy();
            collector.add_entry(&name, kind, size, || File::open(path))?;
        }
    }
    collector.finish(&absolute)
}

fn io_error(path: &Path, source: std::io::Error) -> InputError {
    InputError::Io { path: path.display().to_string(), source }
}
