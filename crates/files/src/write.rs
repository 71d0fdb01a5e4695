//! Writes a file under a temporary name and then renames it, so that readers never find half of it.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

/// A file that is created or replaced as a whole. If writing fails, the earlier file stays.
#[derive(Debug)]
#[must_use]
pub struct AtomicFile<'a> {
    path: &'a Path,
    temporary: PathBuf,
    mode: Option<u32>,
    is_synced: bool,
}

impl<'a> AtomicFile<'a> {
    /// Prepares to write `path`. `temporary` must be on the same file system, and have no other writer.
    pub fn new(path: &'a Path, temporary: PathBuf) -> Self {
        Self { path, temporary, mode: None, is_synced: false }
    }

    /// Creates the file with these permissions, less the umask.
    pub fn mode(self, mode: u32) -> Self {
        Self { mode: Some(mode), ..self }
    }

    /// Waits until the content is on the disk before the file gets its name. The directory is not synced.
    pub fn synced(self) -> Self {
        Self { is_synced: true, ..self }
    }

    /// Makes `content` the content of the file.
    pub fn write(self, content: impl AsRef<[u8]>) -> io::Result<()> {
        self.write_with(|file| file.write_all(content.as_ref()))
    }

    /// Lets `fill` write the content of the file. After an error, the temporary file is removed.
    pub fn write_with(self, fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
        let filled = self.create().and_then(|mut file| {
            fill(&mut file)?;
            if self.is_synced { file.sync_all() } else { Ok(()) }
        });
        let renamed = filled.and_then(|()| fs::rename(&self.temporary, self.path));
        renamed.inspect_err(|_| drop(fs::remove_file(&self.temporary)))
    }

    fn create(&self) -> io::Result<File> {
        let Some(mode) = self.mode else { return File::create(&self.temporary) };
        // A file that a killed process has left may have any mode and owner.
        match fs::remove_file(&self.temporary) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => File::options().write(true).create_new(true).mode(mode).open(&self.temporary),
        }
    }
}
