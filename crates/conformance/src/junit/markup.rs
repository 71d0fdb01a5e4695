//! Skips the parts of an XML file that are neither tags nor text: instructions `<?...?>`, comments, and
//! declarations such as a document type.

use std::io::Read;

use super::JunitError;
use super::xml::{TextTerminator, XmlParser};

impl<R: Read> XmlParser<R> {
    /// Skips a processing instruction whose `<?` has been read. Checks the version and encoding in `<?xml ...?>`.
    pub(super) fn skip_instruction(&mut self) -> Result<(), JunitError> {
        self.read_name("the name of an instruction after <?")?;
        let is_xml = self.scratch == b"xml";
        self.skip_whitespace()?;
        self.scratch.clear();
        let mut last = 0;
        loop {
            let byte = self.read_byte()?;
            if (last, byte) == (b'?', b'>') {
                break;
            }
            last = byte;
            if is_xml {
                self.scratch.push(byte);
                self.check_length(self.scratch.len())?;
            }
        }
        if !is_xml {
            return Ok(());
        }
        let content = String::from_utf8_lossy(&self.scratch);
        let version = attribute_value(&content, "version").unwrap_or_default();
        if !matches!(version, "" | "1.0") {
            return Err(self.error(format!("XML version {version}, expected 1.0")));
        }
        let encoding = attribute_value(&content, "encoding").unwrap_or_default();
        if !encoding.is_empty() && !encoding.eq_ignore_ascii_case("utf-8") {
            let encoding = encoding.to_owned();
            return Err(JunitError::Encoding { line: self.tag.line, encoding });
        }
        Ok(())
    }

    /// Consumes a comment, CDATA section, or declaration whose `<!` has been read.
    pub(super) fn consume_declaration(&mut self) -> Result<(), JunitError> {
        match self.read_byte()? {
            b'-' => {
                self.expect(b'-', "<!-- at the beginning of a comment")?;
                self.skip_past_double_dash()?;
                self.expect(b'>', "no -- within a comment")
            }
            b'[' => {
                for byte in *b"CDATA[" {
                    self.expect(byte, "<![CDATA[")?;
                }
                self.read_text(TextTerminator::CdataEnd)
            }
            _ => self.skip_doctype(),
        }
    }

    /// Skips everything up to the next two dashes.
    fn skip_past_double_dash(&mut self) -> Result<(), JunitError> {
        let mut last = 0;
        loop {
            let byte = self.read_byte()?;
            if (last, byte) == (b'-', b'-') {
                return Ok(());
            }
            last = byte;
        }
    }

    /// Skips a document type up to its last `>`. It can contain other declarations, quotes, and comments.
    fn skip_doctype(&mut self) -> Result<(), JunitError> {
        let mut depth = 0_u64;
        let mut quote = None;
        let mut lookahead = None;
        loop {
            // If `try_skip_comment` found no comment, the byte at which it stopped still has to be processed.
            let byte = match lookahead.take() {
                Some(byte) => byte,
                None => self.read_byte()?,
            };
            match (quote, byte) {
                (Some(open), _) if open == byte => quote = None,
                (Some(_), _) => {}
                (None, b'"' | b'\'') => quote = Some(byte),
                (None, b'>') if depth == 0 => return Ok(()),
                (None, b'>') => depth -= 1,
                (None, b'<') => {
                    lookahead = self.try_skip_comment()?;
                    depth += u64::from(lookahead.is_some());
                }
                _ => {}
            }
        }
    }

    /// Skips a comment whose `<` has been read. If it is not a comment, returns the first byte that does not match.
    fn try_skip_comment(&mut self) -> Result<Option<u8>, JunitError> {
        for expected in *b"!--" {
            let byte = self.read_byte()?;
            if byte != expected {
                return Ok(Some(byte));
            }
        }
        let mut last = [0; 2];
        loop {
            let byte = self.read_byte()?;
            if (last, byte) == (*b"--", b'>') {
                return Ok(None);
            }
            last = [last[1], byte];
        }
    }
}

/// The value of an attribute in `<?xml ...?>`: `1.0` for `version="1.0"`.
fn attribute_value<'a>(content: &'a str, name: &str) -> Option<&'a str> {
    let mut rest = content;
    loop {
        let (_, after) = rest.split_once(name)?;
        rest = after;
        let Some(value) = after.strip_prefix('=') else { continue };
        let quote = value.chars().next()?;
        if matches!(quote, '"' | '\'') {
            return value[1..].split_once(quote).map(|(value, _)| value);
        }
    }
}
