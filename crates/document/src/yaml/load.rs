//! Parses YAML text into a tree of nodes, within the limits of [`crate::bounds`].

use std::collections::BTreeMap;

use saphyr_parser::{Event, Parser, ScalarStyle, Span as RawSpan, Tag};

use super::entries::{MERGE_KEY, insert, merge};
use super::hint::{find_stray_character, syntax_hint};
use super::node::{Entry, Kind, Node, Spanned};
use crate::bounds::{MAX_DEPTH, MAX_ENTRIES, MAX_NODES, MAX_STRING_BYTES, STRING_BYTES_PER_NODE};
use crate::diagnostic::{Code, DiagnosticSink};
use crate::format::Format;
use crate::position::{Origin, Pos, Span};
use crate::render::quote;

/// Reads one YAML document. Returns `None` if the text is not YAML, has no content, or exceeds a
/// limit. Mistakes such as duplicate keys are reported, but the tree is still returned.
pub fn load(format: &Format, text: &str, sink: &mut DiagnosticSink<'_>) -> Option<Node> {
    let mut loader = Loader {
        format,
        text,
        sink,
        stack: Vec::new(),
        anchors: BTreeMap::new(),
        node_count: 0,
        root: None,
    };
    match loader.run() {
        Ok(()) => loader.root,
        Err(Stop) => None,
    }
}

/// Reading cannot continue; the sink has the reason.
struct Stop;

struct Loader<'t, 's, 'l> {
    format: &'t Format,
    text: &'t str,
    sink: &'s mut DiagnosticSink<'l>,
    stack: Vec<Frame>,
    /// The finished nodes that have an anchor, by anchor id, as `(node, node count, depth)`.
    anchors: BTreeMap<usize, (Node, usize, usize)>,
    node_count: usize,
    root: Option<Node>,
}

/// A list or mapping that is still being read.
struct Frame {
    start: Span,
    /// The parser's id for the collection's anchor, or 0 if it has none.
    anchor: usize,
    items: Vec<Node>,
    entries: Vec<Entry>,
    /// The key whose value comes next, or `None` if a key comes next. `Some(None)` stands for an invalid key, which was
    /// already reported and whose value is discarded.
    key: Option<Option<Spanned<String>>>,
    is_map: bool,
}

impl Loader<'_, '_, '_> {
    fn run(&mut self) -> Result<(), Stop> {
        let mut documents = 0;
        let text = self.text;
        for event in Parser::new_from_str(text) {
            let (event, raw) = match event {
                Ok(parsed) => parsed,
                Err(error) => {
                    let error_span =
                        Span::at(error.marker().line().max(1), error.marker().col() + 1);
                    self.report_syntax_error(error_span, error.info());
                    return Err(Stop);
                }
            };
            let span = self.span(raw);
            match event {
                Event::DocumentStart(_) => {
                    documents += 1;
                    if documents > 1 {
                        let hint = "put each in a file of its own".to_owned();
                        let name = self.format.root.name;
                        let message =
                            format!("{name} can have only one YAML document, found a second one");
                        self.sink.error(Code::Syntax, span, message, Some(hint));
                        return Err(Stop);
                    }
                }
                Event::Alias(id) => self.expand_alias(id, span)?,
                Event::Scalar(value, style, anchor, tag) => {
                    let node = self.scalar(value.into_owned(), style, tag.as_deref(), span)?;
                    self.add_node(node, anchor)?;
                }
                Event::SequenceStart(anchor, tag) => {
                    self.start_collection(span, anchor, false, tag.as_deref())?
                }
                Event::MappingStart(anchor, tag) => {
                    self.start_collection(span, anchor, true, tag.as_deref())?
                }
                Event::SequenceEnd | Event::MappingEnd => self.end_collection(span)?,
                Event::Nothing | Event::StreamStart | Event::StreamEnd | Event::DocumentEnd => {}
            }
        }
        Ok(())
    }

    fn span(&self, raw: RawSpan) -> Span {
        let pos = |m: saphyr_parser::Marker| Pos {
            origin: Origin::File,
            line: m.line().max(1),
            column: m.col() + 1,
        };
        Span { start: pos(raw.start), end: pos(raw.end) }
    }

    fn report_syntax_error(&mut self, span: Span, info: &str) {
        // The scanner often notices a stray character only on the next line.
        let error_line = span.start.line;
        let stray =
            (error_line.saturating_sub(1)..=error_line).filter(|n| *n > 0).find_map(|number| {
                let line = self.text.lines().nth(number - 1)?;
                let (byte, description, hint) = find_stray_character(line)?;
                Some((Span::at(number, line[..byte].chars().count() + 1), description, hint))
            });
        match stray {
            Some((span, description, hint)) => {
                self.sink.error(Code::Syntax, span, description, Some(hint.to_owned()))
            }
            None => self.sink.error(
                Code::Syntax,
                span,
                format!("not valid YAML: {}", info.trim_end_matches('.')),
                syntax_hint(info).map(str::to_owned),
            ),
        }
    }

    fn count_nodes(&mut self, nodes: usize, span: Span) -> Result<(), Stop> {
        self.node_count += nodes;
        if self.node_count <= MAX_NODES {
            return Ok(());
        }
        let message = format!("more than {MAX_NODES} YAML nodes after expanding aliases");
        let hint = self.format.shorter.to_owned();
        self.sink.error(Code::TooLarge, span, message, Some(hint));
        Err(Stop)
    }

    fn scalar(
        &mut self,
        text: String,
        style: ScalarStyle,
        tag: Option<&Tag>,
        span: Span,
    ) -> Result<Node, Stop> {
        self.count_nodes(weight(&text), span)?;
        let is_tagged_as_string = self.check_tag(tag, span)?;
        if text.len() > MAX_STRING_BYTES {
            let message =
                format!("a string of {} bytes; at most {MAX_STRING_BYTES} are allowed", text.len());
            self.sink.error(Code::TooLarge, span, message, None);
            return Err(Stop);
        }
        reject_control_characters(&text, span, self.sink);
        let plain = style == ScalarStyle::Plain;
        let verbatim = self.verbatim_offset(&text, style, span);
        Ok(Node {
            kind: Kind::Scalar { text, plain: plain && !is_tagged_as_string, verbatim },
            span,
        })
    }

    /// The column offset of a scalar's text within its span. `None` unless the file has the text literally: on one
    /// line, without escapes.
    fn verbatim_offset(&self, text: &str, style: ScalarStyle, span: Span) -> Option<usize> {
        let offset = match style {
            ScalarStyle::Plain => 0,
            ScalarStyle::SingleQuoted | ScalarStyle::DoubleQuoted => 1,
            ScalarStyle::Literal | ScalarStyle::Folded => return None,
        };
        let is_single_line = span.start.line == span.end.line;
        let width = span.end.column.saturating_sub(span.start.column);
        // An escape sequence is longer than the character it stands for, so equal lengths mean that there are no
        // escapes.
        (is_single_line && width == text.chars().count() + 2 * offset).then_some(offset)
    }

    /// Rejects unsupported tags. Returns whether the tag makes a plain scalar a string.
    fn check_tag(&mut self, tag: Option<&Tag>, span: Span) -> Result<bool, Stop> {
        let Some(tag) = tag else { return Ok(false) };
        if tag.is_yaml_core_schema() && tag.suffix == "str" {
            return Ok(true);
        }
        let core_tags = ["int", "float", "bool", "null", "seq", "map"];
        // "!" alone means that the type is not guessed: the value is a string.
        let is_bare = tag.handle == "!" && tag.suffix.is_empty()
            || tag.handle.is_empty() && tag.suffix == "!";
        let is_core = tag.is_yaml_core_schema() && core_tags.contains(&tag.suffix.as_str());
        if !is_bare && !is_core {
            let message = format!(
                "YAML tag {} is not supported",
                quote(&format!("{}{}", tag.handle, tag.suffix))
            );
            let hint = format!(
                "{} is plain data; files are not included and nothing is evaluated",
                self.format.root.name
            );
            self.sink.error(Code::Syntax, span, message, Some(hint));
            return Err(Stop);
        }
        Ok(is_bare)
    }

    fn start_collection(
        &mut self,
        span: Span,
        anchor: usize,
        is_map: bool,
        tag: Option<&Tag>,
    ) -> Result<(), Stop> {
        self.count_nodes(1, span)?;
        self.check_tag(tag, span)?;
        self.check_depth(1, span)?;
        self.stack.push(Frame {
            start: span,
            anchor,
            items: Vec::new(),
            entries: Vec::new(),
            key: None,
            is_map,
        });
        Ok(())
    }

    fn check_depth(&mut self, extra_levels: usize, span: Span) -> Result<(), Stop> {
        if self.stack.len() + extra_levels <= MAX_DEPTH {
            return Ok(());
        }
        let message = format!("lists and mappings nested more than {MAX_DEPTH} levels deep");
        self.sink.error(Code::TooLarge, span, message, None);
        Err(Stop)
    }

    fn end_collection(&mut self, end: Span) -> Result<(), Stop> {
        let frame = self.stack.pop().expect("the parser balances starts and ends");
        // For a block collection, `end` is the start of the next token, so the span is too long. That is harmless,
        // because diagnostics show only a span's first line.
        let span = Span { start: frame.start.start, end: end.end };
        let kind = if frame.is_map { Kind::Map(frame.entries) } else { Kind::List(frame.items) };
        self.add_node(Node { kind, span }, frame.anchor)
    }

    fn expand_alias(&mut self, id: usize, span: Span) -> Result<(), Stop> {
        let Some((node, nodes, depth)) = self.anchors.get(&id).cloned() else {
            let message = "an alias refers to a node that contains it";
            self.sink.error(Code::Syntax, span, message, None);
            return Err(Stop);
        };
        self.count_nodes(nodes, span)?;
        self.check_depth(depth, span)?;
        self.add_node(node, 0)
    }

    /// Adds a complete node to the list or mapping that is being read, or makes it the root.
    fn add_node(&mut self, node: Node, anchor: usize) -> Result<(), Stop> {
        if anchor > 0 {
            let (nodes, depth) = node_count_and_depth(&node);
            self.anchors.insert(anchor, (node.clone(), nodes, depth));
        }
        let Some(frame) = self.stack.last_mut() else {
            self.root = Some(node);
            return Ok(());
        };
        // This limit also bounds the search for duplicate keys, which takes quadratic time.
        if frame.items.len().max(frame.entries.len()) >= MAX_ENTRIES {
            let message = format!("more than {MAX_ENTRIES} entries in one list or mapping");
            self.sink.error(Code::TooLarge, node.span, message, None);
            return Err(Stop);
        }
        if !frame.is_map {
            frame.items.push(node);
            return Ok(());
        }
        match frame.key.take() {
            None => {
                let key = match &node.kind {
                    Kind::Scalar { text, .. } => {
                        Some(Spanned { value: text.clone(), span: node.span })
                    }
                    _ => {
                        let message =
                            format!("a key must be a string, found {}", node.describe_type());
                        let hint =
                            "put \"${...}\" and text with braces or brackets in quotes".to_owned();
                        self.sink.error(Code::WrongType, node.span, message, Some(hint));
                        None
                    }
                };
                frame.key = Some(key);
            }
            Some(None) => {}
            Some(Some(key)) if key.value == MERGE_KEY => {
                merge(&mut frame.entries, key.span, node, self.sink)
            }
            Some(Some(key)) => insert(&mut frame.entries, key, node, self.sink),
        }
        Ok(())
    }
}

/// How many nodes a tree has, and how deep its collections go.
fn node_count_and_depth(node: &Node) -> (usize, usize) {
    let children: Vec<(usize, &Node)> = match &node.kind {
        Kind::Scalar { text, .. } => return (weight(text), 0),
        Kind::List(items) => items.iter().map(|item| (1, item)).collect(),
        Kind::Map(entries) => entries.iter().map(|e| (weight(&e.key.value), &e.value)).collect(),
    };
    children.into_iter().fold((1, 1), |(nodes, depth), (key_weight, child)| {
        let (child_nodes, child_depth) = node_count_and_depth(child);
        (nodes + key_weight + child_nodes, depth.max(child_depth + 1))
    })
}

/// How many nodes a string counts as towards [`MAX_NODES`]. Long strings count as several.
fn weight(text: &str) -> usize {
    1 + text.len() / STRING_BYTES_PER_NODE
}

/// Reports a string that has a control character other than a line break or a tab.
pub fn reject_control_characters(text: &str, span: Span, sink: &mut DiagnosticSink<'_>) {
    if let Some(bad) = text.chars().find(|c| c.is_control() && !matches!(c, '\n' | '\t')) {
        let message = format!("control character U+{:04X} in a string", u32::from(bad));
        let hint = "remove it; paths, names, and patterns cannot contain it".to_owned();
        sink.error(Code::BadValue, span, message, Some(hint));
    }
}
