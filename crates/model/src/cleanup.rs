//! Formats the result lines of a cluster clean-up. Workers send the lines as text, and the ledger and `run.json` store
//! that text. The line prefixes are therefore a stable format, which only this module writes and parses.

use std::fmt::Display;

const FAILURE_PREFIX: &str = "could not ";

/// The line for an object that was removed.
pub fn removed_line(object: &str) -> String {
    format!("removed {object}")
}

/// The line for an object that could not be removed.
pub fn not_removed_line(object: &str) -> String {
    format!("{FAILURE_PREFIX}remove {object}")
}

/// The line for a clean-up that could not start.
pub fn not_started_line(reason: &impl Display) -> String {
    format!("{FAILURE_PREFIX}clean up: {reason}")
}

/// Whether a line reports that something could not be removed.
pub fn is_failure(line: &str) -> bool {
    line.starts_with(FAILURE_PREFIX)
}
