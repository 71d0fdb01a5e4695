//! Cuts an audit log into blocks of whole lines, so that several threads can parse it.

use std::io::{self, Read};

/// The size of a block, unless a line is longer.
const BLOCK_BYTES: usize = 1 << 20;

/// The longest line that is read. Only events with the bodies of large lists are longer.
pub(super) const MAX_LINE_BYTES: usize = 32 << 20;

/// The limit for skipping an overlong line. Beyond it, reading fails: the input is not a log, and may never end.
const MAX_SKIPPED_LINE_BYTES: usize = 1 << 30;

/// Consecutive whole lines.
#[derive(Debug, Default)]
pub(super) struct Block {
    pub(super) text: Vec<u8>,
    /// How many overlong lines were skipped before this block.
    pub(super) skipped_lines: u64,
}

impl Block {
    /// Whether a very long line has made this block several times the usual size.
    pub(super) fn is_large(&self) -> bool {
        self.text.len() > 4 * BLOCK_BYTES
    }
}

#[derive(Debug)]
pub(super) struct BlockReader<R> {
    input: R,
    /// The incomplete line after the last block.
    partial_line: Vec<u8>,
    is_finished: bool,
}

impl<R: Read> BlockReader<R> {
    pub(super) fn new(input: R) -> Self {
        Self { input, partial_line: Vec::new(), is_finished: false }
    }

    /// The next block. After an error, one more call returns the data that was read before the error.
    pub(super) fn next(&mut self) -> Result<Option<Block>, io::Error> {
        let mut block = Block::default();
        let mut text = std::mem::take(&mut self.partial_line);
        while !self.is_finished {
            let searched = text.len();
            text.reserve(BLOCK_BYTES);
            let read = match (&mut self.input).take(BLOCK_BYTES as u64).read_to_end(&mut text) {
                Ok(read) => read,
                Err(error) => {
                    self.is_finished = true;
                    self.partial_line = text;
                    return Err(error);
                }
            };
            self.is_finished = read == 0;
            if let Some(end) = memchr::memrchr(b'\n', &text[searched..]) {
                self.partial_line = text.split_off(searched + end + 1);
                block.text = text;
                return Ok(Some(block));
            }
            if text.len() > MAX_LINE_BYTES {
                block.skipped_lines += 1;
                text = self.skip_line().inspect_err(|_| self.is_finished = true)?;
            }
        }
        block.text = text;
        Ok((!block.text.is_empty() || block.skipped_lines > 0).then_some(block))
    }

    /// Discards the rest of the current line. Returns the bytes that were read beyond its newline.
    fn skip_line(&mut self) -> io::Result<Vec<u8>> {
        let mut text = Vec::with_capacity(BLOCK_BYTES);
        for _ in 0..MAX_SKIPPED_LINE_BYTES / BLOCK_BYTES {
            text.clear();
            if (&mut self.input).take(BLOCK_BYTES as u64).read_to_end(&mut text)? == 0 {
                self.is_finished = true;
                return Ok(text);
            }
            if let Some(end) = memchr::memchr(b'\n', &text) {
                return Ok(text.split_off(end + 1));
            }
        }
        Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "expected lines, found one of more than 1 GiB",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn blocks(input: impl Read) -> Vec<(usize, u64)> {
        let mut blocks = BlockReader::new(input);
        let mut counts = Vec::new();
        while let Some(block) = blocks.next().unwrap() {
            counts.push((
                block.text.iter().filter(|byte| **byte == b'\n').count(),
                block.skipped_lines,
            ));
        }
        counts
    }

    #[test]
    fn lines_stay_whole() {
        let line = format!("{}\n", "x".repeat(BLOCK_BYTES / 3));
        assert_eq!(blocks(line.repeat(7).as_bytes()).iter().map(|block| block.0).sum::<usize>(), 7);
        assert_eq!(blocks(&b"a\nb"[..]), [(1, 0), (0, 0)]);
        assert!(blocks(&b""[..]).is_empty());
        let long = "x".repeat(3 * BLOCK_BYTES);
        assert_eq!(blocks(format!("{long}\na\n").as_bytes()), [(2, 0)]);
    }

    #[test]
    fn an_overlong_line_is_skipped_without_buffering_it() {
        let endless = io::repeat(b'x').take(MAX_LINE_BYTES as u64 * 3);
        assert_eq!(blocks(endless.chain(&b"\na\n"[..])), [(1, 1)]);
        let endless = io::repeat(b'x').take(MAX_LINE_BYTES as u64 * 3);
        assert_eq!(blocks(endless), [(0, 1)]);
        BlockReader::new(io::repeat(0)).next().unwrap_err();
    }
}
