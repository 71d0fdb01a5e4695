//! Reading and writing files. Nothing is read without a limit, and no file is left half-written.

use std::fs::{self, File, Permissions};
use std::io::{self, BufWriter, Read, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

use multibeam_conformance::input::archive_files;
use multibeam_conformance::text::decode;
use multibeam_files::{AtomicFile, read_at_most, read_head};
use multibeam_results::ExportError;

pub use crate::compat::support_files_names::*;
use crate::support::error::{Error, ErrorKind, with_causes};

/// The most bytes that are read of a hand-written file, such as a list of images.
pub const MAX_TEXT: usize = 4 << 20;

/// The former name of [`MAX_TEXT`].
#[deprecated(note = "use `MAX_TEXT`")]
pub const MOST_TEXT: usize = MAX_TEXT;

/// How many links may lead to a file, as in Linux.
const MAX_LINKS: usize = 40;

/// A file cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write {}", path.display())]
pub struct WriteError {
    /// The file.
    pub path: PathBuf,
    /// What the system says.
    #[source]
    pub source: io::Error,
}

impl From<WriteError> for Error {
    fn from(error: WriteError) -> Self {
        Self::from_source(ErrorKind::Environment, error)
    }
}

/// Reads up to one byte more than `max_bytes`, for callers that refuse this much in their own words.
///
/// # Errors
/// When it cannot be read.
pub fn read_start(input: impl Read, max_bytes: usize) -> io::Result<Vec<u8>> {
    read_head(input, max_bytes as u64 + 1)
}

/// Reads a file, a pipe, or a device with at most `max_bytes` bytes.
///
/// # Errors
/// When it cannot be read, or has more.
pub fn read(path: &Path, max_bytes: usize) -> io::Result<Vec<u8>> {
    read_at_most(File::open(path)?, max_bytes as u64)?.ok_or_else(|| {
        let message = format!("expected at most {} MiB, found more", max_bytes.div_ceil(1 << 20));
        io::Error::new(io::ErrorKind::FileTooLarge, message)
    })
}

/// Reads a text that a person has saved, in UTF-8 or UTF-16, with or without a byte order mark.
///
/// # Errors
/// When it cannot be read, is too large, or has another encoding.
pub fn read_text(path: &Path) -> Result<String, Error> {
    let bytes = read(path, MAX_TEXT).map_err(|error| read_error(ErrorKind::Input, path, error))?;
    let name = path.display();
    decode(&bytes).map(String::from).ok_or_else(|| {
        Error::input(format!("{name} is not text in UTF-8 or UTF-16")).hint("save it as UTF-8")
    })
}

/// Passes each file of a tar archive to `visit`, until that fails. No name leads out of the archive. Returns whether it
/// is an archive; `display_name` is its name in messages.
///
/// # Errors
/// When it is damaged or too large, or `visit` fails.
pub fn each_in_archive(
    archive: impl Read,
    display_name: &str,
    mut visit: impl FnMut(&str, &mut dyn Read) -> io::Result<()>,
) -> io::Result<bool> {
    let mut result = Ok(());
    let read_result = archive_files(archive, display_name, &mut |name, content| {
        if result.is_ok() {
            result = visit(name, content);
        }
    });
    let is_archive = read_result.map_err(|error| io::Error::other(with_causes(&error)))?;
    result.map(|()| is_archive)
}

/// Creates a file, and the directories above it.
///
/// # Errors
/// When one of them cannot be created.
pub fn create_with_parents(path: &Path) -> io::Result<File> {
    path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| File::create(path))
}

/// Writes a file [beside its place](write_beside).
///
/// # Errors
/// When it cannot be written.
pub fn write_file(path: &Path, bytes: &[u8]) -> Result<(), Error> {
    write_file_with(path, |out| out.write_all(bytes))
}

/// Lets `write` fill a file [beside its place](write_beside). An error names the file.
pub(crate) fn write_file_with(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> Result<(), Error> {
    write_atomically(path, write).map_err(|source| write_error(path, source))
}

/// Writes a value as compact JSON.
pub(crate) fn write_json(path: &Path, value: &impl serde::Serialize) -> Result<(), Error> {
    write_file_with(path, |out| Ok(serde_json::to_writer(out, value)?))
}

/// Writes a large file [beside its place](write_beside), and creates the directories above it.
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
        Ok(error) => Error::from(error).within(format!("while writing {}", path.display())),
        Err(source) => to_error(source),
    })
}

/// Writes a file that must not exist yet.
///
/// # Errors
/// When it exists, or cannot be written. Then no part of it stays.
pub fn write_new(path: &Path, bytes: &[u8]) -> io::Result<()> {
    File::create_new(path)?.write_all(bytes).inspect_err(|_| drop(fs::remove_file(path)))
}

/// Writes a file under another name, and renames it when it is complete. So readers find the earlier file or the new
/// one, also on a full disk. Links and permissions stay. Pipes and devices are written directly.
///
/// # Errors
/// When it cannot be written, or `write` fails.
pub(crate) fn write_atomically(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    let fill = |file: File| {
        let mut out = BufWriter::new(file);
        write(&mut out).and_then(|()| out.flush())
    };
    let Some(destination) = resolve_regular_file(path) else { return fill(File::create(path)?) };
    // A file that may not be written is not replaced either.
    let existing = match File::options().write(true).open(&destination) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        existing => Some(existing?),
    };
    let mut pending = match AtomicFile::unique(&destination).begin() {
        Ok(pending) => pending,
        // The directory belongs to somebody else, and only this file is ours.
        Err(error) if existing.is_some() && error.kind() != io::ErrorKind::StorageFull => {
            return overwrite_in_place(&destination, fill);
        }
        Err(error) => return Err(error),
    };
    if let Some(existing) = existing.and_then(|file| file.metadata().ok()) {
        // Not every user and file system can do this.
        let _ = fchown(&pending.file, Some(existing.uid()), Some(existing.gid()));
        let _ = pending.file.set_permissions(Permissions::from_mode(existing.mode() & 0o777));
    }
    fill(pending.file.try_clone()?)?;
    // A file that is mounted into a container cannot be replaced.
    pending.commit().or_else(|_| {
        overwrite_in_place(&destination, |mut file| {
            io::copy(&mut File::open(pending.temporary())?, &mut file).map(drop)
        })
    })
}

/// Overwrites a file. If that fails, it is empty.
fn overwrite_in_place(path: &Path, fill: impl FnOnce(File) -> io::Result<()>) -> io::Result<()> {
    fill(File::create(path)?).inspect_err(|_| drop(File::create(path)))
}

/// The file that a path leads to, unless it is no ordinary file.
pub(crate) fn resolve_regular_file(path: &Path) -> Option<PathBuf> {
    let mut path = std::path::absolute(path).ok()?;
    for _ in 0..MAX_LINKS {
        // /dev/stdout and /dev/fd lead there. Their files are open already, under whatever name.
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
pub(crate) fn read_error(kind: ErrorKind, path: &Path, source: io::Error) -> Error {
    Error::new(kind, format!("cannot read {}", path.display())).caused_by(source)
}

/// The error for a file that cannot be written or removed.
pub fn write_error(path: &Path, source: io::Error) -> Error {
    WriteError { path: path.to_owned(), source }.into()
}

/// Makes a temporary directory that only this user can read.
#[doc(hidden)]
pub fn private_temp_dir(parent: &Path) -> Result<tempfile::TempDir, Error> {
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
    let created = tempfile::Builder::new().permissions(private).tempdir_in(parent);
    created.map_err(|error| write_error(parent, error))
}

/// Copies a file [beside its place](write_beside), and creates the directories above it.
pub(crate) fn copy_file(from: &Path, to: &Path) -> Result<(), Error> {
    fs::create_dir_all(to.parent().unwrap_or(to))
        .and_then(|()| write_atomically(to, |out| io::copy(&mut File::open(from)?, out).map(drop)))
        .map_err(|error| write_error(to, error))
}
