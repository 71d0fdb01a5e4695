//! Skips the parts of an XML file that are neither tags nor text: instructions `<?...?>`, comments, and
//! declarations such as a document type.

use std::io::Read;

use super::JunitError;
use super::xml::{Until, Xml};

impl<R: Read> Xml<R> {
    /// Skips an instruction whose `<?` has been read. Checks the version and encoding in `<?xml ...?>`.
    pub(super) fn instruction(&mut self) -> Result<(), JunitError> {
        self.name("the name of an instruction after <?")?;
        let is_xml = self.piece == b"xml";
        self.blanks()?;
        self.piece.clear();
        let mut last = 0;
        loop {
            let byte = self.byte()?;
            if (last, byte) == (b'?', b'>') {
                break;
            }
            last = byte;
            if is_xml {
                self.piece.push(byte);
                self.bounded(self.piece.len())?;
            }
        }
        if !is_xml {
            return Ok(());
        }
        let content = String::from_utf8_lossy(&self.piece);
        let version = setting(&content, "version").unwrap_or_default();
        if !matches!(version, "" | "1.0") {
            return Err(self.error(format!("XML version {version}, expected 1.0")));
        }
        let encoding = setting(&content, "encoding").unwrap_or_default();
        if !encoding.is_empty() && !encoding.eq_ignore_ascii_case("utf-8") {
            let encoding = encoding.to_owned();
            return Err(JunitError::Encoding { line: self.tag.line, encoding });
        }
        Ok(())
    }

    /// Skips a comment, section, or declaration whose `<!` has been read.
    pub(super) fn declaration(&mut self) -> Result<(), JunitError> {
        match self.byte()? {
            b'-' => {
                self.expect(b'-', "<!-- at the beginning of a comment")?;
                self.dashes()?;
                self.expect(b'>', "no -- within a comment")
            }
            b'[' => {
                for byte in *b"CDATA[" {
                    self.expect(byte, "<![CDATA[")?;
                }
                self.text(Until::SectionEnd)
            }
            _ => self.document_type(),
        }
    }

    /// Skips everything up to the next two dashes.
    fn dashes(&mut self) -> Result<(), JunitError> {
        let mut last = 0;
        loop {
            let byte = self.byte()?;
            if (last, byte) == (b'-', b'-') {
                return Ok(());
            }
            last = byte;
        }
    }

    /// Skips a document type up to its last `>`. It can contain other declarations, quotes, and comments.
    fn document_type(&mut self) -> Result<(), JunitError> {
        let mut depth = 0_u64;
        let mut quote = None;
        let mut begun = None;
        loop {
            // A byte that was read while looking for a comment, but does not belong to one.
            let byte = match begun.take() {
                Some(byte) => byte,
                None => self.byte()?,
            };
            match (quote, byte) {
                (Some(open), _) if open == byte => quote = None,
                (Some(_), _) => {}
                (None, b'"' | b'\'') => quote = Some(byte),
                (None, b'>') if depth == 0 => return Ok(()),
                (None, b'>') => depth -= 1,
                (None, b'<') => {
                    begun = self.other_than_comment()?;
                    depth += u64::from(begun.is_some());
                }
                _ => {}
            }
        }
    }

    /// Skips a comment whose `<` has been read. If it is not a comment, returns the first byte that shows it.
    fn other_than_comment(&mut self) -> Result<Option<u8>, JunitError> {
        for expected in *b"!--" {
            let byte = self.byte()?;
            if byte != expected {
                return Ok(Some(byte));
            }
        }
        let mut last = [0; 2];
        loop {
            let byte = self.byte()?;
            if (last, byte) == ([b'-', b'-'], b'>') {
                return Ok(None);
            }
            last = [last[1], byte];
        }
    }
}

/// The value of a setting: `1.0` for `version="1.0"`.
fn setting<'a>(content: &'a str, name: &str) -> Option<&'a str> {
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
