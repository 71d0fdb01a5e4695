//! Reading and writing files. Nothing is read without a limit, and no file is left half-written.

use std::fs::{self, File, Permissions};
use std::io::{self, BufWriter, Read, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

use multibeam_conformance::input::visit_archive_files;
use multibeam_files::{AtomicFile, read_at_most, read_head};
use multibeam_run_format::ExportError;
use multibeam_text::{decode, format_error_chain};

use crate::error::{Error, ErrorKind};

/// The size limit in bytes for a hand-written file, such as a list of images.
pub const MAX_TEXT: usize = 4 << 20;

/// How many symlinks are followed, as in Linux.
const MAX_LINKS: usize = 40;

/// A file cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write {}", path.display())]
pub struct WriteError {
    /// The file.
    pub path: PathBuf,
    /// The underlying I/O error.
    #[source]
    pub source: io::Error,
}

impl From<WriteError> for Error {
    fn from(error: WriteError) -> Self {
        Self::from_source(ErrorKind::Environment, error)
    }
}

/// Reads up to `max_bytes + 1` bytes, so that the caller can detect oversized input and report it itself.
///
/// # Errors
/// When it cannot be read.
pub fn read_start(input: impl Read, max_bytes: usize) -> io::Result<Vec<u8>> {
    read_head(input, max_bytes as u64 + 1)
}

/// Reads a file, a pipe, or a device of at most `max_bytes`.
///
/// # Errors
/// When it cannot be read, or is too large.
pub fn read_limited(path: &Path, max_bytes: usize) -> io::Result<Vec<u8>> {
    read_at_most(File::open(path)?, max_bytes as u64)?.ok_or_else(|| {
        let message = format!("expected at most {} MiB, found more", max_bytes.div_ceil(1 << 20));
        io::Error::new(io::ErrorKind::FileTooLarge, message)
    })
}

/// Reads a hand-written text file in UTF-8 or UTF-16, with or without a byte order mark.
///
/// # Errors
/// When it cannot be read, is too large, or has another encoding.
pub fn read_text(path: &Path) -> Result<String, Error> {
    let bytes =
        read_limited(path, MAX_TEXT).map_err(|error| read_error(ErrorKind::Input, path, error))?;
    let name = path.display();
    decode(&bytes).map(String::from).ok_or_else(|| {
        Error::input(format!("{name} is not text in UTF-8 or UTF-16")).hint("save it as UTF-8")
    })
}

/// Passes each file of a tar archive to `visit`, and stops calling `visit` after its first error. File names cannot
/// escape the archive's root. Returns `false` if the input is not an archive. `display_name` names the archive in
/// messages.
///
/// # Errors
/// When the archive is damaged or too large, or `visit` fails.
pub fn for_each_archive_file(
    archive: impl Read,
    display_name: &str,
    mut visit: impl FnMut(&str, &mut dyn Read) -> io::Result<()>,
) -> io::Result<bool> {
    let mut result = Ok(());
    let read_result =
        visit_archive_files(archive, display_name, |_| false, &mut |name, content| {
            if result.is_ok() {
                result = visit(name, content);
            }
        });
    let is_archive = read_result.map_err(|error| io::Error::other(format_error_chain(&error)))?;
    result.map(|()| is_archive)
}

/// Creates a file, and the directories above it.
///
/// # Errors
/// When one of them cannot be created.
pub fn create_with_parents(path: &Path) -> io::Result<File> {
    path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| File::create(path))
}

/// Writes a file atomically.
///
/// # Errors
/// When it cannot be written.
pub fn write_file(path: &Path, bytes: &[u8]) -> Result<(), Error> {
    write_file_with(path, |out| out.write_all(bytes))
}

/// Writes a file [atomically](write_atomically) through `write`. An error names the file.
pub fn write_file_with(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> Result<(), Error> {
    write_atomically(path, write).map_err(|source| write_error(path, source))
}

/// Writes a value as compact JSON.
pub fn write_json(path: &Path, value: &impl serde::Serialize) -> Result<(), Error> {
    write_file_with(path, |out| Ok(serde_json::to_writer(out, value)?))
}

/// Writes a large file atomically, and creates its parent directories.
///
/// # Errors
/// When it cannot be written, or `write` fails.
pub fn write_creating_dirs(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> Result<(), ExportError>,
) -> Result<(), Error> {
    let to_error = |source| write_error(path, source);
    fs::create_dir_all(path.parent().unwrap_or(Path::new("."))).map_err(to_error)?;
    let write_result = write_atomically(path, |out| write(out).map_err(io::Error::other));
    write_result.map_err(|error| match error.downcast::<ExportError>() {
        Ok(error) => Error::from(error).with_context(format!("while writing {}", path.display())),
        Err(source) => to_error(source),
    })
}

/// Writes a file that must not exist yet.
///
/// # Errors
/// When the file exists, or cannot be written. A partial file is deleted.
pub fn write_new(path: &Path, bytes: &[u8]) -> io::Result<()> {
    File::create_new(path)?.write_all(bytes).inspect_err(|_| drop(fs::remove_file(path)))
}

/// Writes a temporary file, and renames it when it is complete, so that readers see either the old or the new file,
/// even on a full disk. Symlinks and permissions are preserved. Pipes and devices are written directly.
///
/// # Errors
/// When it cannot be written, or `write` fails.
pub fn write_atomically(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    let write_content = |file: File| {
        let mut out = BufWriter::new(file);
        write(&mut out).and_then(|()| out.flush())
    };
    let Some(destination) = resolve_regular_file(path) else {
        return write_content(File::create(path)?);
    };
    // Open any existing file for writing first, so that a read-only file causes an error instead of being replaced.
    let existing = match File::options().write(true).open(&destination) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        existing => Some(existing?),
    };
    let mut pending = match AtomicFile::with_unique_temp(&destination).begin() {
        Ok(pending) => pending,
        // The file is writable, but its directory is not.
        Err(error) if existing.is_some() && error.kind() != io::ErrorKind::StorageFull => {
            return overwrite_in_place(&destination, write_content);
        }
        Err(error) => return Err(error),
    };
    if let Some(existing) = existing.and_then(|file| file.metadata().ok()) {
        // Best effort: not every user and file system can preserve the owner and mode.
        let _ = fchown(&pending.file, Some(existing.uid()), Some(existing.gid()));
        let _ = pending.file.set_permissions(Permissions::from_mode(existing.mode() & 0o777));
    }
    write_content(pending.file.try_clone()?)?;
    // The rename fails if the file is bind-mounted into a container. In that case, overwrite the file in place.
    pending.commit().or_else(|_| {
        overwrite_in_place(&destination, |mut file| {
            io::copy(&mut File::open(pending.temporary_path())?, &mut file).map(drop)
        })
    })
}

/// Overwrites a file. On failure, the file is left empty.
fn overwrite_in_place(
    path: &Path,
    write_content: impl FnOnce(File) -> io::Result<()>,
) -> io::Result<()> {
    write_content(File::create(path)?).inspect_err(|_| drop(File::create(path)))
}

/// Follows symlinks to a regular or missing file. `None` for anything else, such as a pipe or a device.
pub fn resolve_regular_file(path: &Path) -> Option<PathBuf> {
    let mut path = std::path::absolute(path).ok()?;
    for _ in 0..MAX_LINKS {
        // /dev/stdout and /dev/fd lead to /proc. Such files are already open, and must not be replaced.
        let directory =
            fs::canonicalize(path.parent()?).ok().filter(|dir| !dir.starts_with("/proc"))?;
        match fs::read_link(&path) {
            Ok(target) => path = directory.join(target),
            Err(_) => return (path.is_file() || !path.exists()).then_some(path),
        }
    }
    None
}

/// The error for a file or directory that cannot be read.
pub fn read_error(kind: ErrorKind, path: &Path, source: io::Error) -> Error {
    Error::new(kind, format!("cannot read {}", path.display())).caused_by(source)
}

/// The error for a file that cannot be written or removed.
pub fn write_error(path: &Path, source: io::Error) -> Error {
    WriteError { path: path.to_owned(), source }.into()
}

/// Creates a temporary directory that only this user can read.
pub fn private_temp_dir(parent: &Path) -> Result<tempfile::TempDir, Error> {
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
    let created = tempfile::Builder::new().permissions(private).tempdir_in(parent);
    created.map_err(|error| write_error(parent, error))
}

/// Copies a file [atomically](write_atomically), and creates the destination's parent directories.
pub fn copy_file(from: &Path, to: &Path) -> Result<(), Error> {
    fs::create_dir_all(to.parent().unwrap_or(to))
        .and_then(|()| write_atomically(to, |out| io::copy(&mut File::open(from)?, out).map(drop)))
        .map_err(|error| write_error(to, error))
}
