//! Finds the events in the lines of an API server's audit log.

use std::borrow::Cow;

use serde_json::json;

use super::fast_path::FastEventParser;
use super::record::{AuditRecord, LineError};
use super::wrapped::{extract_events, start_of_object};
use crate::request::redact_uri;

/// The lines of a text. The last one need not end with a newline.
pub(crate) fn split_lines(mut text: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let end = memchr::memchr(b'\n', text).map_or(text.len(), |at| at + 1);
        text.split_off(..end).filter(|line| !line.is_empty())
    })
}

/// Calls `on_event` for the event in a line, or for each event in a list or wrapper.
///
/// # Errors
/// If the line contains anything but events. The valid events of a list are still passed on.
pub(crate) fn for_each_event<'a>(
    line: &'a [u8],
    fast_path: &mut FastEventParser<'a>,
    mut on_event: impl FnMut(&AuditRecord<'_>),
) -> Result<(), LineError> {
    let line = line.trim_ascii();
    if line.is_empty() {
        return Ok(());
    }
    // Validating UTF-8 for the whole line is faster than for each of its strings.
    let line = str::from_utf8(line).map_or_else(|_| String::from_utf8_lossy(line), Into::into);
    let fast_record = match line {
        Cow::Borrowed(line) if line.starts_with('{') => fast_path.read(line),
        Cow::Borrowed(line) => start_of_object(line).and_then(|at| fast_path.read(&line[at..])),
        Cow::Owned(_) => None,
    };
    match fast_record.or_else(|| serde_json::from_str(&line).ok()).filter(AuditRecord::is_event) {
        Some(record) => on_event(&record),
        None => extract_events(&line, &mut on_event)?,
    }
    Ok(())
}

/// Converts an audit webhook's request body to log lines that are safe to store. Only the fields needed to compute API
/// coverage are kept: no request or response bodies, query strings, or paths behind `/proxy/`.
///
/// # Errors
/// If the body is neither an event nor a list with at least one valid event. An empty list is accepted.
pub fn redact_to_log_lines(body: &[u8]) -> Result<String, LineError> {
    let mut lines = String::new();
    let result = for_each_event(body, &mut FastEventParser::default(), |record| {
        let addresses =
            record.source_ips.map(|list| serde_json::from_str::<Vec<String>>(list.get()));
        let mut event = json!({
            "apiVersion": "audit.k8s.io/v1",
            "auditID": record.audit_id,
            "verb": record.verb,
            "requestURI": redact_uri(&record.request_uri),
            "user": {"username": record.username()},
            "sourceIPs": addresses.and_then(Result::ok),
            "userAgent": record.user_agent,
            "requestReceivedTimestamp": record.request_received_timestamp,
        });
        if let Some(name) = record.created_namespace() {
            event["objectRef"] = json!({"resource": "namespaces", "name": name});
            event["responseStatus"] = json!({"code": 201});
        }
        lines += &format!("{event}\n");
    });
    match result {
        Err(problem) if lines.is_empty() => Err(problem),
        _ => Ok(lines),
    }
}
