//! Writes XML like Go's `encoding/xml` with `Indent("  ", "    ")`.

use std::io::{self, Write};

/// Go's `xml.Header`.
pub(super) const XML_HEADER: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

const LINE_PREFIX: &str = "  ";
const INDENT: &str = "    ";

/// Writes indented elements. An element that has only text, or nothing, stays on one line.
#[derive(Debug)]
pub(super) struct XmlWriter<W> {
    out: W,
    depth: usize,
    has_output: bool,
    /// Whether the innermost open element has no other elements yet.
    childless: bool,
}

impl<W: Write> XmlWriter<W> {
    pub(super) fn new(out: W) -> Self {
        Self { out, depth: 0, has_output: false, childless: false }
    }

    pub(super) fn open(&mut self, name: &str, attributes: &[(&str, &str)]) -> io::Result<()> {
        self.new_line()?;
        self.depth += 1;
        self.childless = true;
        write!(self.out, "<{name}")?;
        for (attribute, value) in attributes {
            write!(self.out, " {attribute}=\"")?;
            escape(&mut self.out, value.as_bytes())?;
            self.out.write_all(b"\"")?;
        }
        self.out.write_all(b">")
    }

    pub(super) fn close(&mut self, name: &str) -> io::Result<()> {
        self.depth -= 1;
        if !self.childless {
            self.new_line()?;
        }
        self.childless = false;
        write!(self.out, "</{name}>")
    }

    /// Writes an element that has only text, which does not have to be valid UTF-8.
    pub(super) fn text_element(
        &mut self,
        name: &str,
        attributes: &[(&str, &str)],
        text: &[u8],
    ) -> io::Result<()> {
        self.open(name, attributes)?;
        escape(&mut self.out, text)?;
        self.close(name)
    }

    fn new_line(&mut self) -> io::Result<()> {
        if self.has_output {
            self.out.write_all(b"\n")?;
        }
        self.has_output = true;
        self.out.write_all(LINE_PREFIX.as_bytes())?;
        for _ in 0..self.depth {
            self.out.write_all(INDENT.as_bytes())?;
        }
        Ok(())
    }
}

/// `xml.EscapeText`: line ends and tabs become references. Characters that XML does not allow become
/// U+FFFD, and so does every byte that is not valid UTF-8.
fn escape(out: &mut impl Write, mut text: &[u8]) -> io::Result<()> {
    while !text.is_empty() {
        let (valid, has_invalid_byte) = match std::str::from_utf8(text) {
            Ok(valid) => (valid, false),
            Err(error) => {
                let valid = std::str::from_utf8(&text[..error.valid_up_to()]);
                (valid.expect("checked up to here"), true)
            }
        };
        escape_str(out, valid)?;
        text = &text[valid.len()..];
        if has_invalid_byte {
            out.write_all("\u{fffd}".as_bytes())?;
            text = &text[1..];
        }
    }
    Ok(())
}

fn escape_str(out: &mut impl Write, text: &str) -> io::Result<()> {
    let bytes = text.as_bytes();
    let mut written = 0;
    let mut index = 0;
    while index < bytes.len() {
        if !MAY_NEED_ESCAPE[usize::from(bytes[index])] {
            index += 1;
            continue;
        }
        let (reference, length) = match bytes[index] {
            b'"' => ("&#34;", 1),
            b'\'' => ("&#39;", 1),
            b'&' => ("&amp;", 1),
            b'<' => ("&lt;", 1),
            b'>' => ("&gt;", 1),
            b'\t' => ("&#x9;", 1),
            b'\n' => ("&#xA;", 1),
            b'\r' => ("&#xD;", 1),
            b'\0'..=0x1f => ("\u{fffd}", 1),
            // The byte is 0xEF. Of the three-byte characters that start with it, XML forbids only U+FFFE and U+FFFF.
            _ if matches!(bytes[index + 1..], [0xbf, 0xbe | 0xbf, ..]) => ("\u{fffd}", 3),
            _ => {
                index += 3;
                continue;
            }
        };
        out.write_all(&bytes[written..index])?;
        out.write_all(reference.as_bytes())?;
        index += length;
        written = index;
    }
    out.write_all(&bytes[written..])
}

/// The first bytes of characters that [`escape_str`] may have to escape. Captured output is large, and most
/// of it needs no escaping, so a table makes the usual case fast.
const MAY_NEED_ESCAPE: [bool; 256] = {
    let mut suspect = [false; 256];
    let mut byte = 0;
    while byte < 0x20 {
        suspect[byte] = true;
        byte += 1;
    }
    let special = b"\"'&<>\xef";
    let mut index = 0;
    while index < special.len() {
        suspect[special[index] as usize] = true;
        index += 1;
    }
    suspect
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_are_indented_and_leaves_stay_on_their_line() {
        let mut out = Vec::new();
        let mut xml = XmlWriter::new(&mut out);
        xml.open("a", &[("k", "1\n")]).unwrap();
        xml.text_element("b", &[], b"x").unwrap();
        xml.open("c", &[]).unwrap();
        xml.close("c").unwrap();
        xml.close("a").unwrap();
        let expected = "  <a k=\"1&#xA;\">\n      <b>x</b>\n      <c></c>\n  </a>";
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }

    #[test]
    fn characters_that_xml_does_not_allow_are_replaced() {
        let mut out = Vec::new();
        escape(&mut out, b"\x00<\xe2\x82&\r\xef\xbf\xbe\x7f\"'\t>\xef\xbf\xbd\xef\xbc\x81")
            .unwrap();
        let expected = "\u{fffd}&lt;\u{fffd}\u{fffd}&amp;&#xD;\u{fffd}\u{7f}&#34;&#39;&#x9;&gt;\u{fffd}\u{ff01}";
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }
}
