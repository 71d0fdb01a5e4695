//! Reads the texts of an XML file: between tags, in quotes, and in `<![CDATA[...]]>` sections.

use std::io::Read;

use super::JunitError;
use super::xml::{Until, Xml};

/// Replaces numbers that are not characters, such as half of a surrogate pair.
const REPLACEMENT: char = char::REPLACEMENT_CHARACTER;

/// Most bytes of a reference. A number can begin with many zeros.
const REFERENCE: usize = 4 << 10;

impl<R: Read> Xml<R> {
    /// Reads a text up to its end. Values of attributes go to the end of the tag's text, other texts to the keeper.
    pub(super) fn text(&mut self, until: Until) -> Result<(), JunitError> {
        let kept = matches!(until, Until::Quote(_));
        let stops = match until {
            Until::Quote(b'"') => DOUBLE,
            Until::Quote(_) => SINGLE,
            Until::Tag | Until::SectionEnd => TEXT,
        };
        // How many closing brackets come directly before.
        let mut brackets = 0;
        loop {
            if brackets >= 2 && self.source.peek()? == Some(b'>') {
                if until == Until::SectionEnd {
                    self.keeper.end_section();
                    return self.source.next().map(|_| ());
                }
                return Err(self.error("]]> in a text".to_owned()));
            }
            let Self { source, tag, keeper, .. } = self;
            let mut any = false;
            source.run(
                |byte| KINDS[usize::from(byte)] & stops == 0,
                |bytes| {
                    any |= !bytes.is_empty();
                    if kept {
                        tag.keep(bytes)
                    } else {
                        keeper.add(bytes);
                        Ok(())
                    }
                },
            )?;
            if any {
                brackets = 0;
            }
            let Some(byte) = self.source.peek()? else {
                return if until == Until::Tag { Ok(()) } else { Err(self.cut_off()) };
            };
            if byte == b'<' && until == Until::Tag {
                return Ok(());
            }
            self.source.next()?;
            let c = match byte {
                _ if until == Until::Quote(byte) => return Ok(()),
                b'<' if kept => return Err(self.error("a < in a value".to_owned())),
                b'&' if until != Until::SectionEnd => self.reference(until)?,
                b'\r' => {
                    // CR LF and a lone CR become a single LF.
                    if self.source.peek()? == Some(b'\n') {
                        self.source.next()?;
                    }
                    '\n'
                }
                0x80.. => self.multibyte(byte)?,
                _ => char::from(byte),
            };
            brackets = if byte == b']' { brackets + 1 } else { 0 };
            if !is_character(c) {
                let message =
                    format!("the character U+{:04X}, which XML does not allow", u32::from(c));
                return Err(self.error(message));
            }
            if kept {
                self.tag.keep(c.encode_utf8(&mut [0; 4]).as_bytes())?;
            } else {
                self.keeper.add(c.encode_utf8(&mut [0; 4]).as_bytes());
            }
        }
    }

    /// A character of more than one byte.
    fn multibyte(&mut self, first: u8) -> Result<char, JunitError> {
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
    fn reference(&mut self, until: Until) -> Result<char, JunitError> {
        self.piece.clear();
        let is_of_name = |byte: u8| byte.is_ascii_alphanumeric() || b"#_:.-".contains(&byte);
        while let Some(byte) = self.source.peek()?
            && is_of_name(byte)
            && self.piece.len() < REFERENCE
        {
            self.piece.push(byte);
            self.source.next()?;
        }
        let wrong = match self.source.peek()? {
            None => return Err(self.cut_off()),
            Some(b';') => {
                self.source.next()?;
                let name = std::str::from_utf8(&self.piece).unwrap_or_default();
                match character(name) {
                    Some(c) => return Ok(c),
                    None => {
                        format!("the entity &{name}; is unknown, and entities are not expanded")
                    }
                }
            }
            Some(_) => "an & without a ; after it".to_owned(),
        };
        Err(match until {
            Until::Quote(_) => self.in_value(&wrong),
            _ => self.error(wrong),
        })
    }
}

/// The bytes that need special treatment in a text, and so end a run of ordinary bytes. Each of the three
/// bits is a kind of text: a value in `"`, a value in `'`, or any other text.
const KINDS: [u8; 256] = {
    let mut kinds = [0; 256];
    let mut byte = 0;
    while byte < kinds.len() {
        // Characters of several bytes, characters that XML does not allow, and line ends, which are counted.
        if byte >= 0x80 || byte < 0x20 && byte != b'\t' as usize {
            kinds[byte] = DOUBLE | SINGLE | TEXT;
        }
        byte += 1;
    }
    kinds[b'<' as usize] = DOUBLE | SINGLE | TEXT;
    kinds[b'&' as usize] = DOUBLE | SINGLE | TEXT;
    kinds[b'"' as usize] = DOUBLE;
    kinds[b'\'' as usize] = SINGLE;
    kinds[b']' as usize] = TEXT;
    kinds
};
const DOUBLE: u8 = 1;
const SINGLE: u8 = 2;
const TEXT: u8 = 4;

/// The character that an entity stands for: one of XML's own entities, or the number of a character.
fn character(name: &str) -> Option<char> {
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
fn is_character(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}
