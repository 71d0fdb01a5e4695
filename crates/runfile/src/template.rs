//! Parses and expands the `${matrix.AXIS}` and `${cluster.index}` references in a run file's strings.

use std::collections::BTreeMap;

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::render::quote;
use multibeam_document::yaml::{Node, Pos, Span, Spanned};

/// One row of a matrix: the value of each axis.
pub(crate) type MatrixRow = BTreeMap<String, String>;

/// The part of the file that a string belongs to, which decides which references it can have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReferenceScope {
    /// Outside of targets: no references.
    Run,
    /// In a target, or in a section that all targets share: `${matrix.AXIS}` is allowed.
    Target,
    /// In a cluster: `${matrix.AXIS}` and `${cluster.index}` are allowed.
    Cluster,
}

/// A string, split at its references.
#[derive(Debug, Clone)]
pub(crate) struct Template {
    pub(crate) span: Span,
    /// The text's position, if it has no references and appears unchanged in the file. Offsets in the text then map
    /// directly to columns.
    verbatim: Option<Span>,
    parts: Vec<Part>,
}

#[derive(Debug, Clone)]
enum Part {
    Text(String),
    Axis(Spanned<String>),
    ClusterIndex,
}

impl Template {
    /// Parses a YAML scalar. Returns `None` if the node is not a scalar; the type check reports that error. Also
    /// returns `None`, and reports an error, if a reference is malformed or not allowed in `scope`.
    pub(crate) fn read(
        node: &Node,
        scope: ReferenceScope,
        sink: &mut DiagnosticSink<'_>,
    ) -> Option<Template> {
        let text = node.scalar()?;
        let has_no_references = !text.contains("${");
        let verbatim = if has_no_references { node.literal_text_start() } else { None };
        let mut template = Template { span: node.span, verbatim, parts: Vec::new() };
        let mut literal = String::new();
        let mut is_valid = true;
        let mut rest = text;
        while let Some(offset) = rest.find("${") {
            // `$${` stands for a literal `${`.
            if let Some(before) = rest[..offset].strip_suffix('$') {
                literal.push_str(before);
                literal.push_str("${");
                rest = &rest[offset + 2..];
                continue;
            }
            literal.push_str(&rest[..offset]);
            let from = text[..text.len() - rest.len() + offset].chars().count();
            let Some(length) = rest[offset..].find('}') else {
                let hint = "write $${ for a literal ${".to_owned();
                sink.error(
                    Code::BadReference,
                    node.substring_span(from, 2),
                    "\"${\" without \"}\"",
                    Some(hint),
                );
                return None;
            };
            let reference_text = &rest[offset..=offset + length];
            let span = node.substring_span(from, reference_text.chars().count());
            let name = reference_text[2..reference_text.len() - 1].trim();
            match parse_reference(name, span, scope) {
                Ok(part) => {
                    if !literal.is_empty() {
                        template.parts.push(Part::Text(std::mem::take(&mut literal)));
                    }
                    template.parts.push(part);
                }
                Err(hint) => {
                    let message = format!("{} cannot be used here", quote(reference_text));
                    sink.error(Code::BadReference, span, message, Some(hint.to_owned()));
                    is_valid = false;
                }
            }
            rest = &rest[offset + length + 1..];
        }
        literal.push_str(rest);
        if !literal.is_empty() {
            template.parts.push(Part::Text(literal));
        }
        is_valid.then_some(template)
    }

    /// The position of a substring in the file. Falls back to the position of the whole YAML scalar.
    pub(crate) fn subspan(&self, from: usize, length: usize) -> Span {
        let Some(Span { start, .. }) = self.verbatim else { return self.span };
        Pos { column: start.column + from, ..start }.span(length)
    }

    /// Whether the template is empty in every row.
    pub(crate) fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    /// The axes that the string refers to.
    pub(crate) fn referenced_axes(&self) -> impl Iterator<Item = &Spanned<String>> {
        self.parts.iter().filter_map(|part| match part {
            Part::Axis(name) => Some(name),
            Part::Text(_) | Part::ClusterIndex => None,
        })
    }

    pub(crate) fn has_cluster_index(&self) -> bool {
        self.parts.iter().any(|part| matches!(part, Part::ClusterIndex))
    }

    /// How many bytes [`Self::expand`] returns at most.
    pub(crate) fn expanded_len(&self, row: &MatrixRow) -> usize {
        let part_length = |part: &Part| match part {
            Part::Text(text) => text.len(),
            Part::Axis(name) => row.get(&name.value).map_or(0, String::len),
            // The number of digits in `u32::MAX`.
            Part::ClusterIndex => 10,
        };
        self.parts.iter().map(part_length).sum()
    }

    /// Expands the string for one matrix row and one cluster index. A reference to an unknown axis, which validation
    /// has already reported, expands to nothing.
    pub(crate) fn expand(&self, row: &MatrixRow, cluster_index: u32) -> String {
        let mut out = String::new();
        for part in &self.parts {
            match part {
                Part::Text(text) => out.push_str(text),
                Part::Axis(name) => out.push_str(row.get(&name.value).map_or("", String::as_str)),
                Part::ClusterIndex => out.push_str(&cluster_index.to_string()),
            }
        }
        out
    }
}

/// Parses the name between `${` and `}`. On error, returns a hint for the user.
fn parse_reference(name: &str, span: Span, scope: ReferenceScope) -> Result<Part, &'static str> {
    if let Some(axis) = name.strip_prefix("matrix.").filter(|axis| !axis.is_empty()) {
        return match scope {
            ReferenceScope::Run => Err("matrix values can only be used in targets"),
            ReferenceScope::Target | ReferenceScope::Cluster => {
                Ok(Part::Axis(Spanned { value: axis.to_owned(), span }))
            }
        };
    }
    if name == "cluster.index" {
        return match scope {
            ReferenceScope::Cluster => Ok(Part::ClusterIndex),
            _ => Err("${cluster.index} can only be used in an entry of clusters"),
        };
    }
    Err("use ${matrix.AXIS} in a target, or ${cluster.index} in a cluster; environment variables \
         are not expanded; write $${ for a literal ${")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str, scope: ReferenceScope) -> (Option<Template>, Vec<(usize, usize, String)>) {
        let yaml = format!("'{text}'");
        let mut sink = DiagnosticSink::new("t", &yaml);
        let node =
            multibeam_document::yaml::load(&crate::RUN_FILE_FORMAT, &yaml, &mut sink).unwrap();
        let template = Template::read(&node, scope, &mut sink);
        let items = sink.finish().items;
        (template, items.into_iter().map(|d| (d.column, d.length, d.message)).collect())
    }

    fn expand(text: &str) -> String {
        let row =
            MatrixRow::from([("a".into(), "1.30".into()), ("kube-proxy".into(), "ipvs".into())]);
        let (template, errors) = read(text, ReferenceScope::Cluster);
        assert_eq!(errors, []);
        template.unwrap().expand(&row, 7)
    }

    #[test]
    fn references_are_replaced() {
        assert_eq!(expand("v${matrix.a}-${ matrix.kube-proxy }/${cluster.index}"), "v1.30-ipvs/7");
        assert_eq!(expand("plain $HOME {x} $"), "plain $HOME {x} $");
        assert_eq!(expand("$${matrix.a} costs $$"), "${matrix.a} costs $$");
        assert_eq!(expand(""), "");
    }

    #[test]
    fn mistakes_point_at_the_reference() {
        let (template, errors) = read("ä-${HOME}-${matrix.a", ReferenceScope::Target);
        assert!(template.is_none());
        assert_eq!(errors[0], (4, 7, "\"${HOME}\" cannot be used here".into()));
        assert_eq!(errors[1].0, 12);
        assert_eq!(read("${cluster.index}", ReferenceScope::Target).1.len(), 1);
        assert_eq!(read("${matrix.a}", ReferenceScope::Run).1.len(), 1);
        assert_eq!(read("${matrix.}", ReferenceScope::Target).1.len(), 1);
    }
}
