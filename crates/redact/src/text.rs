//! Replaces secrets in free text, which need not be valid UTF-8.

use std::borrow::Cow;
use std::io::{self, Read, Write};
use std::ops::Range;

use multibeam_model::secrets::REDACTED;
use multibeam_model::secrets::RedactionContext;

use crate::SecretCleaner;

/// How much of a stream is searched at once.
const CHUNK_BYTES: u64 = 1 << 20;

/// An upper bound for the factor by which escaping can lengthen a secret, as when `&` becomes `\u0026`.
const ESCAPED_GROWTH: usize = 8;

/// A byte range and its replacement.
pub(crate) type Edit = (Range<usize>, String);

/// Applies the edits. If two overlap, the first wins.
pub(crate) fn apply_edits(text: &[u8], mut edits: Vec<Edit>) -> Cow<'_, [u8]> {
    if edits.is_empty() {
        return text.into();
    }
    edits.sort_by_key(|(old, _)| old.start);
    let mut out = Vec::with_capacity(text.len());
    let mut copied = 0;
    for (old, new) in edits {
        if old.start >= copied {
            out.extend_from_slice(&text[copied..old.start]);
            out.extend_from_slice(new.as_bytes());
            copied = old.end;
        }
    }
    out.extend_from_slice(&text[copied..]);
    out.into()
}

impl SecretCleaner<'_> {
    /// Redacts a file's name or path. A secret that is also an ordinary word is kept, because the match may be a
    /// coincidence.
    pub fn redact_file_name(&self, name: &str) -> String {
        self.redact_str(name, RedactionContext::Name).unwrap_or_else(|| name.to_owned())
    }

    /// Copies free text of any length, with its secrets redacted.
    ///
    /// # Errors
    /// If it cannot be read or written.
    pub fn copy_text(&self, from: impl Read, to: impl Write) -> io::Result<()> {
        self.redact_stream(from, to, RedactionContext::Text).map(drop)
    }

    /// Returns whether the stream contained a secret.
    pub(crate) fn redact_stream(
        &self,
        mut from: impl Read,
        mut to: impl Write,
        context: RedactionContext,
    ) -> io::Result<bool> {
        let mut text = Vec::new();
        let mut had_secret = false;
        loop {
            let is_last =
                (from.by_ref().take(CHUNK_BYTES).read_to_end(&mut text)? as u64) < CHUNK_BYTES;
            // A secret may continue in the next chunk.
            let held_back =
                if is_last { 0 } else { self.redactor.max_pattern_len() * ESCAPED_GROWTH };
            let safe_len = text.len().saturating_sub(held_back);
            let mut edits = self.redaction_edits(&text, context);
            edits.retain(|(secret, _)| secret.start < safe_len);
            let done = edits.last().map_or(safe_len, |(secret, _)| secret.end.max(safe_len));
            had_secret |= !edits.is_empty();
            to.write_all(&apply_edits(&text[..done], edits))?;
            text.drain(..done);
            if is_last {
                return Ok(had_secret);
            }
        }
    }

    /// The text without its secrets; `None` if it has none.
    pub(crate) fn redact_str(&self, text: &str, context: RedactionContext) -> Option<String> {
        string_if_modified(self.redact_bytes(text.as_bytes(), context))
    }

    pub(crate) fn redact_bytes<'t>(
        &self,
        text: &'t [u8],
        context: RedactionContext,
    ) -> Cow<'t, [u8]> {
        apply_edits(text, self.redaction_edits(text, context))
    }

    pub(crate) fn redaction_edits(&self, text: &[u8], context: RedactionContext) -> Vec<Edit> {
        let secrets = self.redactor.find(text, context).into_iter();
        secrets.map(|secret| (secret.clone(), self.replacement(&text[secret]))).collect()
    }

    /// The text that replaces a secret.
    pub(crate) fn replacement(&self, secret: &[u8]) -> String {
        if !self.overwrites {
            return REDACTED.to_owned();
        }
        if secret.iter().all(u8::is_ascii_digit) { "9" } else { "x" }.repeat(secret.len())
    }
}

/// Returns the text only if it was modified.
pub(crate) fn string_if_modified(text: Cow<'_, [u8]>) -> Option<String> {
    match text {
        Cow::Borrowed(_) => None,
        Cow::Owned(text) => Some(String::from_utf8_lossy(&text).into_owned()),
    }
}
