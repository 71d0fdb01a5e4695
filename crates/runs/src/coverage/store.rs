//! The name of the API coverage database, and the warnings after an audit log was added to it.

use multibeam_coverage::ImportSummary;
use multibeam_support::notice::Notices;
use multibeam_text::{count, format_error_chain, with_hint};

/// The name of the database in the results directory.
pub const COVERAGE_DB_FILE: &str = "coverage.db";

/// Warns about the audit log lines and files that could not be read.
pub fn warn_about_unreadable_input(import: &ImportSummary, notices: &Notices) {
    for (path, line, problem) in &import.lines {
        notices.warn(format_args!("{}: line {line}: {problem}", path.display()));
    }
    let unlisted_line_count = import.problems.saturating_sub(import.lines.len() as u64);
    if unlisted_line_count > 0 {
        notices.warn(format_args!(
            "{} without an audit event",
            count_of(unlisted_line_count, "more line")
        ));
    }
    for path in &import.skipped {
        notices.warn(with_hint(
            format!("{} is skipped: it does not start with audit events", path.display()),
            "name the file itself to see why",
        ));
    }
    for truncated in &import.cut {
        let error = format_error_chain(&truncated.error);
        notices.warn(format_args!("{} is not complete: {error}", truncated.path.display()));
    }
}

/// Formats a number with a singular or plural noun, such as `2 lines`.
pub fn count_of(number: u64, singular: &str) -> String {
    count(usize::try_from(number).unwrap_or(usize::MAX), singular)
}
