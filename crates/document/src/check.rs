//! Validates a YAML tree against a format's table of keys: unknown and missing keys, types, and bounds.

use multibeam_text::Hinted;

use crate::diagnostic::{Code, DiagnosticSink};
use crate::human::{ByteSize, HumanDuration};
use crate::render::quote;
use crate::suggest;
use crate::table::{AUTO, OFF, Object, Rule, Ty, UserDefinedKeys};
use crate::yaml::{Kind, Node, NodeType, Span};

/// Reports everything in `node` that does not match the type `ty`. `path` names the node in messages, such as
/// `targets[0].name`.
pub(crate) fn check(node: &Node, ty: &Ty, path: &str, sink: &mut DiagnosticSink<'_>) {
    let subject = node.span.prefix(path);
    match ty {
        Ty::Const(text) => {
            if node.string() != Some(text) {
                wrong_type(node, path, ExpectedType::Other(&quote(text)), sink);
            }
        }
        Ty::Text => {
            if node.string().is_none() {
                wrong_type(node, path, ExpectedType::String, sink);
            }
        }
        Ty::Ruled(rule) => check_string_rule(node, rule, path, sink),
        Ty::Scalar => {
            if node.scalar().is_none() {
                wrong_type(node, path, ExpectedType::Other("a string, number, or boolean"), sink);
            }
        }
        Ty::Bool => {
            if node.boolean().is_none() {
                wrong_type(node, path, ExpectedType::Boolean, sink);
            }
        }
        Ty::Int { min, max } => check_integer(node, (*min, *max), path, sink),
        Ty::IntOrAuto { .. } if node.string() == Some(AUTO) => {}
        Ty::IntOrAuto { min, max } => match node.integer() {
            Some(_) => check_integer(node, (*min, *max), path, sink),
            None => wrong_type(node, path, ExpectedType::IntegerOrAuto, sink),
        },
        Ty::Duration { min, max } => check_duration(node, (*min, *max), false, path, sink),
        Ty::DurationOrOff { min, max } => check_duration(node, (*min, *max), true, path, sink),
        Ty::Size { min, max } => check_size(node, (*min, *max), path, sink),
        Ty::Choice(choices) => {
            if !node.string().is_some_and(|s| choices.contains(&s)) {
                let expected = choices.join(" or ");
                match node.string() {
                    Some(actual) => {
                        let message =
                            format!("{subject}expected {expected}, found {}", quote(actual));
                        sink.error(
                            Code::BadValue,
                            node.span,
                            message,
                            suggest::hint(actual, choices),
                        );
                    }
                    None => wrong_type(node, path, ExpectedType::Other(&expected), sink),
                }
            }
        }
        Ty::List { item, min } => match &node.kind {
            Kind::List(items) => {
                if items.len() < *min {
                    let message =
                        format!("{subject}the list is empty, but needs at least {min} entry");
                    sink.error(Code::BadValue, node.span, message, None);
                }
                for (index, node) in items.iter().enumerate() {
                    check(node, item, &format!("{path}[{index}]"), sink);
                }
            }
            _ => wrong_type(node, path, ExpectedType::List, sink),
        },
        Ty::Object(object) => check_mapping(node, object, path, sink),
    }
}

fn check_mapping(node: &Node, object: &Object, path: &str, sink: &mut DiagnosticSink<'_>) {
    let Kind::Map(entries) = &node.kind else {
        wrong_type(node, path, ExpectedType::Other("a mapping"), sink);
        return;
    };
    let child_path = |key: &str| match path {
        "" => key.to_owned(),
        _ => format!("{path}.{key}"),
    };
    for entry in entries {
        let key = entry.key.value.as_str();
        match (object.fields.iter().find(|f| f.key == key), object.extra) {
            (Some(field), _) => check(&entry.value, &field.ty, &child_path(field.key), sink),
            (None, Some(user_defined_keys)) => check_user_defined_key(
                entry,
                user_defined_keys,
                &child_path(&shorten_key(key)),
                sink,
            ),
            (None, None) => {
                let valid_keys: Vec<&str> = object.fields.iter().map(|f| f.key).collect();
                let message = format!("unknown key {} in {}", quote(key), object.name);
                sink.error(
                    Code::UnknownKey,
                    entry.key.span,
                    message,
                    suggest::hint(key, &valid_keys),
                );
            }
        }
    }
    for field in object.fields.iter().filter(|f| f.required) {
        if node.get(field.key).is_none() {
            let message = format!("{} needs the key \"{}\"", object.name, field.key);
            let first_sentence =
                field.doc.split_once(". ").map_or(field.doc, |(first_sentence, _)| first_sentence);
            let hint = match field.ty {
                Ty::Const(text) => format!("write {}: {text}", field.key),
                _ => format!("{}: {}", field.key, first_sentence.trim_end_matches('.')),
            };
            sink.error(Code::MissingKey, start_span(node), message, Some(hint));
        }
    }
}

fn check_user_defined_key(
    entry: &crate::yaml::Entry,
    user_defined: &UserDefinedKeys,
    path: &str,
    sink: &mut DiagnosticSink<'_>,
) {
    let key = entry.key.value.as_str();
    if !(user_defined.keys.allows)(key) {
        let message = format!("{} cannot be named {}", user_defined.keys.what, quote(key));
        sink.error(Code::BadName, entry.key.span, message, Some(user_defined.keys.rule.to_owned()));
    }
    check(&entry.value, &user_defined.value, path, sink);
}

/// A key, short enough for a message.
fn shorten_key(key: &str) -> String {
    crate::render::printable(&key.chars().take(40).collect::<String>())
}

/// The span to mark in a diagnostic about a whole node: the first key of a mapping, or else the node's first character.
/// A key merged in with `<<` is not used, because it is written elsewhere in the file.
fn start_span(node: &Node) -> Span {
    match node.entries().first() {
        Some(entry) if !entry.merged => entry.key.span,
        _ => node.span.start.span(1),
    }
}

/// The type that a key requires.
#[derive(Clone, Copy)]
enum ExpectedType<'a> {
    String,
    List,
    Boolean,
    Integer,
    IntegerOrAuto,
    /// A type that has no hints of its own, with its description.
    Other(&'a str),
}

impl<'a> ExpectedType<'a> {
    fn description(self) -> &'a str {
        match self {
            Self::String => "a string",
            Self::List => "a list",
            Self::Boolean => "true or false",
            Self::Integer => "a whole number",
            Self::IntegerOrAuto => "a whole number or auto",
            Self::Other(description) => description,
        }
    }
}

fn wrong_type(node: &Node, path: &str, expected: ExpectedType<'_>, sink: &mut DiagnosticSink<'_>) {
    let actual = match node.scalar() {
        Some(text) => format!("{} ({})", node.describe_type(), quote(text)),
        None => node.describe_type().to_owned(),
    };
    let hint = match (expected, node.node_type()) {
        (ExpectedType::String, NodeType::Number | NodeType::Boolean) => {
            Some("put it in quotes".to_owned())
        }
        (ExpectedType::String, NodeType::List) => {
            Some("put text that starts with [ in quotes".to_owned())
        }
        (ExpectedType::String, NodeType::Mapping) => {
            Some("put text that starts with { or contains \": \" in quotes".to_owned())
        }
        (ExpectedType::List, NodeType::String | NodeType::Number | NodeType::Boolean) => Some(
            "write a list, even for one entry: [...] or \"- ...\" on a line of its own".to_owned(),
        ),
        (ExpectedType::Boolean, NodeType::String) => match node.scalar() {
            Some("yes" | "Yes" | "on" | "On" | "y") => Some("write true".to_owned()),
            Some("no" | "No" | "off" | "Off" | "n") => Some("write false".to_owned()),
            Some(text) if node.unquoted_text().is_none() && matches!(text, "true" | "false") => {
                Some("remove the quotes".to_owned())
            }
            _ => None,
        },
        (ExpectedType::Integer | ExpectedType::IntegerOrAuto, NodeType::String) => {
            match node.scalar() {
                Some(text) if text.contains("${") => {
                    Some("a matrix cannot set numbers; write separate targets instead".to_owned())
                }
                Some(text) if node.unquoted_text().is_none() && text.parse::<i64>().is_ok() => {
                    Some("remove the quotes".to_owned())
                }
                _ => None,
            }
        }
        (_, NodeType::Null) => Some("remove the key, or give it a value".to_owned()),
        _ => None,
    };
    let span = match node.kind {
        Kind::Scalar { .. } => node.span,
        Kind::List(_) | Kind::Map(_) => start_span(node),
    };
    let subject = span.prefix(if path.is_empty() { "the file" } else { path });
    let expected = expected.description();
    sink.error(
        Code::WrongType,
        span,
        format!("{subject}expected {expected}, found {actual}"),
        hint,
    );
}

/// Checks a `Ty::Ruled` value: a string that must satisfy a predicate.
fn check_string_rule(node: &Node, rule: &Rule, path: &str, sink: &mut DiagnosticSink<'_>) {
    let subject = node.span.prefix(path);
    match node.string() {
        None => wrong_type(node, path, ExpectedType::String, sink),
        Some(text) if !(rule.allows)(text) => {
            let message = format!("{subject}{} is not {}", quote(text), rule.what);
            sink.error(Code::BadValue, node.span, message, Some(rule.hint.to_owned()));
        }
        Some(_) => {}
    }
}

fn check_integer(node: &Node, (min, max): (i64, i64), path: &str, sink: &mut DiagnosticSink<'_>) {
    let subject = node.span.prefix(path);
    match node.integer() {
        None => wrong_type(node, path, ExpectedType::Integer, sink),
        Some(n) if n < i128::from(min) || n > i128::from(max) => {
            let message = format!("{subject}{n} is not between {min} and {max}");
            sink.error(Code::BadValue, node.span, message, None);
        }
        Some(_) => {}
    }
}

type DurationBounds = (HumanDuration, HumanDuration);

fn check_duration(
    node: &Node,
    (min, max): DurationBounds,
    allows_off: bool,
    path: &str,
    sink: &mut DiagnosticSink<'_>,
) {
    let or_off = if allows_off { " or off" } else { "" };
    let Some(text) = quantity_text(node) else {
        return wrong_type(
            node,
            path,
            ExpectedType::Other(&format!("a duration such as 90s{or_off}")),
            sink,
        );
    };
    if allows_off && text == OFF {
        return;
    }
    let subject = node.span.prefix(path);
    match text.parse::<HumanDuration>() {
        Err(error) => {
            let message = format!("{subject}{} is not a duration", quote(text));
            sink.error(Code::BadValue, node.span, message, error.hint());
        }
        Ok(actual) if actual < min || actual > max => {
            let message = format!("{subject}{actual} is not between {min} and {max}");
            let hint = allows_off.then(|| "\"off\" means no limit".to_owned());
            sink.error(Code::BadValue, node.span, message, hint);
        }
        Ok(_) => {}
    }
}

fn check_size(
    node: &Node,
    (min, max): (ByteSize, ByteSize),
    path: &str,
    sink: &mut DiagnosticSink<'_>,
) {
    let Some(text) = quantity_text(node) else {
        return wrong_type(node, path, ExpectedType::Other("a size such as 64MiB"), sink);
    };
    let subject = node.span.prefix(path);
    match text.parse::<ByteSize>() {
        Err(error) => {
            let message = format!("{subject}{} is not a size", quote(text));
            sink.error(Code::BadValue, node.span, message, error.hint());
        }
        Ok(actual) if actual < min || actual > max => {
            let message = format!("{subject}{actual} is not between {min} and {max}");
            sink.error(Code::BadValue, node.span, message, None);
        }
        Ok(_) => {}
    }
}

/// The text of a duration or size. A bare integer is returned too, so that parsing it fails with a hint to add a unit.
fn quantity_text(node: &Node) -> Option<&str> {
    node.string().or_else(|| node.integer().and(node.unquoted_text()))
}
