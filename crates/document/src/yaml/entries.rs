//! Builds the entries of YAML mappings: detects duplicate keys, and applies `<<` merges.

use super::node::{Entry, Kind, Node, Spanned};
use crate::diagnostic::{Code, DiagnosticSink};
use crate::position::Span;
use crate::render::quote;

/// The key that copies the entries of another mapping, from YAML 1.1.
pub(super) const MERGE_KEY: &str = "<<";

/// Adds an entry; a second one of the same key is reported and dropped.
pub(super) fn insert(
    entries: &mut Vec<Entry>,
    key: Spanned<String>,
    value: Node,
    sink: &mut DiagnosticSink<'_>,
) {
    match entries.iter_mut().find(|e| e.key.value == key.value) {
        // A key that is written here overrides one that was merged in.
        Some(entry) if entry.merged => *entry = Entry { key, value, merged: false },
        Some(entry) => {
            let message = format!("duplicate key {}", quote(&key.value));
            let hint =
                format!("the first one is on line {}; keep one of them", entry.key.span.start.line);
            sink.error(Code::DuplicateKey, key.span, message, Some(hint));
        }
        None => entries.push(Entry { key, value, merged: false }),
    }
}

/// `<<: *anchor` or `<<: [*a, *b]`: copies the entries whose keys do not exist yet.
pub(super) fn merge(
    entries: &mut Vec<Entry>,
    key_span: Span,
    node: Node,
    sink: &mut DiagnosticSink<'_>,
) {
    let sources = match node.kind {
        Kind::List(items) => items,
        kind => vec![Node { kind, span: node.span }],
    };
    for source in sources {
        let Kind::Map(source_entries) = source.kind else {
            let message = format!(
                "\"<<\" takes a mapping or a list of mappings, found {}",
                source.describe_type()
            );
            sink.error(Code::WrongType, key_span, message, None);
            continue;
        };
        for entry in source_entries {
            if !entries.iter().any(|e| e.key.value == entry.key.value) {
                entries.push(Entry { merged: true, ..entry });
            }
        }
    }
}
