//! Takes secrets out of the reports that a suite process sends.

use std::borrow::Cow;
use std::ops::Range;

use bytes::Bytes;
use multibeam_model::secrets::Redactor;

/// The same JSON without secrets in its strings. Everything else stays byte for byte.
pub(crate) fn redact_json(json: Bytes, redactor: &Redactor) -> Bytes {
    if redactor.secrets().is_empty() {
        return json;
    }
    let (mut out, mut copied) = (Vec::new(), 0);
    for (place, text) in strings(&json) {
        if let Cow::Owned(redacted) = redactor.redact(&text) {
            out.extend_from_slice(&json[copied..place.start]);
            out.extend_from_slice(serde_json::Value::from(redacted).to_string().as_bytes());
            copied = place.end;
        }
    }
    if copied == 0 {
        return json;
    }
    out.extend_from_slice(&json[copied..]);
    out.into()
}

/// The decoded strings of a JSON text, with their places. They end where the text is no JSON.
pub(crate) fn strings(json: &[u8]) -> impl Iterator<Item = (Range<usize>, String)> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let start = at + json[at..].iter().position(|byte| *byte == b'"')?;
        let mut rest = serde_json::Deserializer::from_slice(&json[start..]).into_iter::<String>();
        let text = rest.next()?.ok()?;
        at = start + rest.byte_offset();
        Some((start..at, text))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_strings_change_however_they_are_escaped() {
        let suite = serde_json::from_value(json!({
            "binary": "x", "args": [], "env": {"TOKEN": "12345678", "PASSWORD": "n<\"ope\">1"},
            "focus": [], "skip": [], "timeout": {"secs": 1, "nanos": 0}, "flakeAttempts": 1,
        }));
        let redactor = Redactor::of(&suite.unwrap());
        let sent = r#"{"a":12345678,"b":"\u003c 12345678","c":["n\u003c\"ope\"\u003e1","\u003c"]}"#;
        let expected = r#"{"a":12345678,"b":"< [redacted]","c":["[redacted]","\u003c"]}"#;
        assert_eq!(redact_json(sent.into(), &redactor), expected);
    }
}
