//! Renders errors and warnings about an input file as a compiler does: the position, the message, the source line with
//! carets, and a hint.

use std::fmt;
use std::fmt::Write as _;

use multibeam_text::{format_hint, shorten, with_hints};

use crate::diagnostic::{Code, Diagnostic, Diagnostics, Severity};
pub use crate::position::printable;

/// How much of a long source line is shown, in characters.
const MAX_SOURCE_CHARS: usize = 110;

/// How much of a user's text is quoted in a message, in characters.
const MAX_QUOTE_CHARS: usize = 60;

/// Escape sequences for the parts of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Styles {
    /// Before the word `error` and the carets of an error.
    pub error: &'static str,
    /// Before the word `warning` and the carets of a warning.
    pub warning: &'static str,
    /// Before the message.
    pub message: &'static str,
    /// Before the gutter: the line number and the `|` after it.
    pub gutter: &'static str,
    /// Before the hint.
    pub hint: &'static str,
    /// After each styled part.
    pub reset: &'static str,
}

impl Styles {
    /// No escape sequences at all.
    pub const PLAIN: Styles =
        Styles { error: "", warning: "", message: "", gutter: "", hint: "", reset: "" };

    /// The colours of common compilers.
    pub const ANSI: Styles = Styles {
        error: "\x1b[1;31m",
        warning: "\x1b[1;33m",
        message: "\x1b[1m",
        gutter: "\x1b[1;34m",
        hint: "\x1b[36m",
        reset: "\x1b[0m",
    };
}

pub(crate) fn render(diagnostics: &Diagnostics, styles: &Styles) -> String {
    let file = printable(&diagnostics.file);
    let mut out = String::new();
    let (of_flags, in_file): (Vec<&Diagnostic>, Vec<&Diagnostic>) =
        diagnostics.items.iter().partition(|diagnostic| diagnostic.flag.is_some());
    for diagnostic in of_flags {
        render_flag_diagnostic(&mut out, diagnostic);
    }
    for diagnostic in &in_file {
        render_diagnostic(&mut out, &file, diagnostic, styles);
    }
    let mut parts = Vec::new();
    for (severity, word) in [(Severity::Error, "error"), (Severity::Warning, "warning")] {
        let count = in_file.iter().filter(|diagnostic| diagnostic.severity == severity).count();
        if count > 0 {
            parts.push(multibeam_text::count(count, word));
        }
    }
    if diagnostics.omitted > 0 {
        parts.push(format!("{} more not shown", diagnostics.omitted));
    }
    if !parts.is_empty() {
        let _ = writeln!(out, "{file}: {}", parts.join(", "));
    }
    out
}

/// A flag has no line to mark, so the wrong part of a pattern is quoted.
fn render_flag_diagnostic(out: &mut String, diagnostic: &Diagnostic) {
    let Diagnostic { severity, code, column, length, message, hint, source, .. } = diagnostic;
    let mut text = format!("{severity}: {message}");
    if matches!(code, Code::BadPattern | Code::BadLabelFilter) {
        let marked: String = source.chars().skip(column - 1).take(*length).collect();
        let _ = write!(text, ", at `{marked}`");
    }
    let _ = writeln!(out, "{}", with_hints(text, hint));
    for line in &diagnostic.detail {
        let _ = writeln!(out, "{}", printable(line));
    }
}

fn render_diagnostic(out: &mut String, file: &str, diagnostic: &Diagnostic, styles: &Styles) {
    let colour = match diagnostic.severity {
        Severity::Error => styles.error,
        Severity::Warning => styles.warning,
    };
    let _ = writeln!(
        out,
        "{file}:{}:{}: {colour}{}{}: {}{}{}",
        diagnostic.line,
        diagnostic.column,
        diagnostic.severity,
        styles.reset,
        styles.message,
        diagnostic.message,
        styles.reset
    );
    let (text, column) = excerpt_around(&diagnostic.source, diagnostic.column);
    if !text.trim().is_empty() {
        let max_carets = (text.chars().count() + 1).saturating_sub(column - 1).max(1);
        let number = diagnostic.line.to_string();
        let blank = " ".repeat(number.len());
        let _ = writeln!(out, " {}{number} |{} {text}", styles.gutter, styles.reset);
        let _ = writeln!(
            out,
            " {}{blank} |{} {}{colour}{}{}",
            styles.gutter,
            styles.reset,
            " ".repeat(column - 1),
            "^".repeat(diagnostic.length.min(max_carets)),
            styles.reset
        );
    }
    if let Some(hint) = &diagnostic.hint {
        let _ = writeln!(out, "    {}{}{}", styles.hint, format_hint(hint), styles.reset);
    }
    for line in &diagnostic.detail {
        let _ = writeln!(out, "    {}| {}{}", styles.gutter, styles.reset, printable(line));
    }
}

/// Cuts a long line down to the part around `column`. Returns that excerpt, and the column's position in the excerpt.
fn excerpt_around(line: &str, column: usize) -> (String, usize) {
    let count = line.chars().count();
    if count <= MAX_SOURCE_CHARS {
        return (line.trim_end().to_owned(), column);
    }
    let from = column.saturating_sub(MAX_SOURCE_CHARS / 2).min(count - MAX_SOURCE_CHARS);
    let cut: String = line.chars().skip(from).take(MAX_SOURCE_CHARS).collect();
    let head = if from > 0 { "…" } else { "" };
    let tail = if from + MAX_SOURCE_CHARS < count { "…" } else { "" };
    (format!("{head}{cut}{tail}"), column - from + head.chars().count())
}

/// A user's text for a message: in quotes, printable, and not too long.
pub fn quote(text: &str) -> String {
    let shown = printable(&shorten(text, MAX_QUOTE_CHARS));
    format!("\"{shown}\"")
}

impl Diagnostics {
    /// The findings as text for a terminal, in colour with [`Styles::ANSI`], without it with
    /// [`Styles::PLAIN`].
    pub fn render(&self, styles: &Styles) -> String {
        render(self, styles)
    }
}

impl fmt::Display for Diagnostics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.render(&Styles::PLAIN))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finding(source: &str, column: usize, length: usize) -> Diagnostics {
        let item = Diagnostic {
            severity: Severity::Error,
            code: Code::UnknownKey,
            line: 7,
            column,
            length,
            message: "unknown key \"kubconfig\"".into(),
            hint: Some("did you mean \"kubeconfig\"?".into()),
            detail: Vec::new(),
            source: printable(source),
            flag: None,
        };
        Diagnostics { file: "run.yaml".into(), items: vec![item], omitted: 0 }
    }

    #[test]
    fn plain_has_position_line_caret_and_hint() {
        assert_eq!(
            finding("  kubconfig: x", 3, 9).render(&Styles::PLAIN),
            "run.yaml:7:3: error: unknown key \"kubconfig\"\n 7 |   kubconfig: x\n   |   ^^^^^^^^^\n    \
             (hint: did you mean \"kubeconfig\"?)\nrun.yaml: 1 error\n"
        );
    }

    #[test]
    fn the_output_of_a_program_follows_the_hint() {
        let mut diagnostics = finding("a: b", 1, 1);
        diagnostics.items[0].detail =
            vec!["flag provided but not defined".into(), "\x1b[2J".into()];
        let text = diagnostics.render(&Styles::PLAIN);
        assert!(
            text.contains("?)\n    | flag provided but not defined\n    | \u{fffd}[2J\n"),
            "{text}"
        );
    }

    #[test]
    fn styled_differs_from_plain_only_by_escape_sequences() {
        let diagnostics = finding("  kubconfig: x", 3, 9);
        let mut styled = diagnostics.render(&Styles::ANSI);
        assert!(styled.contains("\x1b[1;31merror\x1b[0m"));
        for code in ["\x1b[1;31m", "\x1b[1;34m", "\x1b[1m", "\x1b[36m", "\x1b[0m"] {
            styled = styled.replace(code, "");
        }
        assert_eq!(styled, diagnostics.render(&Styles::PLAIN));
    }

    #[test]
    fn escape_sequences_of_the_file_stay_off_the_terminal() {
        let text = finding("a: \x1b[2J\u{202e}x", 1, 1).render(&Styles::PLAIN);
        assert!(!text.contains('\x1b') && !text.contains('\u{202e}'), "{text:?}");
    }

    #[test]
    fn a_long_line_is_cut_around_the_caret() {
        let line = format!("{}X{}", "a".repeat(500), "b".repeat(500));
        let text = finding(&line, 501, 1).render(&Styles::PLAIN);
        let mut lines = text.lines().skip(1);
        let (source, caret) = (lines.next().unwrap(), lines.next().unwrap());
        assert!(source.chars().count() < 130);
        let at = caret.chars().position(|c| c == '^').unwrap();
        assert_eq!(source.chars().nth(at), Some('X'));
    }
}
