//! Splits `e2e.log` into lines, and strips colour codes, carriage returns, and log collectors' timestamps.

use std::io::{self, BufRead, BufReader, Read};

use crate::limits::MAX_LINE_BYTES;

/// Bytes read at a time.
const BUFFER_BYTES: usize = 128 << 10;

/// Returns one line after the other. Long lines are cut off.
pub(super) struct Lines<R> {
    input: BufReader<R>,
    line: Vec<u8>,
    number: u64,
}

impl<R: Read> Lines<R> {
    pub(super) fn new(input: R) -> Self {
        let input = BufReader::with_capacity(BUFFER_BYTES, input);
        Self { input, line: Vec::new(), number: 0 }
    }

    /// The encoding, if the first bytes show that it is not UTF-8. On Windows, shells redirect output as
    /// UTF-16.
    pub(super) fn detect_utf16(&mut self) -> io::Result<Option<&'static str>> {
        Ok(match self.input.fill_buf()? {
            [0xff, 0xfe, ..] => Some("UTF-16 (little endian)"),
            [0xfe, 0xff, ..] => Some("UTF-16 (big endian)"),
            _ => None,
        })
    }

    /// The next line and its number, from 1.
    pub(super) fn next_line(&mut self) -> io::Result<Option<(u64, &[u8])>> {
        self.line.clear();
        let mut read_any = false;
        loop {
            let available = match self.input.fill_buf() {
                Ok(available) => available,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            if available.is_empty() {
                if !read_any {
                    return Ok(None);
                }
                break;
            }
            read_any = true;
            let end = memchr::memchr(b'\n', available);
            let part = &available[..end.unwrap_or(available.len())];
            let remaining_bytes = MAX_LINE_BYTES.saturating_sub(self.line.len());
            self.line.extend_from_slice(&part[..part.len().min(remaining_bytes)]);
            let used = part.len() + usize::from(end.is_some());
            self.input.consume(used);
            if end.is_some() {
                break;
            }
        }
        self.number += 1;
        strip_terminal_codes(&mut self.line);
        Ok(Some((self.number, without_timestamp(&self.line))))
    }
}

/// Removes a carriage return and the escape sequences of colours.
fn strip_terminal_codes(line: &mut Vec<u8>) {
    if line.last() == Some(&b'\r') {
        line.pop();
    }
    if memchr::memchr(0x1b, line).is_some() {
        *line = anstream::adapter::strip_bytes(line).into_vec();
    }
}

/// The line without a leading timestamp, such as `2026-01-01T00:00:00.123456789Z `.
fn without_timestamp(line: &[u8]) -> &[u8] {
    let pattern = b"0000-00-00T00:00:00";
    if !line.first().is_some_and(u8::is_ascii_digit) || line.len() < pattern.len() {
        return line;
    }
    let (time, rest) = line.split_at(pattern.len());
    let is_timestamp = time.iter().zip(pattern).all(|(byte, expected)| match expected {
        b'0' => byte.is_ascii_digit(),
        _ => byte == expected,
    });
    if !is_timestamp {
        return line;
    }
    let timestamp_end = rest.iter().position(|byte| *byte == b' ');
    match timestamp_end {
        Some(end) if rest[..end].iter().all(|b| b.is_ascii_digit() || b".Z+-:".contains(b)) => {
            &rest[end + 1..]
        }
        _ => line,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_lines(bytes: &[u8]) -> Vec<(u64, String)> {
        let mut lines = Lines::new(bytes);
        let mut out = Vec::new();
        while let Some((number, line)) = lines.next_line().unwrap() {
            out.push((number, String::from_utf8_lossy(line).into_owned()));
        }
        out
    }

    #[test]
    fn additions_by_other_programs_are_removed() {
        let text = b"plain\n\r\n\x1b[38;5;10mgreen\x1b[0m\r\n2026-01-01T00:00:00.5Z timed\n\
                     2026-01-01T00:00:00+01:00 zoned\n2026-01-01 T kept\n2026-01-01T00:00:00x kept\nlast";
        let lines: Vec<String> = read_lines(text).into_iter().map(|(_, line)| line).collect();
        assert_eq!(
            lines,
            [
                "plain",
                "",
                "green",
                "timed",
                "zoned",
                "2026-01-01 T kept",
                "2026-01-01T00:00:00x kept",
                "last"
            ]
        );
        assert_eq!(read_lines(b"a\n\nb\n").last(), Some(&(3, "b".to_owned())));
        assert_eq!(read_lines(b"\x1b[31"), [(1, String::new())]);
    }

    #[test]
    fn long_lines_are_cut_off() {
        let mut text = vec![b'x'; 3 * MAX_LINE_BYTES];
        text.extend_from_slice(b"\nnext\n");
        let lines = read_lines(&text);
        assert_eq!(lines[0].1.len(), MAX_LINE_BYTES);
        assert_eq!(lines[1], (2, "next".to_owned()));
    }
}
