//! Redacts secrets in YAML values and comments. Everything else is preserved byte for byte.

use std::borrow::Cow;
use std::ops::Range;

use granit_parser::{Event, Parser, ScalarStyle};
use multibeam_model::secrets::RedactionContext;

use crate::document::{Document, Scalar, classify_value};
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
    let (mut path, mut last_end) = (Vec::<Level>::new(), 0);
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
                let Range { start, end } = span.byte_range().expect("the input is a string");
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
