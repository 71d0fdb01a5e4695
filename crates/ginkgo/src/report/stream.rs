//! Reads a report file one spec report at a time, without keeping all of it in memory.

use std::fmt;
use std::io::Read;
use std::marker::PhantomData;

use serde::Deserialize;
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, Error as _, MapAccess, SeqAccess, Visitor,
};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::{ReportError, SuiteHeader};

/// Reads the file that `--ginkgo.json-report` writes, and calls `on_spec` with every spec report as a `T`, in file
/// order. Fields that `T` lacks are skipped in the stream, however long they are; for a
/// [`SpecSummary`](super::SpecSummary), that includes the captured output. Returns the suite headers, also in file
/// order.
///
/// # Errors
/// If the input cannot be read, or is not a list of suite reports. `on_spec` has been called for every spec before the
/// error.
pub fn read_reports<T: DeserializeOwned>(
    json: impl Read,
    mut on_spec: impl FnMut(T),
) -> Result<Vec<SuiteHeader>, ReportError> {
    let json = std::io::BufReader::new(encoding_rs_io::DecodeReaderBytes::new(json));
    let mut stream = serde_json::Deserializer::from_reader(json);
    let reports = SuiteListVisitor { on_spec: &mut on_spec, spec_type: PhantomData };
    let headers = reports.deserialize(&mut stream).map_err(ReportError::Stream)?;
    stream.end().map_err(ReportError::Stream)?;
    Ok(headers)
}

/// Like [`read_reports`], with each spec report unparsed. It is not generic, so the parser is compiled once, and
/// is optimised even if its caller is not.
///
/// # Errors
/// As for [`read_reports`].
pub fn read_raw_reports(
    json: &mut dyn Read,
    on_spec: &mut dyn FnMut(&RawValue),
) -> Result<Vec<SuiteHeader>, ReportError> {
    read_reports(json, |raw: Box<RawValue>| on_spec(&raw))
}

/// Maximum JSON size of a suite report without its specs. The limit is low because parsed JSON can take forty times as
/// much memory as its text.
const MAX_HEADER_BYTES: usize = 4 << 20;

/// Visits the list of suite reports.
struct SuiteListVisitor<'a, T, F> {
    on_spec: &'a mut F,
    spec_type: PhantomData<T>,
}

/// Visits one suite report.
struct SuiteVisitor<'a, T, F>(SuiteListVisitor<'a, T, F>);

/// Visits the spec reports of a suite report. Go writes an empty list as `null`.
struct SpecListVisitor<'a, T, F>(SuiteListVisitor<'a, T, F>);

impl<T, F> SuiteListVisitor<'_, T, F> {
    fn reborrow(&mut self) -> SuiteListVisitor<'_, T, F> {
        SuiteListVisitor { on_spec: self.on_spec, spec_type: PhantomData }
    }
}

impl<'de, T: Deserialize<'de>, F: FnMut(T)> DeserializeSeed<'de> for SuiteListVisitor<'_, T, F> {
    type Value = Vec<SuiteHeader>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_seq(self)
    }
}

impl<'de, T: Deserialize<'de>, F: FnMut(T)> Visitor<'de> for SuiteListVisitor<'_, T, F> {
    type Value = Vec<SuiteHeader>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of suite reports")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Self::Value, A::Error> {
        let mut headers = Vec::new();
        while let Some(header) = list.next_element_seed(SuiteVisitor(self.reborrow()))? {
            headers.push(header);
        }
        Ok(headers)
    }
}

impl<'de, T: Deserialize<'de>, F: FnMut(T)> DeserializeSeed<'de> for SuiteVisitor<'_, T, F> {
    type Value = SuiteHeader;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de, T: Deserialize<'de>, F: FnMut(T)> Visitor<'de> for SuiteVisitor<'_, T, F> {
    type Value = SuiteHeader;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a suite report")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<Self::Value, A::Error> {
        let mut header = Map::new();
        let mut bytes = 0;
        while let Some(key) = fields.next_key::<String>()? {
            if key == "SpecReports" {
                fields.next_value_seed(SpecListVisitor(self.0.reborrow()))?;
            } else {
                let raw: Box<RawValue> = fields.next_value()?;
                bytes += key.len() + raw.get().len();
                if bytes > MAX_HEADER_BYTES {
                    let limit = MAX_HEADER_BYTES >> 20;
                    return Err(A::Error::custom(format!(
                        "expected at most {limit} MiB beside the specs of a suite"
                    )));
                }
                header.insert(key, serde_json::from_str(raw.get()).map_err(A::Error::custom)?);
            }
        }
        serde_json::from_value(Value::Object(header)).map_err(serde::de::Error::custom)
    }
}

impl<'de, T: Deserialize<'de>, F: FnMut(T)> DeserializeSeed<'de> for SpecListVisitor<'_, T, F> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de, T: Deserialize<'de>, F: FnMut(T)> Visitor<'de> for SpecListVisitor<'_, T, F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of spec reports")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        while let Some(spec) = list.next_element::<T>()? {
            (self.0.on_spec)(spec);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::SpecSummary;

    fn texts(json: &str) -> Result<(Vec<String>, Vec<SuiteHeader>), ReportError> {
        let mut texts = Vec::new();
        let headers = read_reports(json.as_bytes(), |spec: SpecSummary| texts.push(spec.leaf_text));
        Ok((texts, headers?))
    }

    #[test]
    fn a_report_that_an_editor_has_saved_is_read() {
        let json = r#"[{"SpecReports":[{"LeafNodeText":"a"}],"SuiteDescription":"one"}]"#;
        let (spec_texts, _) = texts(&format!("\u{feff}{json}")).unwrap();
        assert_eq!(spec_texts, ["a"]);
        let utf16: Vec<u8> =
            format!("\u{feff}{json}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let suites = read_reports(&utf16[..], |_: SpecSummary| {}).unwrap();
        assert_eq!(suites.len(), 1);
    }

    #[test]
    fn all_specs_of_all_suites_come_in_order() {
        let json = r#"[{"SpecReports":[{"LeafNodeText":"a","CapturedStdOutErr":"x"},
            {"LeafNodeText":"b"}],"SuiteDescription":"one"},
            {"SuiteDescription":"two","SpecReports":null},{"SuiteDescription":"three"}]"#;
        let (texts, headers) = texts(json).unwrap();
        assert_eq!(texts, ["a", "b"]);
        let names: Vec<&str> = headers.iter().map(|suite| &*suite.suite_description).collect();
        assert_eq!(names, ["one", "two", "three"]);
    }

    #[test]
    fn anything_but_a_report_is_an_error_with_a_position() {
        for (json, word) in [
            ("{}", "a list of suite reports"),
            ("[7]", "a suite report"),
            (r#"[{"SpecReports":7}]"#, "a list of spec reports"),
            (r#"[{"SpecReports":[{"LeafNodeText":"a"}"#, "EOF"),
            ("[] x", "trailing"),
        ] {
            let error = texts(json).unwrap_err();
            let text = format!("{error}: {}", std::error::Error::source(&error).unwrap());
            assert!(text.contains(word) && text.contains("line 1"), "{text}");
        }
    }
}
