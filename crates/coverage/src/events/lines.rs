//! Finds the events in lines.

use std::borrow::Cow;
use std::fmt;

use serde_json::error::Category;
use serde_json::json;

use super::record::Record;
use super::usual::Usual;
use crate::request::harmless;

/// A line that is no audit event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Problem {
    /// It ends too early: the log was cut, or is still being written.
    Cut,
    /// It is not JSON.
    Syntax,
    /// It is JSON, but no audit event.
    Other,
    /// It is too long.
    Long,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Cut => "the line ends too early",
            Self::Syntax => "expected JSON",
            Self::Other => "expected an audit event",
            Self::Long => "the line is too long",
        })
    }
}

/// The lines of a text. The last one needs no end.
pub(crate) fn split(mut text: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let end = memchr::memchr(b'\n', text).map_or(text.len(), |at| at + 1);
        text.split_off(..end).filter(|line| !line.is_empty())
    })
}

/// Calls `take` with the event in a line, or with each event of its list.
///
/// # Errors
/// When there is anything else. The other events of a list are still taken.
pub(crate) fn events<'a>(
    line: &'a [u8],
    usual: &mut Usual<'a>,
    mut take: impl FnMut(&Record<'_>),
) -> Result<(), Problem> {
    let line = line.trim_ascii();
    if line.is_empty() {
        return Ok(());
    }
    // Checking the whole line at once is faster than checking each of its texts.
    let line = str::from_utf8(line).map_or_else(|_| String::from_utf8_lossy(line), Into::into);
    let record = match line {
        Cow::Borrowed(line) => usual.read(line).map_or_else(|| parse(line), Ok)?,
        Cow::Owned(ref line) => parse(line)?,
    };
    if record.is_event() {
        take(&record);
        return Ok(());
    }
    let items = record.items.as_ref().filter(|items| !items.is_empty() || record.is_of_audit());
    let mut found = Ok(());
    for item in items.ok_or(Problem::Other)? {
        match parse(item.get()) {
            Ok(item) if item.is_event() => take(&item),
            _ => found = Err(Problem::Other),
        }
    }
    found
}

fn parse(text: &str) -> Result<Record<'_>, Problem> {
    serde_json::from_str(text).map_err(|error| match error.classify() {
        Category::Eof => Problem::Cut,
        Category::Data => Problem::Other,
        Category::Syntax | Category::Io => Problem::Syntax,
    })
}

/// Turns what a webhook got into lines of a log that give the same answers, and that may be written to a disk: they
/// have no bodies, no queries, and nothing that a proxy passes on.
///
/// # Errors
/// When it is neither an event nor a list with some. An empty list is fine.
pub fn reduce(body: &[u8]) -> Result<String, Problem> {
    let mut lines = String::new();
    let found = events(body, &mut Usual::default(), |record| {
        let addresses = record.source_ips.map(|it| serde_json::from_str::<Vec<String>>(it.get()));
        let mut event = json!({
            "apiVersion": "audit.k8s.io/v1",
            "auditID": record.audit_id,
            "verb": record.verb,
            "requestURI": harmless(&record.request_uri),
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
    match found {
        Err(problem) if lines.is_empty() => Err(problem),
        _ => Ok(lines),
    }
}
