//! What the answers of `multibeam coverage` have in common.

use multibeam_coverage::answers::Scope;
use multibeam_coverage::{Store, StoreError};
use serde::Serialize;

use crate::error::CliError;
use crate::terminal::note;

/// Says so if nothing is tested only because there is no log.
pub(super) fn noted(scope: Scope, store: &Store) -> Result<Scope, StoreError> {
    if !store.has_log(scope.release)? {
        note(format_args!("no log of {} was added, so nothing counts as tested", scope.release));
    }
    Ok(scope)
}

/// An answer for scripts.
pub(super) fn json(found: &impl Serialize) -> Result<String, CliError> {
    let text = serde_json::to_string_pretty(found);
    text.map(|text| text + "\n").map_err(|error| CliError::environment(error.to_string()))
}
