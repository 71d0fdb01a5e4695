//! Truncates an oversized Ginkgo JSON report as it streams in, without ever holding all of it. Long strings lose their
//! middle, and long arrays their end. Everything else stays, so the spec keeps its name and state. Each truncated spec
//! report gets a report entry that lists what was removed.
//!
//! `serde_json` cannot do this, because it holds each string as a whole.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::de::IgnoredAny;
use serde_json::{Value, json};
use thiserror::Error;

/// The name of the report entry that lists what was removed.
pub(crate) const TRUNCATION_ENTRY_NAME: &str = "Multibeam has cut this report";

/// Maximum JSON nesting. Ginkgo's reports have fewer than ten levels.
const MAX_DEPTH: usize = 64;

/// The field that the offsets of a timeline refer to.
const WRITER_OUTPUT_FIELD: &str = "CapturedGinkgoWriterOutput";

/// The input is not a report, or is too large even with its strings and arrays truncated.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("expected a report that can be cut")]
pub struct TruncationError;

/// Reads a report in chunks, and produces a truncated copy.
#[derive(Debug)]
pub struct ReportTruncator {
    /// The size that the result stays below, in bytes.
    limit: usize,
    /// A truncated string keeps this many bytes from its start, and between one and two times this many from its end.
    string_part_bytes: usize,
    /// A list that has this many bytes gets no more items.
    max_list_bytes: usize,
    /// How many objects and lists enclose a spec report.
    spec_depth: usize,
    out: Vec<u8>,
    open_containers: Vec<OpenContainer>,
    string: Option<OpenString>,
    /// The range of the last string in `out`, without its quotes.
    last_string: Range<usize>,
    /// How much was removed from the current spec report, by field.
    removed_by_field: BTreeMap<String, RemovedAmount>,
    removed_writer_output: Option<RemovedSpan>,
}

/// A JSON object or list that is not closed yet.
#[derive(Debug)]
struct OpenContainer {
    start: usize,
    is_list: bool,
    /// Where the last key of an object is in `out`.
    key: Range<usize>,
    /// Where the kept items end in `out`, once the list has reached its size limit.
    kept_items_end: Option<usize>,
}

/// A JSON string that is not closed yet. It is read in parts of about equal size. The truncator's output (`out`) keeps
/// only the first part, the latest complete part, and the part being read.
#[derive(Debug, Default)]
struct OpenString {
    start: usize,
    /// Where the current part begins in `out`.
    part_start: usize,
    /// The string's unescaped length so far.
    length: usize,
    /// The end of the first part: its offset in `out`, and its unescaped length.
    head: Option<(usize, usize)>,
    /// The string's unescaped length before the current part.
    length_before_part: usize,
    removed_bytes: usize,
    escape: Escape,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Escape {
    #[default]
    None,
    Backslash,
    Unicode {
        digits: u8,
        code: u32,
    },
}

#[derive(Debug, Default)]
struct RemovedAmount {
    bytes: usize,
    items: usize,
}

/// The span that was removed from a string, in unescaped bytes.
#[derive(Debug, Clone, Copy)]
struct RemovedSpan {
    start: usize,
    length: usize,
    /// The length of the notice that replaces the span.
    notice_length: usize,
}

impl ReportTruncator {
    /// Creates a truncator for the report of a spec or suite node that is larger than `limit` bytes.
    pub fn of_spec(limit: usize) -> Self {
        Self::new(limit, limit / 256, 0)
    }

    /// Creates a truncator for a suite report that is larger than `limit` bytes. It keeps much less of each spec.
    pub fn of_suite(limit: usize) -> Self {
        Self::new(limit, limit / 8192, 2)
    }

    fn new(limit: usize, string_bytes: usize, spec_depth: usize) -> Self {
        // Never cut short strings, because keys, states, and timestamps must stay intact.
        let string_bytes = string_bytes.max(256);
        Self {
            limit,
            string_part_bytes: string_bytes,
            max_list_bytes: 8 * string_bytes,
            spec_depth,
            out: Vec::new(),
            open_containers: Vec::new(),
            string: None,
            last_string: 0..0,
            removed_by_field: BTreeMap::new(),
            removed_writer_output: None,
        }
    }

    /// Processes the next chunk.
    ///
    /// # Errors
    /// [`TruncationError`]. Other JSON errors are left to the parser of the result.
    pub fn push(&mut self, mut bytes: &[u8]) -> Result<(), TruncationError> {
        while let Some((&byte, rest)) = bytes.split_first() {
            match &mut self.string {
                Some(string) => match string.read(bytes, &mut self.out, self.string_part_bytes) {
                    Some(rest) => {
                        self.end_string();
                        bytes = rest;
                    }
                    None => bytes = &[],
                },
                None => {
                    self.read_outside_string(byte)?;
                    bytes = rest;
                }
            }
            if self.out.len() > self.limit {
                return Err(TruncationError);
            }
        }
        Ok(())
    }

    /// Returns the truncated report.
    pub fn finish(self) -> Vec<u8> {
        self.out
    }

    fn read_outside_string(&mut self, byte: u8) -> Result<(), TruncationError> {
        match byte {
            b'"' => {
                let start = self.out.len() + 1;
                self.string =
                    Some(OpenString { start, part_start: start, ..OpenString::default() });
            }
            b'{' | b'[' if self.open_containers.len() == MAX_DEPTH => return Err(TruncationError),
            b'{' | b'[' => {
                if self.open_containers.len() == self.spec_depth {
                    self.removed_by_field.clear();
                }
                let start = self.out.len();
                let is_list = byte == b'[';
                self.open_containers.push(OpenContainer {
                    start,
                    is_list,
                    key: 0..0,
                    kept_items_end: None,
                });
            }
            b':' => {
                let object = self.open_containers.last_mut().filter(|open| !open.is_list);
                object.ok_or(TruncationError)?.key = self.last_string.clone();
            }
            b',' => self.end_item(),
            b'}' | b']' => {
                self.end_item();
                let closed = self.open_containers.pop().ok_or(TruncationError)?;
                self.out.push(byte);
                if self.open_containers.len() == self.spec_depth
                    && !self.removed_by_field.is_empty()
                {
                    self.end_spec(closed.start)?;
                }
                return Ok(());
            }
            _ => {}
        }
        self.out.push(byte);
        Ok(())
    }

    /// Handles the end of a list item. Drops the item if the list had already reached its size limit.
    fn end_item(&mut self) {
        let is_spec_list = self.open_containers.len() == self.spec_depth;
        let max_bytes = if is_spec_list { self.limit / 2 } else { self.max_list_bytes };
        let Some(list) = self.open_containers.last_mut().filter(|open| open.is_list) else {
            return;
        };
        match list.kept_items_end {
            Some(end) => {
                self.out.truncate(end);
                self.removed_by_field.entry(self.field_path()).or_default().items += 1;
            }
            None if self.out.len() - list.start >= max_bytes => {
                list.kept_items_end = Some(self.out.len())
            }
            None => {}
        }
    }

    fn end_string(&mut self) {
        let Some(string) = self.string.take() else { return };
        if let Some((head_end, head_length)) = string.head
            && string.removed_bytes > 0
        {
            let notice = format!("\\n[multibeam: {} bytes are cut here]\\n", string.removed_bytes);
            self.out.splice(head_end..head_end, notice.bytes());
            let field = self.field_path();
            if field == WRITER_OUTPUT_FIELD {
                // Each of the notice's two `\n` escapes is one byte shorter when unescaped.
                self.removed_writer_output = Some(RemovedSpan {
                    start: head_length,
                    length: string.removed_bytes,
                    notice_length: notice.len() - 2,
                });
            }
            self.removed_by_field.entry(field).or_default().bytes += string.removed_bytes;
        }
        self.last_string = string.start..self.out.len();
        self.out.push(b'"');
    }

    /// The keys that lead to the current value within its spec report, such as `Failure.Message`.
    fn field_path(&self) -> String {
        let objects =
            self.open_containers.iter().skip(self.spec_depth).filter(|open| !open.is_list);
        let keys = objects.filter_map(|object| self.out.get(object.key.clone()));
        keys.map(String::from_utf8_lossy).collect::<Vec<_>>().join(".")
    }

    /// Repairs the truncated spec report that begins at `start` in `out`, and adds the report entry that lists what was
    /// removed.
    fn end_spec(&mut self, start: usize) -> Result<(), TruncationError> {
        let mut spec: Value =
            serde_json::from_slice(&self.out[start..]).map_err(|_| TruncationError)?;
        repair(&mut spec, self.removed_writer_output.take());
        let text = self.describe_cuts();
        let time = &spec["EndTime"];
        let offset = spec[WRITER_OUTPUT_FIELD].as_str().map_or(0, str::len);
        let entry = json!({
            "Visibility": "always",
            "Location": {"CustomMessage": "outside of the suite"},
            "Time": time,
            "TimelineLocation": {"Offset": offset, "Order": i32::MAX, "Time": time},
            "Name": TRUNCATION_ENTRY_NAME,
            "Value": {"AsJSON": json!(text).to_string(), "Representation": text},
        });
        let fields = spec.as_object_mut().ok_or(TruncationError)?;
        match fields.entry("ReportEntries").or_insert(Value::Null) {
            Value::Array(entries) => entries.push(entry),
            missing_entries => *missing_entries = json!([entry]),
        }
        self.out.truncate(start);
        serde_json::to_writer(&mut self.out, &spec).map_err(|_| TruncationError)
    }

    fn describe_cuts(&mut self) -> String {
        let mut text = format!("The report was larger than {} MiB. Left out:", self.limit >> 20);
        for (field, RemovedAmount { bytes, items }) in std::mem::take(&mut self.removed_by_field) {
            if bytes > 0 {
                text.push_str(&format!("\n{bytes} bytes in the middle of {field}"));
            }
            if items > 0 {
                text.push_str(&format!("\n{items} items at the end of {field}"));
            }
        }
        text
    }
}

impl OpenString {
    /// Reads up to the closing quote. Returns the bytes after it, or `None` if the string continues.
    fn read<'a>(
        &mut self,
        bytes: &'a [u8],
        out: &mut Vec<u8>,
        max_part_bytes: usize,
    ) -> Option<&'a [u8]> {
        // This loop sees every byte of a report, so it avoids function calls for ordinary bytes.
        let mut index = 0;
        let mut copied = 0;
        let mut written = out.len() - self.part_start;
        while index < bytes.len() {
            let byte = bytes[index];
            self.escape = match self.escape {
                Escape::None if byte == b'"' => break,
                Escape::None => {
                    let begins_character = byte & 0xC0 != 0x80;
                    // End a part at a character boundary. Invalid UTF-8 may have no boundary, so end the part anyway
                    // after four more bytes.
                    let part_length = written + index - copied;
                    if part_length >= max_part_bytes
                        && (begins_character || part_length >= max_part_bytes + 4)
                    {
                        out.extend_from_slice(&bytes[copied..index]);
                        self.next_part(out);
                        copied = index;
                        written = 0;
                    }
                    self.length += 1;
                    if byte == b'\\' { Escape::Backslash } else { Escape::None }
                }
                Escape::Backslash if byte == b'u' => Escape::Unicode { digits: 0, code: 0 },
                Escape::Backslash => Escape::None,
                Escape::Unicode { digits, code } => {
                    // The value of a hexadecimal digit.
                    let code = (code << 4) | u32::from((byte & 0xF) + 9 * (byte >> 6));
                    if digits < 3 {
                        Escape::Unicode { digits: digits + 1, code }
                    } else {
                        self.length += usize::from(code >= 0x80) + usize::from(code >= 0x800);
                        Escape::None
                    }
                }
            };
            index += 1;
        }
        out.extend_from_slice(&bytes[copied..index]);
        bytes.get(index + 1..)
    }

    /// Starts a new part, and removes everything between the first part and the part that was just completed.
    fn next_part(&mut self, out: &mut Vec<u8>) {
        let (head_end, head_length) = *self.head.get_or_insert((out.len(), self.length));
        if self.part_start > head_end {
            out.drain(head_end..self.part_start);
            self.removed_bytes = self.length_before_part - head_length;
        }
        self.part_start = out.len();
        self.length_before_part = self.length;
    }
}

/// Adjusts timeline offsets for the removed output. Also quotes each truncated `AsJSON` value, because Ginkgo cannot
/// read a report in which that string is not valid JSON.
fn repair(value: &mut Value, removed_writer_output: Option<RemovedSpan>) {
    match value {
        Value::Array(items) => {
            items.iter_mut().for_each(|item| repair(item, removed_writer_output))
        }
        Value::Object(fields) => {
            for (key, value) in fields {
                match (key.as_str(), &*value, removed_writer_output) {
                    ("AsJSON", Value::String(text), _)
                        if serde_json::from_str::<IgnoredAny>(text).is_err() =>
                    {
                        *value = value.to_string().into();
                    }
                    (
                        "Offset",
                        Value::Number(offset),
                        Some(RemovedSpan { start, length, notice_length }),
                    ) => {
                        let offset =
                            offset.as_u64().and_then(|offset| usize::try_from(offset).ok());
                        if let Some(offset) = offset.filter(|offset| *offset > start) {
                            *value = offset
                                .saturating_sub(length)
                                .max(start)
                                .saturating_add(notice_length)
                                .into();
                        }
                    }
                    _ => repair(value, removed_writer_output),
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests;
