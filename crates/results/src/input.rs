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
    /// Checks that the file had the expected length. `found` bytes were read, at most that many.
    pub(crate) fn check(self, found: u64) -> Result<(), ExportError> {
        let more = self.content.read(&mut [0])?;
        let found = found.saturating_add(u64::try_from(more).unwrap_or_default());
        if found == self.bytes {
            return Ok(());
        }
        Err(ExportError::Length { file: self.name, expected: self.bytes, found })
    }
}
