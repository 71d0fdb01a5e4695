//! Reads with a limit, so that a huge file or an endless pipe cannot fill the memory.

use std::cell::Cell;
use std::io::{self, Read};

/// Reads the first `count` bytes of `input`, or all of a shorter input.
pub fn read_head(input: impl Read, count: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(count).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads all of `input`. Returns `None` if it has more than `max` bytes.
pub fn read_at_most(input: impl Read, max: u64) -> io::Result<Option<Vec<u8>>> {
    let bytes = read_head(input, max.saturating_add(1))?;
    Ok((bytes.len() as u64 <= max).then_some(bytes))
}

/// A reader that adds the number of bytes read to a counter, for example to measure a decompressor's compression ratio.
#[derive(Debug)]
pub struct ByteCountingReader<'a, R>(pub R, pub &'a Cell<u64>);

impl<R: Read> Read for ByteCountingReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self(input, total) = self;
        let count = input.read(buffer)?;
        total.set(total.get() + count as u64);
        Ok(count)
    }
}
