//! Collects conformance results from a directory tree on disk.

use std::fs::{self, File};
use std::path::Path;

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
    walk(root, "", 0, &mut collector)?;
    collector.finish(&absolute)
}

fn walk(
    directory: &Path,
    relative_dir: &str,
    depth: usize,
    collector: &mut EvidenceCollector,
) -> Result<(), InputError> {
    if depth > MAX_TREE_DEPTH {
        let path = directory.display().to_string();
        return Err(InputError::Limit {
            path,
            what: format!("more than {MAX_TREE_DEPTH} levels of directories"),
        });
    }
    let entries = fs::read_dir(directory).map_err(|source| io_error(directory, source))?;
    let mut names = Vec::new();
    for entry in entries {
        collector.count_entry()?;
        let entry = entry.map_err(|source| io_error(directory, source))?;
        names.push((entry.file_name(), entry));
    }
    // The order of the findings must not depend on the file system.
    names.sort_by(|(a, _), (b, _)| a.cmp(b));
    for (name, entry) in names {
        let name = name.to_string_lossy();
        let path = entry.path();
        let relative_path = if relative_dir.is_empty() {
            name.to_string()
        } else {
            format!("{relative_dir}/{name}")
        };
        // The metadata of the entry itself, not of a link's target.
        let metadata = entry.metadata().map_err(|source| io_error(&path, source))?;
        let kind = metadata.file_type();
        if kind.is_dir() {
            if !SKIPPED_DIRS.contains(&name.as_ref()) {
                walk(&path, &relative_path, depth + 1, collector)?;
            }
            continue;
        }
        let kind = match () {
            () if kind.is_file() => FileKind::File,
            () if kind.is_symlink() => FileKind::Link,
            () => FileKind::Special,
        };
        collector.add_entry(&relative_path, kind, metadata.len(), || File::open(&path))?;
    }
    Ok(())
}

fn io_error(path: &Path, source: std::io::Error) -> InputError {
    InputError::Io { path: path.display().to_string(), source }
}
