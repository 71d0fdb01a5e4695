//! Detects a file's format, and redacts its secrets accordingly.

use std::borrow::Cow;
use std::io::{self, Read, Seek, Write};

use multibeam_files::read_head;
use multibeam_model::secrets::RedactionContext;

use crate::{RedactionError, SecretCleaner, json, xml, yaml};
use multibeam_files::ArchiveFormat;

/// The size limit for parsing a file. A larger one is redacted as a stream.
const MAX_PARSED_BYTES: u64 = 64 << 20;

/// Magic bytes of binary formats that may look like text.
const BINARY_HEADS: [&[u8]; 3] = [b"%PDF-", b"!<arch>\n", b"k8s\0"];

/// The UTF-8 byte order mark, which some Windows editors write at the start of a file.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

#[derive(PartialEq, Eq)]
enum FileFormat {
    Binary,
    Json,
    Xml,
    Yaml,
    Text,
}

impl FileFormat {
    /// Guesses the format. The file may still fail to parse.
    fn new(name: &str, content: &[u8]) -> Self {
        let extension = name.rsplit_once('.').map_or("", |(_, end)| end).to_ascii_lowercase();
        let is_control = |byte: &&u8| matches!(byte, 0..=6 | 14..=26 | 28..=31);
        let controls = content.iter().filter(is_control).count();
        // A log with a few control bytes still counts as text.
        let is_log = matches!(&*extension, "log" | "txt" | "out") && controls * 10 < content.len();
        let begins_as_text =
            content.utf8_chunks().next().is_none_or(|first| !first.valid().is_empty());
        if ArchiveFormat::from_head(content).is_some()
            || BINARY_HEADS.iter().any(|head| content.starts_with(head))
            || matches!(&*extension, "bin" | "pb")
            || ((controls > 0 || !begins_as_text) && !is_log)
        {
            return Self::Binary;
        }
        let start = content.strip_prefix(BYTE_ORDER_MARK).unwrap_or(content).trim_ascii_start();
        match (&*extension, start) {
            ("yaml" | "yml", _) => Self::Yaml,
            ("json", _) | (_, [b'{' | b'[', ..]) => Self::Json,
            (_, [b'<', ..]) => Self::Xml,
            _ if start.starts_with(b"---\n") || start.starts_with(b"apiVersion:") => Self::Yaml,
            _ => Self::Text,
        }
    }
}

impl SecretCleaner<'_> {
    /// Copies a file of any kind and size, with its secrets redacted. If the file cannot be redacted, writes nothing
    /// and returns `Ok(Err(_))`.
    ///
    /// # Errors
    /// If it cannot be read or written.
    pub fn copy_file(
        &self,
        name: &str,
        mut from: impl Read + Seek,
        mut to: impl Write,
    ) -> io::Result<Result<(), RedactionError>> {
        let content = read_head(&mut from, MAX_PARSED_BYTES + 1)?;
        let fits_in_memory = content.len() as u64 <= MAX_PARSED_BYTES;
        let kind = FileFormat::new(name, &content);
        from.rewind()?;
        match kind {
            FileFormat::Binary => {
                match self.holds_secret(&mut from) {
                    Ok(false) => from.rewind()?,
                    Ok(true) => return Ok(Err(RedactionError::Binary)),
                    Err(error) => return Ok(Err(RedactionError::Unsearchable(error))),
                }
                io::copy(&mut from, &mut to)?;
            }
            FileFormat::Text => self.copy_text(from, to)?,
            // Too large to parse. Overwrite secrets in place, because the brackets of `[redacted]` could break the
            // syntax.
            _ if !fits_in_memory => {
                _ = self.overwriting().redact_stream(from, to, RedactionContext::Name)?
            }
            _ => {
                let body = content.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&content);
                let cleaned = match self.redact_structured(&kind, body) {
                    Ok(cleaned) => cleaned,
                    Err(why) => return Ok(Err(why)),
                };
                to.write_all(&content[..content.len() - body.len()])?;
                to.write_all(&cleaned)?;
            }
        }
        Ok(Ok(()))
    }

    fn redact_structured<'c>(
        &self,
        kind: &FileFormat,
        content: &'c [u8],
    ) -> Result<Cow<'c, [u8]>, RedactionError> {
        match kind {
            FileFormat::Json if json::is_valid(content) => self.redact_json(content),
            FileFormat::Xml if xml::is_valid(content) => self.redact_xml(content),
            FileFormat::Yaml if yaml::is_valid(content) => self.redact_yaml(content),
            // Not valid JSON as a whole, so treat it as JSON Lines. Lines that are not JSON, such as a truncated last
            // line, are redacted as text.
            FileFormat::Json => {
                let mut out = Vec::new();
                let lines: Vec<_> = content.split_inclusive(|byte| *byte == b'\n').collect();
                for part in lines.chunk_by(|line, next| {
                    !json::is_object_or_array(line) && !json::is_object_or_array(next)
                }) {
                    let part = part.concat();
                    let is_json = json::is_object_or_array(&part);
                    out.extend_from_slice(&if is_json {
                        self.redact_json(&part)?
                    } else {
                        self.redact_bytes(&part, RedactionContext::Text)
                    });
                }
                Ok(out.into())
            }
            _ => Ok(self.redact_bytes(content, RedactionContext::Text)),
        }
    }
}
