//! Makes a report smaller while it arrives, without ever holding all of it. Long texts lose their middle, and
//! long lists their end. Everything else stays, so the spec keeps its name and state. Each spec report that
//! lost something gets an entry that says what.
//!
//! `serde_json` cannot do this, because it holds each string as a whole.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::de::IgnoredAny;
use serde_json::{Value, json};
use thiserror::Error;

/// The name of the entry that says what was cut.
pub const ENTRY: &str = "Multibeam has cut this report";

/// The deepest nesting that is followed. Ginkgo's reports have less than ten levels.
const DEPTH: usize = 64;

/// The field that the offsets of a timeline refer to.
const WRITER: &str = "CapturedGinkgoWriterOutput";

/// The bytes are not a report, or are too many even without long texts and lists.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("expected a report that can be cut")]
pub struct Uncuttable;

/// Takes a report in pieces, and makes a smaller one of it.
#[derive(Debug)]
pub struct Cutter {
    /// The size that the result stays below, in bytes.
    limit: usize,
    /// A text keeps this many bytes of its beginning, and up to twice as many of its end.
    text_bytes: usize,
    /// A list that has this many bytes gets no more items.
    list_bytes: usize,
    /// How many objects and lists are around a spec report.
    spec_depth: usize,
    out: Vec<u8>,
    open: Vec<Open>,
    text: Option<Text>,
    /// Where the last text is in `out`, without its quotes.
    last_text: Range<usize>,
    /// What the current spec report has lost, by field.
    cuts: BTreeMap<String, Cut>,
    writer: Option<Gap>,
}

/// An object or list that has not ended.
#[derive(Debug)]
struct Open {
    start: usize,
    is_list: bool,
    /// Where the last key of an object is in `out`.
    key: Range<usize>,
    /// Where the items of a full list end in `out`.
    full_at: Option<usize>,
}

/// A text that has not ended. It is in `out` in up to three parts: its beginning, and the two latest ones.
#[derive(Debug, Default)]
struct Text {
    start: usize,
    /// Where the current part begins in `out`.
    part: usize,
    /// The text's length so far, without escapes.
    length: usize,
    /// The end of the text's beginning: the place in `out`, and the length without escapes.
    head: Option<(usize, usize)>,
    /// The length without escapes up to the current part.
    before_part: usize,
    cut: usize,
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
struct Cut {
    bytes: usize,
    items: usize,
}

/// What is missing in a text, in bytes without escapes.
#[derive(Debug, Clone, Copy)]
struct Gap {
    at: usize,
    cut: usize,
    /// The length of the notice that stands there instead.
    notice: usize,
}

impl Cutter {
    /// A cutter for the report of a spec or suite node that is larger than `limit` bytes.
    #[must_use]
    pub fn of_spec(limit: usize) -> Self {
        Self::new(limit, limit / 256, 0)
    }

    /// A cutter for the report of a suite that is larger than `limit` bytes. Each of its specs keeps little.
    #[must_use]
    pub fn of_suite(limit: usize) -> Self {
        Self::new(limit, limit / 8192, 2)
    }

    fn new(limit: usize, text_bytes: usize, spec_depth: usize) -> Self {
        // Keys, states, and times are texts as well.
        let text_bytes = text_bytes.max(256);
        Self {
            limit,
            text_bytes,
            list_bytes: 8 * text_bytes,
            spec_depth,
            out: Vec::new(),
            open: Vec::new(),
            text: None,
            last_text: 0..0,
            cuts: BTreeMap::new(),
            writer: None,
        }
    }

    /// Takes the next bytes.
    ///
    /// # Errors
    /// [`Uncuttable`]. Other mistakes in the JSON are left to whoever reads the result.
    pub fn push(&mut self, mut bytes: &[u8]) -> Result<(), Uncuttable> {
        while let Some((&byte, rest)) = bytes.split_first() {
            match &mut self.text {
                Some(text) => match text.read(bytes, &mut self.out, self.text_bytes) {
                    Some(rest) => {
                        self.end_text();
                        bytes = rest;
                    }
                    None => bytes = &[],
                },
                None => {
                    self.between_texts(byte)?;
                    bytes = rest;
                }
            }
            if self.out.len() > self.limit {
                return Err(Uncuttable);
            }
        }
        Ok(())
    }

    /// The smaller report.
    #[must_use]
    pub fn finish(self) -> Vec<u8> {
        self.out
    }

    fn between_texts(&mut self, byte: u8) -> Result<(), Uncuttable> {
        match byte {
            b'"' => {
                let start = self.out.len() + 1;
                self.text = Some(Text { start, part: start, ..Text::default() });
            }
            b'{' | b'[' if self.open.len() == DEPTH => return Err(Uncuttable),
            b'{' | b'[' => {
                if self.open.len() == self.spec_depth {
                    self.cuts.clear();
                }
                let (start, is_list) = (self.out.len(), byte == b'[');
                self.open.push(Open { start, is_list, key: 0..0, full_at: None });
            }
            b':' => {
                let object = self.open.last_mut().filter(|open| !open.is_list);
                object.ok_or(Uncuttable)?.key = self.last_text.clone();
            }
            b',' => self.end_item(),
            b'}' | b']' => {
                self.end_item();
                let closed = self.open.pop().ok_or(Uncuttable)?;
                self.out.push(byte);
                if self.open.len() == self.spec_depth && !self.cuts.is_empty() {
                    self.end_spec(closed.start)?;
                }
                return Ok(());
            }
            _ => {}
        }
        self.out.push(byte);
        Ok(())
    }

    /// Drops the item that has ended if its list was full before it.
    fn end_item(&mut self) {
        let is_of_specs = self.open.len() == self.spec_depth;
        let most = if is_of_specs { self.limit / 2 } else { self.list_bytes };
        let Some(list) = self.open.last_mut().filter(|open| open.is_list) else { return };
        match list.full_at {
            Some(end) => {
                self.out.truncate(end);
                self.cuts.entry(self.field()).or_default().items += 1;
            }
            None if self.out.len() - list.start >= most => list.full_at = Some(self.out.len()),
            None => {}
        }
    }

    fn end_text(&mut self) {
        let Some(text) = self.text.take() else { return };
        if let Some((place, at)) = text.head.filter(|_| text.cut > 0) {
            let notice = format!("\\n[multibeam: {} bytes are cut here]\\n", text.cut);
            self.out.splice(place..place, notice.bytes());
            let field = self.field();
            if field == WRITER {
                // Each of its two line breaks is written with two bytes.
                self.writer = Some(Gap { at, cut: text.cut, notice: notice.len() - 2 });
            }
            self.cuts.entry(field).or_default().bytes += text.cut;
        }
        self.last_text = text.start..self.out.len();
        self.out.push(b'"');
    }

    /// The keys that lead to the current value within its spec report, such as `Failure.Message`.
    fn field(&self) -> String {
        let objects = self.open.iter().skip(self.spec_depth).filter(|open| !open.is_list);
        let keys = objects.filter_map(|object| self.out.get(object.key.clone()));
        keys.map(String::from_utf8_lossy).collect::<Vec<_>>().join(".")
    }

    /// Makes a spec report that has lost something consistent again, and adds the entry that says so.
    fn end_spec(&mut self, start: usize) -> Result<(), Uncuttable> {
        let mut spec: Value = serde_json::from_slice(&self.out[start..]).map_err(|_| Uncuttable)?;
        repair(&mut spec, self.writer.take());
        let text = self.describe_cuts();
        let time = &spec["EndTime"];
        let offset = spec[WRITER].as_str().map_or(0, str::len);
        let entry = json!({
            "Visibility": "always",
            "Location": {"CustomMessage": "outside of the suite"},
            "Time": time,
            "TimelineLocation": {"Offset": offset, "Order": i32::MAX, "Time": time},
            "Name": ENTRY,
            "Value": {"AsJSON": json!(text).to_string(), "Representation": text},
        });
        let fields = spec.as_object_mut().ok_or(Uncuttable)?;
        match fields.entry("ReportEntries").or_insert(Value::Null) {
            Value::Array(entries) => entries.push(entry),
            none => *none = json!([entry]),
        }
        self.out.truncate(start);
        serde_json::to_writer(&mut self.out, &spec).map_err(|_| Uncuttable)
    }

    fn describe_cuts(&mut self) -> String {
        let mut text = format!("The report was larger than {} MiB. Left out:", self.limit >> 20);
        for (field, Cut { bytes, items }) in std::mem::take(&mut self.cuts) {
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

impl Text {
    /// Reads up to the closing quote, and returns what follows that, if it is among the bytes.
    fn read<'a>(&mut self, bytes: &'a [u8], out: &mut Vec<u8>, most: usize) -> Option<&'a [u8]> {
        // This loop sees every byte of a report, so it calls nothing for most of them.
        let (mut at, mut copied, mut written) = (0, 0, out.len() - self.part);
        while at < bytes.len() {
            let byte = bytes[at];
            self.escape = match self.escape {
                Escape::None if byte == b'"' => break,
                Escape::None => {
                    let begins_character = byte & 0xC0 != 0x80;
                    // Bytes that are not UTF-8 must not keep a part from ending.
                    let part = written + at - copied;
                    if part >= most && (begins_character || part >= most + 4) {
                        out.extend_from_slice(&bytes[copied..at]);
                        self.next_part(out);
                        (copied, written) = (at, 0);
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
            at += 1;
        }
        out.extend_from_slice(&bytes[copied..at]);
        bytes.get(at + 1..)
    }

    /// Begins a part, and drops the one before the part that has ended, unless that is the beginning.
    fn next_part(&mut self, out: &mut Vec<u8>) {
        let (place, length) = *self.head.get_or_insert((out.len(), self.length));
        if self.part > place {
            out.drain(place..self.part);
            self.cut = self.before_part - length;
        }
        (self.part, self.before_part) = (out.len(), self.length);
    }
}

/// Moves the moments of the timeline to where their output is now. And the value of an entry is JSON within a
/// text: if that was cut, Ginkgo could not read the report.
fn repair(value: &mut Value, writer: Option<Gap>) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| repair(item, writer)),
        Value::Object(fields) => {
            for (key, value) in fields {
                match (key.as_str(), &*value, writer) {
                    ("AsJSON", Value::String(text), _)
                        if serde_json::from_str::<IgnoredAny>(text).is_err() =>
                    {
                        *value = value.to_string().into();
                    }
                    ("Offset", Value::Number(offset), Some(Gap { at, cut, notice })) => {
                        let offset =
                            offset.as_u64().and_then(|offset| usize::try_from(offset).ok());
                        if let Some(offset) = offset.filter(|offset| *offset > at) {
                            *value =
                                offset.saturating_sub(cut).max(at).saturating_add(notice).into();
                        }
                    }
                    _ => repair(value, writer),
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests;
