//! Reading and writing files. A large file is written under a temporary name and renamed when it is complete.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::path::{Path, PathBuf};

use multibeam_conformance::text::decode;
use multibeam_results::ExportError;

use crate::error::{CliError, Exit};

/// A file cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write {}", path.display())]
pub(crate) struct WriteError {
    /// Where to.
    pub(crate) path: PathBuf,
    /// What the system says.
    #[source]
    pub(crate) source: io::Error,
}

impl From<WriteError> for CliError {
    fn from(error: WriteError) -> Self {
        Self::of(Exit::ENVIRONMENT, &error)
    }
}

/// Reads a text that a person has saved, in UTF-8 or UTF-16, with or without a byte order mark.
///
/// # Errors
/// When it cannot be read, or has another encoding.
pub(crate) fn read_text(path: &Path) -> Result<String, CliError> {
    let name = path.display();
    let bytes =
        fs::read(path).map_err(|error| CliError::input(format!("cannot read {name}: {error}")))?;
    decode(&bytes).map(String::from).ok_or_else(|| {
        CliError::input(format!("{name} is not text in UTF-8 or UTF-16")).hint("save it as UTF-8")
    })
}

/// Writes a small file in one piece.
///
/// # Errors
/// When it cannot be written.
pub(crate) fn write_file(path: &Path, bytes: &[u8]) -> Result<(), CliError> {
    fs::write(path, bytes).map_err(|source| unwritten(path, source))
}

/// Writes a large file, and creates the directories above it.
///
/// # Errors
/// When it cannot be written, or `write` fails.
pub(crate) fn write_whole(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> Result<(), ExportError>,
) -> Result<(), CliError> {
    let failed = |source| unwritten(path, source);
    fs::create_dir_all(path.parent().unwrap_or(Path::new("."))).map_err(failed)?;
    let mut unfinished = path.as_os_str().to_owned();
    unfinished.push(".part");
    let file = File::create(&unfinished).map_err(failed)?;
    let mut out = BufWriter::new(file);
    let written = write(&mut out).and_then(|()| Ok(out.flush()?));
    if let Err(error) = written {
        let _ = fs::remove_file(&unfinished);
        return Err(CliError::from(error).within(format!("while writing {}", path.display())));
    }
    fs::rename(&unfinished, path).map_err(failed)
}

/// The error for a file that cannot be written or removed.
pub(crate) fn unwritten(path: &Path, source: io::Error) -> CliError {
    WriteError { path: path.to_owned(), source }.into()
}
