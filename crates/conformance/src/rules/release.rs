//! Checks whether the Kubernetes release of a submission can still be certified.

use std::collections::BTreeSet;

use multibeam_text::with_hint;

use super::context::RuleContext;
use super::outcome::{Finding, OutcomeSink, Status};
use super::table::Rule;
use crate::MinorRelease;
use crate::request::Request;

/// How many releases before the newest one can also be certified.
const QUALIFYING_OLDER_RELEASES: u16 = 2;

/// The releases that can be certified: `latest` and the two before it.
pub fn certifiable_releases(latest: MinorRelease) -> BTreeSet<MinorRelease> {
    (0..=QUALIFYING_OLDER_RELEASES).map(|count| latest.earlier_by(count)).collect()
}

/// Checks whether `claimed` can be certified. Unless the request lists the certifiable releases, they are derived from
/// `request.latest` or, if that is unset, from `newest_known`.
pub fn check_release_qualifies(
    claimed: MinorRelease,
    request: &Request,
    newest_known: MinorRelease,
) -> Status {
    let mut qualifying = request.qualifying.clone();
    if qualifying.is_empty() {
        qualifying = certifiable_releases(request.latest.unwrap_or(newest_known));
    }
    if qualifying.contains(&claimed) {
        return Status::Holds;
    }
    if let Some(last) =
        qualifying.last().filter(|last| claimed > **last && request.latest.is_none())
    {
        return Status::CouldNotTell(with_hint(
            format!("{claimed} may not be out yet: the newest known release is {last}"),
            "`verify` and `bundle` take --online or --latest",
        ));
    }
    let list = qualifying.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let message = format!("{claimed} is not one of the releases that qualify: {list}");
    Status::Broken(vec![Finding::general(message)])
}

pub(super) fn check(context: &RuleContext<'_>, sink: &mut OutcomeSink) {
    let unknown = "the claimed release is unknown; set it with --release vX.Y";
    let status =
        context.claimed_minor().map_or(Status::CouldNotTell(unknown.to_owned()), |claimed| {
            check_release_qualifies(claimed, context.request, context.newest_release)
        });
    sink.add(Rule::ReleaseSupported, status);
}
