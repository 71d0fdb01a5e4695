//! Unpacks CI artifact archives (zip, and plain or compressed tar), and finds the runs in them.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use multibeam_files::safe_entry_path;
use multibeam_text::format_error_chain;
use tempfile::TempDir;

use crate::archive::visit_archive_files;
use crate::error::{ReadError, Warning};
use crate::formats::may_be_results;
use crate::layout::{ARCHIVE_EXTENSIONS, is_one_run, is_run_name, name_without_extension};
use crate::location::{RunLocation, RunLocationKind};
use crate::own::is_run_marker_file;
use crate::search::find_with_unfinished;

/// How many archives may be inside one another.
pub const MAX_NESTED_ARCHIVES: usize = 3;

/// The total number of bytes that one [`Unpacker`] may write.
const MAX_UNPACKED_BYTES: u64 = 16 << 30;

/// The total number of files that one [`Unpacker`] may write.
const MAX_FILES: u64 = 1_000_000;

/// Whether a file is an archive that may contain Multibeam runs, or a history of other tools' runs. Such an archive must
/// be unpacked before its runs can be read.
pub(crate) fn may_have_runs(archive: &Path) -> bool {
    let mut has_run = false;
    let mut has_archive = false;
    let mut run_names = BTreeSet::new();
    let mut inspect = |path: &str, _: &mut dyn Read| {
        has_run |= is_run_marker_file(path);
        has_archive |= has_archive_extension(path);
        if run_names.len() < 2 && may_be_results(path) {
            let names = path.split('/').map(|name| name_without_extension(Path::new(name)));
            run_names.extend(
                Some(names.filter(|name| is_run_name(name)).collect::<Vec<_>>())
                    .filter(|names| !names.is_empty()),
            );
        }
    };
    let read = File::open(archive).map(|file| visit_archive_files(file, "", &mut inspect));
    let has_history = run_names.len() > 1 && !is_one_run(archive);
    // Other content is worth unpacking only if the archive could be read without errors.
    has_run || (has_archive || has_history) && matches!(read, Ok(Ok(true)))
}

/// Whether a file is named like an archive.
pub fn has_archive_extension(name: &str) -> bool {
    ARCHIVE_EXTENSIONS.iter().any(|extension| name.to_lowercase().ends_with(extension))
}

/// Unpacks archives, and limits their total size and file count.
#[derive(Debug, Default)]
pub struct Unpacker {
    bytes: u64,
    files: u64,
}

impl Unpacker {
    /// Unpacks the regular files of an archive into a directory, except for Multibeam's state files in `.multibeam`.
    ///
    /// # Errors
    /// If the file is not an archive, is corrupt or too large, or its contents cannot be written.
    pub fn unpack(&mut self, archive: &Path, destination: &Path) -> io::Result<()> {
        let mut write_result = Ok(());
        let read_result = visit_archive_files(File::open(archive)?, "it", &mut |name, content| {
            if write_result.is_ok() {
                write_result = self.write(name, content, destination);
            }
        });
        if read_result.map_err(|error| io::Error::other(format_error_chain(&error)))? {
            write_result
        } else {
            Err(io::Error::other("expected a directory, or a zip or tar archive"))
        }
    }

    fn write(&mut self, name: &str, content: &mut dyn Read, destination: &Path) -> io::Result<()> {
        let name = safe_entry_path(name)
            .ok_or_else(|| io::Error::other(format!("the path {name:?} leads out of it")))?;
        if name.split('/').any(|part| part == ".multibeam") {
            return Ok(());
        }
        let path = destination.join(name);
        let remaining_bytes = MAX_UNPACKED_BYTES.saturating_sub(self.bytes);
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        self.bytes += io::copy(&mut content.take(remaining_bytes + 1), &mut File::create(path)?)?;
        self.files += 1;
        if self.bytes > MAX_UNPACKED_BYTES || self.files > MAX_FILES {
            let gib = MAX_UNPACKED_BYTES >> 30;
            return Err(io::Error::other(format!(
                "expected at most {gib} GiB and {MAX_FILES} files in all archives"
            )));
        }
        Ok(())
    }
}

/// Runs whose archives were unpacked into temporary directories, which last as long as this value.
#[derive(Debug, Default)]
pub struct UnpackedRuns {
    /// Where the runs are now.
    pub locations: Vec<RunLocation>,
    /// Files in the archives that were skipped or are ambiguous.
    pub warnings: Vec<Warning>,
    unpacker: Unpacker,
    directories: Vec<TempDir>,
}

impl UnpackedRuns {
    /// Finds the runs in `path`, and unpacks the archives that have runs of Multibeam.
    ///
    /// # Errors
    /// If `path` cannot be searched, or such an archive cannot be unpacked.
    pub fn at(path: &Path) -> Result<Self, ReadError> {
        let mut unpacked = Self::default();
        match find_with_unfinished(path) {
            Err(ReadError::NoRuns { .. }) => {}
            found => found?.places.iter().try_for_each(|place| unpacked.add(place).map(drop))?,
        }
        Ok(unpacked)
    }

    /// Like [`Self::at`], if `path` encloses one run of Multibeam and no other results.
    pub(crate) fn around_own_run(path: &Path) -> Result<Option<Self>, ReadError> {
        if crate::own::has_results(path) {
            return Ok(None);
        }
        let unpacked = Self::at(path)?;
        Ok(matches!(&unpacked.locations[..], [only] if only.kind == RunLocationKind::Own)
            .then_some(unpacked))
    }

    /// Adds a location. If it is an archive with a Multibeam run, at any depth, or with several runs, this adds all runs
    /// in it instead. Returns whether it did so, or the location is a Multibeam run.
    ///
    /// # Errors
    /// If such an archive cannot be unpacked.
    pub fn add(&mut self, location: &RunLocation) -> Result<bool, ReadError> {
        self.add_at_depth(location, 1)
    }

    fn add_at_depth(&mut self, location: &RunLocation, depth: usize) -> Result<bool, ReadError> {
        let is_archive = location.kind == RunLocationKind::File && may_have_runs(&location.path);
        let before = (self.locations.len(), self.warnings.len());
        if is_archive && self.add_content(&location.path, depth)? {
            return Ok(true);
        }
        self.locations.truncate(before.0);
        self.warnings.truncate(before.1);
        self.locations.push(location.clone());
        Ok(location.kind == RunLocationKind::Own)
    }

    fn add_content(&mut self, archive: &Path, depth: usize) -> Result<bool, ReadError> {
        if depth > MAX_NESTED_ARCHIVES {
            let error = io::Error::other("it is nested too deeply in archives");
            return Err(ReadError::io(archive)(error));
        }
        let scratch = tempfile::Builder::new()
            .prefix("multibeam-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir()
            .map_err(ReadError::io(archive))?;
        // If a run's files are at the top level of the archive, this serves as the run's directory.
        let root = scratch.path().join(archive.file_name().unwrap_or(Path::new("run").as_os_str()));
        self.directories.push(scratch);
        let unpacked = fs::create_dir(&root).and_then(|()| self.unpacker.unpack(archive, &root));
        unpacked.map_err(ReadError::io(archive))?;
        let discovered = match find_with_unfinished(&root) {
            Err(ReadError::NoRuns { .. }) => return Ok(false),
            discovered => discovered?,
        };
        self.warnings.extend(discovered.warnings);
        let mut places = discovered.places.iter();
        let runs: BTreeSet<_> =
            places.clone().map(|place| &place.run).filter(|run| is_run_name(run)).collect();
        places.try_fold(runs.len() > 1 && !is_one_run(archive), |any, place| {
            Ok(self.add_at_depth(place, depth + 1)? || any)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn nothing_is_written_outside_or_beyond_the_limit() {
        let unpack = |name: &str, mut unpacker: Unpacker| {
            let here = tempfile::tempdir().unwrap();
            let (archive, destination) = (here.path().join("a.zip"), here.path().join("to"));
            let mut zip = zip::ZipWriter::new(File::create(&archive).unwrap());
            zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
            zip.write_all(b"text").unwrap();
            zip.finish().unwrap();
            let result = unpacker.unpack(&archive, &destination).map_err(|error| error.to_string());
            assert!(!here.path().join("file").exists());
            result.map(|()| fs::read_to_string(destination.join("a/file")).unwrap())
        };
        assert_eq!(unpack("./a\\file", Unpacker::default()).unwrap(), "text");
        for name in ["../file", "a\\..\\..\\file"] {
            assert!(unpack(name, Unpacker::default()).unwrap_err().contains("leads out"), "{name}");
        }
        let nearly_full = Unpacker { bytes: MAX_UNPACKED_BYTES - 3, files: 0 };
        assert!(unpack("a/file", nearly_full).unwrap_err().contains("at most 16 GiB"));
    }
}
