//! Redacts secrets in JSON. Everything else is preserved byte for byte.

use std::borrow::Cow;
use std::ops::Range;

use multibeam_model::secrets::RedactionContext;
use serde::de::IgnoredAny;

use crate::document::{Document, Scalar};
use crate::text::apply_edits;
use crate::{RedactionError, SecretCleaner};

/// Parsing stops beyond this nesting depth.
const MAX_DEPTH: usize = 1_000;

/// An object or a list that is being read.
pub(crate) struct Level<'a> {
    /// The byte offset of the opening bracket.
    pub(crate) start: usize,
    /// The most recent key in this object, still escaped. For a list, the key under which the list appears.
    pub(crate) key: &'a str,
    is_object: bool,
}

/// A key or a value.
pub(crate) struct Token<'a> {
    /// The enclosing objects and lists, outermost first.
    pub(crate) path: &'a [Level<'a>],
    pub(crate) span: Range<usize>,
    /// The key of this value. `None` if the token is itself a key.
    pub(crate) key: Option<&'a str>,
}

/// Visits all keys and values. It does not check the syntax.
pub(crate) fn visit_tokens(json: &[u8], mut visit: impl FnMut(Token<'_>)) {
    let mut path = Vec::<Level<'_>>::new();
    let mut offset = 0;
    let mut is_key = false;
    while path.len() <= MAX_DEPTH
        && let Some(byte) = json.get(offset)
    {
        let start = offset;
        let key = path.last().map_or("", |level| level.key);
        offset += 1;
        match byte {
            b'{' | b'[' => {
                is_key = *byte == b'{';
                path.push(Level { start, key, is_object: is_key });
            }
            b'}' | b']' => {
                is_key = false;
                path.pop();
            }
            b',' => is_key = path.last().is_some_and(|level| level.is_object),
            b':' => is_key = false,
            b' ' | b'\t' | b'\r' | b'\n' => {}
            _ => {
                offset = end_of_token(json, start);
                if is_key && let Some(level) = path.last_mut() {
                    level.key =
                        str::from_utf8(&json[start..offset]).unwrap_or("").trim_matches('"');
                }
                visit(Token { path: &path, span: start..offset, key: (!is_key).then_some(key) });
            }
        }
    }
}

/// The end offset of the string, number, or literal at `start`.
pub(crate) fn end_of_token(json: &[u8], start: usize) -> usize {
    let mut offset = start + 1;
    if json[start] != b'"' {
        return offset
            + json[offset..].iter().take_while(|byte| !b",:]}[{\" \t\r\n".contains(byte)).count();
    }
    while let Some(next) = json.get(offset..).and_then(|rest| memchr::memchr2(b'"', b'\\', rest)) {
        if json[offset + next] == b'"' {
            return offset + next + 1;
        }
        offset += next + 2;
    }
    json.len()
}

/// Decodes a string token. Any other token is returned unchanged.
pub(crate) fn unquote(token: &[u8]) -> Cow<'_, str> {
    serde_json::from_slice(token).map_or_else(|_| String::from_utf8_lossy(token), Cow::Owned)
}

pub(crate) fn quote(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Whether the text is one JSON value, or several in a row.
pub(crate) fn is_valid(json: &[u8]) -> bool {
    serde_json::Deserializer::from_slice(json).into_iter::<IgnoredAny>().all(|value| value.is_ok())
}

/// Whether the text is valid JSON that starts with an object or array. A bare scalar could be plain text.
pub(crate) fn is_object_or_array(json: &[u8]) -> bool {
    matches!(json.trim_ascii_start(), [b'{' | b'[', ..]) && is_valid(json)
}

impl SecretCleaner<'_> {
    /// Redacts valid JSON of any shape.
    ///
    /// # Errors
    /// If it would not parse afterwards.
    pub fn redact_json<'j>(&self, json: &'j [u8]) -> Result<Cow<'j, [u8]>, RedactionError> {
        let visit = |document: &mut Document<'_>| {
            if document.has_secrets() {
                visit_tokens(json, |Token { span, key, .. }| {
                    let text = unquote(&json[span.clone()]);
                    document.redact_scalar(Scalar { span, text: &text, key });
                });
            }
        };
        self.redact_document(json, visit, is_valid)
    }

    /// Redacts one of Multibeam's own JSON files, whose free text is already redacted. The values of `name` and `kind`
    /// stay unchanged, so that the file can still be matched to specs.
    pub fn redact_multibeam_json<'j>(&self, json: &'j [u8]) -> Cow<'j, [u8]> {
        let mut edits = Vec::new();
        visit_tokens(json, |Token { span, key, .. }| {
            if json[span.start] == b'"' && !matches!(key, None | Some("name" | "kind")) {
                let new = self.redact_str(&unquote(&json[span.clone()]), RedactionContext::Name);
                edits.extend(new.map(|new| (span, quote(&new))));
            }
        });
        apply_edits(json, edits)
    }
}
