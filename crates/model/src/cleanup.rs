//! The lines in which a clean-up says what it did. Workers send them as text, and the ledger and `run.json` store
//! them so. Their first words are therefore a format, which only this file writes and reads.

use std::fmt::Display;

const FAILURE_PREFIX: &str = "could not ";

/// The line for an object that was removed.
#[must_use]
pub fn removed(object: &str) -> String {
    format!("removed {object}")
}

/// The line for an object that could not be removed.
#[must_use]
pub fn not_removed(object: &str) -> String {
    format!("{FAILURE_PREFIX}remove {object}")
}

/// The line for a clean-up that could not begin.
#[must_use]
pub fn not_begun(reason: &impl Display) -> String {
    format!("{FAILURE_PREFIX}clean up: {reason}")
}

/// Whether a line says that something is still there.
#[must_use]
pub fn is_failure(line: &str) -> bool {
    line.starts_with(FAILURE_PREFIX)
}
