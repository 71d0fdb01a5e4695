//! Tells whether Kubernetes has a newer release than the known lists of conformance tests.

use std::fmt;

use jiff::ToSpan as _;
use jiff::civil::{Date, date};
use serde::{Serialize, Serializer};

use crate::Minor;

/// The day on which this file and the lists were last brought up to date.
pub(super) const MADE: Date = date(2026, 12, 26);

/// The newest release on that day. Its list need not be built in.
pub(super) const NEWEST: Minor = Minor::new(1, 38);

/// The day on which it came out, by its schedule.
const NEWEST_CAME: Date = date(2026, 12, 16);

/// Months between two minor releases.
const MONTHS: i32 = 4;

/// Days that a release may come sooner than that.
const EARLY: i32 = 14;

/// The known lists lack the newest release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Outdated {
    /// The day on which the built-in lists were made.
    #[serde(serialize_with = "day")]
    pub made: Date,
    /// The newest known release.
    pub newest: Minor,
    /// A release without a list.
    pub lacking: Minor,
    /// Whether it is known that this release is out. If not, the date says that it may be.
    pub known: bool,
}

/// Whether the built-in lists lack a release: `latest`, if the newest one is known, or else the next one,
/// as soon as it may be out.
#[must_use]
pub fn outdated(today: Date, latest: Option<Minor>) -> Option<Outdated> {
    lacking(NEWEST, today, latest)
}

/// Like [`outdated`], for lists that reach up to the release `newest`.
pub(super) fn lacking(newest: Minor, today: Date, latest: Option<Minor>) -> Option<Outdated> {
    let releases = i32::from(newest.minor.saturating_sub(NEWEST.minor).min(1000)) + 1;
    let due = NEWEST_CAME.saturating_add((releases * MONTHS).months()).saturating_sub(EARLY.days());
    let lacking = match latest {
        Some(latest) => latest,
        None if today >= due => newest.next(),
        None => newest,
    };
    let known = latest.is_some();
    (lacking > newest).then_some(Outdated { made: MADE, newest, lacking, known })
}

fn day<S: Serializer>(day: &Date, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(day)
}

impl fmt::Display for Outdated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { made, newest, lacking, known } = self;
        let is = if *known { "is out" } else { "may be out by now" };
        write!(
            f,
            "the newest known release is {newest}, and the built-in lists were made on {made}; {lacking} {is} \
             (hint: `multibeam conformance list {lacking}` gets its list from its suite, and keeps it)"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_outdated_as_soon_as_the_next_release_may_be_out() {
        let newest = NEWEST;
        assert!(super::super::built_in::newest() <= newest, "update it and both dates");
        assert!(MADE >= NEWEST_CAME);
        let lacking = |today, latest| {
            outdated(today, latest).map(|outdated| (outdated.lacking.to_string(), outdated.known))
        };
        let due = date(2027, 4, 2);
        assert_eq!(lacking(due.yesterday().unwrap(), None), None);
        assert_eq!(lacking(due, None), Some(("v1.39".to_owned(), false)));
        // If the newest release is known, the date does not matter.
        assert_eq!(lacking(date(2030, 1, 1), Some(newest)), None);
        assert_eq!(lacking(MADE, Some(newest.next())), Some(("v1.39".to_owned(), true)));
    }
}
