//! Reads files and lists directories of test results, within limits.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use multibeam_files::read_at_most;
use multibeam_model::Timestamp;
use multibeam_run_format::triage::ISOLATED_RETRY_DIRECTORY;

use crate::error::{FileError, ReadError, Warning};
use crate::formats::{Format, detect_and_decode, is_reserved_result_name, may_be_results};
use crate::layout::{
    ARCHIVE_EXTENSIONS, UNSUPPORTED_ARCHIVE_EXTENSIONS, is_generic_dir, is_run_name,
    promises_results,
};
use crate::limits::{MAX_RUN_FILES, MAX_SEARCH_DEPTH};

/// The default name of pytest's JSON report.
const PYTEST_REPORT: &str = ".report.json";

/// Whether a file has no bytes, as after an upload that was cut off.
pub(crate) fn is_empty_file(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.is_file() && file.len() == 0)
}

/// Reads a whole file, unless it is larger than `max_bytes`.
///
/// # Errors
/// When it cannot be read, or is larger.
pub fn read_file_with_limit(path: &Path, max_bytes: u64) -> Result<Vec<u8>, ReadError> {
    let file = File::open(path).map_err(ReadError::io(path))?;
    // A pipe reports a length of 0, so the read itself must be limited too.
    let length = file.metadata().map_err(ReadError::io(path))?.len();
    let bytes = if length <= max_bytes { read_at_most(file, max_bytes) } else { Ok(None) };
    let too_large = || ReadError::file(path, FileError::Limit { most: max_bytes, what: "bytes" });
    bytes.map_err(ReadError::io(path))?.ok_or_else(too_large)
}

pub(crate) fn modification_time(path: &Path) -> Option<Timestamp> {
    let since_epoch = fs::metadata(path).ok()?.modified().ok()?.duration_since(UNIX_EPOCH).ok()?;
    i64::try_from(since_epoch.as_nanos()).ok().map(Timestamp)
}

/// The last part of a path.
pub(crate) fn file_name_lossy(path: &Path) -> std::borrow::Cow<'_, str> {
    path.file_name().unwrap_or_default().to_string_lossy()
}

/// Whether to skip a file or directory: Sonobuoy's copies of plugin output (`podlogs`), the logs of retried specs, and
/// hidden entries, except those with a well-known name for a results directory.
pub(crate) fn is_ignored_entry(name: &str) -> bool {
    name.starts_with('.') && !is_generic_dir(name) && name != PYTEST_REPORT
        || ["podlogs", ISOLATED_RETRY_DIRECTORY].contains(&name)
}

/// The relevant entries of a directory, sorted by name.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    /// Files whose names suggest results.
    pub(crate) files: Vec<PathBuf>,
    pub(crate) archives: Vec<PathBuf>,
    pub(crate) directories: Vec<PathBuf>,
    /// Whether the directory has any entry that is not ignored.
    pub(crate) has_entries: bool,
}

/// Lists a directory that is `depth` levels below the search root. Skips symbolic links, except those that look
/// like results: reading them is an error. At the depth limit, it also skips subdirectories.
pub(crate) fn list_directory(
    directory: &Path,
    depth: usize,
    warnings: &mut Vec<Warning>,
) -> Result<Listing, ReadError> {
    let mut listing = Listing::default();
    for entry in fs::read_dir(directory).map_err(ReadError::io(directory))? {
        let entry = entry.map_err(ReadError::io(directory))?;
        let path = entry.path();
        let name = file_name_lossy(&path);
        if is_ignored_entry(&name) {
            continue;
        }
        listing.has_entries = true;
        let kind = entry.file_type().map_err(ReadError::io(&path))?;
        let is_archive = ARCHIVE_EXTENSIONS.iter().any(|extension| name.ends_with(extension))
            || UNSUPPORTED_ARCHIVE_EXTENSIONS
                .iter()
                .filter_map(|extension| name.strip_suffix(extension))
                .any(|stem| is_run_name(stem) || promises_results(stem));
        if kind.is_symlink()
            && (is_reserved_result_name(&name)
                || is_archive && promises_results(&name)
                || may_be_results(&name) && path.is_file() && is_results(&path))
        {
            listing.files.push(path);
        } else if kind.is_symlink() {
            if name.ends_with(".xml") || is_archive || is_generic_dir(&name) || is_run_name(&name) {
                warnings.push(Warning::Link { path });
            }
        } else if kind.is_dir() && depth >= MAX_SEARCH_DEPTH {
            warnings.push(Warning::Depth { path });
        } else if kind.is_dir() {
            listing.directories.push(path);
        } else if kind.is_file() && is_archive {
            listing.archives.push(path);
        } else if kind.is_file() && may_be_results(&name) {
            listing.files.push(path);
        }
    }
    for paths in [&mut listing.files, &mut listing.archives, &mut listing.directories] {
        paths.sort();
    }
    Ok(listing)
}

/// Whether a file has results. A file that cannot be opened counts too, so that its error is reported later.
pub(crate) fn is_results(file: &Path) -> bool {
    let name = file_name_lossy(file);
    let format = || File::open(file).and_then(|input| detect_and_decode(&name, false, input));
    is_reserved_result_name(&name) || !matches!(format(), Ok((Format::Unrelated, _)))
}

/// The possible result files and the archives in a listed directory and its subdirectories, sorted by path.
pub(crate) fn result_files_under(
    top: Listing,
    warnings: &mut Vec<Warning>,
) -> Result<Vec<PathBuf>, ReadError> {
    let mut files = [top.files, top.archives].concat();
    let mut pending: Vec<_> = top.directories.into_iter().map(|path| (path, 1)).collect();
    while let Some((directory, depth)) = pending.pop() {
        let listing = list_directory(&directory, depth, warnings)?;
        files.extend(listing.files.into_iter().chain(listing.archives));
        pending.extend(listing.directories.into_iter().map(|path| (path, depth + 1)));
        if files.len() > MAX_RUN_FILES {
            let limit = FileError::Limit { most: MAX_RUN_FILES as u64, what: "files in a run" };
            return Err(ReadError::file(&directory, limit));
        }
    }
    files.sort();
    Ok(files)
}
