//! Redaction logic shared by JSON, YAML, and XML: replaces values, and preserves the structure around them.

use std::borrow::Cow;
use std::ops::Range;

use multibeam_model::secrets::{REDACTED, is_secret};
use multibeam_model::secrets::{RedactionContext, looks_like_timestamp};

use crate::text::{Edit, apply_edits, string_if_modified};
use crate::{RedactionError, SecretCleaner, json};

/// Suffixes of the keys whose values are names, states, or times.
const NAME_KEYS: [&str; 19] = [
    "name",
    "namespace",
    "kind",
    "type",
    "version",
    "image",
    "file",
    "path",
    "package",
    "test",
    "nodetext",
    "hierarchytexts",
    "status",
    "state",
    "phase",
    "action",
    "time",
    "timestamp",
    "duration",
];

/// The length of `2026-01-01T00:00`.
const MIN_TIMESTAMP_LEN: usize = 16;

/// How deeply documents may be nested in strings and still keep their structure. Deeper ones are treated as text.
const MAX_NESTING: u8 = 4;

/// A document, and where the secrets are in its source.
pub(crate) struct Document<'a> {
    cleaner: SecretCleaner<'a>,
    pub(crate) source: &'a [u8],
    secrets: Vec<Range<usize>>,
    /// The matches that are certainly secrets, and so are redacted even in names. Excludes matches that may be a
    /// coincidence, such as those of a password that is also an ordinary word.
    certain_secrets: Vec<Range<usize>>,
    edits: Vec<Edit>,
}

/// A key or a value of JSON or YAML.
pub(crate) struct Scalar<'a> {
    /// The byte range in the source, including quotes.
    pub(crate) span: Range<usize>,
    pub(crate) text: &'a str,
    /// The key of this value. `None` if the scalar is itself a key.
    pub(crate) key: Option<&'a str>,
}

/// Classifies a key's value as a name or as free text. In names, a match that may be coincidental is not redacted.
pub(crate) fn classify_value(key: &str, value: &[u8]) -> RedactionContext {
    let lower = key.to_ascii_lowercase();
    let is_time =
        value.len() >= MIN_TIMESTAMP_LEN && str::from_utf8(value).is_ok_and(looks_like_timestamp);
    let is_name = is_time || NAME_KEYS.iter().any(|suffix| lower.ends_with(suffix));
    if is_name && !is_secret(key, "any") { RedactionContext::Name } else { RedactionContext::Text }
}

impl SecretCleaner<'_> {
    /// Redacts a document. `visit` must walk the document and call a `redact_*` method for each part that may change.
    /// `parses` checks that the result is still valid.
    pub(crate) fn redact_document<'s>(
        &self,
        source: &'s [u8],
        visit: impl FnOnce(&mut Document<'_>),
        parses: impl FnOnce(&[u8]) -> bool,
    ) -> Result<Cow<'s, [u8]>, RedactionError> {
        let secrets = self.redactor.find(source, RedactionContext::Text);
        let certain = if secrets.is_empty() {
            Vec::new()
        } else {
            self.redactor.find(source, RedactionContext::Name)
        };
        let mut document = Document {
            cleaner: *self,
            source,
            secrets,
            certain_secrets: certain,
            edits: Vec::new(),
        };
        visit(&mut document);
        if document.edits.is_empty() && document.certain_secrets.is_empty() {
            return Ok(source.into());
        }
        // A secret that `visit` did not reach is part of the syntax, such as an XML tag or a YAML anchor. `[redacted]`
        // would be invalid there, so overwrite the secret with letters instead.
        let edited = apply_edits(source, document.edits);
        let mut remaining_edits =
            self.overwriting().redaction_edits(&edited, RedactionContext::Name);
        remaining_edits
            .retain(|(secret, _)| !edited[secret.start..].starts_with(REDACTED.as_bytes()));
        let cleaned = apply_edits(&edited, remaining_edits).into_owned();
        if parses(&cleaned) { Ok(cleaned.into()) } else { Err(RedactionError::Structure) }
    }
}

impl Document<'_> {
    /// Whether the source contains a secret.
    pub(crate) fn has_secrets(&self) -> bool {
        !self.secrets.is_empty()
    }

    /// Redacts a scalar. The result is written as a double-quoted string, which is valid in both JSON and YAML, unless
    /// it is still a number.
    pub(crate) fn redact_scalar(&mut self, Scalar { span, text, key }: Scalar<'_>) {
        // A secret can span several scalars if it is itself JSON or YAML.
        let is_within_secret = overlapping(&self.certain_secrets, &span)
            .any(|secret| secret.start < span.start || secret.end > span.end);
        let new = match key {
            None => self.cleaner.redact_str(text, RedactionContext::Name),
            Some(_) if is_within_secret => Some(self.cleaner.replacement(text.as_bytes())),
            Some(key) => self.redact_value(key, text),
        };
        let Some(new) = new else { return };
        let is_number = |text: &[u8]| text.iter().all(u8::is_ascii_digit);
        let stays_number = is_number(&self.source[span.clone()]) && is_number(new.as_bytes());
        self.edits.push((span, if stays_number { new } else { json::quote(&new) }));
    }

    fn redact_value(&self, key: &str, text: &str) -> Option<String> {
        let cleaner = self.cleaner;
        let as_text = cleaner.redact_str(text, classify_value(key, text.as_bytes()))?;
        if cleaner.nesting == MAX_NESTING || !json::is_object_or_array(text.as_bytes()) {
            return Some(as_text);
        }
        let inner = SecretCleaner { nesting: cleaner.nesting + 1, ..cleaner };
        inner.redact_json(text.as_bytes()).map_or(Some(as_text), string_if_modified)
    }

    /// Redacts the secrets in a span without any quoting. Only for spans in which `[redacted]` cannot break the syntax,
    /// such as XML text and comments.
    pub(crate) fn redact_span(&mut self, span: Range<usize>, context: RedactionContext) {
        let secrets =
            if context == RedactionContext::Text { &self.secrets } else { &self.certain_secrets };
        for secret in overlapping(secrets, &span) {
            let part = secret.start.max(span.start)..secret.end.min(span.end);
            if !self.source[part.clone()].trim_ascii().is_empty() {
                let mut filler = self.cleaner.replacement(&self.source[part.clone()]);
                // Add a space, so that the `]` of `[redacted]` and the following `]>` do not form `]]>`, which ends an
                // XML CDATA section.
                if matches!(self.source[part.end..span.end], [b']', b'>', ..]) {
                    filler.push(' ');
                }
                self.edits.push((part, filler));
            }
        }
    }

    /// Redacts a YAML folded block. Joining its lines into `text` can reassemble a secret that is split in the source.
    pub(crate) fn redact_folded(
        &mut self,
        span: Range<usize>,
        text: &str,
        context: RedactionContext,
    ) {
        let count = |text: &[u8]| self.cleaner.redactor.find(text, context).len();
        let content = self.source[span.clone()].trim_ascii_end();
        if count(text.as_bytes()) > count(content) {
            self.edits
                .push((span.start..span.start + content.len(), self.cleaner.replacement(content)));
        } else {
            self.redact_span(span, context);
        }
    }
}

/// The sorted ranges that overlap with a span.
fn overlapping<'a>(
    ranges: &'a [Range<usize>],
    span: &Range<usize>,
) -> impl Iterator<Item = &'a Range<usize>> + use<'a> {
    let first = ranges.partition_point(|range| range.end <= span.start);
    let end = span.end;
    ranges[first..].iter().take_while(move |range| range.start < end)
}
