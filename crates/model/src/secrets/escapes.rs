//! Unescapes text for the secret search, and maps decoded positions back to the original.

use std::ops::Range;

/// Programs wrap Base64 after 60, 64, or 76 characters.
const MIN_WRAPPED_LINE_LEN: usize = 60;

/// A kind of escape.
pub(super) struct Escape {
    /// The byte that starts the escape.
    marker: u8,
    /// Parses the bytes after the marker. Returns the decoded value and the number of bytes consumed.
    parse: fn(&[u8]) -> Option<(EscapeValue, usize)>,
}

enum EscapeValue {
    Byte(u8),
    Char(char),
}

/// The escape sequences of JSON, YAML, Go, and shells; of URLs; and of XML and HTML.
pub(super) const ESCAPES: [Escape; 3] = [
    Escape { marker: b'\\', parse: parse_backslash_escape },
    Escape { marker: b'%', parse: parse_hex_byte },
    Escape { marker: b'&', parse: parse_xml_entity },
];

/// A text in which one kind of escape has been decoded.
#[derive(Default)]
pub(super) struct UnescapedText {
    pub(super) text: Vec<u8>,
    /// For each escape: its decoded range in `text`, and its range in the original.
    escapes: Vec<(Range<usize>, Range<usize>)>,
}

impl UnescapedText {
    /// Decodes one kind of escape in `text`. Returns `None` if the text has no such escape.
    pub(super) fn new(text: &[u8], escape: &Escape) -> Option<Self> {
        if !text.contains(&escape.marker) {
            return None;
        }
        let mut decoded = Self::default();
        let mut offset = 0;
        while let Some(next) = text[offset..].iter().position(|byte| *byte == escape.marker) {
            let start = offset + next;
            offset = start + 1;
            let Some((replacement, length)) = (escape.parse)(&text[offset..]) else { continue };
            offset += length;
            match replacement {
                EscapeValue::Byte(byte) => decoded.replace(text, start..offset, &[byte]),
                EscapeValue::Char(ch) => {
                    decoded.replace(text, start..offset, ch.encode_utf8(&mut [0; 4]).as_bytes());
                }
            }
        }
        decoded.finish(text)
    }

    /// Joins line-wrapped Base64, removing any indentation. Returns `None` if the text contains no wrapped Base64.
    pub(super) fn from_wrapped_base64(text: &[u8]) -> Option<Self> {
        let mut decoded = Self::default();
        let mut end = 0;
        let is_base64 = |byte: &u8| byte.is_ascii_alphanumeric() || b"+/_-".contains(byte);
        for line in text.split_inclusive(|byte| *byte == b'\n') {
            end += line.len();
            let content = line.trim_ascii_end();
            let last = content.last_chunk::<MIN_WRAPPED_LINE_LEN>();
            if end < text.len() && last.is_some_and(|last| last.iter().all(is_base64)) {
                let indent = text[end..].iter().take_while(|byte| b" \t".contains(byte)).count();
                decoded.replace(text, end - line.len() + content.len()..end + indent, &[]);
            }
        }
        decoded.finish(text)
    }

    /// Where a part of the decoded text is in the original.
    pub(super) fn original_range(&self, part: Range<usize>) -> Range<usize> {
        self.origin_of_byte(part.start).start..self.origin_of_byte(part.end - 1).end
    }

    fn origin_of_byte(&self, offset: usize) -> Range<usize> {
        let before = self.escapes.partition_point(|(replacement, _)| replacement.start <= offset);
        let offset = match self.escapes[..before].last() {
            Some((replacement, original)) if offset < replacement.end => return original.clone(),
            Some((replacement, original)) => original.end + (offset - replacement.end),
            None => offset,
        };
        offset..offset + 1
    }

    /// Copies the unchanged text that precedes the `original` range, then appends `replacement` in place of that range.
    fn replace(&mut self, text: &[u8], original: Range<usize>, replacement: &[u8]) {
        let copied = self.escapes.last().map_or(0, |(_, last)| last.end);
        self.text.extend_from_slice(&text[copied..original.start]);
        let start = self.text.len();
        self.text.extend_from_slice(replacement);
        self.escapes.push((start..self.text.len(), original));
    }

    /// Copies the text after the last escape. Returns `None` if nothing was replaced.
    fn finish(mut self, text: &[u8]) -> Option<Self> {
        self.text.extend_from_slice(&text[self.escapes.last()?.1.end..]);
        Some(self)
    }
}

fn parse_number(digits: &[u8], radix: u32) -> Option<u32> {
    digits.iter().try_fold(0_u32, |sum, digit| {
        sum.checked_mul(radix)?.checked_add(char::from(*digit).to_digit(radix)?)
    })
}

fn parse_hex_byte(rest: &[u8]) -> Option<(EscapeValue, usize)> {
    Some((EscapeValue::Byte(u8::try_from(parse_number(rest.get(..2)?, 16)?).ok()?), 2))
}

fn parse_backslash_escape(rest: &[u8]) -> Option<(EscapeValue, usize)> {
    let hex = |digits: Range<usize>| parse_number(rest.get(digits)?, 16);
    let (code, length) = match *rest.first()? {
        b'x' => return parse_hex_byte(&rest[1..]).map(|(byte, length)| (byte, length + 1)),
        b'u' => match hex(1..5)? {
            high @ 0xd800..0xdc00 if rest[5..].starts_with(br"\u") => {
                (0x1_0000 + ((high & 0x3ff) << 10) + (hex(7..11)? & 0x3ff), 11)
            }
            code => (code, 5),
        },
        b'U' => (hex(1..9)?, 9),
        b'n' => (0x0a, 1),
        b'r' => (0x0d, 1),
        b't' => (0x09, 1),
        other if other == b' ' || other.is_ascii_punctuation() => (other.into(), 1),
        _ => return None,
    };
    Some((EscapeValue::Char(char::from_u32(code)?), length))
}

fn parse_xml_entity(rest: &[u8]) -> Option<(EscapeValue, usize)> {
    let end = rest.iter().take("#x0010FFFF;".len()).position(|byte| *byte == b';')?;
    let ch = match &rest[..end] {
        b"amp" => '&',
        b"lt" => '<',
        b"gt" => '>',
        b"quot" => '"',
        b"apos" => '\'',
        [b'#', b'x' | b'X', digits @ ..] => char::from_u32(parse_number(digits, 16)?)?,
        [b'#', digits @ ..] => char::from_u32(parse_number(digits, 10)?)?,
        _ => return None,
    };
    Some((EscapeValue::Char(ch), end + 1))
}
