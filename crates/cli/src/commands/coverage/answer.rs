//! What the subcommands of `multibeam coverage` share: JSON output, and notes on missing or outdated data.

use multibeam_conformance::Minor;
use multibeam_coverage::answers::Scope;
use multibeam_coverage::{Outdated, Store, StoreError};
use serde::Serialize;

use crate::error::CliError;
use crate::terminal::{note, warn};

/// The number of the JSON formats. New keys do not change it.
pub(super) const FORMAT: u32 = 1;

/// An object with the number of its format.
#[derive(Serialize)]
struct Numbered<T> {
    format: u32,
    #[serde(flatten)]
    found: T,
}

/// Says so if nothing is tested only because there is no log, or if the answer is older than its release.
pub(super) fn noted(scope: Scope, store: &Store) -> Result<Scope, StoreError> {
    if !store.has_log(scope.release)? {
        note(format_args!("no log of {} was added, so nothing counts as tested", scope.release));
    }
    note_age(scope.release, store)?;
    Ok(scope)
}

/// Says what an answer about a release takes from an earlier one.
pub(super) fn note_age(release: Minor, store: &Store) -> Result<(), StoreError> {
    match store.outdated(release)? {
        Some(outdated @ Outdated::Operations { .. }) => warn(outdated),
        Some(outdated) => note(outdated),
        None => {}
    }
    Ok(())
}

/// A JSON object with the key `format`.
pub(super) fn json(found: &impl Serialize) -> Result<String, CliError> {
    pretty(&Numbered { format: FORMAT, found })
}

/// A JSON array. Each of its objects has the key `format`.
pub(super) fn json_list(all: &[impl Serialize]) -> Result<String, CliError> {
    pretty(&all.iter().map(|found| Numbered { format: FORMAT, found }).collect::<Vec<_>>())
}

/// Indented JSON, without the key `format`.
pub(super) fn pretty(found: &impl Serialize) -> Result<String, CliError> {
    let text = serde_json::to_string_pretty(found);
    text.map(|text| text + "\n").map_err(|error| CliError::environment(error.to_string()))
}
