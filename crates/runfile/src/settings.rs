//! The run file format, and helpers to read its values. Each submodule has one section's schema, defaults, and reader.

pub(crate) mod also_skip;
pub(crate) mod args;
pub(crate) mod cluster;
pub(crate) mod concurrency;
pub(crate) mod coverage;
pub(crate) mod images;
pub(crate) mod limits;
pub(crate) mod matrix;
pub(crate) mod plugins;
pub(crate) mod pods;
pub(crate) mod results;
pub(crate) mod run;
pub(crate) mod spec_timeout;
pub(crate) mod suite;
pub(crate) mod target;

pub(crate) use run::RUN_SCHEMA;

use std::str::FromStr;

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::render::quote;
use multibeam_document::table::{KeyRule, Ty, UserDefinedKeys};
use multibeam_document::yaml::{Node, Spanned};

use crate::template::{ReferenceScope, Template};

pub(crate) static TEXT_TY: Ty = Ty::Text;
pub(crate) static SCALAR_TY: Ty = Ty::Scalar;

/// `key: value` pairs of labels.
pub(crate) static LABEL_ENTRIES: UserDefinedKeys = UserDefinedKeys {
    keys: KeyRule {
        what: "a label",
        pattern: "^[A-Za-z0-9][A-Za-z0-9._/-]{0,62}$",
        rule: "up to 63 letters, digits, and . _ / -, starting with a letter or digit",
        allows: crate::name::is_label_key,
    },
    value: Ty::Scalar,
};

/// Reads a string that can contain `${...}` references.
pub(crate) fn read_template(
    node: &Node,
    key: &str,
    scope: ReferenceScope,
    sink: &mut DiagnosticSink<'_>,
) -> Option<Template> {
    let value = node.get(key)?;
    value.string()?;
    Template::read(value, scope, sink)
}

/// Reads a list of strings that can contain references. The type check has already reported items of other types.
pub(crate) fn read_template_list(
    node: &Node,
    key: &str,
    sink: &mut DiagnosticSink<'_>,
) -> Option<Spanned<Vec<Template>>> {
    let list = node.get(key)?;
    let value = list
        .items()
        .iter()
        .filter(|item| item.string().is_some())
        .filter_map(|item| Template::read(item, ReferenceScope::Target, sink))
        .collect();
    Some(Spanned { value, span: list.span })
}

/// Reads a map with user-defined keys and scalar values.
pub(crate) fn read_template_map(
    node: &Node,
    key: &str,
    sink: &mut DiagnosticSink<'_>,
) -> Vec<(Spanned<String>, Template)> {
    let entries = node.get(key).map(Node::entries).unwrap_or_default();
    entries
        .iter()
        .filter_map(|entry| {
            warn_if_number_needs_quotes(&entry.value, sink);
            let value = Template::read(&entry.value, ReferenceScope::Target, sink)?;
            Some((entry.key.clone(), value))
        })
        .collect()
}

/// Reads an integer that passed the type check.
pub(crate) fn read_u32(node: &Node, key: &str) -> Option<u32> {
    u32::try_from(node.get(key)?.integer()?).ok()
}

/// Reads a rule's `match` key: a part of a spec's text, or a label. `None` if the value is not a string. An empty
/// string would match every spec, so it is reported as an error, with a hint to use `catch_all_key` instead.
pub(crate) fn read_rule_match<'a>(
    rule: &'a Node,
    catch_all_key: &str,
    sink: &mut DiagnosticSink<'_>,
) -> Option<(&'a Node, &'a str)> {
    let node = rule.get("match")?;
    let pattern = node.string()?;
    if pattern.trim().is_empty() {
        let hint = format!("an empty string matches every spec; use {catch_all_key} for that");
        sink.error(Code::BadValue, node.span, "match is empty", Some(hint));
    }
    Some((node, pattern))
}

/// Reads a duration or a size that passed the type check.
pub(crate) fn read_duration_or_size<T: FromStr>(node: &Node, key: &str) -> Option<T> {
    node.get(key)?.string()?.parse().ok()
}

/// Warns about an unquoted number whose exact text would not survive being parsed. For example, Multibeam reads `1.30`
/// as the text "1.30", but other YAML readers turn it into 1.3.
pub(crate) fn warn_if_number_needs_quotes(node: &Node, sink: &mut DiagnosticSink<'_>) {
    if !node.is_number() {
        return;
    }
    let Some(text) = node.unquoted_text() else {
        return;
    };
    let round_trips = text.parse::<f64>().is_ok_and(|n| n.to_string() == text);
    if !round_trips {
        let message = format!(
            "{} is a number for other YAML readers, and may lose its exact text",
            quote(text)
        );
        let hint = format!("put it in quotes; Multibeam reads it as the text {text:?}");
        sink.warning(Code::WrongType, node.span, message, Some(hint));
    }
}
