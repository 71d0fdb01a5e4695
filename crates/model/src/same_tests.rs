//! Matches the names of the same test across suites or releases.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::spec_text::{TestKey, lowercase_without_tags, tag_set, without_ginkgo_suffixes};

/// Tags for the environment and the maturity of a test. They change between releases: `[k8s.io] x
/// [LinuxOnly]` may become `[sig-node] x [Conformance]`.
const STATUS_TAGS: [&str; 6] =
    ["Alpha", "Beta", "Conformance", "NodeConformance", "LinuxOnly", "k8s.io"];

/// The prefixes of status tags that have a value.
const STATUS_TAG_PREFIXES: [&str; 5] =
    ["sig-", "MinimumKubeletVersion:", "Environment:", "Excluded:", "NodeFeature:"];

/// Maps each spec text in `lists` to the newest text of the same test. Each list has the specs of one suite, or the
/// specs that one target ran. The newest list comes last.
///
/// Texts name the same test if they have the same [`TestKey`], or if they differ only in their tags and the match is
/// unambiguous. For example, a promoted test gains `[Conformance]`. Two texts of the same list are never merged.
/// Neither are variants such as `[Driver: nfs] x` and `[Driver: local] x`.
pub fn newest_test_names<'a, L>(lists: impl IntoIterator<Item = L>) -> BTreeMap<&'a str, &'a str>
where
    L: IntoIterator<Item = &'a str>,
{
    let mut lists_by_text: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    let mut list_count = 0;
    for list in lists {
        for text in list {
            let list_indices = lists_by_text.entry(text).or_default();
            if list_indices.last() != Some(&list_count) {
                list_indices.push(list_count);
            }
        }
        list_count += 1;
    }
    let unmerged = lists_by_text.into_iter().map(|(text, lists)| Test { texts: vec![text], lists });
    let tests = merge_by_key(unmerged.collect(), list_count, TestKey::of, |_| true);
    let tests = merge_by_key(tests, list_count, without_changing_tags, no_tag_replaced);
    let newest = |test: Test<'a>| {
        let newest = test.newest();
        test.texts.into_iter().map(move |text| (text, newest))
    };
    tests.into_iter().flat_map(newest).collect()
}

/// A test with all its names.
struct Test<'a> {
    /// The test's names, oldest first.
    texts: Vec<&'a str>,
    /// The indices of the lists that contain the test.
    lists: Vec<usize>,
}

impl<'a> Test<'a> {
    fn newest(&self) -> &'a str {
        self.texts.last().copied().unwrap_or_default()
    }
}

/// Merges tests with the same key, unless one list contains two of them or `can_merge` rejects them.
fn merge_by_key<'a, K: Ord>(
    tests: Vec<Test<'a>>,
    list_count: usize,
    key: fn(&str) -> K,
    can_merge: fn(&[Test<'_>]) -> bool,
) -> Vec<Test<'a>> {
    // A test that has the same name in all lists has no other name.
    let (mut merged, candidates): (Vec<_>, Vec<_>) =
        tests.into_iter().partition(|test| test.lists.len() == list_count);
    let mut by_key: BTreeMap<K, Vec<Test<'a>>> = BTreeMap::new();
    for test in candidates {
        by_key.entry(key(test.newest())).or_default().push(test);
    }
    for mut tests in by_key.into_values() {
        tests.sort_by_key(|test| test.lists.last().copied());
        let mut lists: Vec<usize> = tests.iter().flat_map(|test| &test.lists).copied().collect();
        lists.sort_unstable();
        if lists.windows(2).all(|pair| pair[0] < pair[1]) && can_merge(&tests) {
            let texts = tests.into_iter().flat_map(|test| test.texts).collect();
            merged.push(Test { texts, lists });
        } else {
            merged.append(&mut tests);
        }
    }
    merged
}

/// The part of a text that stays the same when the tags of the test change. It includes tags such as
/// `[Driver: nfs]` and `[Testpattern: Dynamic PV (ext4)]`, which distinguish tests that are generated from
/// one text.
pub(crate) fn without_changing_tags(text: &str) -> String {
    let mut key = lowercase_without_tags(text);
    for tag in tag_set(without_ginkgo_suffixes(text)).iter().filter(|tag| is_variant(tag)) {
        key.push('\n');
        key.push_str(tag);
    }
    key
}

/// Whether a tag, such as `Driver: nfs`, identifies one variant of a parameterized test.
fn is_variant(tag: &str) -> bool {
    tag.contains(": ")
}

/// Whether the tests differ only by added or removed tags, ignoring status tags. A replaced tag indicates different
/// tests, as in `[Feature:A] x` and `[Feature:B] x`.
fn no_tag_replaced(tests: &[Test<'_>]) -> bool {
    let is_stable = |tag: &Cow<'_, str>| {
        !STATUS_TAGS.contains(&tag.as_ref())
            && !STATUS_TAG_PREFIXES.iter().any(|prefix| tag.starts_with(prefix))
    };
    let stable_tags = |test: &Test<'_>| -> Vec<String> {
        let tags = tag_set(without_ginkgo_suffixes(test.newest())).into_iter();
        tags.filter(is_stable).map(Cow::into_owned).collect()
    };
    let mut sets: Vec<Vec<String>> = tests.iter().map(stable_tags).collect();
    sets.sort_by_key(Vec::len);
    sets.windows(2).all(|pair| pair[0].iter().all(|tag| pair[1].contains(tag)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pairs of old and newest name for all renamed tests.
    fn renamed<'a>(lists: &[&[&'a str]]) -> Vec<(&'a str, &'a str)> {
        let same = newest_test_names(lists.iter().map(|list| list.iter().copied()));
        assert!(lists.iter().flat_map(|list| list.iter()).all(|text| same.contains_key(text)));
        same.into_iter().filter(|(text, newest)| text != newest).collect()
    }

    #[test]
    fn a_test_has_its_newest_name_in_all_lists() {
        let (old, new) =
            ("[sig-a] x [Serial] y [Conformance]", "[sig-a] x y [Conformance] [Serial]");
        assert_eq!(renamed(&[&[old, "z"], &[new, "z"]]), [(old, new)]);
        assert_eq!(renamed(&[&[new], &["z"], &[old], &[]]), [(new, old)]);
        assert_eq!(renamed(&[&[old, new]]), [], "a suite has every test only once");
        assert_eq!(renamed(&[&[old, new], &[new]]), []);
        assert_eq!(renamed(&[]), []);
    }

    #[test]
    fn a_promoted_test_is_the_same() {
        let new = "[sig-a] x [Conformance]";
        for old in [
            "[sig-a] x",
            "[sig-a] x [Feature:X]",
            "[sig-a]  X [FeatureGate:X] [Beta]",
            "[k8s.io] x [Conformance]",
            "[sig-b] x [MinimumKubeletVersion:1.34] [Slow]",
            "[sig-a] x [LinuxOnly]",
            "[sig-a] x [Feature:X] [sig-a, Feature:X] [kubelet: [>=1.35]]",
        ] {
            assert_eq!(renamed(&[&[old], &[new]]), [(old, new)]);
        }
        let volume = |pattern: &str, tags: &str| {
            format!("[sig-s] [Driver: nfs] [Testpattern: {pattern}] mounts{tags}")
        };
        let patterns = ["ext3", "ext4"];
        let old = patterns.map(|pattern| volume(pattern, ""));
        let new = patterns.map(|pattern| volume(pattern, " [Slow]"));
        let (old, new) = (old.each_ref().map(String::as_str), new.each_ref().map(String::as_str));
        assert_eq!(renamed(&[&old, &new]), [(old[0], new[0]), (old[1], new[1])]);
    }

    #[test]
    fn different_tests_stay_different() {
        for (old, new) in [
            (&["x"][..], &["x", "x [Slow]"][..]),
            (&["x [Slow]", "x"], &["x [Conformance]"]),
            (&["x [Feature:A]"], &["x [Feature:B]"]),
            (&["[Driver: nfs] x"], &["[Driver: local] x"]),
            (&["x args[0]"], &["x args[1]"]),
            (&["[a] or [b]", "[b] or [a]"], &["[a] or [b]"]),
        ] {
            assert_eq!(renamed(&[old, new]), [], "{old:?} {new:?}");
        }
    }
}
