//! Stable operations that conformance tests cannot cover, as Kubernetes lists them.

use multibeam_conformance::Minor;

use super::built_in::parse_release_ranges;

/// Tab-separated columns: operation, list, the releases whose list has it, reason, link.
///
/// The lists of v1.37 and v1.38 are inferred: the list of v1.36, plus the new stable subresources that no test uses.
/// This leaves as many eligible operations as APISnoop counted on 2026-09-05 and 2026-11-23 (602, plus two for OpenID).
/// For the new entries, Kubernetes' reasons and the pending status are unknown.
const TABLE: &str = include_str!("../../data/not-eligible.tsv");

/// An operation that needs no conformance test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExcludedOperation {
    /// Its name.
    pub operation: &'static str,
    /// Whether it will need one, but not yet.
    pub pending: bool,
    /// The reason for the exclusion.
    pub reason: &'static str,
    /// A link to the decision.
    pub link: &'static str,
}

/// The operations that need no conformance test in a release. Not every release has a list of its own: others use
/// the next newer one, or else the newest.
#[must_use]
pub fn excluded(release: Minor) -> Vec<ExcludedOperation> {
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
pub(crate) fn exclusion_list_release(release: Minor) -> Option<Minor> {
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
            let all = excluded(Minor::new(1, minor));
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
