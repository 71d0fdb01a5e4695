//! Builds and reports diagnostics for run files, and for the `PRODUCT.yaml` of conformance submissions.

use multibeam_runfile::{Code, Diagnostic, Diagnostics, Severity, SourcePosition};
use multibeam_support::error::{Error, Findings};
use multibeam_support::notice::{Notice, Notices};
use multibeam_text::sanitize_line;

/// Returns the parsed content of a valid file, and sends its warnings.
///
/// # Errors
/// When `content` is `None`. The error has all diagnostics.
pub fn require_valid<T>(
    content: Option<T>,
    diagnostics: Diagnostics,
    notices: &Notices,
) -> Result<T, Error> {
    require_valid_with_findings(content, diagnostics.into(), notices)
}

/// Like [`require_valid`], but takes [`Findings`], which can also hold diagnostics without a position in a file.
pub(crate) fn require_valid_with_findings<T>(
    content: Option<T>,
    findings: Findings,
    notices: &Notices,
) -> Result<T, Error> {
    let Some(content) = content else { return Err(findings.into()) };
    notices.send(Notice::Findings(&findings));
    Ok(content)
}

/// Builds a diagnostic from a text. The first line may end with a hint; the other lines are output of another process.
pub(crate) fn diagnostic_from_text(
    position: &SourcePosition,
    severity: Severity,
    code: Code,
    text: &str,
) -> Diagnostic {
    let mut lines = text.lines();
    let first_line = lines.next().unwrap_or_default();
    let hint = first_line.strip_suffix(')').and_then(|line| line.split_once(" (hint: "));
    let (message, hint) = hint.map_or((first_line, None), |(message, hint)| (message, Some(hint)));
    let detail = lines.map(sanitize_line).collect();
    Diagnostic { detail, ..position.finding(severity, code, message, hint) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_split_into_message_hint_and_detail() {
        let position = SourcePosition { line: 3, column: 5, length: 1, source: "    x".to_owned() };
        let split = |text| {
            let diagnostic = diagnostic_from_text(&position, Severity::Error, Code::BadSuite, text);
            (diagnostic.message, diagnostic.hint, diagnostic.detail)
        };
        let hint = Some("chmod +x it".to_owned());
        assert_eq!(split("no (hint: chmod +x it)"), ("no".to_owned(), hint, vec![]));
        let (message, hint, detail) = split("it said (hint: a):\none\n\ttwo");
        assert_eq!((message.as_str(), hint), ("it said (hint: a):", None));
        assert_eq!(detail, ["one", "  two"]);
    }
}
