//! Reads files and lists directories of test results, within limits.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use multibeam_files::read_at_most;
use multibeam_model::Timestamp;
use multibeam_results::triage::CONFIRMED;

use crate::error::{FileError, ReadError, Warning};
use crate::formats::may_be_results;
use crate::layout::{ARCHIVES, OTHER_ARCHIVES, is_plain_folder, is_run};
use crate::limits::{DEPTH, FILES};

/// Whether a file has no bytes, as after an upload that was cut off.
pub(crate) fn is_empty(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.is_file() && file.len() == 0)
}

/// Reads a whole file, unless it has more than `most` bytes.
///
/// # Errors
/// When it cannot be read, or is larger.
pub fn read_small(path: &Path, most: u64) -> Result<Vec<u8>, ReadError> {
    let file = File::open(path).map_err(ReadError::io(path))?;
    // A pipe has no length.
    let length = file.metadata().map_err(ReadError::io(path))?.len();
    let bytes = if length <= most { read_at_most(file, most) } else { Ok(None) };
    let too_large = || ReadError::file(path, FileError::Limit { most, what: "bytes" });
    bytes.map_err(ReadError::io(path))?.ok_or_else(too_large)
}

/// When a file or directory was changed.
pub(crate) fn changed(path: &Path) -> Option<Timestamp> {
    let since = fs::metadata(path).ok()?.modified().ok()?.duration_since(UNIX_EPOCH).ok()?;
    i64::try_from(since.as_nanos()).ok().map(Timestamp)
}

/// The last part of a path.
pub(crate) fn name(path: &Path) -> std::borrow::Cow<'_, str> {
    path.file_name().unwrap_or_default().to_string_lossy()
}

/// Whether a file or directory is passed over: what is hidden, Sonobuoy's copies of what its plugins print, and the
/// logs of specs that ran again.
pub(crate) fn is_passed_over(name: &str) -> bool {
    name.starts_with('.') && !is_plain_folder(name) || ["podlogs", CONFIRMED].contains(&name)
}

/// What a directory has, each by name.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    /// Files that may be results, by their names.
    pub(crate) files: Vec<PathBuf>,
    pub(crate) archives: Vec<PathBuf>,
    pub(crate) directories: Vec<PathBuf>,
    /// Whether it has anything at all.
    pub(crate) is_used: bool,
}

/// Lists a directory at this depth.
pub(crate) fn list(
    directory: &Path,
    depth: usize,
    warnings: &mut Vec<Warning>,
) -> Result<Listing, ReadError> {
    let mut listing = Listing::default();
    for entry in fs::read_dir(directory).map_err(ReadError::io(directory))? {
        let entry = entry.map_err(ReadError::io(directory))?;
        let path = entry.path();
        let name = name(&path);
        if is_passed_over(&name) {
            continue;
        }
        listing.is_used = true;
        let kind = entry.file_type().map_err(ReadError::io(&path))?;
        let is_archive = ARCHIVES.iter().any(|ending| name.ends_with(ending))
            || OTHER_ARCHIVES.iter().any(|ending| name.strip_suffix(ending).is_some_and(is_run));
        if kind.is_symlink() {
            if name.ends_with(".xml") || is_archive || is_plain_folder(&name) || is_run(&name) {
                warnings.push(Warning::Link { path });
            }
        } else if kind.is_dir() && depth >= DEPTH {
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

/// The files in a listed directory and below it that may be results, by path.
pub(crate) fn below(top: Listing, warnings: &mut Vec<Warning>) -> Result<Vec<PathBuf>, ReadError> {
    let mut files = top.files;
    let mut open = Vec::from_iter(top.directories.into_iter().map(|path| (path, 1)));
    while let Some((directory, depth)) = open.pop() {
        let listing = list(&directory, depth, warnings)?;
        files.extend(listing.files);
        open.extend(listing.directories.into_iter().map(|path| (path, depth + 1)));
        if files.len() > FILES {
            let limit = FileError::Limit { most: FILES as u64, what: "files in a run" };
            return Err(ReadError::file(&directory, limit));
        }
    }
    files.sort();
    Ok(files)
}
