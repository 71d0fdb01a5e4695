//! Functions for merging the results of sharded CI jobs, and a marker file, kept for compatibility with earlier
//! releases.

use std::path::Path;

use super::merge::Merge;
use crate::run::Outcome;
use crate::support::error::Error;
use crate::support::notice::Notices;

/// The suffix of a marker file, which earlier versions wrote when a Go package failed outside any run. A marker does
/// not identify the job attempt, so a retry never supersedes it.
pub const FAILED_MARK: &str = ".failed";

/// Merges runs into a new one. Missing, damaged, and unrelated shards are not errors: they make the run incomplete.
///
/// # Errors
/// When there is no run at all, or the files cannot be written.
pub fn merge(merge: &Merge, notices: &Notices) -> Result<Outcome, Error> {
    merge.perform(None, notices)
}

/// Merges runs, and compares their failures with `notes`, a file of known failures. Any such files that the jobs used
/// are ignored.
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
