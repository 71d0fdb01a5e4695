//! The newest release of Kubernetes, which decides which releases qualify.

use multibeam_conformance::Minor;
use multibeam_runner::ErrorKind;
use multibeam_runner::blocking::block_on;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::notice::Notices;

use super::online::newest_release;

/// The newest release: the one given by the user or, with `online`, the one that Kubernetes names. Sends a
/// note and gives `None` when that question has no answer.
pub fn latest(given: Option<Minor>, online: bool, notices: &Notices) -> Option<Minor> {
    if given.is_some() || !online {
        return given;
    }
    let asked = block_on(newest_release()).or_fail(ErrorKind::Environment).flatten();
    asked
        .inspect_err(|why| {
            notices.note(format_args!(
                "cannot find out which release is the newest: {why} (hint: set it with --latest)"
            ));
        })
        .ok()
}
