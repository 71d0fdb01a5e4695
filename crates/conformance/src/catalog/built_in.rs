//! The built-in lists of conformance tests, one for each minor release of Kubernetes. Most tests are in many lists, so
//! all lists share one table, in which each row has a test and the releases that list it.

use std::sync::LazyLock;

use super::Test;
use crate::{MinorRelease, Release};

/// Has three tab-separated columns: the releases that list a test, the release that promoted the test to conformance,
/// and the test's full name. The first column looks like `1.15-1.20,1.22,1.24<13`, where `1.24<13` means v1.24.0 to
/// v1.24.12.
const TABLE: &str = include_str!("../../data/required-tests.tsv");

struct Row {
    listed_in: &'static str,
    promoted_in: &'static str,
    text: &'static str,
}

fn rows() -> impl Iterator<Item = Row> {
    TABLE.lines().skip(1).filter_map(|line| {
        let mut cells = line.splitn(3, '\t');
        Some(Row { listed_in: cells.next()?, promoted_in: cells.next()?, text: cells.next()? })
    })
}

/// Consecutive releases whose lists have a test.
struct ReleaseRange {
    from: MinorRelease,
    to: MinorRelease,
    /// The first patch release that no longer lists the test.
    dropped_in_patch: Option<u16>,
}

/// The tests of a release, each with the first patch release that no longer requires it. If `release` has a patch
/// number, tests that were dropped by then are omitted.
pub(super) fn tests_of_release(release: Release) -> impl Iterator<Item = (Test, Option<Release>)> {
    rows().filter_map(move |row| {
        let contains_release =
            |range: &ReleaseRange| range.from <= release.minor && release.minor <= range.to;
        let dropped_in_patch = parse_ranges(row.listed_in).find(contains_release)?.dropped_in_patch;
        if dropped_in_patch
            .zip(release.patch)
            .is_some_and(|(dropped_in_patch, patch)| dropped_in_patch <= patch)
        {
            return None;
        }
        let test = Test { text: row.text.to_owned(), release: row.promoted_in.to_owned() };
        Some((
            test,
            dropped_in_patch
                .map(|dropped_in_patch| Release { patch: Some(dropped_in_patch), ..release }),
        ))
    })
}

pub(super) fn minor_releases() -> Vec<MinorRelease> {
    let all_ranges = || rows().flat_map(|row| parse_ranges(row.listed_in));
    let first = all_ranges().map(|range| range.from).min();
    let last = all_ranges().map(|range| range.to).max();
    let (Some(first), Some(last)) = (first, last) else { return Vec::new() };
    (first.minor..=last.minor).map(|minor| MinorRelease::new(first.major, minor)).collect()
}

pub(super) fn newest_release() -> MinorRelease {
    static NEWEST: LazyLock<MinorRelease> =
        LazyLock::new(|| minor_releases().pop().expect("the table has rows"));
    *NEWEST
}

fn parse_ranges(releases: &'static str) -> impl Iterator<Item = ReleaseRange> {
    releases.split(',').filter_map(|range| {
        let (range, dropped_in_patch) = match range.split_once('<') {
            Some((minor, patch)) => (minor, Some(patch.parse().ok()?)),
            None => (range, None),
        };
        let (from, to) = range.split_once('-').unwrap_or((range, range));
        Some(ReleaseRange {
            from: MinorRelease::parse(from)?,
            to: MinorRelease::parse(to)?,
            dropped_in_patch,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_valid() {
        let mut previous = ("", "");
        for (row, line) in rows().zip(TABLE.lines().skip(1)) {
            assert!(row.text.contains("[Conformance]"), "{line}");
            let good = |range: ReleaseRange| match range.dropped_in_patch {
                Some(_) => range.from == range.to,
                None => range.from <= range.to,
            };
            assert!(parse_ranges(row.listed_in).all(good), "{line}");
            assert_eq!(
                parse_ranges(row.listed_in).count(),
                row.listed_in.split(',').count(),
                "{line}"
            );
            assert!(previous < (row.text, row.promoted_in), "the rows are sorted: {line}");
            previous = (row.text, row.promoted_in);
        }
        assert_eq!(rows().count(), TABLE.lines().count() - 1);
    }
}
