//! Reads evidence from directories, archives, and single files, once and as streams.
//!
//! A place is any directory, on disk or in an archive, with a JUnit file, an `e2e.log`, or a PRODUCT.yaml.
//! So submissions, directories with several submissions, the results of a run, and Sonobuoy tarballs
//! (`plugins/e2e/results/global/`) are all read in the same way. Nothing is written, and no link is
//! followed. An archive is refused as a whole if it has a path that leads out of it, a link, or a device.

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
use collector::{Collector, Reading};

/// Reads all paths, and returns the evidence for each place, in the order of the paths. Single files in the
/// same directory are one place. If several paths lead to the same place, it is returned only for the first.
///
/// # Errors
/// If a path cannot be read, is of an unknown kind, or has nothing to verify.
pub fn collect(paths: &[PathBuf]) -> Result<Vec<Evidence>, InputError> {
    read(paths, Reading::AsTheBot)
}

/// Reads results that are to be shown, and not verified: all JUnit files of each place, also those of a shape
/// that the bot refuses. The crate `multibeam-reader` knows more dialects and formats, and is what commands use.
///
/// # Errors
/// As [`collect`].
pub fn results(path: &Path) -> Result<Vec<Evidence>, InputError> {
    read(&[path.to_owned()], Reading::AllResults)
}

fn read(paths: &[PathBuf], reading: Reading) -> Result<Vec<Evidence>, InputError> {
    let mut all = Vec::new();
    let mut known = BTreeSet::new();
    let mut add = |found: Vec<Evidence>| {
        let new = |evidence: &Evidence| known.insert(evidence.lies_at.clone());
        all.extend(found.into_iter().filter(new));
    };
    let mut bare: Vec<(PathBuf, Vec<&PathBuf>)> = Vec::new();
    for path in paths {
        let io = |source| InputError::Io { path: path.display().to_string(), source };
        let metadata = fs::metadata(path).map_err(io)?;
        if metadata.is_dir() {
            add(directory::read(path, reading)?);
        } else if !metadata.is_file() {
            return Err(InputError::Special { path: path.display().to_string() });
        } else if let Some(mut found) =
            archive::read(File::open(path).map_err(io)?, &path.display().to_string(), reading)?
        {
            let file = fs::canonicalize(path).map_err(io)?;
            for evidence in &mut found {
                evidence.lies_at = file.join(&evidence.lies_at);
            }
            add(found);
        } else {
            let real = fs::canonicalize(path).map_err(io)?;
            let parent = real.parent().unwrap_or(Path::new("/")).to_owned();
            match bare.iter_mut().find(|(known, _)| *known == parent) {
                Some((_, files)) => files.push(path),
                None => bare.push((parent, vec![path])),
            }
        }
    }
    for (_, files) in bare {
        let shown = files.first().and_then(|file| file.parent()).unwrap_or(Path::new(""));
        all.push(bare_files(shown, &files, reading)?);
    }
    Ok(all)
}

/// Reads a tar archive, plain or compressed, from a stream; `shown` is its name in messages. Returns `None`
/// if it does not begin like an archive.
///
/// # Errors
/// If it is damaged, refused, or has nothing to verify.
pub fn archive(input: impl Read, shown: &str) -> Result<Option<Vec<Evidence>>, InputError> {
    archive::read(input, shown, Reading::AsTheBot)
}

/// Calls `each` with the path and the content of every file in a tar archive, with the same limits and refusals as
/// [`archive`]. Returns false if the stream does not begin like an archive.
///
/// # Errors
/// If it is damaged or refused.
pub fn archive_files(
    input: impl Read,
    shown: &str,
    each: &mut dyn FnMut(&str, &mut dyn Read),
) -> Result<bool, InputError> {
    let mut counter = Collector::new(shown.to_owned(), Reading::AllResults);
    archive::visit(input, shown, &mut |entry| {
        let Some((path, _, content)) = entry else { return counter.count_entry() };
        counter.count_file(path)?;
        each(path, content);
        Ok(())
    })
}

/// Reads files that were named one by one.
fn bare_files(parent: &Path, files: &[&PathBuf], reading: Reading) -> Result<Evidence, InputError> {
    let here = if parent.as_os_str().is_empty() { Path::new(".") } else { parent };
    let mut collector = Collector::new(here.display().to_string(), reading);
    for path in files {
        let shown = path.display().to_string();
        let io = |source| InputError::Io { path: shown.clone(), source };
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
        let name = name.unwrap_or_default();
        let file = File::open(path).map_err(io)?;
        let size = file.metadata().map_err(io)?.len();
        collector.bare_file(&name, size, file)?;
    }
    collector.only_place(parent)
}
