//! Output helpers for the subcommands of `multibeam coverage`: JSON, and notes on missing or outdated data.

use multibeam_conformance::MinorRelease;
use multibeam_coverage::answers::Scope;
use multibeam_coverage::{ReleaseFallback, Store, StoreError};
use serde::Serialize;

use crate::error::CliError;
use crate::terminal::{print_note, warn};

/// Version of the JSON formats. New keys do not change it.
pub(super) const JSON_FORMAT_VERSION: u32 = 1;

/// Adds the format version to the keys of the JSON object in `content`.
#[derive(Serialize)]
struct VersionedJson<T> {
    format: u32,
    #[serde(flatten)]
    content: T,
}

/// Prints a note if the scope's release has no audit log or uses outdated data. Returns `scope` unchanged.
pub(super) fn note_missing_data(scope: Scope, store: &Store) -> Result<Scope, StoreError> {
    if !store.has_log(scope.release)? {
        print_note(format_args!(
            "no log of {} was added, so nothing counts as tested",
            scope.release
        ));
    }
    note_if_outdated(scope.release, store)?;
    Ok(scope)
}

/// Tells the user if the database lacks data for `release`, and uses an earlier release's data instead.
pub(super) fn note_if_outdated(release: MinorRelease, store: &Store) -> Result<(), StoreError> {
    match store.release_fallback(release)? {
        Some(outdated @ ReleaseFallback::Operations { .. }) => warn(outdated),
        Some(outdated) => print_note(outdated),
        None => {}
    }
    Ok(())
}

/// A JSON object with the key `format`.
pub(super) fn versioned_json(value: &impl Serialize) -> Result<String, CliError> {
    pretty_json(&VersionedJson { format: JSON_FORMAT_VERSION, content: value })
}

/// A JSON array. Each of its objects has the key `format`.
pub(super) fn versioned_json_list(items: &[impl Serialize]) -> Result<String, CliError> {
    pretty_json(
        &items
            .iter()
            .map(|value| VersionedJson { format: JSON_FORMAT_VERSION, content: value })
            .collect::<Vec<_>>(),
    )
}

/// Indented JSON, without the key `format`.
pub(super) fn pretty_json(value: &impl Serialize) -> Result<String, CliError> {
    let text = serde_json::to_string_pretty(value);
    text.map(|text| text + "\n").map_err(|error| CliError::environment(error.to_string()))
}
