//! Findings about run files and product files.

use multibeam_runfile::{Code, Diagnostic, Diagnostics, Place, Severity};
use multibeam_text::clean;

use crate::support::error::{Error, Findings};
use crate::support::notice::{Notice, Notices};

/// Gives the content of a file that can be used, and sends its warnings.
///
/// # Errors
/// When there is no content: the error has all findings.
pub fn usable<T>(content: Option<T>, found: Diagnostics, notices: &Notices) -> Result<T, Error> {
    usable_with(content, found.into(), notices)
}

/// Like [`usable`], for findings that need not be in a file.
pub(crate) fn usable_with<T>(
    content: Option<T>,
    found: Findings,
    notices: &Notices,
) -> Result<T, Error> {
    let Some(content) = content else { return Err(found.into()) };
    notices.send(Notice::Findings(&found));
    Ok(content)
}

/// Makes a finding of a text. The first line may end with a hint; the other lines are foreign output.
pub fn finding(place: &Place, severity: Severity, code: Code, text: &str) -> Diagnostic {
    let mut lines = text.lines();
    let first = lines.next().unwrap_or_default();
    let hint = first.strip_suffix(')').and_then(|line| line.split_once(" (hint: "));
    let (message, hint) = hint.map_or((first, None), |(message, hint)| (message, Some(hint)));
    let detail = lines.map(clean).collect();
    Diagnostic { detail, ..place.finding(severity, code, message, hint) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_falls_into_message_hint_and_detail() {
        let place = Place { line: 3, column: 5, length: 1, source: "    x".to_owned() };
        let split = |text| {
            let found = finding(&place, Severity::Error, Code::BadSuite, text);
            (found.message, found.hint, found.detail)
        };
        let hint = Some("chmod +x it".to_owned());
        assert_eq!(split("no (hint: chmod +x it)"), ("no".to_owned(), hint, vec![]));
        let (message, hint, detail) = split("it said (hint: a):\none\n\ttwo");
        assert_eq!((message.as_str(), hint), ("it said (hint: a):", None));
        assert_eq!(detail, ["one", "  two"]);
    }
}
