//! The name of the API coverage database, and the warnings after an audit log was added to it.

use multibeam_coverage::Added;
use multibeam_text::count;

use crate::support::error::with_causes;
use crate::support::notice::Notices;

/// The name of the database in the results directory.
pub const STORE: &str = "coverage.db";

/// Says which lines and files could not be read.
pub fn complain(added: &Added, notices: &Notices) {
    for (path, line, problem) in &added.lines {
        notices.warn(format_args!("{}: line {line}: {problem}", path.display()));
    }
    let more = added.problems.saturating_sub(added.lines.len() as u64);
    if more > 0 {
        notices.warn(format_args!("{} without an audit event", count_of(more, "more line")));
    }
    for path in &added.skipped {
        notices.warn(format_args!(
            "{} is skipped: it does not start with audit events (hint: name the file itself to see why)",
            path.display()
        ));
    }
    for cut in &added.cut {
        let error = with_causes(&cut.error);
        notices.warn(format_args!("{} is not complete: {error}", cut.path.display()));
    }
}

/// As [`count`], for the numbers of the database.
pub fn count_of(number: u64, one: &str) -> String {
    count(usize::try_from(number).unwrap_or(usize::MAX), one)
}
