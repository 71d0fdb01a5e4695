//! Reads the texts of an XML file: between tags, in quotes, and in `<![CDATA[...]]>` sections.

use std::io::Read;

use super::JunitError;
use super::xml::{TextTerminator, XmlParser};

/// Substituted for a numeric reference that is not a valid character, such as half of a surrogate pair.
const REPLACEMENT: char = char::REPLACEMENT_CHARACTER;

/// The size limit of an entity or character reference. It is generous because a valid numeric reference can have many
/// leading zeros.
const MAX_REFERENCE_BYTES: usize = 4 << 10;

impl<R: Read> XmlParser<R> {
    /// Reads a text up to its terminator. Attribute values are appended to the tag, other text to the text capture.
    pub(super) fn read_text(&mut self, terminator: TextTerminator) -> Result<(), JunitError> {
        let is_attribute = matches!(terminator, TextTerminator::Quote(_));
        let stop_mask = match terminator {
            TextTerminator::Quote(b'"') => DOUBLE_QUOTED,
            TextTerminator::Quote(_) => SINGLE_QUOTED,
            TextTerminator::Tag | TextTerminator::CdataEnd => ELEMENT_TEXT,
        };
        // The number of consecutive `]` just read, to detect `]]>`.
        let mut brackets = 0;
        loop {
            if brackets >= 2 && self.source.peek()? == Some(b'>') {
                if terminator == TextTerminator::CdataEnd {
                    self.capture.end_cdata();
                    return self.source.next().map(|_| ());
                }
                return Err(self.error("]]> in a text".to_owned()));
            }
            let Self { source, tag, capture, .. } = self;
            let mut consumed_any = false;
            source.consume_while(
                |byte| STOP_MASKS[usize::from(byte)] & stop_mask == 0,
                |bytes| {
                    consumed_any |= !bytes.is_empty();
                    if is_attribute {
                        tag.append_value(bytes)
                    } else {
                        capture.add(bytes);
                        Ok(())
                    }
                },
            )?;
            if consumed_any {
                brackets = 0;
            }
            let Some(byte) = self.source.peek()? else {
                return if terminator == TextTerminator::Tag {
                    Ok(())
                } else {
                    Err(self.unexpected_eof())
                };
            };
            if byte == b'<' && terminator == TextTerminator::Tag {
                return Ok(());
            }
            self.source.next()?;
            if terminator == TextTerminator::Quote(byte) {
                return Ok(());
            }
            let c = match byte {
                b'<' if is_attribute => return Err(self.error("a < in a value".to_owned())),
                b'&' if terminator != TextTerminator::CdataEnd => {
                    self.read_reference(terminator)?
                }
                b'\r' => {
                    // CR LF and a lone CR become a single LF.
                    if self.source.peek()? == Some(b'\n') {
                        self.source.next()?;
                    }
                    '\n'
                }
                0x80.. => self.read_multibyte_char(byte)?,
                _ => char::from(byte),
            };
            brackets = if byte == b']' { brackets + 1 } else { 0 };
            if !is_xml_char(c) {
                let message =
                    format!("the character U+{:04X}, which XML does not allow", u32::from(c));
                return Err(self.error(message));
            }
            if is_attribute {
                self.tag.append_value(c.encode_utf8(&mut [0; 4]).as_bytes())?;
            } else {
                self.capture.add(c.encode_utf8(&mut [0; 4]).as_bytes());
            }
        }
    }

    /// Decodes a multi-byte UTF-8 character whose first byte has been read.
    fn read_multibyte_char(&mut self, first: u8) -> Result<char, JunitError> {
        let length = match first {
            0xc2..=0xdf => 2,
            0xe0..=0xef => 3,
            0xf0..=0xf4 => 4,
            _ => 1,
        };
        let mut bytes = [first, 0, 0, 0];
        for byte in &mut bytes[1..length] {
            let Some(next @ 0x80..=0xbf) = self.source.peek()? else { break };
            self.source.next()?;
            *byte = next;
        }
        let text = std::str::from_utf8(&bytes[..length]).ok();
        text.and_then(|text| text.chars().next()).ok_or_else(|| JunitError::Encoding {
            line: self.source.line(),
            encoding: "invalid UTF-8".to_owned(),
        })
    }

    /// Reads a reference to a character, whose `&` has been read.
    fn read_reference(&mut self, terminator: TextTerminator) -> Result<char, JunitError> {
        self.scratch.clear();
        let is_name_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"#_:.-".contains(&byte);
        while let Some(byte) = self.source.peek()?
            && is_name_byte(byte)
            && self.scratch.len() < MAX_REFERENCE_BYTES
        {
            self.scratch.push(byte);
            self.source.next()?;
        }
        let problem = match self.source.peek()? {
            None => return Err(self.unexpected_eof()),
            Some(b';') => {
                self.source.next()?;
                let name = std::str::from_utf8(&self.scratch).unwrap_or_default();
                match resolve_entity(name) {
                    Some(c) => return Ok(c),
                    None => {
                        format!("the entity &{name}; is unknown, and entities are not expanded")
                    }
                }
            }
            Some(_) => "an & without a ; after it".to_owned(),
        };
        Err(match terminator {
            TextTerminator::Quote(_) => self.value_error(&problem),
            _ => self.error(problem),
        })
    }
}

/// For each byte value, the contexts in which that byte needs special treatment and stops the bulk copying of text.
/// Each context is a bit: [`DOUBLE_QUOTED`] and [`SINGLE_QUOTED`] attribute values, and [`ELEMENT_TEXT`].
const STOP_MASKS: [u8; 256] = {
    let mut kinds = [0; 256];
    let mut byte = 0;
    while byte < kinds.len() {
        // Non-ASCII bytes must be decoded, line ends counted, and other control characters except tabs rejected.
        if byte >= 0x80 || byte < 0x20 && byte != b'\t' as usize {
            kinds[byte] = DOUBLE_QUOTED | SINGLE_QUOTED | ELEMENT_TEXT;
        }
        byte += 1;
    }
    kinds[b'<' as usize] = DOUBLE_QUOTED | SINGLE_QUOTED | ELEMENT_TEXT;
    kinds[b'&' as usize] = DOUBLE_QUOTED | SINGLE_QUOTED | ELEMENT_TEXT;
    kinds[b'"' as usize] = DOUBLE_QUOTED;
    kinds[b'\'' as usize] = SINGLE_QUOTED;
    kinds[b']' as usize] = ELEMENT_TEXT;
    kinds
};
const DOUBLE_QUOTED: u8 = 1;
const SINGLE_QUOTED: u8 = 2;
const ELEMENT_TEXT: u8 = 4;

/// Resolves one of XML's five predefined entities, or a numeric character reference such as `#x41`.
fn resolve_entity(name: &str) -> Option<char> {
    let Some(number) = name.strip_prefix('#') else {
        return Some(match name {
            "lt" => '<',
            "gt" => '>',
            "amp" => '&',
            "apos" => '\'',
            "quot" => '"',
            _ => return None,
        });
    };
    let (digits, radix) = match number.strip_prefix('x') {
        Some(digits) => (digits, 16),
        None => (number, 10),
    };
    let is_digit = |c: char| c.is_digit(radix);
    let number =
        digits.chars().all(is_digit).then(|| u32::from_str_radix(digits, radix).ok())??;
    (number <= u32::from(char::MAX)).then(|| char::from_u32(number).unwrap_or(REPLACEMENT))
}

/// Whether XML 1.0 allows a character.
fn is_xml_char(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}
