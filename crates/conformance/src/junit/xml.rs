//! Reads XML as a stream, and refuses exactly what Go's `encoding/xml` refuses.
//!
//! Only XML that is not well-formed is rejected. Like Go, the parser accepts a repeated attribute, text around the
//! root, and violations of validity or namespace rules. Only one tag is kept at a time; text is checked, and kept only
//! on request. Entities are never expanded, except for XML's five predefined ones.

use std::io::Read;
use std::ops::Range;

use super::JunitError;
use super::case_text::TextCapture;
use super::names::is_xml_name;
use super::source::ByteSource;
use crate::limits::{MAX_XML_DEPTH, MAX_XML_TAG_BYTES};

/// Where a text ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TextTerminator {
    /// The next tag, or the end of the file.
    Tag,
    /// The closing quote of an attribute value.
    Quote(u8),
    /// `]]>`
    CdataEnd,
}

/// A parser event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Token {
    /// An element starts; [`XmlParser::tag`] is its tag.
    Start,
    /// The innermost element ends.
    End,
    /// The file ends.
    Eof,
}

/// A start tag.
#[derive(Debug, Default)]
pub(super) struct Tag {
    /// Line, from 1.
    pub(super) line: u64,
    /// The tag's name, followed by the keys and values of its attributes. The ranges below index into this buffer.
    text: String,
    name: Range<usize>,
    /// The key of the last attribute, without its namespace prefix.
    key: Range<usize>,
    attributes: Vec<(Range<usize>, Range<usize>)>,
}

/// A streaming XML tokenizer.
pub(super) struct XmlParser<R> {
    /// The file.
    pub(super) source: ByteSource<R>,
    /// The last start tag, or the tag that is being read.
    pub(super) tag: Tag,
    /// The names of the open elements, concatenated. `open_offsets` has the start of each.
    open_names: String,
    open_offsets: Vec<usize>,
    /// Whether the last tag was like `<a/>`, so that the end of its element comes next.
    is_self_closing: bool,
    /// A name or instruction that is being read.
    pub(super) scratch: Vec<u8>,
    /// Receives all text outside of tags.
    pub(super) capture: TextCapture,
}

impl<R: Read> XmlParser<R> {
    pub(super) fn new(input: R) -> Self {
        Self {
            source: ByteSource::new(input),
            tag: Tag::default(),
            open_names: String::new(),
            open_offsets: Vec::new(),
            is_self_closing: false,
            scratch: Vec::new(),
            capture: TextCapture::default(),
        }
    }

    /// Whether nothing has been read yet.
    pub(super) fn is_at_start(&self) -> bool {
        self.tag.line == 0
    }

    /// The next bytes, as far as they are in the buffer.
    pub(super) fn lookahead(&mut self) -> Result<&[u8], JunitError> {
        self.source.fill_buffer()
    }

    /// The next start or end of an element.
    pub(super) fn next(&mut self) -> Result<Token, JunitError> {
        if std::mem::take(&mut self.is_self_closing) {
            self.close_element();
            return Ok(Token::End);
        }
        loop {
            if self.source.peek()? != Some(b'<') {
                self.read_text(TextTerminator::Tag)?;
            }
            if self.source.peek()?.is_none() {
                return Ok(Token::Eof);
            }
            self.tag.line = self.source.line();
            self.source.next()?;
            match self.source.peek()? {
                Some(b'/') => {
                    self.source.next()?;
                    return self.read_end_tag();
                }
                Some(b'?') => {
                    self.source.next()?;
                    self.skip_instruction()?;
                }
                Some(b'!') => {
                    self.source.next()?;
                    self.consume_declaration()?;
                }
                _ => return self.read_start_tag(),
            }
        }
    }

    fn close_element(&mut self) {
        if let Some(start) = self.open_offsets.pop() {
            self.open_names.truncate(start);
        }
    }

    fn read_start_tag(&mut self) -> Result<Token, JunitError> {
        self.read_name("the name of an element")?;
        let Tag { text, name, attributes, line, .. } = &mut self.tag;
        text.clear();
        attributes.clear();
        *name = append_utf8(text, &self.scratch);
        if self.open_offsets.len() >= MAX_XML_DEPTH
            || self.open_names.len() as u64 > MAX_XML_TAG_BYTES
        {
            let description = format!("elements nested deeper than {MAX_XML_DEPTH}");
            return Err(JunitError::Limit { line: *line, what: description });
        }
        self.open_offsets.push(self.open_names.len());
        self.open_names.push_str(text);
        loop {
            self.skip_whitespace()?;
            match self.source.peek()? {
                Some(b'>') => {
                    self.source.next()?;
                    return Ok(Token::Start);
                }
                Some(b'/') => {
                    self.source.next()?;
                    self.expect(b'>', "/> at the end of a tag")?;
                    self.is_self_closing = true;
                    return Ok(Token::Start);
                }
                _ => self.read_attribute()?,
            }
        }
    }

    fn read_attribute(&mut self) -> Result<(), JunitError> {
        self.read_name("an attribute or the end of the tag")?;
        let key = append_utf8(&mut self.tag.text, &self.scratch);
        self.tag.key = key.end - local_name(&self.tag.text[key.clone()]).len()..key.end;
        self.skip_whitespace()?;
        if self.source.peek()? != Some(b'=') {
            return Err(self.tag_error("an attribute without ="));
        }
        self.source.next()?;
        self.skip_whitespace()?;
        match self.source.next()? {
            Some(quote @ (b'"' | b'\'')) => {
                let start = self.tag.text.len();
                self.read_text(TextTerminator::Quote(quote))?;
                self.tag.attributes.push((self.tag.key.clone(), start..self.tag.text.len()));
                Ok(())
            }
            _ => Err(self.tag_error("a value without quotes")),
        }
    }

    fn read_end_tag(&mut self) -> Result<Token, JunitError> {
        self.read_name("the name of an element after </")?;
        let expected = self.open_offsets.last().map(|start| &self.open_names[*start..]);
        if expected.map(str::as_bytes) != Some(&self.scratch[..]) {
            let actual = String::from_utf8_lossy(&self.scratch);
            let message = match expected {
                Some(name) => format!("expected </{name}>, found </{actual}>"),
                None => format!("</{actual}> does not end any element"),
            };
            return Err(self.error(message));
        }
        self.skip_whitespace()?;
        self.expect(b'>', "> at the end of a tag")?;
        self.close_element();
        Ok(Token::End)
    }

    /// Reads a name into `scratch`.
    pub(super) fn read_name(&mut self, expected: &str) -> Result<(), JunitError> {
        let Self { source, scratch, tag, .. } = self;
        scratch.clear();
        let is_name_byte = |byte: u8| {
            byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b':' | b'.' | b'-' | 0x80..)
        };
        source.consume_while(is_name_byte, |bytes| append_checked(scratch, bytes, tag.line))?;
        let colons = scratch.iter().filter(|byte| **byte == b':').count();
        if is_xml_name(scratch) && colons <= 1 {
            return Ok(());
        }
        if self.scratch.is_empty() && self.source.peek()?.is_none() {
            return Err(self.unexpected_eof());
        }
        Err(self.error(format!("expected {expected}")))
    }

    pub(super) fn skip_whitespace(&mut self) -> Result<(), JunitError> {
        while let Some(b' ' | b'\t' | b'\r' | b'\n') = self.source.peek()? {
            self.source.next()?;
        }
        Ok(())
    }

    pub(super) fn expect(&mut self, byte: u8, expected: &str) -> Result<(), JunitError> {
        match self.read_byte()? {
            actual if actual == byte => Ok(()),
            _ => Err(self.error(format!("expected {expected}"))),
        }
    }

    /// The next byte. It is an error if there is none.
    pub(super) fn read_byte(&mut self) -> Result<u8, JunitError> {
        self.source.next()?.ok_or_else(|| self.unexpected_eof())
    }

    /// Rejects a token that is too long.
    pub(super) fn check_length(&self, length: usize) -> Result<(), JunitError> {
        check_length(length, self.tag.line)
    }

    pub(super) fn error(&self, message: String) -> JunitError {
        JunitError::Xml { line: self.source.line(), message }
    }

    /// An error in the value that is being read.
    pub(super) fn value_error(&self, problem: &str) -> JunitError {
        let key = &self.tag.text[self.tag.key.clone()];
        self.error(format!("in the attribute {key}, {problem}"))
    }

    fn tag_error(&self, problem: &str) -> JunitError {
        let message = format!("in the tag <{}>, {problem}", self.tag.full_name());
        JunitError::Xml { line: self.source.line(), message }
    }

    /// The error for a file that ends between tags, while this many elements are open.
    pub(super) fn eof_between_tags(&self, depth: usize) -> JunitError {
        self.error(match depth {
            0 => "no element, expected <testsuites>".to_owned(),
            depth => format!("the file ends while {depth} elements are open"),
        })
    }

    /// The error for a file that ends inside a tag or section.
    pub(super) fn unexpected_eof(&self) -> JunitError {
        self.error("the file ends within a tag or section".to_owned())
    }
}

/// Adds bytes that are known to be UTF-8, and returns their range.
fn append_utf8(text: &mut String, bytes: &[u8]) -> Range<usize> {
    let start = text.len();
    text.push_str(&String::from_utf8_lossy(bytes));
    start..text.len()
}

/// Appends bytes to a buffer, and fails if it grows too long.
fn append_checked(buffer: &mut Vec<u8>, bytes: &[u8], line: u64) -> Result<(), JunitError> {
    buffer.extend_from_slice(bytes);
    check_length(buffer.len(), line)
}

fn check_length(length: usize, line: u64) -> Result<(), JunitError> {
    if length as u64 <= MAX_XML_TAG_BYTES {
        return Ok(());
    }
    Err(JunitError::Limit { line, what: format!("a tag of more than {MAX_XML_TAG_BYTES} bytes") })
}

impl Tag {
    /// Adds bytes to the value that is being read. They must be complete characters.
    pub(super) fn append_value(&mut self, bytes: &[u8]) -> Result<(), JunitError> {
        self.text.push_str(std::str::from_utf8(bytes).unwrap_or_default());
        check_length(self.text.len(), self.line)
    }

    fn full_name(&self) -> &str {
        &self.text[self.name.clone()]
    }

    /// The name without its namespace prefix.
    pub(super) fn name(&self) -> &str {
        local_name(self.full_name())
    }

    /// The key and value of each attribute. Namespace prefixes are removed from the keys.
    pub(super) fn attributes(&self) -> impl DoubleEndedIterator<Item = (&str, &str)> {
        let texts = |(key, value): &(Range<usize>, Range<usize>)| {
            (&self.text[key.clone()], &self.text[value.clone()])
        };
        self.attributes.iter().map(texts)
    }

    /// The value of an attribute: the last one if there are several, and empty if there is none.
    pub(super) fn attribute(&self, name: &str) -> &str {
        let attribute = self.attributes().rfind(|(key, _)| *key == name);
        attribute.map_or("", |(_, value)| value)
    }
}

fn local_name(name: &str) -> &str {
    match name.split_once(':') {
        Some((prefix, local)) if !prefix.is_empty() && !local.is_empty() => local,
        _ => name,
    }
}
