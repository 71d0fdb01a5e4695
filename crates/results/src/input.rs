//! A file that goes into an archive.

use std::io::Read;

use crate::error::ExportError;

/// A file to read, and its length.
pub struct Input<'a> {
    /// Its name, for messages.
    pub name: &'static str,
    /// Its length in bytes.
    pub bytes: u64,
    /// Its content.
    pub content: &'a mut dyn Read,
}

impl Input<'_> {
    /// Checks that the file had the expected length. `bytes_read` bytes were read, at most that many.
    pub(crate) fn check_length(self, bytes_read: u64) -> Result<(), ExportError> {
        let extra_bytes = self.content.read(&mut [0])?;
        let bytes_read = bytes_read.saturating_add(u64::try_from(extra_bytes).unwrap_or_default());
        if bytes_read == self.bytes {
            return Ok(());
        }
        Err(ExportError::Length { file: self.name, expected: self.bytes, found: bytes_read })
    }
}
