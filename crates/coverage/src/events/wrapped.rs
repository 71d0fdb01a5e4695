//! Extracts audit events from the JSON envelopes of logging services and their clients.

use std::collections::BTreeMap;

use serde_json::error::Category;
use serde_json::value::RawValue;

use super::providers::{Fields, from_azure, from_google};
use super::record::{AuditRecord, LineError};

/// The keys that hold lists of events in audit webhooks, CloudWatch (including subscriptions and queries), Azure Event
/// Hubs, and Google's API.
pub(super) const LIST_KEYS: [&str; 6] =
    ["items", "events", "logEvents", "results", "records", "entries"];

/// The keys that hold a single event, as an object or a JSON string. They are used by Azure (storage accounts and Log
/// Analytics), CloudWatch, Docker, Fluent Bit, and Google Cloud Logging for non-GKE clusters.
const WRAPPER_KEYS: [&str; 7] =
    ["properties", "log_s", "message", "@message", "log", "jsonPayload", "textPayload"];

/// How many wrappers may be around an event.
const MAX_NESTING: usize = 8;

type EventCallback<'t> = dyn FnMut(&AuditRecord<'_>) + 't;

/// Calls `on_event` for each event in a line. Text around the JSON values, such as a node name, is ignored.
///
/// # Errors
/// For the first value that is not an event. The other events are still passed on.
pub(super) fn extract_events(
    line: &str,
    on_event: &mut EventCallback<'_>,
) -> Result<(), LineError> {
    extract_from_text(line, MAX_NESTING, on_event)
}

/// The offset of the first non-empty JSON object.
pub(super) fn start_of_object(text: &str) -> Option<usize> {
    let mut braces = text.match_indices('{').map(|(at, _)| at);
    braces.find(|at| text[at + 1..].trim_start().starts_with('"'))
}

/// Parses the text as one JSON value or, failing that, extracts events from each JSON object embedded in it.
fn extract_from_text(
    mut rest: &str,
    remaining_depth: usize,
    on_event: &mut EventCallback<'_>,
) -> Result<(), LineError> {
    let whole_text_problem = match serde_json::from_str(rest) {
        Ok(json) => return extract_from_value(json, remaining_depth, on_event),
        Err(error) => classify_error(&error),
    };
    let mut combined_result = None;
    while let Some(at) = start_of_object(rest) {
        let mut values = serde_json::Deserializer::from_str(&rest[at..]).into_iter();
        let Some(json) = values.next() else { break };
        let result = extract_from_value(
            json.map_err(|error| classify_error(&error))?,
            remaining_depth,
            on_event,
        );
        combined_result = Some(combined_result.unwrap_or(Ok(())).and(result));
        rest = &rest[at + values.byte_offset()..];
    }
    // `Cut` means truncated JSON. Report it even if every event found was complete, because the events after the cut
    // are lost.
    if whole_text_problem == LineError::Cut {
        Err(whole_text_problem)
    } else {
        combined_result.unwrap_or(Err(whole_text_problem))
    }
}

fn classify_error(error: &serde_json::Error) -> LineError {
    match error.classify() {
        Category::Eof => LineError::Cut,
        Category::Data => LineError::Other,
        Category::Syntax | Category::Io => LineError::Syntax,
    }
}

fn extract_from_value(
    json: &RawValue,
    remaining_depth: usize,
    on_event: &mut EventCallback<'_>,
) -> Result<(), LineError> {
    let json = json.get();
    let remaining_depth = remaining_depth.checked_sub(1).ok_or(LineError::Other)?;
    let to_problem = |error| classify_error(&error);
    match json.as_bytes().first() {
        Some(b'"') => extract_from_text(
            &serde_json::from_str::<String>(json).map_err(to_problem)?,
            remaining_depth,
            on_event,
        ),
        Some(b'[') => {
            let items: Vec<&RawValue> = serde_json::from_str(json).map_err(to_problem)?;
            items
                .into_iter()
                .map(|item| extract_from_value(item, remaining_depth, on_event))
                .fold(Ok(()), Result::and)
        }
        _ => emit_event(json, on_event).or_else(|_| {
            let fields: BTreeMap<String, &RawValue> =
                serde_json::from_str(json).map_err(to_problem)?;
            extract_from_object(&fields, remaining_depth, on_event)
        }),
    }
}

fn emit_event(json: &str, on_event: &mut EventCallback<'_>) -> Result<(), LineError> {
    let record = serde_json::from_str(json).ok().filter(AuditRecord::is_event);
    record.map(|record| on_event(&record)).ok_or(LineError::Other)
}

fn extract_from_object(
    fields: &Fields<'_>,
    remaining_depth: usize,
    on_event: &mut EventCallback<'_>,
) -> Result<(), LineError> {
    if let Some(converted) = from_google(fields).or_else(|| from_azure(fields)) {
        return emit_event(&converted.to_string(), on_event);
    }
    // CloudWatch Logs Insights returns a row as a list of `{"field": ..., "value": ...}` objects. Only `@message` holds
    // the event.
    if let (Some(name), Some(content)) = (fields.get("field"), fields.get("value")) {
        return if name.get() == "\"@message\"" {
            extract_from_value(content, remaining_depth, on_event)
        } else {
            Ok(())
        };
    }
    let may_hold_events =
        fields.get("apiVersion").is_none_or(|version| version.get().contains("audit.k8s.io"));
    if !may_hold_events {
        return Err(LineError::Other);
    }
    let inner = LIST_KEYS.iter().chain(&WRAPPER_KEYS).find_map(|key| fields.get(*key));
    extract_from_value(inner.ok_or(LineError::Other)?, remaining_depth, on_event)
}
