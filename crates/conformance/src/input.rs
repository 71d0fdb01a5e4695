//! Reads conformance results from directories, archives, and single files, in one streaming pass.
//!
//! Each directory, on disk or in an archive, with a JUnit file, an `e2e.log`, or a PRODUCT.yaml becomes one
//! [`Evidence`]. So submissions, trees of submissions, run results, and Sonobuoy tarballs
//! (`plugins/e2e/results/global/`) are all read in the same way. Nothing is written, and no link is followed. An
//! archive is rejected as a whole if it contains a link, a device, or a path that escapes it.

mod archive;
mod collector;
mod directory;
mod error;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

pub use error::{EntryFault, InputError};

use crate::evidence::Evidence;
use collector::EvidenceCollector;

/// Reads all paths, and returns the evidence for each results directory, in the order of the paths. Individually named
/// files that share a directory become one [`Evidence`]. A directory that is reached through several paths is returned
/// only once. Special files, such as devices and pipes, are an error.
///
/// # Errors
/// If a path cannot be read, is of an unknown kind, or has nothing to verify.
pub fn collect(paths: &[PathBuf]) -> Result<Vec<Evidence>, InputError> {
    let mut all_evidence = Vec::new();
    let mut seen = BTreeSet::new();
    let mut add_unless_duplicate = |batch: Vec<Evidence>| {
        let is_new = |evidence: &Evidence| seen.insert(evidence.canonical_path.clone());
        all_evidence.extend(batch.into_iter().filter(is_new));
    };
    let mut files_by_parent: Vec<(PathBuf, Vec<&PathBuf>)> = Vec::new();
    for path in paths {
        let io_error = |source| InputError::Io { path: path.display().to_string(), source };
        let metadata = fs::metadata(path).map_err(io_error)?;
        if metadata.is_dir() {
            add_unless_duplicate(directory::read(path)?);
        } else if !metadata.is_file() {
            return Err(InputError::Special { path: path.display().to_string() });
        } else if let Some(mut batch) =
            archive::read(File::open(path).map_err(io_error)?, &path.display().to_string())?
        {
            let file = fs::canonicalize(path).map_err(io_error)?;
            for evidence in &mut batch {
                evidence.canonical_path = file.join(&evidence.canonical_path);
            }
            add_unless_duplicate(batch);
        } else {
            let canonical = fs::canonicalize(path).map_err(io_error)?;
            let parent = canonical.parent().unwrap_or(Path::new("/")).to_owned();
            match files_by_parent.iter_mut().find(|(seen, _)| *seen == parent) {
                Some((_, files)) => files.push(path),
                None => files_by_parent.push((parent, vec![path])),
            }
        }
    }
    for (_, files) in files_by_parent {
        let display_path = files.first().and_then(|file| file.parent()).unwrap_or(Path::new(""));
        all_evidence.push(read_single_files(display_path, &files)?);
    }
    Ok(all_evidence)
}

/// Reads a tar archive, plain or compressed, from a stream; `display_path` names it in messages. Returns `None` if the
/// stream is not an archive.
///
/// # Errors
/// If the archive is damaged, has an unsafe entry, exceeds a limit, or has nothing to verify.
pub fn read_archive(
    input: impl Read,
    display_path: &str,
) -> Result<Option<Vec<Evidence>>, InputError> {
    archive::read(input, display_path)
}

/// Calls `visit_file` with the path and content of every file in a tar archive, with the same limits and checks as
/// [`read_archive`], except for the links whose path `may_skip_link` accepts. Returns false if the stream is not an archive.
///
/// # Errors
/// If the archive is damaged, has an unsafe entry, or exceeds a limit.
pub fn visit_archive_files(
    input: impl Read,
    display_path: &str,
    may_skip_link: fn(&str) -> bool,
    visit_file: &mut dyn FnMut(&str, &mut dyn Read),
) -> Result<bool, InputError> {
    let mut limit_checker = EvidenceCollector::new(display_path.to_owned());
    archive::visit_entries(input, display_path, &mut |entry| {
        let entry = match entry {
            Ok(entry) => entry,
            Err((link, _)) if may_skip_link(link) => None,
            Err((_, error)) => return Err(error),
        };
        let Some((path, _, content)) = entry else { return limit_checker.count_entry() };
        limit_checker.count_file(path)?;
        visit_file(path, content);
        Ok(())
    })
}

/// Reads files that the user named individually.
fn read_single_files(parent: &Path, files: &[&PathBuf]) -> Result<Evidence, InputError> {
    let directory = if parent.as_os_str().is_empty() { Path::new(".") } else { parent };
    let mut collector = EvidenceCollector::new(directory.display().to_string());
    for path in files {
        let display_path = path.display().to_string();
        let io_error = |source| InputError::Io { path: display_path.clone(), source };
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
        let name = name.unwrap_or_default();
        let file = File::open(path).map_err(io_error)?;
        let size = file.metadata().map_err(io_error)?.len();
        collector.add_single_file(&name, size, file)?;
    }
    collector.finish_single_files(parent)
}
