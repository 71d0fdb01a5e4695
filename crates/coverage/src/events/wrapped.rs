//! Finds events in what log services and their clients put around them.

use std::collections::BTreeMap;

use serde_json::error::Category;
use serde_json::value::RawValue;

use super::providers::{Fields, from_azure, from_google};
use super::record::{Problem, Record};

/// The keys of lists: of webhooks, of CloudWatch and its subscriptions and queries, of Azure's Event Hubs, and of
/// Google's API.
pub(super) const LISTS: [&str; 6] =
    ["items", "events", "logEvents", "results", "records", "entries"];

/// The keys of one event, as an object or as text: in Azure's storage accounts and Log Analytics, in CloudWatch, in
/// Docker's and Fluent Bit's files, and in Google's entries for other clusters than GKE's.
const WRAPPERS: [&str; 7] =
    ["properties", "log_s", "message", "@message", "log", "jsonPayload", "textPayload"];

/// How many wrappers may be around an event.
const DEPTH: usize = 8;

type Take<'t> = dyn FnMut(&Record<'_>) + 't;

/// Takes the events of a line. There may be text before, between, and after its JSON, such as the name of a node.
///
/// # Errors
/// The first thing that is no event. The others are still taken.
pub(super) fn within_line(line: &str, take: &mut Take<'_>) -> Result<(), Problem> {
    text(line, DEPTH, take)
}

/// Where the first object with a key begins.
pub(super) fn start_of_object(text: &str) -> Option<usize> {
    let mut braces = text.match_indices('{').map(|(at, _)| at);
    braces.find(|at| text[at + 1..].trim_start().starts_with('"'))
}

fn text(mut rest: &str, depth: usize, take: &mut Take<'_>) -> Result<(), Problem> {
    let whole = match serde_json::from_str(rest) {
        Ok(json) => return value(json, depth, take),
        Err(error) => problem(&error),
    };
    let mut found = None;
    while let Some(at) = start_of_object(rest) {
        let mut values = serde_json::Deserializer::from_str(&rest[at..]).into_iter();
        let Some(json) = values.next() else { break };
        let taken = value(json.map_err(|error| problem(&error))?, depth, take);
        found = Some(found.unwrap_or(Ok(())).and(taken));
        rest = &rest[at + values.byte_offset()..];
    }
    // A list that is cut between two of its events has lost the others.
    if whole == Problem::Cut { Err(whole) } else { found.unwrap_or(Err(whole)) }
}

fn problem(error: &serde_json::Error) -> Problem {
    match error.classify() {
        Category::Eof => Problem::Cut,
        Category::Data => Problem::Other,
        Category::Syntax | Category::Io => Problem::Syntax,
    }
}

fn value(json: &RawValue, depth: usize, take: &mut Take<'_>) -> Result<(), Problem> {
    let (json, depth) = (json.get(), depth.checked_sub(1).ok_or(Problem::Other)?);
    let other = |error| problem(&error);
    match json.as_bytes().first() {
        Some(b'"') => text(&serde_json::from_str::<String>(json).map_err(other)?, depth, take),
        Some(b'[') => {
            let items: Vec<&RawValue> = serde_json::from_str(json).map_err(other)?;
            items.into_iter().map(|item| value(item, depth, take)).fold(Ok(()), Result::and)
        }
        _ => event(json, take).or_else(|_| {
            let fields: BTreeMap<String, &RawValue> = serde_json::from_str(json).map_err(other)?;
            object(&fields, depth, take)
        }),
    }
}

fn event(json: &str, take: &mut Take<'_>) -> Result<(), Problem> {
    let record = serde_json::from_str(json).ok().filter(Record::is_event);
    record.map(|record| take(&record)).ok_or(Problem::Other)
}

fn object(fields: &Fields<'_>, depth: usize, take: &mut Take<'_>) -> Result<(), Problem> {
    if let Some(converted) = from_google(fields).or_else(|| from_azure(fields)) {
        return event(&converted.to_string(), take);
    }
    // A row of CloudWatch Logs Insights is a list of its fields.
    if let (Some(name), Some(content)) = (fields.get("field"), fields.get("value")) {
        return if name.get() == "\"@message\"" { value(content, depth, take) } else { Ok(()) };
    }
    let is_of_audit =
        fields.get("apiVersion").is_none_or(|version| version.get().contains("audit.k8s.io"));
    let inner = LISTS.iter().chain(&WRAPPERS).find_map(|key| fields.get(*key));
    value(inner.filter(|_| is_of_audit).ok_or(Problem::Other)?, depth, take)
}
