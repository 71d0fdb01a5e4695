//! Kubernetes' lists of stable API operations that are exempt from needing a conformance test.

use multibeam_conformance::MinorRelease;

use super::built_in::parse_release_ranges;

/// Tab-separated columns: the operation, the kind of exemption (`pending` if it is temporary), the releases in which it
/// applies, the reason, and a link.
///
/// The lists of v1.37 and v1.38 are inferred: they are the list of v1.36, plus the new stable subresources that no test
/// uses. As a cross-check, the number of operations that are not exempt equals the 602 that Kubernetes' coverage tool
/// APISnoop counted on 2026-09-05 and 2026-11-23, plus the two OpenID operations. For the inferred entries, it is
/// unknown why Kubernetes exempts them, and whether only temporarily.
const TABLE: &str = include_str!("../../data/not-eligible.tsv");

/// An operation that needs no conformance test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ExcludedOperation {
    /// Its name.
    pub operation: &'static str,
    /// Whether the exemption is only temporary.
    pub pending: bool,
    /// The reason for the exclusion.
    pub reason: &'static str,
    /// A link to the decision.
    pub link: &'static str,
}

/// The operations that need no conformance test in a release. A release without its own list uses the list of the next
/// newer release that has one, or else the newest list.
pub(crate) fn excluded_operations(release: MinorRelease) -> Vec<ExcludedOperation> {
    let Some(list) = exclusion_list_release(release) else { return Vec::new() };
    let entries = rows().filter_map(|row| match row[..] {
        [operation, kind, releases, reason, link]
            if parse_release_ranges(releases).contains(&list) =>
        {
            Some(ExcludedOperation { operation, pending: kind == "pending", reason, link })
        }
        _ => None,
    });
    entries.collect()
}

/// The release whose exclusion list applies to `release`.
pub(crate) fn exclusion_list_release(release: MinorRelease) -> Option<MinorRelease> {
    let lists = || {
        rows().flat_map(|row| row.get(2).map(|cell| parse_release_ranges(cell)).unwrap_or_default())
    };
    lists().filter(|list| *list >= release).min().or_else(|| lists().max())
}

fn rows() -> impl Iterator<Item = Vec<&'static str>> {
    TABLE.lines().skip(1).map(|line| line.split('\t').collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_release_has_a_list() {
        let lengths = |minor| {
            let all = excluded_operations(MinorRelease::new(1, minor));
            let pending = all.iter().filter(|entry| entry.pending).count();
            (all.len() - pending, pending)
        };
        for (minor, expected) in [
            (22, (78, 0)),
            (31, (92, 13)),
            (32, (92, 0)),
            (34, (99, 3)),
            (36, (101, 0)),
            (37, (104, 0)),
            (38, (107, 0)),
        ] {
            assert_eq!(lengths(minor), expected, "v1.{minor}");
        }
        assert_eq!(lengths(25), lengths(31), "the next list");
        assert_eq!(lengths(99), lengths(38), "the newest list");
    }
}
