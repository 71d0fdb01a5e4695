//! Joins the parts in which a container runtime stores a long line of a container's output.

use std::borrow::Cow;
use std::io::{self, BufRead as _, BufReader, Cursor, Read};

use serde::Deserialize;

use super::blocks::MAX_LINE_BYTES;
use super::open::{BoxedReader, HEAD_BYTES};

/// Docker cuts a line into parts of this size.
const DOCKER_PART_BYTES: usize = 16 << 10;

/// A record of a container's log.
struct Part<'a> {
    is_stderr: bool,
    text: Cow<'a, [u8]>,
    /// Whether the line continues in the next record of the same stream.
    continues: bool,
}

impl<'a> Part<'a> {
    /// Reads `TIME STREAM TAG TEXT`, as containerd and CRI-O write it.
    fn from_cri(line: &'a [u8]) -> Option<Self> {
        let mut words = line.splitn(4, |byte| *byte == b' ').skip(1);
        let stream = words.next()?;
        let tag = words.next()?;
        let text = words.next()?;
        let text = text.strip_suffix(b"\n").unwrap_or(text);
        (matches!(stream, b"stdout" | b"stderr") && matches!(tag, b"P" | b"F")).then(|| Self {
            is_stderr: stream == b"stderr",
            text: text.strip_suffix(b"\r").unwrap_or(text).into(),
            continues: tag == b"P",
        })
    }

    fn from_docker(line: &[u8]) -> Option<Self> {
        #[derive(Deserialize)]
        struct Record {
            log: String,
            stream: String,
        }
        let Record { log, stream } = serde_json::from_slice(line).ok()?;
        // Log shippers write the same records, but without the newline at the end of a whole line.
        let continues = !log.ends_with('\n') && log.len() >= DOCKER_PART_BYTES;
        let text = log.trim_end_matches('\n').as_bytes().to_vec();
        Some(Self { is_stderr: stream == "stderr", text: text.into(), continues })
    }
}

/// Whether the first bytes of a log are those of a container runtime.
pub(super) fn is_container_log(head: &[u8]) -> bool {
    head.trim_ascii_start().starts_with(b"{\"log\":") || Part::from_cri(head).is_some()
}

/// Yields whole lines. A part that continues becomes an empty line, so that line numbers stay those of the file.
pub(super) struct JoinedLines {
    input: BufReader<BoxedReader>,
    /// The unfinished lines of standard output and standard error.
    unfinished: [Vec<u8>; 2],
    output: Cursor<Vec<u8>>,
}

impl JoinedLines {
    pub(super) fn new(input: BoxedReader) -> Self {
        let input = BufReader::with_capacity(HEAD_BYTES, input);
        Self { input, unfinished: Default::default(), output: Cursor::default() }
    }

    /// The next line; empty at the end.
    fn next_line(&mut self) -> io::Result<Vec<u8>> {
        let mut line = Vec::new();
        (&mut self.input).take(MAX_LINE_BYTES as u64).read_until(b'\n', &mut line)?;
        if line.is_empty() {
            let rest = self.unfinished.iter_mut().find(|text| !text.is_empty());
            return Ok(rest.map_or(line, |text| [std::mem::take(text), vec![b'\n']].concat()));
        }
        let may_be_part =
            line.len() >= DOCKER_PART_BYTES || self.unfinished.iter().any(|text| !text.is_empty());
        let part =
            Part::from_cri(&line).or_else(|| Part::from_docker(may_be_part.then_some(&line)?));
        let Some(Part { is_stderr, text, continues }) = part else { return Ok(line) };
        let joined = &mut self.unfinished[usize::from(is_stderr)];
        joined.extend_from_slice(&text);
        let mut whole = if continues && joined.len() < MAX_LINE_BYTES {
            Vec::new()
        } else {
            std::mem::take(joined)
        };
        whole.push(b'\n');
        Ok(whole)
    }
}

impl Read for JoinedLines {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.output.fill_buf()?.is_empty() {
            self.output = Cursor::new(self.next_line()?);
        }
        self.output.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn joined(log: String) -> String {
        assert!(is_container_log(log.as_bytes()));
        io::read_to_string(JoinedLines::new(Box::new(Cursor::new(log)))).unwrap()
    }

    #[test]
    fn the_parts_of_each_stream_are_joined_in_the_place_of_the_last() {
        let log = "t stdout P a \nt stderr P x\r\nt stdout P b\nt stderr F y\nt stdout F \nother\nt stdout P cut";
        assert_eq!(joined(log.to_owned()), "\n\n\nxy\na b\nother\n\ncut\n");

        let part = "a".repeat(DOCKER_PART_BYTES);
        let records = [(&*part, "stdout"), ("x\n", "stderr"), (&part, "stdout"), ("b\n", "stdout")];
        let log =
            records.map(|(log, stream)| format!("{}\n", json!({"log": log, "stream": stream})));
        assert_eq!(joined(log.concat()), format!("\nx\n\n{part}{part}b\n"));
    }
}
