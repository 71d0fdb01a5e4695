//! Decompresses gzip streams, accepting concatenated members and trailing zeros as the `gzip` command does.

use std::io::{self, BufRead, Read};

use flate2::bufread::GzDecoder;

/// The limit on zero padding after an archive. Typical archives have at most 10 KiB.
const MAX_PADDING: usize = 16 << 20;

/// A reader that decompresses all members of a gzip stream, and verifies each checksum. Zeros may follow the last
/// member, because BSD tar pads its output when it writes to a pipe.
#[derive(Debug)]
pub struct Gzip<R>(Option<GzDecoder<R>>);

impl<R: BufRead> Gzip<R> {
    /// Wraps a compressed stream.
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

/// Consumes the zero padding after an archive, and returns its length. Any other byte is an error: the end marker was
/// spurious, or a second archive follows.
pub fn skip_padding(mut rest: impl Read) -> io::Result<usize> {
    let mut block = [0; 4096];
    let mut zeros = 0;
    while let count @ 1.. = rest.read(&mut block)? {
        zeros += count;
        if zeros > MAX_PADDING || block[..count].iter().any(|byte| *byte != 0) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "it has trailing data"));
        }
    }
    Ok(zeros)
}
