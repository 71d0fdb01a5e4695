//! Decompresses image archives and layers, and counts their bytes and entries against the limits.

use std::cell::Cell;
use std::io::{self, BufRead as _, BufReader, Read};

use flate2::bufread::MultiGzDecoder;
use multibeam_files::{Counted, Entry};

use crate::limits::{ENTRIES, NAMES, PATH, RATIO, RATIO_FROM};

/// What a header with a long name has anyway, with the padding before it.
const USUAL_HEADER: u64 = 2 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Compression {
    Gzip,
    Zstd,
}

/// What has been read of an archive, or of all layers of an image.
#[derive(Clone, Debug)]
pub(crate) struct Budget {
    /// How many bytes may come out.
    most: u64,
    packed: u64,
    unpacked: u64,
    entries: u64,
    names: u64,
}

/// Decompresses, and fails when too much comes out.
struct Unpacking<'a> {
    content: Box<dyn Read + 'a>,
    packed: &'a Cell<u64>,
    budget: &'a Cell<(u64, u64)>,
    most: u64,
}

/// The error for input beyond a limit.
pub(crate) fn too_much(expected: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::FileTooLarge, format!("expected {expected}, got more"))
}

/// What the first bytes of a file say. Names and media types are not always right.
pub(crate) fn compression(start: &[u8]) -> Option<Compression> {
    match start {
        [0x1f, 0x8b, ..] => Some(Compression::Gzip),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => Some(Compression::Zstd),
        _ => None,
    }
}

impl Compression {
    /// The end of a layer's media type.
    pub(crate) fn suffix(self) -> &'static str {
        match self {
            Self::Gzip => "+gzip",
            Self::Zstd => "+zstd",
        }
    }
}

impl Budget {
    /// Nothing has been read yet, and `most` bytes may come out.
    pub(crate) fn new(most: u64) -> Self {
        Self { most, packed: 0, unpacked: 0, entries: 0, names: 0 }
    }

    /// Lets a function read the content of a file that may be compressed.
    pub(crate) fn unpack<T>(
        &mut self,
        file: impl Read,
        read: impl FnOnce(&mut dyn Read, &mut Self) -> io::Result<T>,
    ) -> io::Result<T> {
        let packed = &Cell::new(0);
        let mut file = BufReader::with_capacity(1 << 16, Counted(file, packed));
        let content: Box<dyn Read> = match compression(file.fill_buf()?) {
            Some(Compression::Gzip) => Box::new(MultiGzDecoder::new(file)),
            Some(Compression::Zstd) => Box::new(zstd::Decoder::with_buffer(file)?),
            None => Box::new(file),
        };
        let counts = Cell::new((self.packed, self.unpacked));
        let found =
            read(&mut Unpacking { content, packed, budget: &counts, most: self.most }, self);
        (self.packed, self.unpacked) = counts.get();
        found
    }

    /// Counts an entry, and the bytes that are kept of it.
    pub(crate) fn count(&mut self, bytes: usize) -> io::Result<()> {
        self.entries += 1;
        self.names += bytes as u64;
        if self.entries > ENTRIES {
            return Err(too_much(format_args!("at most {ENTRIES} files and directories")));
        }
        if self.names > NAMES {
            return Err(too_much(format_args!("at most {} MiB of file names", NAMES >> 20)));
        }
        Ok(())
    }

    /// Counts an entry of an archive with its names and extended headers.
    pub(crate) fn count_entry(&mut self, entry: &Entry<'_>) -> io::Result<()> {
        if entry.path.len().max(entry.target.len()) > PATH {
            return Err(too_much(format_args!("file names of at most {PATH} bytes")));
        }
        self.names += entry.header_size.saturating_sub(USUAL_HEADER);
        self.count(entry.path.len() + entry.target.len())
    }
}

impl Read for Unpacking<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.content.read(buffer)?;
        let (packed, unpacked) = self.budget.get();
        let (packed, unpacked) = (packed + self.packed.take(), unpacked + read as u64);
        self.budget.set((packed, unpacked));
        if unpacked > self.most {
            return Err(too_much(format_args!("at most {} GiB unpacked", self.most >> 30)));
        }
        if unpacked > RATIO_FROM + packed * RATIO {
            return Err(too_much(format_args!("at most {RATIO} bytes from each compressed byte")));
        }
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drain(budget: &mut Budget, packed: &[u8]) -> io::Result<u64> {
        budget.unpack(packed, |content, _| io::copy(content, &mut io::sink()))
    }

    #[test]
    fn what_comes_out_of_several_files_is_counted_together() {
        let packed = zstd::encode_all(&[0; 600][..], 1).unwrap();
        let mut budget = Budget::new(1000);
        assert_eq!(drain(&mut budget, &packed).unwrap(), 600);
        assert_eq!(drain(&mut budget, &packed).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
    }

    #[test]
    fn a_high_ratio_is_refused_only_when_much_has_come_out() {
        let zeros = zstd::encode_all(&[0; 1 << 16][..], 1).unwrap();
        let nearly = || Budget { unpacked: RATIO_FROM - 1000, ..Budget::new(u64::MAX) };
        assert!(drain(&mut Budget::new(u64::MAX), &zeros).is_ok());
        assert!(drain(&mut nearly(), &[0; 1 << 16]).is_ok());
        let error = drain(&mut nearly(), &zeros).unwrap_err().to_string();
        assert_eq!(error, "expected at most 20 bytes from each compressed byte, got more");
    }
}
