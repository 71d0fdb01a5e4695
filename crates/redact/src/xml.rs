//! Redacts secrets in XML. Only text, comments, and attribute values change.

use std::borrow::Cow;
use std::ops::Range;

use multibeam_model::secrets::RedactionContext;
use quick_xml::Reader;
use quick_xml::events::Event;

use crate::document::{Document, classify_value};
use crate::{RedactionError, SecretCleaner};

pub(crate) fn is_valid(xml: &[u8]) -> bool {
    walk(xml, |_, _| {})
}

/// Visits each event with its byte range. Returns false on a syntax error.
fn walk(xml: &[u8], mut visit: impl FnMut(&Event<'_>, Range<usize>)) -> bool {
    let mut reader = Reader::from_reader(xml);
    let position = |reader: &Reader<_>| usize::try_from(reader.buffer_position()).unwrap_or(0);
    loop {
        let start = position(&reader);
        match reader.read_event() {
            Ok(Event::Eof) => return true,
            Ok(event) => visit(&event, start..position(&reader)),
            Err(_) => return false,
        }
    }
}

impl SecretCleaner<'_> {
    pub(crate) fn redact_xml<'x>(&self, xml: &'x [u8]) -> Result<Cow<'x, [u8]>, RedactionError> {
        self.redact_document(xml, visit, is_valid)
    }
}

fn visit(document: &mut Document<'_>) {
    let xml = document.source;
    // The parser splits text at entity references such as `&amp;`, which may be inside a secret. So redact all the text
    // between two pieces of markup as one span.
    let mut element = "";
    let mut text_start = 0;
    walk(xml, |event, span| {
        if matches!(event, Event::Text(_) | Event::GeneralRef(_)) {
            return;
        }
        document.redact_span(
            text_start..span.start,
            classify_value(element, &xml[text_start..span.start]),
        );
        text_start = span.end;
        let within = |open: &str| span.start + open.len()..span.end - "]]>".len();
        match event {
            Event::CData(_) => {
                document.redact_span(within("<![CDATA["), classify_value(element, &[]))
            }
            Event::Comment(_) => document.redact_span(within("<!--"), RedactionContext::Text),
            Event::Start(_) => element = redact_tag(document, span),
            Event::Empty(_) => _ = redact_tag(document, span),
            _ => element = "",
        }
    });
    document.redact_span(text_start..xml.len(), RedactionContext::Text);
}

/// Redacts the attribute values of a tag, and returns the tag's name.
fn redact_tag<'a>(document: &mut Document<'a>, span: Range<usize>) -> &'a str {
    let xml = &document.source[..span.end];
    let words = |part: Range<usize>| {
        let text = str::from_utf8(&xml[part]).unwrap_or("");
        text.split(|c: char| c.is_whitespace() || "<>=".contains(c)).filter(|word| !word.is_empty())
    };
    let mut offset = span.start;
    while let Some(open) = memchr::memchr2(b'"', b'\'', &xml[offset..]).map(|next| offset + next)
        && let Some(length) = memchr::memchr(xml[open], &xml[open + 1..])
    {
        let name = words(offset..open).next_back().unwrap_or("");
        let value = open + 1..open + 1 + length;
        offset = value.end + 1;
        document.redact_span(value.clone(), classify_value(name, &xml[value]));
    }
    words(span).next().unwrap_or("")
}
