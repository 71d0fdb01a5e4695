//! Writes reproducible `.tar.gz` archives, whose bytes depend only on their content and one timestamp.

use std::cell::Cell;
use std::io::{Read, Write};

use flate2::write::GzEncoder;
use flate2::{Compression, GzBuilder};
use multibeam_files::ByteCountingReader;

use crate::error::ExportError;
use crate::input::ArchiveInput;

/// An archive that is being written. Files appear in the order in which they are added.
pub struct Archive<W: Write> {
    out: tar::Builder<GzEncoder<W>>,
    /// The modification time of every member, in seconds since 1970.
    mtime: i64,
}

impl<W: Write> Archive<W> {
    /// An empty archive; `time`, in seconds since 1970, is the time of every file.
    pub fn new(out: W, time: i64) -> Self {
        // The gzip header has no name and no time, so the same content gives the same bytes.
        let zipped = GzBuilder::new().mtime(0).write(out, Compression::default());
        Self { out: tar::Builder::new(zipped), mtime: time }
    }

    /// Adds a small file as JSON.
    ///
    /// # Errors
    /// When the output cannot be written.
    pub fn add_json(
        &mut self,
        path: &str,
        content: &impl serde::Serialize,
    ) -> Result<(), ExportError> {
        self.add_text(path, &(serde_json::to_string_pretty(content)? + "\n"))
    }

    /// Adds a file with this text.
    ///
    /// # Errors
    /// When the output cannot be written.
    pub fn add_text(&mut self, path: &str, text: &str) -> Result<(), ExportError> {
        self.add(path, text.len() as u64, text.as_bytes())
    }

    /// Adds a file as it is.
    ///
    /// # Errors
    /// When the file cannot be read or does not have the expected length, or the output cannot be written.
    pub fn add_file(&mut self, path: &str, input: ArchiveInput<'_>) -> Result<(), ExportError> {
        let bytes_read = Cell::new(0);
        let content = ByteCountingReader((&mut *input.content).take(input.bytes), &bytes_read);
        self.add(path, input.bytes, content)?;
        input.check_length(bytes_read.get())
    }

    fn add(&mut self, path: &str, bytes: u64, content: impl Read) -> Result<(), ExportError> {
        let mut header = tar::Header::new_ustar();
        header.set_size(bytes);
        header.set_mode(0o644);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(u64::try_from(self.mtime).unwrap_or_default());
        header.set_entry_type(tar::EntryType::Regular);
        Ok(self.out.append_data(&mut header, path, content)?)
    }

    /// Writes the end of the archive.
    ///
    /// # Errors
    /// When the output cannot be written.
    pub fn end(self) -> Result<(), ExportError> {
        Ok(self.out.into_inner()?.finish()?.flush()?)
    }
}
