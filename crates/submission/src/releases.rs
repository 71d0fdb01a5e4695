//! Determines the newest Kubernetes release, which decides which releases qualify for certification.

use multibeam_conformance::MinorRelease;
use multibeam_support::blocking::block_on;
use multibeam_support::error::{ErrorKind, OrFail as _};
use multibeam_support::notice::Notices;
use multibeam_text::with_hint;

use super::online::newest_release;

/// Returns `given`, or, with `online`, fetches the newest release. If that fails, emits a note and returns `None`.
pub fn resolve_latest_release(
    given: Option<MinorRelease>,
    online: bool,
    notices: &Notices,
) -> Option<MinorRelease> {
    if given.is_some() || !online {
        return given;
    }
    let fetched = block_on(newest_release()).or_fail(ErrorKind::Environment).flatten();
    fetched
        .inspect_err(|error| {
            notices.note(with_hint(
                format!("cannot find out which release is the newest: {error}"),
                "set it with --latest",
            ));
        })
        .ok()
}
