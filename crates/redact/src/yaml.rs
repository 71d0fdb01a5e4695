//! Redacts secrets in YAML values and comments. Everything else is preserved byte for byte.

use std::borrow::Cow;
use std::ops::Range;

use multibeam_model::secrets::RedactionContext;
use saphyr_parser::{Event, Parser, ScalarStyle};

use crate::document::{Document, Scalar, classify_value};
use crate::json::end_of_token;
use crate::{RedactionError, SecretCleaner};

/// A mapping or a list that is being read.
#[derive(Default)]
struct Level {
    /// The most recent key in this mapping. For a list, the key under which the list appears.
    key: String,
    /// Whether a key comes next. `None` in a list.
    wants_key: Option<bool>,
}

pub(crate) fn is_valid(yaml: &[u8]) -> bool {
    let parses = |yaml| Parser::new_from_str(yaml).all(|event| event.is_ok());
    str::from_utf8(yaml).is_ok_and(parses)
}

impl SecretCleaner<'_> {
    pub(crate) fn redact_yaml<'y>(&self, yaml: &'y [u8]) -> Result<Cow<'y, [u8]>, RedactionError> {
        self.redact_document(
            yaml,
            |document| visit(document, str::from_utf8(yaml).unwrap_or("")),
            is_valid,
        )
    }
}

/// Walks the YAML document, and redacts each scalar and comment.
fn visit(document: &mut Document<'_>, yaml: &str) {
    let mut path = Vec::<Level>::new();
    let mut last_end = 0;
    // The parser reports character offsets. Scalars arrive in source order, so convert to bytes incrementally.
    let mut chars = 0;
    let mut bytes = 0;
    let mut byte_offset = |char_index: usize| {
        let more = yaml[bytes..].chars().take(char_index.saturating_sub(chars));
        bytes += more.map(char::len_utf8).sum::<usize>();
        chars = chars.max(char_index);
        bytes
    };
    for (event, span) in Parser::new_from_str(yaml).map_while(Result::ok) {
        let mut is_key = false;
        if let Event::Scalar(..)
        | Event::Alias(_)
        | Event::MappingStart(..)
        | Event::SequenceStart(..) = event
            && let Some(Level { wants_key: Some(wants_key), .. }) = path.last_mut()
        {
            is_key = std::mem::replace(wants_key, !*wants_key);
        }
        let key = path.last().map_or("", |level| &level.key);
        match event {
            Event::MappingStart(..) => {
                path.push(Level { wants_key: Some(true), ..Level::default() })
            }
            Event::SequenceStart(..) => path.push(Level { key: key.to_owned(), wants_key: None }),
            Event::MappingEnd | Event::SequenceEnd => drop(path.pop()),
            // A null value may have no span in the source.
            Event::Scalar(text, ScalarStyle::Plain, ..) if matches!(&*text, "" | "~") => {}
            Event::Scalar(text, style, ..) => {
                let mut start = byte_offset(span.start.index());
                // Find the closing quote here, because the parser's span for a quoted scalar includes its trailing
                // comment.
                let end = match style {
                    ScalarStyle::DoubleQuoted if start < yaml.len() => {
                        end_of_token(yaml.as_bytes(), start)
                    }
                    ScalarStyle::SingleQuoted => end_of_single_quoted(yaml.as_bytes(), start),
                    _ => byte_offset(span.end.index()),
                };
                if matches!(style, ScalarStyle::Literal | ScalarStyle::Folded) {
                    // The span of a block begins with its header, which must stay, and may end with a comment.
                    let content = yaml[start..end].split_once(['\n', '\r']).unwrap_or_default().1;
                    start = end - content.trim_ascii_start().len();
                }
                redact_comments(document, last_end.min(start)..start);
                last_end = end;
                match style {
                    ScalarStyle::Literal => {
                        document.redact_span(start..end, classify_value(key, &[]))
                    }
                    ScalarStyle::Folded => {
                        document.redact_folded(start..end, &text, classify_value(key, &[]))
                    }
                    _ => document.redact_scalar(Scalar {
                        span: start..end,
                        text: &text,
                        key: (!is_key).then_some(key),
                    }),
                }
                if is_key && let Some(level) = path.last_mut() {
                    level.key = text.into_owned();
                }
            }
            _ => {}
        }
    }
    redact_comments(document, last_end..yaml.len());
}

fn end_of_single_quoted(yaml: &[u8], start: usize) -> usize {
    let mut at = start + 1;
    while let Some(next) = yaml.get(at..).and_then(|rest| memchr::memchr(b'\'', rest)) {
        at += next + 1;
        if yaml.get(at) != Some(&b'\'') {
            return at;
        }
        at += 1;
    }
    yaml.len()
}

/// Cleans the comments between two scalars.
fn redact_comments(document: &mut Document<'_>, between: Range<usize>) {
    let mut start = between.start;
    for line in document.source[between].split_inclusive(|byte| *byte == b'\n') {
        if let Some(hash) = line.iter().position(|byte| *byte == b'#') {
            document.redact_span(
                start + hash + 1..start + line.trim_ascii_end().len(),
                RedactionContext::Text,
            );
        }
        start += line.len();
    }
}
