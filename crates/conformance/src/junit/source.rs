//! Buffered byte input for the XML parser, with line counting.

use std::io::{self, Read};

use super::JunitError;

/// Bytes read at a time.
const BUFFER_BYTES: usize = 64 << 10;

pub(super) struct ByteSource<R> {
    input: R,
    buffer: Box<[u8]>,
    position: usize,
    end: usize,
    line: u64,
}

impl<R: Read> ByteSource<R> {
    pub(super) fn new(input: R) -> Self {
        Self { input, buffer: vec![0; BUFFER_BYTES].into(), position: 0, end: 0, line: 1 }
    }

    /// The line of the next byte, from 1.
    pub(super) fn line(&self) -> u64 {
        self.line
    }

    /// The unconsumed bytes in the buffer, refilled if necessary; empty at the end of the file.
    pub(super) fn fill_buffer(&mut self) -> Result<&[u8], JunitError> {
        while self.position == self.end {
            match self.input.read(&mut self.buffer) {
                Ok(0) => return Ok(&[]),
                Ok(count) => {
                    self.position = 0;
                    self.end = count;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(JunitError::Read(error)),
            }
        }
        Ok(&self.buffer[self.position..self.end])
    }

    /// The next byte, without taking it.
    pub(super) fn peek(&mut self) -> Result<Option<u8>, JunitError> {
        match self.buffer[..self.end].get(self.position) {
            Some(byte) => Ok(Some(*byte)),
            None => Ok(self.fill_buffer()?.first().copied()),
        }
    }

    /// Takes the next byte.
    pub(super) fn next(&mut self) -> Result<Option<u8>, JunitError> {
        let byte = self.peek()?;
        if byte.is_some() {
            self.position += 1;
            self.line += u64::from(byte == Some(b'\n'));
        }
        Ok(byte)
    }

    /// Consumes bytes while `predicate` holds, and passes them to `on_chunk`. `predicate` must not accept newlines.
    pub(super) fn consume_while(
        &mut self,
        predicate: impl Fn(u8) -> bool,
        mut on_chunk: impl FnMut(&[u8]) -> Result<(), JunitError>,
    ) -> Result<(), JunitError> {
        loop {
            let buffered = self.fill_buffer()?;
            let length =
                buffered.iter().position(|byte| !predicate(*byte)).unwrap_or(buffered.len());
            let is_done = length < buffered.len() || buffered.is_empty();
            on_chunk(&buffered[..length])?;
            self.position += length;
            if is_done {
                return Ok(());
            }
        }
    }
}
