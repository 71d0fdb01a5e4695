//! Functions and a file of earlier releases.

use std::path::Path;

use super::merge::Merge;
use crate::run::Outcome;
use crate::support::error::Error;
use crate::support::notice::Notices;

/// The end of the name of a file which says that a package has failed in a shard, and has no run that says so.
/// Earlier versions wrote such files. They do not say of which try they are, so they always count.
pub const FAILED_MARK: &str = ".failed";

/// Merges runs into a new one. Missing, damaged, and foreign shards are no error: they make it incomplete.
///
/// # Errors
/// When there is no run at all, or the files cannot be written.
pub fn merge(merge: &Merge, notices: &Notices) -> Result<Outcome, Error> {
    merge.perform(None, notices)
}

/// Merges runs, and compares the failures with the notes in a file. The notes of the jobs do not count.
///
/// # Errors
/// As for [`merge`], and when the notes cannot be read, or a job is certified.
#[deprecated(note = "use `Merge::perform`")]
pub fn merge_with_notes(
    merge: &Merge,
    notes: Option<&Path>,
    notices: &Notices,
) -> Result<Outcome, Error> {
    merge.perform(notes, notices)
}
