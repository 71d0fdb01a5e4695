//! Writes a file under a temporary name and then renames it, so that readers never find half of it.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use tempfile::TempPath;

/// A file that is created or replaced as a whole. If writing fails, the earlier file stays.
#[derive(Debug)]
#[must_use]
pub struct AtomicFile<'a> {
    path: &'a Path,
    /// The temporary file's path. If `None`, a unique name is generated.
    temporary: Option<PathBuf>,
    mode: Option<u32>,
    is_synced: bool,
}

/// The temporary file with the new content of an [`AtomicFile`]. Dropping this value deletes that file, unless it was
/// committed.
#[derive(Debug)]
pub struct PendingFile<'a> {
    /// The open temporary file.
    pub file: File,
    temporary: TempPath,
    path: &'a Path,
    is_synced: bool,
}

impl<'a> AtomicFile<'a> {
    /// Prepares to write `path` through a uniquely named, hidden `.part` file in the same directory, so that concurrent
    /// writers do not collide.
    pub fn with_unique_temp(path: &'a Path) -> Self {
        Self { path, temporary: None, mode: None, is_synced: false }
    }

    /// Prepares to write `path` through a fixed temporary name, so that a file left by a killed process can be found.
    /// `temporary` must be on the same file system, and have no other writer.
    pub fn new(path: &'a Path, temporary: PathBuf) -> Self {
        Self { temporary: Some(temporary), ..Self::with_unique_temp(path) }
    }

    /// Creates the file with these permissions, less the umask.
    pub fn mode(self, mode: u32) -> Self {
        Self { mode: Some(mode), ..self }
    }

    /// Syncs the content to disk before the rename. The directory is not synced.
    pub fn synced(self) -> Self {
        Self { is_synced: true, ..self }
    }

    /// Replaces the file with `content`.
    pub fn write(self, content: impl AsRef<[u8]>) -> io::Result<()> {
        self.write_with(|file| file.write_all(content.as_ref()))
    }

    /// Lets `fill` write the content of the file. After an error, the temporary file is removed.
    pub fn write_with(self, fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
        let mut pending = self.begin()?;
        fill(&mut pending.file)?;
        pending.commit()
    }

    /// Creates the temporary file, for callers that cannot write from a closure.
    pub fn begin(self) -> io::Result<PendingFile<'a>> {
        let mut options = File::options();
        options.write(true).create_new(true).mode(self.mode.unwrap_or(0o666));
        let (file, temporary) = match self.temporary {
            Some(temporary) => {
                // Remove a leftover from a killed process instead of reusing it, because it may have any mode and
                // owner.
                match fs::remove_file(&temporary) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                    _ => (options.open(&temporary)?, TempPath::try_from_path(temporary)?),
                }
            }
            None => tempfile::Builder::new()
                .prefix(".")
                .suffix(".part")
                .make_in(self.path.with_file_name(""), |path| options.open(path))?
                .into_parts(),
        };
        let Self { path, is_synced, .. } = self;
        Ok(PendingFile { file, temporary, path, is_synced })
    }
}

impl PendingFile<'_> {
    /// Renames the temporary file to its final path. After an error, the content is still at [`Self::temporary_path`].
    pub fn commit(&mut self) -> io::Result<()> {
        if self.is_synced {
            self.file.sync_all()?;
        }
        fs::rename(&self.temporary, self.path)?;
        self.temporary.disable_cleanup(true);
        Ok(())
    }

    /// The path of the temporary file.
    pub fn temporary_path(&self) -> &Path {
        &self.temporary
    }
}
