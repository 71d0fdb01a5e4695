//! Writes files from other hosts into a target's results directory. Paths cannot escape the directory, existing files
//! are never replaced, and the number and size of files are limited.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use multibeam_files::files_below;
use multibeam_proto::MAX_FILE_BYTES;

/// The subdirectory for the files that a suite writes into its report directory.
pub const SUITE_FILES_DIRECTORY: &str = "files";

/// The subdirectories of a target that accept files.
pub(super) const SUBDIRECTORIES: [&str; 2] = [SUITE_FILES_DIRECTORY, "evidence"];

const MAX_BYTES_PER_SUBDIRECTORY: u64 = 1 << 30;

const MAX_FILES_PER_SUBDIRECTORY: usize = 20_000;

const MAX_PATH_BYTES: usize = 1024;

/// The maximum number of path components. Readers of results reject deep trees.
const MAX_PATH_DEPTH: usize = 12;

/// Why a file was not added.
#[derive(Debug, thiserror::Error)]
pub enum AddError {
    /// The file's path is not allowed.
    #[error(
        "expected a plain path of at most {MAX_PATH_DEPTH} names below files/ or evidence/, got {path:?}"
    )]
    Path {
        /// The path, truncated to 200 characters.
        path: String,
    },
    /// The file is too large.
    #[error("a file is larger than {} MiB", MAX_FILE_BYTES >> 20)]
    TooLarge,
    /// There are too many files.
    #[error("the limit for the files of a target is reached")]
    Full,
    /// The file could not be written.
    #[error("cannot keep a file: {0}")]
    Disk(#[from] io::Error),
}

/// Writes files into a target's results directory, and tracks their number and size.
#[derive(Debug)]
pub struct TargetFileWriter {
    directory: PathBuf,
    /// The number of files and bytes in each of [`SUBDIRECTORIES`].
    used: [(usize, u64); 2],
}

impl TargetFileWriter {
    /// Opens the directory at this path. Existing files count towards the limits.
    pub fn open(directory: PathBuf) -> Self {
        let used = SUBDIRECTORIES.map(|subdirectory| {
            let subdirectory = directory.join(subdirectory);
            let sizes =
                files_below(&subdirectory).flat_map(|path| fs::metadata(subdirectory.join(path)));
            sizes.fold((0, 0), |(files, bytes), metadata| (files + 1, bytes + metadata.len()))
        });
        Self { directory, used }
    }

    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    pub(super) fn total_bytes(&self) -> u64 {
        self.used.iter().map(|(_, bytes)| bytes).sum()
    }

    pub(super) fn file_count(&self) -> usize {
        self.used.iter().map(|(files, _)| files).sum()
    }

    /// Adds a file, unless an identical file exists. If the path is taken by different content, the new file gets a
    /// numbered name: `a.txt` becomes `a.2.txt`.
    ///
    /// # Errors
    /// See [`AddError`].
    pub fn add(&mut self, path: &str, data: &[u8]) -> Result<(), AddError> {
        let invalid_path = || AddError::Path { path: path.chars().take(200).collect() };
        let (files, bytes) = &mut self.used[subdirectory_index(path).ok_or_else(invalid_path)?];
        let requested = self.directory.join(path);
        let size = data.len() as u64;
        let mut destination = requested.clone();
        for number in 2.. {
            let Ok(existing) = fs::symlink_metadata(&destination) else { break };
            if existing.is_file() && existing.len() == size && fs::read(&destination)? == data {
                return Ok(());
            }
            let extension =
                requested.extension().map(|extension| format!(".{}", extension.to_string_lossy()));
            destination =
                requested.with_extension(format!("{number}{}", extension.unwrap_or_default()));
        }
        if data.len() > MAX_FILE_BYTES {
            return Err(AddError::TooLarge);
        } else if *files >= MAX_FILES_PER_SUBDIRECTORY || *bytes + size > MAX_BYTES_PER_SUBDIRECTORY
        {
            return Err(AddError::Full);
        }
        fs::create_dir_all(destination.parent().unwrap_or(&self.directory))?;
        let mut file = tempfile::Builder::new()
            .permissions(fs::Permissions::from_mode(0o666))
            .tempfile_in(&self.directory)?;
        file.write_all(data)?;
        file.persist(&destination).map_err(io::Error::from)?;
        *files += 1;
        *bytes += size;
        Ok(())
    }
}

/// Whether a file's path and size are acceptable, regardless of the remaining space.
pub(super) fn is_acceptable_file(path: &str, data: &[u8]) -> bool {
    subdirectory_index(path).is_some() && data.len() <= MAX_FILE_BYTES
}

/// The index in [`SUBDIRECTORIES`] of the path's first component; `None` if the path is not allowed.
fn subdirectory_index(path: &str) -> Option<usize> {
    let is_plain = |name: &str| !matches!(name, "" | "." | "..");
    let is_allowed = path.len() <= MAX_PATH_BYTES
        && path.split('/').count() <= MAX_PATH_DEPTH
        && path.split('/').all(is_plain)
        && !path.contains(|c: char| c.is_control() || c == '\\');
    if !is_allowed {
        return None;
    }
    let (subdirectory, _) = path.split_once('/')?;
    SUBDIRECTORIES.iter().position(|candidate| *candidate == subdirectory)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_path_escapes_its_directory() {
        let root = tempfile::tempdir().unwrap();
        let mut writer = TargetFileWriter::open(root.path().join("target"));
        let (long, deep) =
            (format!("files/{}", "x".repeat(MAX_PATH_BYTES)), "files/".repeat(12) + "x");
        let paths = ["", "files", "files/", "e2e.log", "/files/a", "files/../e2e.log", "other/a"];
        for path in paths.into_iter().chain(["files//a", "files/a\n", "files/..\\a", &long, &deep])
        {
            assert!(matches!(writer.add(path, b"x"), Err(AddError::Path { .. })), "{path}");
        }
        assert_eq!(files_below(root.path()).count(), 0);
    }

    #[test]
    fn a_file_is_kept_once_and_replaces_no_other() {
        let root = tempfile::tempdir().unwrap();
        let mut writer = TargetFileWriter::open(root.path().to_owned());
        for data in ["one", "two", "one", "two", "three"] {
            writer.add("files/pod/logs.txt", data.as_bytes()).unwrap();
        }
        let read =
            |name: &str| fs::read_to_string(root.path().join("files/pod").join(name)).unwrap();
        assert_eq!(["logs.txt", "logs.2.txt", "logs.3.txt"].map(read), ["one", "two", "three"]);
        assert_eq!(files_below(root.path()).count(), 3);
    }

    #[test]
    fn a_full_subdirectory_stays_full_after_a_restart_and_does_not_block_the_other() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("files")).unwrap();
        fs::File::create(root.path().join("files/large"))
            .unwrap()
            .set_len(MAX_BYTES_PER_SUBDIRECTORY)
            .unwrap();
        let mut writer = TargetFileWriter::open(root.path().to_owned());
        assert!(matches!(writer.add("files/a", b"x"), Err(AddError::Full)));
        writer.add("evidence/a", b"x").unwrap();
    }
}
