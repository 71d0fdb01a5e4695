//! Parses a YAML file into a tree, and validates the tree against a format.

use crate::bounds::MAX_FILE_BYTES;
use crate::check;
use crate::diagnostic::{Code, DiagnosticSink, Diagnostics};
use crate::format::Format;
use crate::render::quote;
use crate::suggest;
use crate::table::Ty;
use crate::yaml::{self, Kind, Node, Span};

/// Parses and validates a file. `file_name` is used only in messages. `read` turns the tree into the result, and may
/// report further errors. `read` can ignore values of the wrong type, which have already been reported.
///
/// # Errors
/// Returns every mistake in the file, including warnings. If there are only warnings, they are returned with
/// the result.
pub fn parse<T>(
    format: &Format,
    file_name: &str,
    bytes: &[u8],
    read: impl FnOnce(&Node, &mut DiagnosticSink<'_>) -> T,
) -> Result<(T, Diagnostics), Diagnostics> {
    match parse_best_effort(format, file_name, bytes, |_, _| {}, read) {
        (Some(read), diagnostics) if !diagnostics.has_errors() => Ok((read, diagnostics)),
        (_, diagnostics) => Err(diagnostics),
    }
}

/// Like [`parse`], but returns the result of `read` even if the file has errors, so that callers can check it for more
/// errors. There is no result if the file is unreadable or of another format. `patch` may change the tree before it is
/// validated.
pub fn parse_best_effort<T>(
    format: &Format,
    file_name: &str,
    bytes: &[u8],
    patch: impl FnOnce(&mut Node, &mut DiagnosticSink<'_>),
    read: impl FnOnce(&Node, &mut DiagnosticSink<'_>) -> T,
) -> (Option<T>, Diagnostics) {
    if bytes.len() > MAX_FILE_BYTES {
        // Give the sink an empty text, so that an oversized file is not split into lines.
        let mut sink = DiagnosticSink::new(file_name, "");
        // Callers stop reading at the limit, so the real size is not known.
        let name = format.root.name;
        let message =
            format!("the file is too large; {name} can have at most {MAX_FILE_BYTES} bytes");
        sink.error(Code::TooLarge, Span::at(1, 1), message, None);
        return (None, sink.finish());
    }
    let Some(text) = &multibeam_text::decode(bytes) else {
        return (None, invalid_utf8_error(file_name, bytes));
    };
    let mut sink = DiagnosticSink::new(file_name, text);
    let Some(mut root) = load_tree(format, text, &mut sink) else { return (None, sink.finish()) };
    patch(&mut root, &mut sink);
    check::check(&root, &Ty::Object(format.root), "", &mut sink);
    let result = read(&root, &mut sink);
    (Some(result), sink.finish())
}

/// Whether the file's `kind` is that of the format, whatever else is wrong with the file.
pub fn declares_kind(format: &Format, bytes: &[u8]) -> bool {
    if bytes.len() > MAX_FILE_BYTES {
        return false;
    }
    let text = multibeam_text::decode_lossy(bytes);
    // Discard the diagnostics. They are reported later, when the caller parses the file.
    let root = yaml::load(format, &text, &mut DiagnosticSink::new("", &text));
    let kind = root.as_ref().and_then(|root| root.get("kind")).and_then(Node::scalar);
    kind.is_some_and(|kind| kind.eq_ignore_ascii_case(format.kind))
}

fn invalid_utf8_error(file_name: &str, bytes: &[u8]) -> Diagnostics {
    let valid_prefix = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let line = valid_prefix.matches('\n').count() + 1;
    let column = valid_prefix.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
    let lossy = String::from_utf8_lossy(bytes);
    let mut sink = DiagnosticSink::new(file_name, &lossy);
    let hint = "save the file as UTF-8".to_owned();
    sink.error(Code::Syntax, Span::at(line, column), "not UTF-8", Some(hint));
    sink.finish()
}

/// Parses the YAML. `None` if the text is invalid YAML, empty, or of another format.
fn load_tree(format: &Format, text: &str, sink: &mut DiagnosticSink<'_>) -> Option<Node> {
    if let Some((line, column)) = position_of(text, '\0') {
        let hint = "this is not a text file".to_owned();
        sink.error(Code::Syntax, Span::at(line, column), "a NUL character", Some(hint));
        return None;
    }
    let root = match yaml::load(format, text, sink) {
        Some(root) if !root.is_null() => root,
        _ => {
            if !sink.has_errors() {
                let hint = format.example.to_owned();
                sink.error(Code::Syntax, Span::at(1, 1), "the file is empty", Some(hint));
            }
            return None;
        }
    };
    if matches!(root.kind, Kind::Map(_)) && !check_version_and_kind(format, &root, sink) {
        return None;
    }
    Some(root)
}

/// Whether the file's `apiVersion` and `kind` match the format. A file of another format is not validated further,
/// because its keys may mean something else. A likely typo counts as a match, so that validation continues and reports
/// it.
fn check_version_and_kind(format: &Format, node: &Node, sink: &mut DiagnosticSink<'_>) -> bool {
    let mut is_match = true;
    for (key, expected) in [("apiVersion", format.api_version), ("kind", format.kind)] {
        let Some(value) = node.get(key) else { continue };
        let Some(actual) = value.scalar().filter(|actual| *actual != expected) else {
            continue;
        };
        let group = expected.split_once('/').map(|(group, _)| group);
        let same_group = group.is_some_and(|group| actual.split('/').next() == Some(group));
        if !same_group && suggest::nearest(actual, [expected]).is_some() {
            continue;
        }
        let hint = if key == "kind" {
            format!("{} has kind: {expected}", format.root.name)
        } else if same_group {
            format!(
                "the file is for another version of Multibeam; this one reads {expected}, and {}",
                format.example
            )
        } else {
            format!("write {key}: {expected}")
        };
        let message = format!("unknown {key} {}", quote(actual));
        sink.error(Code::Format, value.span, message, Some(hint));
        is_match = false;
    }
    is_match
}

/// Line and column of a character, from 1.
fn position_of(text: &str, needle: char) -> Option<(usize, usize)> {
    text.split('\n').enumerate().find_map(|(line, content)| {
        let column = content.chars().position(|c| c == needle)?;
        Some((line + 1, column + 1))
    })
}
