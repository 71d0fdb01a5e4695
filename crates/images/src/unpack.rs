//! Decompresses image archives and layers, and counts their bytes and entries against the limits.

use std::cell::Cell;
use std::io::{self, BufRead as _, BufReader, Read};

use multibeam_files::{ArchiveFormat, ByteCountingReader, Entry, Gzip};

use crate::limits::{
    MAX_COMPRESSION_RATIO, MAX_ENTRIES, MAX_PATH_BYTES, MAX_TOTAL_NAME_BYTES, RATIO_EXEMPT_BYTES,
};

/// The normal size of a tar header with a long name, including the padding before it. Header bytes beyond this count
/// against the limit on names.
const BASE_HEADER_BYTES: u64 = 2 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Compression {
    Gzip,
    Zstd,
}

/// Counts the bytes and entries read from an archive, or from all layers of an image.
#[derive(Clone, Debug)]
pub(crate) struct UnpackBudget {
    max_unpacked: u64,
    packed: u64,
    unpacked: u64,
    entries: u64,
    name_bytes: u64,
}

/// Fails once the output exceeds the size or ratio limit.
struct LimitedDecompressor<'a> {
    content: Box<dyn Read + 'a>,
    /// The compressed bytes that are not yet included in `totals`.
    packed: &'a Cell<u64>,
    /// The compressed and the decompressed bytes so far.
    totals: &'a Cell<(u64, u64)>,
    max_unpacked: u64,
}

/// The error for input that exceeds a limit. `expected` states the limit, such as `at most 10 layers`.
pub(crate) fn limit_exceeded(expected: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::FileTooLarge, format!("expected {expected}, got more"))
}

/// The compression of a layer or an archive that begins with `start`.
pub(crate) fn detect_compression(start: &[u8]) -> Option<Compression> {
    match ArchiveFormat::from_head(start)? {
        ArchiveFormat::Gzip => Some(Compression::Gzip),
        ArchiveFormat::Zstd => Some(Compression::Zstd),
        _ => None,
    }
}

impl Compression {
    /// The end of a layer's media type.
    pub(crate) fn media_type_suffix(self) -> &'static str {
        match self {
            Self::Gzip => "+gzip",
            Self::Zstd => "+zstd",
        }
    }
}

impl UnpackBudget {
    /// Allows `max_unpacked` decompressed bytes.
    pub(crate) fn new(max_unpacked: u64) -> Self {
        Self { max_unpacked, packed: 0, unpacked: 0, entries: 0, name_bytes: 0 }
    }

    /// Calls `read` with the content of `file`, decompressed if necessary.
    pub(crate) fn unpack<T>(
        &mut self,
        file: impl Read,
        read: impl FnOnce(&mut dyn Read, &mut Self) -> io::Result<T>,
    ) -> io::Result<T> {
        let packed = &Cell::new(0);
        let mut file = BufReader::with_capacity(1 << 16, ByteCountingReader(file, packed));
        let content: Box<dyn Read> = match detect_compression(file.fill_buf()?) {
            Some(Compression::Gzip) => Box::new(Gzip::new(file)),
            Some(Compression::Zstd) => Box::new(zstd::Decoder::with_buffer(file)?),
            None => Box::new(file),
        };
        let counts = Cell::new((self.packed, self.unpacked));
        let result = read(
            &mut LimitedDecompressor {
                content,
                packed,
                totals: &counts,
                max_unpacked: self.max_unpacked,
            },
            self,
        );
        (self.packed, self.unpacked) = counts.get();
        result
    }

    /// Counts one entry whose name and link target take `bytes`.
    pub(crate) fn count_name(&mut self, bytes: usize) -> io::Result<()> {
        self.entries += 1;
        self.name_bytes += bytes as u64;
        if self.entries > MAX_ENTRIES {
            return Err(limit_exceeded(format_args!(
                "at most {MAX_ENTRIES} files and directories"
            )));
        }
        if self.name_bytes > MAX_TOTAL_NAME_BYTES {
            return Err(limit_exceeded(format_args!(
                "at most {} MiB of file names",
                MAX_TOTAL_NAME_BYTES >> 20
            )));
        }
        Ok(())
    }

    /// Counts an entry of an archive with its names and extended headers.
    pub(crate) fn count_entry(&mut self, entry: &Entry<'_>) -> io::Result<()> {
        if entry.path.len().max(entry.target.len()) > MAX_PATH_BYTES {
            return Err(limit_exceeded(format_args!(
                "file names of at most {MAX_PATH_BYTES} bytes"
            )));
        }
        self.name_bytes += entry.header_size.saturating_sub(BASE_HEADER_BYTES);
        self.count_name(entry.path.len() + entry.target.len())
    }
}

impl Read for LimitedDecompressor<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.content.read(buffer)?;
        let (packed, unpacked) = self.totals.get();
        let packed = packed + self.packed.take();
        let unpacked = unpacked + read as u64;
        self.totals.set((packed, unpacked));
        if unpacked > self.max_unpacked {
            return Err(limit_exceeded(format_args!(
                "at most {} GiB unpacked",
                self.max_unpacked >> 30
            )));
        }
        if unpacked > RATIO_EXEMPT_BYTES + packed * MAX_COMPRESSION_RATIO {
            return Err(limit_exceeded(format_args!(
                "at most {MAX_COMPRESSION_RATIO} bytes from each compressed byte"
            )));
        }
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drain(budget: &mut UnpackBudget, packed: &[u8]) -> io::Result<u64> {
        budget.unpack(packed, |content, _| io::copy(content, &mut io::sink()))
    }

    #[test]
    fn the_output_of_several_files_counts_against_one_limit() {
        let packed = zstd::encode_all(&[0; 600][..], 1).unwrap();
        let mut budget = UnpackBudget::new(1000);
        assert_eq!(drain(&mut budget, &packed).unwrap(), 600);
        assert_eq!(drain(&mut budget, &packed).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
    }

    #[test]
    fn a_high_ratio_is_rejected_only_for_large_output() {
        let zeros = zstd::encode_all(&[0; 1 << 16][..], 1).unwrap();
        let nearly =
            || UnpackBudget { unpacked: RATIO_EXEMPT_BYTES - 1000, ..UnpackBudget::new(u64::MAX) };
        assert!(drain(&mut UnpackBudget::new(u64::MAX), &zeros).is_ok());
        assert!(drain(&mut nearly(), &[0; 1 << 16]).is_ok());
        let error = drain(&mut nearly(), &zeros).unwrap_err().to_string();
        assert_eq!(error, "expected at most 20 bytes from each compressed byte, got more");
    }
}
