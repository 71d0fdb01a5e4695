//! Reads gzip as the `gzip` command does.

use std::io::{self, BufRead, Read};

use flate2::bufread::GzDecoder;

/// How many zeros may follow the end of an archive. Usual ones have at most 10 KiB.
const MAX_PADDING: usize = 16 << 20;

/// Reads all members of a stream, each to its checksum. Zeros may follow the last one: BSD's tar fills its last block
/// with them when it writes to a pipe.
#[derive(Debug)]
pub struct Gzip<R>(Option<GzDecoder<R>>);

impl<R: BufRead> Gzip<R> {
    /// Begins to read a stream.
    pub fn new(compressed: R) -> Self {
        Self(Some(GzDecoder::new(compressed)))
    }
}

impl<R: BufRead> Read for Gzip<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = &mut self.0 {
            let count = member.read(out)?;
            if count > 0 || out.is_empty() {
                return Ok(count);
            }
            let rest = member.get_mut();
            if rest.fill_buf()?.first().is_none_or(|byte| *byte == 0) {
                skip_padding(rest)?;
                self.0 = None;
            }
            self.0 = self.0.take().map(|member| GzDecoder::new(member.into_inner()));
        }
        Ok(0)
    }
}

/// Reads the zeros behind the end of an archive, and gives their number. Anything else means that the end was false,
/// or that a second archive follows.
pub fn skip_padding(mut rest: impl Read) -> io::Result<usize> {
    let (mut block, mut zeros) = ([0; 4096], 0);
    while let count @ 1.. = rest.read(&mut block)? {
        zeros += count;
        if zeros > MAX_PADDING || block[..count].iter().any(|byte| *byte != 0) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "it has trailing data"));
        }
    }
    Ok(zeros)
}
