//! The newest release of Kubernetes, which decides which releases qualify.

use multibeam_conformance::Minor;
use multibeam_runner::ErrorKind;
use multibeam_runner::blocking::block_on;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::notice::Notices;

use super::online::newest_release;
pub use crate::compat::releases_names::*;

/// The newest release: the one given by the user or, with `online`, the one that Kubernetes names. Sends a
/// note and gives `None` when that question has no answer.
pub fn resolve_latest_release(
    given: Option<Minor>,
    online: bool,
    notices: &Notices,
) -> Option<Minor> {
    if given.is_some() || !online {
        return given;
    }
    let fetched = block_on(newest_release()).or_fail(ErrorKind::Environment).flatten();
    fetched
        .inspect_err(|error| {
            notices.note(format_args!(
                "cannot find out which release is the newest: {error} (hint: set it with --latest)"
            ));
        })
        .ok()
}
