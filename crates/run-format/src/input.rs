//! A file that goes into an archive.

use std::io::Read;

use crate::error::ExportError;

/// A file to read, and its length.
pub struct ArchiveInput<'a> {
    /// The file's name, for messages.
    pub name: &'static str,
    /// The file's length in bytes.
    pub bytes: u64,
    /// The file's content.
    pub content: &'a mut dyn Read,
}

impl ArchiveInput<'_> {
    /// Checks that the file had the expected length, given that the caller has read `bytes_read` bytes. Tries to read
    /// one more byte, to detect a file that has grown.
    pub(crate) fn check_length(self, bytes_read: u64) -> Result<(), ExportError> {
        let extra_bytes = self.content.read(&mut [0])?;
        let bytes_read = bytes_read.saturating_add(u64::try_from(extra_bytes).unwrap_or_default());
        if bytes_read == self.bytes {
            return Ok(());
        }
        Err(ExportError::Length { file: self.name, expected: self.bytes, found: bytes_read })
    }
}
