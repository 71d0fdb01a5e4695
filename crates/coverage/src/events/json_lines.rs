//! Converts audit events in multi-line JSON, or in one JSON list, to one event per line.

use std::io::{self, Read};

use super::wrapped::LIST_KEYS;

/// How much is read at a time.
const CHUNK_BYTES: usize = 64 << 10;

/// Tracks nesting and strings while scanning JSON.
#[derive(Clone, Copy, Debug, Default)]
struct ScanState {
    depth: usize,
    in_string: bool,
    is_escaped: bool,
}

impl ScanState {
    /// Updates the state for the next byte of input.
    fn step(&mut self, byte: u8) {
        if self.in_string {
            if self.is_escaped {
                self.is_escaped = false;
            } else if byte == b'\\' {
                self.is_escaped = true;
            } else if byte == b'"' {
                self.in_string = false;
            }
            return;
        }
        match byte {
            b'"' => self.in_string = true,
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
    }
}

/// The nesting depth of events, judged from the start of a file: 2 for `{"items": [...]}` and similar wrappers, 1 for
/// `[...]`, and 0 for top-level events.
pub(super) fn event_depth(head: &[u8]) -> usize {
    // A plain-text log line may also start with a bracket.
    let array = head.trim_ascii_start().strip_prefix(b"[");
    if array.is_some_and(|rest| rest.trim_ascii_start().starts_with(b"{")) {
        return 1;
    }
    let mut state = ScanState::default();
    for (at, byte) in head.iter().enumerate() {
        if *byte == b'[' && state.depth == 1 && !state.in_string {
            let before = head[..at].trim_ascii_end();
            let key = before.strip_suffix(b":").unwrap_or(before).trim_ascii_end();
            if LIST_KEYS.iter().any(|list| key.ends_with(format!("\"{list}\"").as_bytes())) {
                return 2;
            }
        }
        state.step(*byte);
    }
    0
}

/// A reader that yields each object at a given depth as one line, and drops the surrounding JSON.
#[derive(Debug)]
pub(super) struct JsonLinesReader<R> {
    input: R,
    depth: usize,
    state: ScanState,
    chunk: Vec<u8>,
    output: Vec<u8>,
    consumed: usize,
}

impl<R: Read> JsonLinesReader<R> {
    pub(super) fn new(input: R, depth: usize) -> Self {
        let chunk = vec![0; CHUNK_BYTES];
        let output = Vec::new();
        Self { input, depth, state: ScanState::default(), chunk, output, consumed: 0 }
    }

    /// Reads one chunk of input, and puts its converted form into `output`. Returns false at the end of the input.
    fn fill(&mut self) -> io::Result<bool> {
        let read = self.input.read(&mut self.chunk)?;
        self.output.clear();
        self.consumed = 0;
        for byte in &self.chunk[..read] {
            let before = self.state.depth;
            self.state.step(*byte);
            let inside = before.max(self.state.depth) > self.depth;
            if inside {
                // Newlines are insignificant between JSON tokens, and cannot occur in strings.
                self.output.push(if *byte == b'\n' { b' ' } else { *byte });
            }
            if inside && self.state.depth == self.depth && before > self.depth {
                self.output.push(b'\n');
            }
        }
        Ok(read > 0)
    }
}

impl<R: Read> Read for JsonLinesReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.consumed == self.output.len() {
            if !self.fill()? {
                return Ok(0);
            }
        }
        let read = (&self.output[self.consumed..]).read(buffer)?;
        self.consumed += read;
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str) -> Vec<String> {
        let mut out = String::new();
        let depth = event_depth(text.as_bytes());
        JsonLinesReader::new(text.as_bytes(), depth).read_to_string(&mut out).unwrap();
        out.lines().map(|line| line.replace(' ', "")).collect()
    }

    #[test]
    fn events_become_lines() {
        let events = ["{\"a\":{\"b\":[{}]}}", "{\"c\":\"]}\\\"\"}"];
        for text in [
            "{\"kind\": \"EventList\",\n \"metadata\": {},\n \"items\": [\n  {\"a\": {\n\"b\": [{}]}},\n {\"c\": \"]}\\\"\"}]}",
            "[{\"a\": {\n\"b\": [{}]}},\n {\"c\": \"]}\\\"\"}]",
            "{\"a\": {\n\"b\": [{}]}}\n\n{\"c\":\n \"]}\\\"\"}\n",
        ] {
            assert_eq!(lines(text), events, "{text}");
        }
        assert_eq!(lines("{\"items\": [{\"a\": 1},{\"b"), ["{\"a\":1}", "{\"b"], "cut");
        assert_eq!(lines("}}]{\"a\":1}"), ["{\"a\":1}"]);
    }
}
