//! The bytes of a file, one by one or in runs, with their line number.

use std::io::{self, Read};

use super::JunitError;

/// Bytes read at a time.
const BUFFER: usize = 64 << 10;

/// Returns each byte once.
pub(super) struct Source<R> {
    input: R,
    buffer: Box<[u8]>,
    at: usize,
    end: usize,
    line: u64,
}

impl<R: Read> Source<R> {
    pub(super) fn new(input: R) -> Self {
        Self { input, buffer: vec![0; BUFFER].into(), at: 0, end: 0, line: 1 }
    }

    /// The line of the next byte, from 1.
    pub(super) fn line(&self) -> u64 {
        self.line
    }

    /// The bytes in the buffer that have not been taken; empty at the end of the file.
    pub(super) fn ahead(&mut self) -> Result<&[u8], JunitError> {
        while self.at == self.end {
            match self.input.read(&mut self.buffer) {
                Ok(0) => return Ok(&[]),
                Ok(count) => (self.at, self.end) = (0, count),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(JunitError::Read(error)),
            }
        }
        Ok(&self.buffer[self.at..self.end])
    }

    /// The next byte, without taking it.
    pub(super) fn peek(&mut self) -> Result<Option<u8>, JunitError> {
        match self.buffer[..self.end].get(self.at) {
            Some(byte) => Ok(Some(*byte)),
            None => Ok(self.ahead()?.first().copied()),
        }
    }

    /// Takes the next byte.
    pub(super) fn next(&mut self) -> Result<Option<u8>, JunitError> {
        let byte = self.peek()?;
        if byte.is_some() {
            self.at += 1;
            self.line += u64::from(byte == Some(b'\n'));
        }
        Ok(byte)
    }

    /// Takes bytes as long as `is` accepts them, and passes them to `take` in pieces. `is` must not accept
    /// line ends.
    pub(super) fn run(
        &mut self,
        is: impl Fn(u8) -> bool,
        mut take: impl FnMut(&[u8]) -> Result<(), JunitError>,
    ) -> Result<(), JunitError> {
        loop {
            let ahead = self.ahead()?;
            let length = ahead.iter().position(|byte| !is(*byte)).unwrap_or(ahead.len());
            let ends = length < ahead.len() || ahead.is_empty();
            take(&ahead[..length])?;
            self.at += length;
            if ends {
                return Ok(());
            }
        }
    }
}
