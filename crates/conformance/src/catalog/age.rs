//! Detects whether Kubernetes has a release that is newer than the known lists of conformance tests.

use std::fmt;

use jiff::ToSpan as _;
use jiff::civil::{Date, date};
use multibeam_text::with_hint;
use serde::{Serialize, Serializer};

use crate::MinorRelease;

/// The day on which this file and the lists were last brought up to date.
pub(super) const LAST_UPDATED: Date = date(2026, 12, 26);

/// The newest Kubernetes release as of [`LAST_UPDATED`]. It can be newer than the newest built-in list.
pub(super) const NEWEST_RELEASE: MinorRelease = MinorRelease::new(1, 38);

/// The scheduled release date of [`NEWEST_RELEASE`].
const NEWEST_RELEASE_DATE: Date = date(2026, 12, 16);

/// Months between two minor releases.
const RELEASE_CYCLE_MONTHS: i32 = 4;

/// How many days ahead of the release cycle a release may appear.
const MAX_DAYS_EARLY: i32 = 14;

/// A warning that the known test lists do not cover the newest Kubernetes release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct OutdatedLists {
    /// The day on which the built-in lists were made.
    #[serde(serialize_with = "serialize_date")]
    pub made: Date,
    /// The newest known release.
    pub newest: MinorRelease,
    /// A newer release, for which no list of tests is known.
    pub lacking: MinorRelease,
    /// Whether that newer release is confirmed to be out. If false, it is only predicted from today's date.
    pub known: bool,
}

/// Returns a warning if the built-in lists are outdated. `latest` is the latest Kubernetes release, if the caller knows
/// it. Otherwise the next release is assumed to be out once it is due.
pub fn outdated(today: Date, latest: Option<MinorRelease>) -> Option<OutdatedLists> {
    check_outdated(NEWEST_RELEASE, today, latest)
}

/// Returns a warning if a release after `newest_known` is out. Without `latest_published`, the next release is assumed
/// to be out once it is due.
pub(super) fn check_outdated(
    newest_known: MinorRelease,
    today: Date,
    latest_published: Option<MinorRelease>,
) -> Option<OutdatedLists> {
    let cycles_until_next =
        i32::from(newest_known.minor.saturating_sub(NEWEST_RELEASE.minor).min(1000)) + 1;
    let next_release_due = NEWEST_RELEASE_DATE
        .saturating_add((cycles_until_next * RELEASE_CYCLE_MONTHS).months())
        .saturating_sub(MAX_DAYS_EARLY.days());
    let missing_release = match latest_published {
        Some(latest_published) => latest_published,
        None if today >= next_release_due => newest_known.next(),
        None => newest_known,
    };
    let is_confirmed = latest_published.is_some();
    (missing_release > newest_known).then_some(OutdatedLists {
        made: LAST_UPDATED,
        newest: newest_known,
        lacking: missing_release,
        known: is_confirmed,
    })
}

fn serialize_date<S: Serializer>(day: &Date, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(day)
}

impl fmt::Display for OutdatedLists {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { made: generated_on, newest, lacking: missing_release, known: is_confirmed } =
            self;
        let release_status = if *is_confirmed { "is out" } else { "may be out by now" };
        f.write_str(&with_hint(
            format!(
                "the newest known release is {newest}, and the built-in lists were made on {generated_on}; \
                 {missing_release} {release_status}"
            ),
            format!(
                "`multibeam conformance list {missing_release}` gets its list from its suite, and keeps it"
            ),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_outdated_as_soon_as_the_next_release_may_be_out() {
        let newest = NEWEST_RELEASE;
        assert!(super::super::built_in::newest_release() <= newest, "update it and both dates");
        assert!(LAST_UPDATED >= NEWEST_RELEASE_DATE);
        let lacking = |today, latest| {
            outdated(today, latest).map(|outdated| (outdated.lacking.to_string(), outdated.known))
        };
        let due = date(2027, 4, 2);
        assert_eq!(lacking(due.yesterday().unwrap(), None), None);
        assert_eq!(lacking(due, None), Some(("v1.39".to_owned(), false)));
        // If the newest release is known, the date does not matter.
        assert_eq!(lacking(date(2030, 1, 1), Some(newest)), None);
        assert_eq!(lacking(LAST_UPDATED, Some(newest.next())), Some(("v1.39".to_owned(), true)));
    }
}
