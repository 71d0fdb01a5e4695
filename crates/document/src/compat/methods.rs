//! Keeps the released names of renamed methods working.

use crate::diagnostic::{Code, Diagnostic, DiagnosticSink, Diagnostics};
use crate::position::{SourcePosition, Span};
use crate::yaml::Node;

impl<'a> DiagnosticSink<'a> {
    /// The position of a piece of the text, with its line.
    pub fn place(&self, span: Span) -> SourcePosition {
        self.locate(span)
    }

    /// Whether there are errors of this kind so far.
    pub fn has(&self, code: Code) -> bool {
        self.has_error(code)
    }
}

impl Diagnostics {
    /// Adds other findings about the same file.
    #[must_use]
    pub fn and(self, others: Vec<Diagnostic>) -> Self {
        self.merged_with(others)
    }
}

impl Node {
    /// The text of an unquoted scalar.
    pub fn plain(&self) -> Option<&str> {
        self.unquoted_text()
    }

    /// The span of the first character of a scalar's text. `None` if the text was written with escapes or on several
    /// lines.
    pub fn verbatim(&self) -> Option<Span> {
        self.literal_text_start()
    }

    /// The span of `length` characters of a scalar's text, starting at character `from`. Falls back to the whole
    /// scalar's span if the text was written with escapes or on several lines.
    pub fn within(&self, from: usize, length: usize) -> Span {
        self.substring_span(from, length)
    }

    /// What the node is, in words, for "expected X, found Y".
    pub fn describe(&self) -> &'static str {
        self.describe_type()
    }
}
