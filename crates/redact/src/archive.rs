//! Searches archives and other binary files for secrets.

use std::cell::Cell;
use std::io::{self, BufReader, Cursor, Read, Seek};

use flate2::read::ZlibDecoder;
use multibeam_files::{ArchiveFormat, Gzip, read_at_most, read_head};
use multibeam_model::secrets::RedactionContext;
use zip::ZipArchive;

use crate::SecretCleaner;

/// How many bytes all archives in a file may unpack to.
const MAX_UNPACKED_BYTES: u64 = 1 << 30;

/// The maximum nesting depth of archives. A `.tar.gz` counts as two.
const MAX_NESTED: u8 = 6;

/// The largest zip file. It is read into memory, because its index is at its end.
const MAX_ZIP_BYTES: u64 = 256 << 20;

/// How many bytes to read from the start of a file: enough to detect the format, and to include the file name in a gzip
/// header.
const HEAD_BYTES: u64 = 512;

/// Reads from a decompressor, within a shared size limit.
struct LimitedOutput<'a, R> {
    inner: R,
    remaining: &'a Cell<u64>,
}

impl<R: Read> Read for LimitedOutput<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = match self.inner.read(buffer) {
            // Treat a truncated file, such as one whose writer was killed, as ending here. That misses no secret,
            // because no other tool could decompress more of it.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => 0,
            read => read?,
        };
        let too_much = || {
            io::Error::other(format!("it unpacks to more than {} GiB", MAX_UNPACKED_BYTES >> 30))
        };
        self.remaining.set(self.remaining.get().checked_sub(read as u64).ok_or_else(too_much)?);
        Ok(read)
    }
}

impl SecretCleaner<'_> {
    /// Whether a file, or anything that is packed in it, has a secret.
    pub(crate) fn holds_secret(&self, mut file: impl Read + Seek) -> io::Result<bool> {
        // Search the raw bytes too, because decompressors skip comments and padding.
        if self.redact_stream(&mut file, io::sink(), RedactionContext::Name)? {
            return Ok(true);
        }
        file.rewind()?;
        self.search(&mut file, 0, &Cell::new(MAX_UNPACKED_BYTES))
    }

    fn search(&self, file: &mut dyn Read, depth: u8, remaining: &Cell<u64>) -> io::Result<bool> {
        let head = read_head(&mut *file, HEAD_BYTES)?;
        let file = head.as_slice().chain(file);
        let Some(archive_format) = ArchiveFormat::from_head(&head) else {
            return self.redact_stream(file, io::sink(), RedactionContext::Text);
        };
        if depth == MAX_NESTED {
            return Err(io::Error::other(format!(
                "it has more than {MAX_NESTED} archives within one another"
            )));
        }
        let has_secret_in_names =
            |bytes: &[u8]| !self.redactor.find(bytes, RedactionContext::Name).is_empty();
        let search_unpacked = |from: &mut dyn Read| {
            self.search(&mut LimitedOutput { inner: from, remaining }, depth + 1, remaining)
        };
        match archive_format {
            ArchiveFormat::Gzip => Ok(has_secret_in_names(&head)
                || search_unpacked(&mut Gzip::new(BufReader::new(file)))?),
            ArchiveFormat::Zlib => search_unpacked(&mut ZlibDecoder::new(file)),
            ArchiveFormat::Zstd => search_unpacked(&mut zstd::Decoder::new(file)?),
            ArchiveFormat::Tar => {
                let mut archive = tar::Archive::new(file);
                archive.set_ignore_zeros(true);
                // Raw mode yields long names as entries, so they are not buffered in memory.
                for entry in archive.entries()?.raw(true) {
                    let mut entry = entry?;
                    if has_secret_in_names(entry.header().as_bytes())
                        || self.search(&mut entry, depth + 1, remaining)?
                    {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
            ArchiveFormat::Zip => {
                let bytes = read_at_most(file, MAX_ZIP_BYTES)?.ok_or_else(|| {
                    io::Error::other(format!(
                        "it is a zip file of more than {} MiB",
                        MAX_ZIP_BYTES >> 20
                    ))
                })?;
                let mut archive = ZipArchive::new(Cursor::new(&bytes))?;
                for index in 0..archive.len() {
                    if search_unpacked(&mut archive.by_index(index)?)? {
                        return Ok(true);
                    }
                }
                Ok(has_secret_in_names(&bytes))
            }
            ArchiveFormat::Other(name) => {
                Err(io::Error::other(format!("{name} cannot be unpacked")))
            }
        }
    }
}
