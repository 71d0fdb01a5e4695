//! The nodes of a YAML tree. Scalars keep their original text, so that `1.30` stays `1.30`.

use crate::position::{Pos, Span};

/// A value and where it was written.
#[derive(Debug, Clone)]
pub struct Spanned<T> {
    /// The value.
    pub value: T,
    /// Where it was written.
    pub span: Span,
}

/// A node of the tree.
#[derive(Debug, Clone)]
pub struct Node {
    /// The content.
    pub kind: Kind,
    /// Where it was written.
    pub span: Span,
}

/// The type and content of a node.
#[derive(Debug, Clone)]
pub enum Kind {
    /// A string, number, boolean, or null. The methods of [`Node`] tell them apart.
    Scalar {
        /// Its text, without quotes and escapes.
        text: String,
        /// Whether it was written without quotes, so that it can be a number, boolean, or null.
        plain: bool,
        /// The column offset of the text within the node's span: 1 after an opening quote, and otherwise 0. `None` if
        /// the text was written with escapes or on several lines.
        verbatim: Option<usize>,
    },
    /// A list.
    List(Vec<Node>),
    /// A mapping, in the order of the file.
    Map(Vec<Entry>),
}

/// A key and its value.
#[derive(Debug, Clone)]
pub struct Entry {
    /// The key.
    pub key: Spanned<String>,
    /// Its value.
    pub value: Node,
    /// Whether it was copied from another mapping with `<<`.
    pub merged: bool,
}

impl Node {
    /// The value of a key of a mapping.
    pub fn get(&self, key: &str) -> Option<&Node> {
        self.entries().iter().find(|e| e.key.value == key).map(|e| &e.value)
    }

    /// The entries of a mapping; none for anything else.
    pub fn entries(&self) -> &[Entry] {
        match &self.kind {
            Kind::Map(entries) => entries,
            _ => &[],
        }
    }

    /// The items of a list; none for anything else.
    pub fn items(&self) -> &[Node] {
        match &self.kind {
            Kind::List(items) => items,
            _ => &[],
        }
    }

    /// The text of any scalar except null.
    pub fn scalar(&self) -> Option<&str> {
        match &self.kind {
            Kind::Scalar { text, .. } if !self.is_null() => Some(text),
            _ => None,
        }
    }

    /// The text of a scalar that is a string by YAML's rules.
    pub fn string(&self) -> Option<&str> {
        match &self.kind {
            Kind::Scalar { text, plain, .. } if !plain || plain_type(text) == NodeType::String => {
                Some(text)
            }
            _ => None,
        }
    }

    /// The value of `true` or `false`.
    pub fn boolean(&self) -> Option<bool> {
        match self.unquoted_text()? {
            "true" | "True" | "TRUE" => Some(true),
            "false" | "False" | "FALSE" => Some(false),
            _ => None,
        }
    }

    /// The value of a whole number in decimal digits.
    pub fn integer(&self) -> Option<i128> {
        let text = self.unquoted_text()?;
        if is_integer(text) { text.parse().ok() } else { None }
    }

    /// Whether the node is null: `null`, `~`, or no text at all.
    pub fn is_null(&self) -> bool {
        self.unquoted_text().is_some_and(is_null)
    }

    /// The text of an unquoted scalar.
    pub fn unquoted_text(&self) -> Option<&str> {
        match &self.kind {
            Kind::Scalar { text, plain: true, .. } => Some(text),
            _ => None,
        }
    }

    /// Describes the node for a message of the form "expected X, found Y".
    pub(crate) fn describe_type(&self) -> &'static str {
        self.node_type().description()
    }

    /// Whether YAML reads the node as a number of any kind.
    pub fn is_number(&self) -> bool {
        self.node_type() == NodeType::Number
    }

    pub(crate) fn node_type(&self) -> NodeType {
        match &self.kind {
            Kind::List(_) => NodeType::List,
            Kind::Map(_) => NodeType::Mapping,
            Kind::Scalar { plain: false, .. } => NodeType::String,
            Kind::Scalar { text, .. } => plain_type(text),
        }
    }

    /// The span of the first character of a scalar's text. `None` if the text was written with escapes or on several
    /// lines.
    pub fn literal_text_start(&self) -> Option<Span> {
        match &self.kind {
            Kind::Scalar { verbatim: Some(_), .. } => Some(self.substring_span(0, 1)),
            _ => None,
        }
    }

    /// The span of `length` characters of a scalar's text, starting at character `from`. Falls back to the whole
    /// scalar's span if the text was written with escapes or on several lines.
    pub fn substring_span(&self, from: usize, length: usize) -> Span {
        match &self.kind {
            Kind::Scalar { verbatim: Some(offset), .. } => {
                let start = self.span.start;
                Pos { column: start.column + offset + from, ..start }.span(length)
            }
            _ => self.span,
        }
    }
}

/// The type of a node by YAML 1.2's core schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeType {
    Null,
    Boolean,
    Number,
    String,
    List,
    Mapping,
}

impl NodeType {
    fn description(self) -> &'static str {
        match self {
            Self::Null => "nothing",
            Self::Boolean => "a boolean",
            Self::Number => "a number",
            Self::String => "a string",
            Self::List => "a list",
            Self::Mapping => "a mapping",
        }
    }
}

fn is_null(text: &str) -> bool {
    matches!(text, "" | "~" | "null" | "Null" | "NULL")
}

fn is_integer(text: &str) -> bool {
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    !digits.is_empty() && digits.len() <= 30 && digits.bytes().all(|b| b.is_ascii_digit())
}

/// Whether YAML 1.2's core schema reads a plain scalar as a number with a fraction or exponent.
fn is_float(text: &str) -> bool {
    let body = text.strip_prefix(['-', '+']).unwrap_or(text);
    if matches!(body, ".inf" | ".Inf" | ".INF" | ".nan" | ".NaN" | ".NAN") {
        return true;
    }
    let (mantissa, exponent) = match body.split_once(['e', 'E']) {
        Some((m, e)) => (m, Some(e)),
        None => (body, None),
    };
    let digits = |s: &str| s.bytes().all(|b| b.is_ascii_digit());
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    digits(whole)
        && digits(fraction)
        && !(whole.is_empty() && fraction.is_empty())
        && exponent.is_none_or(is_integer)
}

/// The type of an unquoted scalar by YAML 1.2's core schema.
pub(super) fn plain_type(text: &str) -> NodeType {
    let has_digits = |prefix: &str, radix: u32| {
        let digits = text.strip_prefix(prefix).unwrap_or_default();
        !digits.is_empty() && digits.chars().all(|digit| digit.is_digit(radix))
    };
    if is_null(text) {
        NodeType::Null
    } else if matches!(text, "true" | "True" | "TRUE" | "false" | "False" | "FALSE") {
        NodeType::Boolean
    } else if is_integer(text) || is_float(text) || has_digits("0x", 16) || has_digits("0o", 8) {
        NodeType::Number
    } else {
        NodeType::String
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_scalars_have_the_types_of_the_core_schema() {
        for (text, kind) in [
            ("", "nothing"),
            ("~", "nothing"),
            ("true", "a boolean"),
            ("yes", "a string"),
            ("off", "a string"),
            ("12", "a number"),
            ("-1", "a number"),
            ("1.30", "a number"),
            ("1e3", "a number"),
            (".5", "a number"),
            (".inf", "a number"),
            ("0x1F", "a number"),
            ("0o17", "a number"),
            ("1.30.2", "a string"),
            ("v1.30", "a string"),
            (".", "a string"),
            ("-", "a string"),
            ("30s", "a string"),
            ("e3", "a string"),
        ] {
            assert_eq!(plain_type(text).description(), kind, "{text:?}");
        }
    }
}
