//! Prints a YAML tree in block style.

use std::fmt::Write as _;

use multibeam_text::is_unsafe;

use super::node::{Entry, Kind, Node, NodeType, plain_type};

/// Words that readers of YAML 1.1 take for booleans.
const OLD_BOOLEANS: [&str; 6] = ["yes", "no", "on", "off", "y", "n"];

/// The text of a file whose top level is this mapping.
pub fn write(root: &Node) -> String {
    mapping_lines(root.entries()).into_iter().map(|line| line + "\n").collect()
}

fn mapping_lines(entries: &[Entry]) -> Vec<String> {
    let mut lines = Vec::new();
    for Entry { key, value, .. } in entries {
        let key = quote(&key.value);
        match single_line(value) {
            Some(text) => lines.push(format!("{key}: {text}")),
            None => {
                lines.push(format!("{key}:"));
                lines.extend(node_lines(value).iter().map(|line| format!("  {line}")));
            }
        }
    }
    lines
}

fn node_lines(node: &Node) -> Vec<String> {
    if let Some(text) = single_line(node) {
        return vec![text];
    }
    let Kind::List(items) = &node.kind else { return mapping_lines(node.entries()) };
    let mut lines = Vec::new();
    for item in items {
        for (index, line) in node_lines(item).iter().enumerate() {
            let mark = if index == 0 { '-' } else { ' ' };
            lines.push(format!("{mark} {line}"));
        }
    }
    lines
}

/// The text of a scalar, or of an empty list or mapping.
fn single_line(node: &Node) -> Option<String> {
    match &node.kind {
        Kind::Scalar { text, plain: true, .. } => Some(text.clone()),
        Kind::Scalar { text, .. } => Some(quote(text)),
        Kind::List(items) => items.is_empty().then(|| "[]".to_owned()),
        Kind::Map(entries) => entries.is_empty().then(|| "{}".to_owned()),
    }
}

/// Writes a string so that every reader takes it for that string.
fn quote(text: &str) -> String {
    let is_word = text.starts_with(|c: char| c.is_ascii_alphabetic() || "./".contains(c))
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._/-".contains(c))
        && plain_type(text) == NodeType::String
        && !OLD_BOOLEANS.contains(&text.to_ascii_lowercase().as_str());
    if is_word {
        return text.to_owned();
    }
    let needs_escape = |c: char| c.is_control() || is_unsafe(c);
    if !text.contains(needs_escape) {
        return format!("'{}'", text.replace('\'', "''"));
    }
    let mut quoted = String::from('"');
    for c in text.chars() {
        let _ = match c {
            '"' | '\\' | '\n' | '\r' | '\t' => write!(quoted, "{}", c.escape_default()),
            c if needs_escape(c) => write!(quoted, "\\U{:08x}", u32::from(c)),
            c => write!(quoted, "{c}"),
        };
    }
    quoted + "\""
}
