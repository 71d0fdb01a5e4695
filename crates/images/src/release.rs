//! Matches image tags to Kubernetes releases.

use std::cmp::Reverse;

use multibeam_text::release::upstream_release;

pub(crate) use multibeam_text::release::Tag as Release;

/// The release that the tag of an image stands for. Vendors add suffixes, as in `v1.36.2-acme.1` and `v1.36.2_acme.1`.
pub(crate) fn release_from_tag(tag: &str) -> Option<Release> {
    let is_tag = tag.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    if !is_tag {
        return None;
    }
    Release::parse_exact(&upstream_release(&tag.replace('_', "+"))?)
}

/// Chooses the candidate with the `requested` tag, or else the highest-numbered vendor build of that release. Among
/// equal tags, the last wins.
pub(crate) fn choose_tag<'a, T>(
    requested: &str,
    candidates: impl Iterator<Item = (&'a str, T)>,
) -> Option<(&'a str, T)> {
    let is_build =
        |tag: &str| release_from_tag(tag).is_some_and(|release| release.to_string() == requested);
    let numbers = |tag: &str| {
        let parts = tag.split(|c: char| !c.is_ascii_digit());
        parts.filter_map(|part| part.parse::<u64>().ok()).collect::<Vec<_>>()
    };
    let fitting = candidates.filter(|(tag, _)| *tag == requested || is_build(tag));
    fitting.max_by_key(|(tag, _)| (*tag == requested, numbers(tag)))
}

/// Returns up to `limit` releases among `tags`, closest to `requested` first: the same minor release, then adjacent
/// ones.
pub(crate) fn nearest_releases(requested: Release, tags: &[String], limit: usize) -> Vec<Release> {
    let mut available: Vec<Release> = tags.iter().filter_map(|tag| release_from_tag(tag)).collect();
    available.sort_by_key(|available| {
        let [candidate, target] = [*available, requested].map(|tag| tag.release);
        let patch_distance = match (candidate.patch, target.patch) {
            (Some(a), Some(b)) if candidate.minor == target.minor => a.abs_diff(b),
            _ => 0,
        };
        (
            candidate.minor.major.abs_diff(target.minor.major),
            candidate.minor.minor.abs_diff(target.minor.minor),
            !available.is_final() && requested.is_final(),
            patch_distance,
            Reverse(*available),
        )
    });
    available.dedup();
    available.truncate(limit);
    available
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vendor_build_stands_in_for_its_release() {
        let tags = ["v1.36.2-acme.9", "v1.36.2-acme.10", "v1.37.1_b.1", "v1.37.0-rc.1", "latest"];
        let choose = |requested, more: &[&'static str]| {
            let candidates = more.iter().chain(&tags).map(|tag| (*tag, ()));
            choose_tag(requested, candidates).map(|(tag, ())| tag)
        };
        assert_eq!(choose("v1.36.2", &[]), Some("v1.36.2-acme.10"));
        assert_eq!(choose("v1.36.2", &["v1.36.2"]), Some("v1.36.2"));
        assert_eq!(choose("v1.36.2-acme.9", &["v1.36.2"]), Some("v1.36.2-acme.9"));
        assert_eq!(choose("v1.37.1", &[]), Some("v1.37.1_b.1"));
        for other in ["v1.36.1", "v1.37.0", "v1.36.2-acme.1"] {
            assert_eq!(choose(other, &[]), None, "{other}");
        }
        assert_eq!(release_from_tag("v1.36.2-a/../b"), None);
    }

    #[test]
    fn the_nearest_releases_come_first() {
        let tags: Vec<String> = [
            "v1.34.0",
            "v1.35.1",
            "v1.35.2",
            "v1.36.0-rc.1",
            "v1.36.0",
            "v1.36.1",
            "v1.37.0",
            "latest",
            "sha256-0123.sig",
            "v1.36.1-amd64",
        ]
        .map(str::to_owned)
        .into();
        let nearest = |requested: &str, limit| -> Vec<String> {
            let requested = Release::parse_exact(requested).unwrap();
            nearest_releases(requested, &tags, limit).iter().map(ToString::to_string).collect()
        };
        assert_eq!(nearest("v1.36.3", 4), ["v1.36.1", "v1.36.0", "v1.36.0-rc.1", "v1.37.0"]);
        assert_eq!(nearest("v1.33.9", 2), ["v1.34.0", "v1.35.2"]);
    }
}
