//! Redacts Ginkgo's JSON reports. Only free-text fields change, so that a report still matches its spec.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use multibeam_model::secrets::REDACTED;
use multibeam_model::secrets::RedactionContext;

use crate::SecretCleaner;
use crate::json::{Token, quote, unquote, visit_tokens};
use crate::text::{Edit, apply_edits, string_if_modified};

/// The field with a spec's GinkgoWriter output. The `Offset` of each timeline event is a byte offset into this text.
const WRITER_OUTPUT: &str = "CapturedGinkgoWriterOutput";

/// The fields that hold a suite's output and messages.
const FREE_TEXT: [&str; 9] = [
    WRITER_OUTPUT,
    "CapturedStdOutErr",
    "Message",
    "ForwardedPanic",
    "Name",
    "Representation",
    "CurrentStepText",
    "AdditionalReports",
    "Source",
];

impl SecretCleaner<'_> {
    /// Redacts the report of a spec, or that of a suite with its specs.
    pub fn redact_ginkgo_report<'j>(&self, json: &'j [u8]) -> Cow<'j, [u8]> {
        if self.has_no_secrets() {
            return json.into();
        }
        let mut edits: Vec<Edit> = Vec::new();
        // Redaction changes the length of a spec's output, so the timeline's offsets into it must be adjusted
        // afterwards. Both collections identify a spec by the position of its opening brace in the JSON.
        let mut shifts = BTreeMap::new();
        let mut offsets = Vec::new();
        // The position of the current event, if it is the start or end of a Ginkgo node. The `Message` of such an event
        // is the node's name, and must not change.
        let mut node_event_start = None;
        visit_tokens(json, |Token { path, span, key }| {
            let (Some(key), Some(parent)) = (key, path.last()) else { return };
            let depth = if path[0].key == "SpecReports" { 2 } else { 0 };
            let Some(spec_start) = path.get(depth).map(|level| level.start) else { return };
            let token = &json[span.clone()];
            if key == "Offset" {
                offsets.push((spec_start, span));
                return;
            }
            if token[0] != b'"' {
                return;
            }
            let redacted = match key {
                "SpecEventType" => {
                    node_event_start = token.starts_with(b"\"Node").then_some(parent.start);
                    None
                }
                "Message" if node_event_start == Some(parent.start) => None,
                "AsJSON" => self
                    .redact_json(unquote(token).as_bytes())
                    .map_or(Some(quote(REDACTED)), string_if_modified),
                WRITER_OUTPUT if parent.start == spec_start => {
                    let output = unquote(token);
                    let changes = self.redaction_edits(output.as_bytes(), RedactionContext::Text);
                    shifts.insert(spec_start, OffsetShifts::new(&changes));
                    string_if_modified(apply_edits(output.as_bytes(), changes))
                }
                _ if FREE_TEXT.contains(&key) => {
                    self.redact_str(&unquote(token), RedactionContext::Text)
                }
                _ => None,
            };
            edits.extend(redacted.map(|redacted| (span, quote(&redacted))));
        });
        for (spec_start, span) in offsets {
            let offset = unquote(&json[span.clone()]).parse().ok();
            let shifted = shifts
                .get(&spec_start)
                .zip(offset)
                .and_then(|(shifts, offset)| shifts.shift(offset));
            edits.extend(shifted.map(|offset| (span, offset.to_string())));
        }
        apply_edits(json, edits)
    }
}

/// For each secret in a text: where it was, and where its replacement ends in the new text.
struct OffsetShifts(Vec<(Range<usize>, usize)>);

impl OffsetShifts {
    fn new(edits: &[Edit]) -> Self {
        let mut old_end = 0;
        let mut new_end = 0;
        let shifts = edits.iter().map(|(old, new)| {
            new_end += old.start - old_end + new.len();
            old_end = old.end;
            (old.clone(), new_end)
        });
        Self(shifts.collect())
    }

    /// Maps an offset to the redacted text. `None` if no secret starts before it.
    fn shift(&self, offset: usize) -> Option<usize> {
        let (old, new_end) =
            self.0[..self.0.partition_point(|(old, _)| old.start < offset)].last()?;
        Some(new_end.saturating_add(offset.saturating_sub(old.end)))
    }
}
