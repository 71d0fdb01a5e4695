//! Finds the files that belong to an audit log, such as its rotated parts.

use std::fs;
use std::path::{Path, PathBuf};

use super::StoreError;
use crate::events::is_log;

/// The files at some paths.
#[derive(Debug, Default)]
pub(super) struct Files {
    /// In directories, these are all that look like audit logs, and archives.
    pub(super) logs: Vec<PathBuf>,
    /// Files in directories that are named like audit logs, but do not begin like one.
    pub(super) skipped: Vec<PathBuf>,
}

/// Finds the files at some paths.
pub(super) fn files(paths: &[PathBuf]) -> Result<Files, StoreError> {
    let mut files = Files::default();
    let mut open: Vec<PathBuf> = paths.iter().rev().cloned().collect();
    while let Some(path) = open.pop() {
        let failed = |source| StoreError::Read { path: path.clone(), source };
        if fs::metadata(&path).map_err(failed)?.is_dir() {
            let mut inside = Vec::new();
            for entry in fs::read_dir(&path).map_err(failed)? {
                let entry = entry.map_err(failed)?;
                let path = entry.path();
                // Links to directories are not followed: they may lead to one above.
                if entry.file_type().map_err(failed)?.is_dir() || path.is_file() && is_log(&path) {
                    inside.push(path);
                } else if has_content(&path) && seems_a_log(&path) {
                    files.skipped.push(path);
                }
            }
            inside.sort();
            open.extend(inside.into_iter().rev());
        } else {
            files.logs.push(path);
        }
    }
    files.skipped.sort();
    Ok(files)
}

fn has_content(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() > 0)
}

/// Whether a file has the name of an audit log, or of an archive with some.
pub(super) fn seems_a_log(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let endings = [".log", ".json", ".csv", ".tar", ".zip", ".xz", ".bz2", ".7z"];
    name.contains("audit")
        && !name.contains("policy")
        && endings.iter().any(|ending| name.contains(ending))
}

/// The files that a log was rotated to, and then the log itself. API servers put the time before its ending
/// (`audit-2026-12-18T17-39-43.549.log`), and logrotate puts a number after it (`audit.log.1`).
pub(super) fn with_rotated(log: &Path) -> Vec<PathBuf> {
    let [name, stem] =
        [log.file_name(), log.file_stem()].map(|part| part.unwrap_or_default().to_string_lossy());
    let is_rotated = |path: &PathBuf| {
        let other = path.file_name().unwrap_or_default().to_string_lossy();
        let goes_on = |begin: &str, form: &str| {
            let rest = other.strip_prefix(begin).unwrap_or_default();
            rest.replace(|c: char| c.is_ascii_digit(), "0").starts_with(form)
        };
        let is_numbered = name.ends_with(".log") && (goes_on(&name, ".0") || goes_on(&name, "-0"));
        (is_numbered || goes_on(&stem, "-0000-00-00T")) && path.is_file()
    };
    let beside =
        log.parent().and_then(|folder| fs::read_dir(folder).ok()).into_iter().flatten().flatten();
    let mut found: Vec<PathBuf> = beside.map(|entry| entry.path()).filter(is_rotated).collect();
    found.sort();
    found.push(log.to_owned());
    found
}
