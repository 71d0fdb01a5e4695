//! Finds the files that belong to an audit log, such as its rotated parts.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_files::{WalkError, walk};

use super::StoreError;
use crate::events::is_log_or_archive;

/// The result of searching paths for audit logs.
#[derive(Debug, Default)]
pub(super) struct LogFiles {
    /// The files that were named directly, and the audit logs and archives in directories.
    pub(super) logs: Vec<PathBuf>,
    /// Files in directories that are named like audit logs, but have other content.
    pub(super) skipped: Vec<PathBuf>,
}

/// Searches files and directory trees for audit logs.
pub(super) fn find_log_files(paths: &[PathBuf]) -> Result<LogFiles, StoreError> {
    let mut files = LogFiles::default();
    for root in paths {
        let read_error = |source| StoreError::Read { path: root.clone(), source };
        if !fs::metadata(root).map_err(read_error)?.is_dir() {
            files.logs.push(root.clone());
            continue;
        }
        for entry in walk(root) {
            let entry = entry
                .map_err(WalkError::from)
                .map_err(|WalkError { path, source }| StoreError::Read { path, source })?;
            let is_dir = entry.file_type().is_dir();
            let path = entry.into_path();
            if path.is_file() && is_log_or_archive(&path) {
                files.logs.push(path);
            } else if !is_dir && has_content(&path) && has_log_name(&path) {
                files.skipped.push(path);
            }
        }
    }
    files.skipped.sort();
    Ok(files)
}

fn has_content(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() > 0)
}

/// Whether a file is named like an audit log, or an archive of them.
pub(super) fn has_log_name(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let extensions = [".log", ".json", ".csv", ".tar", ".zip", ".xz", ".bz2", ".7z"];
    name.contains("audit")
        && !name.contains("policy")
        && extensions.iter().any(|extension| name.contains(extension))
}

/// A log's rotated files, followed by the log itself. API servers put a timestamp before the extension
/// (`audit-2026-12-18T17-39-43.549.log`), and logrotate appends a number (`audit.log.1`).
pub(super) fn with_rotated_files(log: &Path) -> Vec<PathBuf> {
    let [name, stem] =
        [log.file_name(), log.file_stem()].map(|part| part.unwrap_or_default().to_string_lossy());
    let is_rotated = |path: &PathBuf| {
        let sibling_name = path.file_name().unwrap_or_default().to_string_lossy();
        let matches_after_prefix = |prefix: &str, digit_pattern: &str| {
            let rest = sibling_name.strip_prefix(prefix).unwrap_or_default();
            rest.replace(|c: char| c.is_ascii_digit(), "0").starts_with(digit_pattern)
        };
        let is_numbered = name.ends_with(".log")
            && (matches_after_prefix(&name, ".0") || matches_after_prefix(&name, "-0"));
        (is_numbered || matches_after_prefix(&stem, "-0000-00-00T")) && path.is_file()
    };
    let siblings = log
        .parent()
        .and_then(|directory| fs::read_dir(directory).ok())
        .into_iter()
        .flatten()
        .flatten();
    let mut paths: Vec<PathBuf> = siblings.map(|entry| entry.path()).filter(is_rotated).collect();
    paths.sort();
    paths.push(log.to_owned());
    paths
}
