//! Errors and warnings about an input file, each with its position and a suggested fix.

use std::cmp::Reverse;
use std::fmt;

use serde::Serialize;

use crate::bounds::MAX_DIAGNOSTICS;
use crate::position::{Origin, Pos, SourcePosition, Span, printable};

/// How serious a finding is. An error stops the command, and a warning does not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    /// The file can be used, but probably does not say what its author meant.
    Warning,
    /// The file cannot be used.
    Error,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Severity::Warning => "warning",
            Severity::Error => "error",
        })
    }
}

/// The stable name of a kind of finding, for scripts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Code {
    /// The text is not valid YAML, or uses a part of YAML that is not supported.
    Syntax,
    /// One of the limits in [`crate::bounds`] is exceeded.
    TooLarge,
    /// This build cannot read files with this `apiVersion` or `kind`.
    Format,
    /// A key that the format does not have.
    UnknownKey,
    /// A key that occurs twice in one mapping.
    DuplicateKey,
    /// A required key is missing.
    MissingKey,
    /// A value has the wrong type for its key.
    WrongType,
    /// A value of the right type that is not allowed.
    BadValue,
    /// A pattern that Go's regular expressions do not accept.
    BadPattern,
    /// A label filter that Ginkgo does not accept.
    BadLabelFilter,
    /// A `${...}` that cannot be replaced.
    BadReference,
    /// A target matrix that expands to no targets, has an unused axis, or has an `include` or `exclude` that does not
    /// match its axes.
    BadMatrix,
    /// A name that cannot be used.
    BadName,
    /// Two targets or clusters are the same, but must differ.
    Duplicate,
    /// An argument or variable that Multibeam sets itself.
    Reserved,
    /// Something that is not allowed in a certified run.
    NotCertifiable,
    /// Something that contradicts the mode of the run.
    ModeConflict,
    /// A run for certification has no spec filter, so it would run the whole suite.
    WholeSuite,
    /// A certified run uses Ginkgo's flake attempts.
    FlakeAttempts,
    /// A kubeconfig that is missing, is not a kubeconfig, or lacks something that is needed.
    BadKubeconfig,
    /// A suite that is missing, cannot be started, or is not a suite.
    BadSuite,
    /// Something that has no effect in this kind of run.
    Unused,
}

/// One finding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Diagnostic {
    /// How serious it is.
    pub severity: Severity,
    /// The kind of finding.
    pub code: Code,
    /// Line, from 1.
    pub line: usize,
    /// Column in characters, from 1.
    pub column: usize,
    /// How many characters of the line to mark (at least 1).
    pub length: usize,
    /// What is wrong: a lower-case fragment without a final period.
    pub message: String,
    /// A suggested fix.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// Related output of another program, line by line.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub detail: Vec<String>,
    /// The text of the line, with control characters and secrets replaced.
    pub source: String,
    /// The flag that gave the value, if it is not from the file. The message begins with it, and the position is in its
    /// value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flag: Option<String>,
}

/// All findings about one file, in the order of the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Diagnostics {
    /// The file's name as the caller gave it.
    pub file: String,
    /// The findings.
    pub items: Vec<Diagnostic>,
    /// How many findings beyond [`MAX_DIAGNOSTICS`] were left out.
    pub omitted: usize,
}

impl Diagnostics {
    /// Sorts and deduplicates findings about a file. Duplicates arise when one line is checked several times, once for
    /// each target that uses it.
    pub fn new(file: &str, mut findings: Vec<Diagnostic>) -> Self {
        findings.sort_by_key(|d| (d.line, d.column, Reverse(d.severity)));
        let mut items: Vec<Diagnostic> = Vec::new();
        for item in findings {
            let same_position =
                items.iter().rev().take_while(|d| (d.line, d.column) == (item.line, item.column));
            if !same_position.into_iter().any(|d| d.code == item.code && d.message == item.message)
            {
                items.push(item);
            }
        }
        let total = items.len();
        if total > MAX_DIAGNOSTICS {
            // Leave out warnings before errors.
            items.sort_by_key(|d| Reverse(d.severity));
            items.truncate(MAX_DIAGNOSTICS);
            items.sort_by_key(|d| (d.line, d.column));
        }
        let omitted = total - items.len();
        Self { file: file.to_owned(), items, omitted }
    }

    /// Adds other findings about the same file.
    #[must_use]
    pub fn merged_with(mut self, others: Vec<Diagnostic>) -> Self {
        self.items.extend(others);
        let merged = Self::new(&self.file, self.items);
        Self { omitted: self.omitted + merged.omitted, ..merged }
    }

    /// Whether there are errors, so that the file cannot be used.
    pub fn has_errors(&self) -> bool {
        self.items.iter().any(|d| d.severity == Severity::Error)
    }

    /// Whether there are no findings.
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// The findings for scripts: `{"file", "items": [{"severity", "code", "line", ...}],
    /// "omitted"}`.
    pub fn to_json(&self) -> serde_json::Value {
        serde_json::to_value(self).expect("plain structs with string keys always serialize")
    }
}

impl std::error::Error for Diagnostics {}

/// Collects findings while a file is read.
#[derive(Debug)]
pub struct DiagnosticSink<'a> {
    file: &'a str,
    lines: Vec<&'a str>,
    /// The name and the shown text of each value that a flag gave.
    flags: Vec<(String, String)>,
    items: Vec<Diagnostic>,
}

impl<'a> DiagnosticSink<'a> {
    /// An empty sink for a file with this name and text.
    pub fn new(file: &'a str, text: &'a str) -> Self {
        // The YAML scanner ends lines at LF, CRLF, and a lone CR.
        let mut lines = Vec::new();
        for line in text.split('\n') {
            let line = line.strip_suffix('\r').unwrap_or(line);
            lines.extend(line.split('\r'));
        }
        DiagnosticSink { file, lines, flags: Vec::new(), items: Vec::new() }
    }

    /// Gives a position to a value of `flag`. Findings may quote `shown_text`, which is empty if the value may be secret.
    pub fn add_flag_value(&mut self, flag: &str, shown_text: &str) -> Span {
        let start = Pos { origin: Origin::Flag(self.flags.len()), line: 1, column: 1 };
        self.flags.push((flag.to_owned(), shown_text.to_owned()));
        start.span(shown_text.chars().count())
    }

    /// Reports something that makes the file unusable.
    pub fn error(
        &mut self,
        code: Code,
        span: Span,
        message: impl Into<String>,
        hint: Option<String>,
    ) {
        self.push(Severity::Error, code, span, message.into(), hint);
    }

    /// Reports something that is probably a mistake.
    pub fn warning(
        &mut self,
        code: Code,
        span: Span,
        message: impl Into<String>,
        hint: Option<String>,
    ) {
        self.push(Severity::Warning, code, span, message.into(), hint);
    }

    fn push(
        &mut self,
        severity: Severity,
        code: Code,
        span: Span,
        message: String,
        hint: Option<String>,
    ) {
        self.items.push(self.locate(span).finding(severity, code, &message, hint.as_deref()));
    }

    /// The position of a piece of the text, with its line.
    pub fn locate(&self, span: Span) -> SourcePosition {
        let (flag, line) = match span.start.origin {
            Origin::File => {
                (None, self.lines.get(span.start.line - 1).copied().unwrap_or_default())
            }
            Origin::Flag(number) => {
                let (flag, text) = &self.flags[number];
                (Some(printable(flag)), text.as_str())
            }
        };
        let width = line.chars().count();
        let column = span.start.column;
        let end = if span.end.line == span.start.line { span.end.column } else { width + 1 };
        SourcePosition {
            line: span.start.line,
            column,
            length: end.min(width + 1).saturating_sub(column).max(1),
            source: printable(&multibeam_model::secrets::mask_line(line)),
            flag,
        }
    }

    /// Whether there are errors so far.
    pub fn has_errors(&self) -> bool {
        self.items.iter().any(|d| d.severity == Severity::Error)
    }

    /// Whether there are errors of this kind so far.
    pub fn has_error(&self, code: Code) -> bool {
        self.items.iter().any(|d| d.severity == Severity::Error && d.code == code)
    }

    /// All findings.
    pub fn finish(self) -> Diagnostics {
        Diagnostics::new(self.file, self.items)
    }
}

impl SourcePosition {
    /// A finding about the text at this position.
    pub fn finding(
        &self,
        severity: Severity,
        code: Code,
        message: &str,
        hint: Option<&str>,
    ) -> Diagnostic {
        let Self { line, column, length, source, flag } = self.clone();
        // Escape the message and the hint, because both may quote text from the file.
        let message = match &flag {
            Some(flag) => format!("{flag}: {}", printable(message)),
            None => printable(message),
        };
        let hint = hint.map(printable);
        let detail = Vec::new();
        Diagnostic { severity, code, line, column, length, message, hint, detail, source, flag }
    }
}
