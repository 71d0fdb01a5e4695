//! A fast parser for audit events in the API server's exact format: fixed key order, and no whitespace. About half of a
//! typical line repeats values from recent lines, such as the user. Those values are cached, because comparing text is
//! faster than parsing it.
//!
//! For any other line, callers fall back to `serde_json`. The fast parser differs from it in one way: it accepts
//! control characters in strings.

use std::borrow::Cow;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use super::record::{AuditRecord, ObjectRef, Status, User};

/// How many values of a key are remembered.
const CACHE_SIZE: usize = 16;

/// The parser's caches of values from recent lines.
#[derive(Default)]
pub(crate) struct FastEventParser<'a> {
    users: ValueCache<'a, User<'a>>,
    addresses: ValueCache<'a, &'a RawValue>,
    statuses: ValueCache<'a, Status>,
    annotations: ValueCache<'a, IgnoredAny>,
}

/// Pairs of raw JSON and its parsed value, most recently used first.
type ValueCache<'a, T> = Vec<(&'a str, T)>;

/// The unparsed remainder of a line.
struct LineCursor<'a>(&'a str);

impl<'a> FastEventParser<'a> {
    /// Parses a line; `None` if it is not in the API server's exact format.
    pub(super) fn read(&mut self, line: &'a str) -> Option<AuditRecord<'a>> {
        let mut cursor = LineCursor(line);
        let api_version = cursor.text(r#"{"kind":"Event","apiVersion":"#)?;
        let mut record = AuditRecord { api_version, ..AuditRecord::default() };
        cursor.text(r#","level":"#)?;
        record.audit_id = cursor.text(r#","auditID":"#)?;
        cursor.text(r#","stage":"#)?;
        record.request_uri = cursor.text(r#","requestURI":"#)?;
        record.verb = cursor.text(r#","verb":"#)?;
        record.user = cursor.cached(r#","user":"#, &mut self.users);
        record.source_ips = cursor.cached(r#","sourceIPs":"#, &mut self.addresses);
        record.user_agent = cursor.text(r#","userAgent":"#).unwrap_or_default();
        if let Some(resource) = cursor.text(r#","objectRef":{"resource":"#) {
            cursor.text(r#","namespace":"#);
            let name = cursor.text(r#","name":"#).unwrap_or_default();
            cursor.text(r#","uid":"#);
            cursor.text(r#","apiGroup":"#);
            cursor.text(r#","apiVersion":"#);
            cursor.text(r#","resourceVersion":"#);
            let subresource = cursor.text(r#","subresource":"#).unwrap_or_default();
            cursor.0 = cursor.0.strip_prefix('}')?;
            record.object_ref = Some(ObjectRef { resource, subresource, name });
        }
        record.response_status = cursor.cached(r#","responseStatus":"#, &mut self.statuses);
        cursor.value::<IgnoredAny>(r#","requestObject":"#);
        cursor.value::<IgnoredAny>(r#","responseObject":"#);
        record.request_received_timestamp = cursor.text(r#","requestReceivedTimestamp":"#)?;
        cursor.text(r#","stageTimestamp":"#);
        cursor.cached(r#","annotations":"#, &mut self.annotations);
        (cursor.0 == "}").then_some(record)
    }
}

/// Each method consumes `key` and the value after it, or consumes nothing and returns `None`. The methods are inlined
/// so that the compiler can compare against constant keys.
impl<'a> LineCursor<'a> {
    #[inline(always)]
    fn value<T: Deserialize<'a>>(&mut self, key: &str) -> Option<(&'a str, T)> {
        let (raw, value) = parse_leading_value(self.0.strip_prefix(key)?)?;
        self.0 = &self.0[key.len() + raw.len()..];
        Some((raw, value))
    }

    #[inline(always)]
    fn text(&mut self, key: &str) -> Option<Cow<'a, str>> {
        let text = self.0.strip_prefix(key)?.strip_prefix('"')?;
        let (text, after) = text.split_at(memchr::memchr2(b'"', b'\\', text.as_bytes())?);
        let Some(after) = after.strip_prefix('"') else {
            return self.value::<String>(key).map(|(_, text)| text.into());
        };
        self.0 = after;
        Some(text.into())
    }

    #[inline(always)]
    fn cached<T: Deserialize<'a> + Clone>(
        &mut self,
        key: &str,
        recent: &mut ValueCache<'a, T>,
    ) -> Option<T> {
        let text = self.0.strip_prefix(key)?;
        match recent.iter().position(|(raw, _)| text.starts_with(raw)) {
            Some(at) => recent[..=at].rotate_right(1),
            None => {
                recent.truncate(CACHE_SIZE - 1);
                recent.insert(0, parse_leading_value(text)?);
            }
        }
        let (raw, value) = &recent[0];
        self.0 = &text[raw.len()..];
        Some(value.clone())
    }
}

/// The JSON value at the start of a text, both raw and parsed.
fn parse_leading_value<'a, T: Deserialize<'a>>(text: &'a str) -> Option<(&'a str, T)> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter();
    let value = values.next()?.ok()?;
    Some((text.get(..values.byte_offset())?, value))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINE: &str = concat!(
        r#"{"kind":"Event","apiVersion":"audit.k8s.io/v1","level":"Request","auditID":"1","stage":"ResponseComplete","#,
        r#""requestURI":"/a?b\u0026c","verb":"get","user":{"username":"u","groups":["g"]},"sourceIPs":["::1"],"#,
        r#""userAgent":"x \"y\"","objectRef":{"resource":"pods","namespace":"n","name":"p","apiVersion":"v1","#,
        r#""subresource":"log"},"responseStatus":{"metadata":{},"code":201},"requestObject":{"verb":"}"},"#,
        r#""requestReceivedTimestamp":"t","stageTimestamp":"s","annotations":{"a":"b"}}"#
    );

    #[test]
    fn it_agrees_with_the_general_parser_on_damaged_lines() {
        assert!(FastEventParser::default().read(LINE).is_some());
        let mut lines = Vec::new();
        for at in 0..LINE.len() {
            let (before, after) = LINE.split_at(at);
            for put in ["", "\"", "\\", "{", "}", "]", ",", " ", "1", "é", LINE] {
                lines.extend([after, &after[1..], ""].map(|after| format!("{before}{put}{after}")));
            }
        }
        let mut fast_path = FastEventParser::default();
        for line in &lines {
            let Some(found) = fast_path.read(line) else { continue };
            let general: AuditRecord<'_> = serde_json::from_str(line).expect(line);
            assert_eq!(format!("{found:?}"), format!("{general:?}"), "{line}");
        }
    }
}
