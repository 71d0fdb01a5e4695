//! Finding the results of runs in directories.

use std::ffi::OsStr;
use std::fs::{self, DirEntry, Metadata};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use multibeam_grid::stored::FileMark;
use multibeam_results::layout::{LOG, REPORT};

use super::super::read::is_run;
use crate::error::CliError;

/// How many levels of subdirectories are searched.
const DEPTH: usize = 8;

/// Where the results of a run are.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    /// Its real path.
    pub(super) path: PathBuf,
    /// Who has written it.
    pub(super) kind: Kind,
}

/// Who has written results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// Multibeam: a directory with a run.json.
    Run,
    /// Prow, or `multibeam export`: a directory with a started.json or finished.json.
    Build,
    /// Another tool: an archive, a JSON report of Ginkgo, or a directory with a JUnit file.
    Other,
}

/// The places with results in a path, which may be one itself. Symbolic links are not followed.
///
/// # Errors
/// When there are none, or a directory cannot be read.
pub(super) fn places(root: &Path) -> Result<Vec<Place>, CliError> {
    let failed = |error: io::Error| {
        CliError::input(format!("cannot read {}: {error}", root.display()))
            .hint("give a directory with the results of runs")
    };
    let real = fs::canonicalize(root).map_err(failed)?;
    let mut found = Vec::new();
    if real.is_dir() {
        search(&real, 0, &mut found).map_err(failed)?;
    } else {
        found.push(Place { path: real, kind: Kind::Other });
    }
    if found.is_empty() {
        return Err(CliError::input(format!("no results of runs in {}", root.display())).hint(
            "results have a run.json, a started.json, a report.json, or a JUnit file such as junit_01.xml",
        ));
    }
    Ok(found)
}

fn search(directory: &Path, depth: usize, found: &mut Vec<Place>) -> io::Result<()> {
    if let Some(kind) = kind(directory)? {
        found.push(Place { path: directory.to_owned(), kind });
        return Ok(());
    }
    for entry in entries(directory)? {
        let path = entry.path();
        let kind = entry.file_type()?;
        if kind.is_dir() && depth < DEPTH {
            search(&path, depth + 1, found)?;
        } else if kind.is_file() && (is_archive(&entry.file_name()) || is_report(&path)) {
            found.push(Place { path, kind: Kind::Other });
        }
    }
    Ok(())
}

/// What a directory is, if it has results itself.
fn kind(directory: &Path) -> io::Result<Option<Kind>> {
    if is_run(directory) {
        return Ok(Some(Kind::Run));
    }
    let names: Vec<_> = entries(directory)?.iter().map(DirEntry::file_name).collect();
    let has = |wanted: &str| names.iter().any(|name| name == wanted);
    if has("started.json") || has("finished.json") {
        return Ok(Some(Kind::Build));
    }
    // Sonobuoy's archives have a directory `plugins`.
    let is_other = has(LOG) || has("plugins") || names.iter().any(|name| is_junit(name));
    Ok(is_other.then_some(Kind::Other))
}

/// The entries of a directory that are not hidden, by name.
fn entries(directory: &Path) -> io::Result<Vec<DirEntry>> {
    let entries: Vec<DirEntry> = fs::read_dir(directory)?.collect::<io::Result<_>>()?;
    let is_shown = |entry: &DirEntry| !entry.file_name().as_encoded_bytes().starts_with(b".");
    let mut entries: Vec<DirEntry> = entries.into_iter().filter(is_shown).collect();
    entries.sort_by_key(DirEntry::file_name);
    Ok(entries)
}

fn is_archive(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    [".tar.gz", ".tgz", ".tar"].iter().any(|ending| name.ends_with(ending))
}

/// Whether it is a JSON report of Ginkgo. Other tools use the same name.
fn is_report(path: &Path) -> bool {
    let mut head = Vec::new();
    path.ends_with(REPORT)
        && fs::File::open(path).and_then(|file| file.take(256).read_to_end(&mut head)).is_ok()
        && String::from_utf8_lossy(&head).contains("\"Suite")
}

/// Whether it is a JUnit file by the rule of Prow and TestGrid.
pub(super) fn is_junit(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    name.starts_with("junit") && name.ends_with(".xml") || name == "test.xml"
}

/// All files below a directory that are not hidden, by path.
pub(super) fn files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    let mut open = vec![directory.to_owned()];
    while let Some(directory) = open.pop() {
        for entry in entries(&directory)? {
            match entry.file_type()? {
                kind if kind.is_dir() => open.push(entry.path()),
                kind if kind.is_file() => files.push(entry.path()),
                _ => {}
            }
        }
    }
    files.sort();
    Ok(files)
}

/// The marks of all files of a place.
///
/// # Errors
/// When one of them cannot be looked at.
pub(super) fn marks(place: &Path) -> io::Result<Vec<FileMark>> {
    if !place.is_dir() {
        return Ok(vec![mark(String::new(), &fs::symlink_metadata(place)?)]);
    }
    let mark = |path: PathBuf| {
        let name = path.strip_prefix(place).unwrap_or(&path).to_string_lossy().into_owned();
        Ok(mark(name, &fs::symlink_metadata(&path)?))
    };
    files(place)?.into_iter().map(mark).collect()
}

fn mark(path: String, metadata: &Metadata) -> FileMark {
    let nanos =
        |seconds: i64, rest: i64| seconds.saturating_mul(1_000_000_000).saturating_add(rest);
    FileMark {
        path,
        identity: (metadata.dev(), metadata.ino()),
        bytes: metadata.len(),
        modified: nanos(metadata.mtime(), metadata.mtime_nsec()),
        changed: nanos(metadata.ctime(), metadata.ctime_nsec()),
    }
}
