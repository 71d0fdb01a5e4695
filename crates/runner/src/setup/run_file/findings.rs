//! Builds and reports diagnostics for run files, and for the `PRODUCT.yaml` of conformance submissions.

use multibeam_runfile::{Code, Diagnostic, Diagnostics, Severity, SourcePosition};
use multibeam_support::error::{Error, Findings};
use multibeam_support::notice::{Notice, Notices};
use multibeam_text::{HintedText, sanitize_line};

/// Returns the parsed content of a valid file, and sends its warnings.
///
/// # Errors
/// When `content` is `None`. The error has all diagnostics.
pub fn require_valid<T>(
    content: Option<T>,
    diagnostics: Diagnostics,
    notices: &Notices,
) -> Result<T, Error> {
    let findings = Findings::from(diagnostics);
    let Some(content) = content else { return Err(findings.into()) };
    notices.send(Notice::Findings(&findings));
    Ok(content)
}

/// Builds a diagnostic from a text. Its lines after the first are output of another process.
pub(crate) fn diagnostic_from_text(
    position: &SourcePosition,
    severity: Severity,
    code: Code,
    text: &HintedText,
) -> Diagnostic {
    let mut lines = text.text.lines();
    let message = lines.next().unwrap_or_default();
    let detail = lines.map(sanitize_line).collect();
    Diagnostic { detail, ..position.finding(severity, code, message, text.hint.as_deref()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_diagnostic_has_the_hint_of_its_text_whatever_the_text_says() {
        let position = SourcePosition {
            line: 3,
            column: 5,
            length: 1,
            source: "    x".to_owned(),
            flag: None,
        };
        let text = HintedText::new("it said (hint: a)\none\n\ttwo", "chmod +x it");
        let diagnostic = diagnostic_from_text(&position, Severity::Error, Code::BadSuite, &text);
        assert_eq!(diagnostic.message, "it said (hint: a)");
        assert_eq!(diagnostic.hint.as_deref(), Some("chmod +x it"));
        assert_eq!(diagnostic.detail, ["one", "  two"]);
    }
}
