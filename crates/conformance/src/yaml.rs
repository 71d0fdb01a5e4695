//! Parses small YAML documents into a tree with line numbers. It behaves like the Go library that the CNCF's
//! conformance bot uses: it follows libyaml's rules, and reads only the first document of a file. Scalars stay text,
//! with a flag for whether YAML could resolve them to another type.
//!
//! Multibeam's own configuration files use the YAML 1.2 parser in `multibeam-document` instead. The two parsers differ
//! on input such as `%YAML 1.2` or `\/`, and PRODUCT.yaml must be read as the bot reads it.

mod tag;

use std::borrow::Cow;
use std::collections::BTreeMap;

use libyaml_safer::{Event, EventData, Parser, ScalarStyle};

use crate::limits::{MAX_YAML_DEPTH, MAX_YAML_NODES};
pub(crate) use tag::{MERGE_KEY, fits_only_u64, is_boolean, is_non_finite, is_null, is_number};

/// Why a YAML document cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct YamlError {
    /// Line, from 1.
    pub line: u64,
    /// A description of the error.
    pub message: String,
}

/// A value and its line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Node {
    /// Line, from 1.
    pub(crate) line: u64,
    pub(crate) value: Value,
}

/// A value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Value {
    /// Text. `plain` means that it has no quotes or tag, so YAML may resolve it to a number or another type.
    Scalar {
        text: String,
        plain: bool,
    },
    List(Vec<Node>),
    Map(Vec<(Node, Node)>),
}

/// Reads the first document; `None` if the text has none.
pub(crate) fn load(text: &str) -> Result<Option<Node>, YamlError> {
    let text = without_commas_in_tags(text);
    let mut bytes = text.as_bytes();
    let mut parser = Parser::new();
    parser.set_input_string(&mut bytes);
    let mut loader = Loader::default();
    loop {
        let event = parser.parse().map_err(|error| to_yaml_error(&error))?;
        if matches!(event.data, EventData::DocumentEnd { .. } | EventData::StreamEnd) {
            return Ok(loader.root);
        }
        check_go_compatibility(&event, &text)?;
        loader.handle_event(event)?;
    }
}

/// Rejects two things that libyaml accepts but its Go port does not: versions later than 1.1, and JSON's escape `\/`.
fn check_go_compatibility(event: &Event, text: &str) -> Result<(), YamlError> {
    let message = match &event.data {
        EventData::DocumentStart { version_directive: Some(version), .. }
            if (version.major, version.minor) != (1, 1) =>
        {
            format!("YAML version {}.{}, expected 1.1", version.major, version.minor)
        }
        EventData::Scalar { style: ScalarStyle::DoubleQuoted, value, .. }
            if value.contains('/') && text.contains("\\/") =>
        {
            let offset =
                |mark: libyaml_safer::Mark| usize::try_from(mark.index).unwrap_or(usize::MAX);
            let source_text =
                text.get(offset(event.start_mark)..offset(event.end_mark)).unwrap_or_default();
            if !source_text.replace("\\\\", "").contains("\\/") {
                return Ok(());
            }
            "the escape \\/, expected / without a \\".to_owned()
        }
        _ => return Ok(()),
    };
    Err(YamlError { line: event.start_mark.line + 1, message })
}

/// Works around a panic of `libyaml_safer` on a comma in a YAML tag, such as `!a,b`, which Go accepts. Such a comma
/// becomes a dot. In a word that contains `!` but is not a tag, a space is inserted before the comma instead. Neither
/// change affects the values that verification uses.
fn without_commas_in_tags(text: &str) -> Cow<'_, str> {
    if !text.contains('!') {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    let mut next_starts_node = true;
    for word in text.split_inclusive(char::is_whitespace) {
        let starts_node = next_starts_node;
        let last = word.trim_end().chars().next_back();
        next_starts_node =
            word.ends_with('\n') || last.map_or(next_starts_node, |last| ":,[{-?".contains(last));
        let Some((before, tag)) = word.split_once('!') else {
            out.push_str(word);
            continue;
        };
        // Commas inside a verbatim tag, `!<...>`, are harmless, so only the text after `>` is changed.
        let rest = match tag.strip_prefix('<') {
            Some(tag) => tag.split_once('>').map_or("", |(_, rest)| rest),
            None => tag,
        };
        let is_tag =
            (starts_node || !before.is_empty()) && before.chars().all(|c| "[{,".contains(c));
        out.push_str(&word[..word.len() - rest.len()]);
        out.push_str(&rest.replace(',', if is_tag { "." } else { " ," }));
    }
    Cow::Owned(out)
}

fn to_yaml_error(error: &libyaml_safer::Error) -> YamlError {
    let line = error.problem_mark().map_or(1, |mark| mark.line + 1);
    let message = match error.context() {
        Some(context) if !context.is_empty() => format!("{context}, {}", error.problem()),
        _ => error.problem().to_owned(),
    };
    YamlError { line, message }
}

#[derive(Default)]
struct Loader {
    root: Option<Node>,
    open_collections: Vec<OpenCollection>,
    node_count: usize,
    /// Values with an anchor, which aliases can repeat.
    anchors: BTreeMap<String, Node>,
}

/// A list or mapping that is still being read. In a mapping, keys and values alternate.
struct OpenCollection {
    line: u64,
    is_map: bool,
    anchor: Option<String>,
    items: Vec<Node>,
}

impl Loader {
    fn handle_event(&mut self, event: Event) -> Result<(), YamlError> {
        let line = event.start_mark.line + 1;
        match event.data {
            EventData::Alias { anchor } => {
                let Some(node) = self.anchors.get(&anchor) else {
                    let message = format!("the alias *{anchor} has no anchor before it");
                    return Err(YamlError { line, message });
                };
                let value = node.value.clone();
                self.node_count += value.descendant_count();
                self.add_node(Node { line, value }, None)
            }
            EventData::Scalar { anchor, tag, value, plain_implicit, .. } => {
                let value = tag::resolve_scalar(tag.as_deref(), value, plain_implicit, line)?;
                self.add_node(Node { line, value }, anchor)
            }
            EventData::SequenceStart { anchor, .. } => self.open(line, false, anchor),
            EventData::MappingStart { anchor, .. } => self.open(line, true, anchor),
            EventData::SequenceEnd | EventData::MappingEnd => match self.open_collections.pop() {
                Some(mut open) => {
                    let anchor = open.anchor.take();
                    self.add_node(open.close(), anchor)
                }
                None => Ok(()),
            },
            _ => Ok(()),
        }
    }

    fn open(&mut self, line: u64, is_map: bool, anchor: Option<String>) -> Result<(), YamlError> {
        if self.open_collections.len() >= MAX_YAML_DEPTH {
            return Err(YamlError {
                line,
                message: format!("nested deeper than {MAX_YAML_DEPTH}"),
            });
        }
        self.open_collections.push(OpenCollection { line, is_map, anchor, items: Vec::new() });
        Ok(())
    }

    fn add_node(&mut self, node: Node, anchor: Option<String>) -> Result<(), YamlError> {
        self.node_count += 1;
        if self.node_count > MAX_YAML_NODES {
            let message = format!("more than {MAX_YAML_NODES} values");
            return Err(YamlError { line: node.line, message });
        }
        if let Some(anchor) = anchor {
            self.anchors.insert(anchor, node.clone());
        }
        match self.open_collections.last_mut() {
            Some(open) => open.items.push(node),
            None => self.root = Some(node),
        }
        Ok(())
    }
}

impl OpenCollection {
    fn close(self) -> Node {
        let value = if self.is_map {
            let mut items = self.items.into_iter();
            let pairs = std::iter::from_fn(|| Some((items.next()?, items.next()?)));
            Value::Map(pairs.collect())
        } else {
            Value::List(self.items)
        };
        Node { line: self.line, value }
    }
}

impl Node {
    /// The text of a scalar.
    pub(crate) fn text(&self) -> Option<&str> {
        match &self.value {
            Value::Scalar { text, .. } => Some(text),
            _ => None,
        }
    }
}

impl Value {
    /// The number of nodes nested in this value, at any depth.
    fn descendant_count(&self) -> usize {
        match self {
            Self::Scalar { .. } => 0,
            Self::List(items) => items.iter().map(|item| 1 + item.value.descendant_count()).sum(),
            Self::Map(pairs) => pairs
                .iter()
                .map(|(key, value)| {
                    2 + key.value.descendant_count() + value.value.descendant_count()
                })
                .sum(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_and_quotes_are_kept() {
        let root = load("# first\na: 1.30\nb: '1.30'\nc: [x, {y: z}]\n").unwrap().unwrap();
        let Value::Map(pairs) = root.value else { panic!("no mapping") };
        let seen: Vec<_> = pairs.iter().map(|(key, value)| (key.text(), value.line)).collect();
        assert_eq!(seen, [(Some("a"), 2), (Some("b"), 3), (Some("c"), 4)]);
        assert_eq!(pairs[0].1.value, Value::Scalar { text: "1.30".into(), plain: true });
        assert_eq!(pairs[1].1.value, Value::Scalar { text: "1.30".into(), plain: false });
        assert_eq!(load("# nothing\n").unwrap(), None);
    }

    #[test]
    fn aliases_are_replaced_and_a_second_document_is_ignored() {
        let root = load("a: &x [1, 2]\nb: *x\n---\nc: [\n").unwrap().unwrap();
        let Value::Map(pairs) = root.value else { panic!("no mapping") };
        assert_eq!(pairs.len(), 2);
        assert_eq!((pairs[1].1.line, &pairs[1].1.value), (2, &pairs[0].1.value));
    }

    #[test]
    fn hostile_documents_are_refused() {
        let mut bomb = "a0: &a0 [x, x]\n".to_owned();
        for level in 1..30 {
            let before = level - 1;
            bomb.push_str(&format!("a{level}: &a{level} [*a{before}, *a{before}]\n"));
        }
        assert!(load(&bomb).unwrap_err().message.contains("more than"));
        assert!(load("a: &a [*a]\n").unwrap_err().message.contains("no anchor"));
        let deep = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        assert!(load(&deep(MAX_YAML_DEPTH)).is_ok());
        assert!(load(&deep(MAX_YAML_DEPTH + 1)).unwrap_err().message.contains("deeper"));
        assert!(load(&"[".repeat(100_000)).is_err());
        let long = format!("[{}]", "x,".repeat(MAX_YAML_NODES + 1));
        assert!(load(&long).unwrap_err().message.contains("more than"));
        assert!(load("a: [1\n").is_err());
    }

    #[test]
    fn input_that_the_go_port_rejects_is_rejected() {
        assert!(load("a: \"https:\\/\\/b\"\n").unwrap_err().message.contains("without a"));
        assert!(load("a: \"b\\\\/c\"\nb: c\\/d\n").is_ok());
        assert!(load("%YAML 1.1\n---\na: b\n").is_ok());
        assert!(load("%YAML 1.2\n---\na: b\n").unwrap_err().message.contains("expected 1.1"));
        // A comma belongs to the tag before it.
        for good in ["[!a, b]", "[!a , !b c]", "a: !!str, b", "[!<x,y> 1, \"d!,\"]", "[a, b!,c]"] {
            assert!(load(good).is_ok(), "{good}");
        }
        for bad in ["{a: !b, c: d}", "[!<x>,b]", "[\"a\"!<x,y>,b]", "[!a,]"] {
            assert!(load(bad).is_err(), "{bad}");
        }
    }
}
