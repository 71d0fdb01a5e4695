//! Parses a spec's text: its SIG, its tags, and a key that identifies the test across releases.
//!
//! A **tag** is in square brackets and starts with a letter: `[Serial]`, `[Feature:X]`, `[Driver: nfs]`, `[k8s.io]`.
//! Older releases write some without a space before them: `disruptive[Disruptive]`. Other brackets are ordinary text,
//! such as in `args[0]` and `map[string]`.

use std::borrow::Cow;
use std::ops::Range;

/// Identifies a test: two texts with equal keys are the same test. The key consists of the text without tags, and of
/// the set of its tags. The order, position, and repetition of tags do not matter, and neither do white space and [the
/// suffixes that Ginkgo adds](without_ginkgo_suffixes).
///
/// It is not meant to be shown to users.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TestKey(String);

/// The text without tags, in lower case and with single spaces. It stays the same when the tags of a test change, but
/// is not unique within a suite.
pub fn lowercase_without_tags(text: &str) -> String {
    strip_tags(without_ginkgo_suffixes(text)).to_lowercase()
}

/// Whether a spec of Kubernetes' suite restarts or stops components that other specs use.
pub fn is_disruptive(text: &str) -> bool {
    text.contains("[Disruptive]")
}

/// Collapses white space to single spaces, and keeps the tags. The timing history uses this as a spec's key.
pub fn collapse_white_space(text: &str) -> String {
    let mut collapsed = String::with_capacity(text.len());
    push_words(&mut collapsed, text);
    collapsed
}

/// The first tag that names a SIG, such as `sig-node`, or an empty string.
pub fn sig(text: &str) -> &str {
    tags(text).find(|tag| tag.starts_with("sig-")).unwrap_or("")
}

/// The tags, in order and without the brackets.
pub fn tags(text: &str) -> impl Iterator<Item = &str> {
    tag_ranges(text).map(|range| text[range.start + 1..range.end - 1].trim())
}

/// Whether `text` contains `query`. The position and order of tags are ignored, because they differ between releases.
pub fn matches_query(query: &str, text: &str) -> bool {
    let has_tags = || tags(query).all(|query| tags(text).any(|tag| tag == query));
    text.contains(query)
        || has_tags() && strip_tags(text).contains(&strip_tags(without_ginkgo_suffixes(query)))
}

/// The text without the lists that Ginkgo appends in JUnit files and logs: labels (`[sig-node, Conformance]`), version
/// constraints (`[>= 1.2.0, < 2.0.0]`), and component version constraints (`[kubelet: [>=1.35]]`).
pub fn without_ginkgo_suffixes(text: &str) -> &str {
    let mut rest = text.trim_end();
    // There is at most one list of each of the three kinds.
    for _ in 0..3 {
        match split_trailing_brackets(rest) {
            Some((before, list)) if is_constraint(list) || is_labels(list, before) => rest = before,
            _ => break,
        }
    }
    rest
}

impl TestKey {
    /// The key of a spec's text.
    pub fn of(text: &str) -> Self {
        let text = without_ginkgo_suffixes(text);
        let mut key = strip_tags(text);
        for tag in tag_set(text) {
            // A line break is a safe separator, because `strip_tags` has collapsed all white space.
            key.push('\n');
            key.push_str(&tag);
        }
        Self(key)
    }
}

/// The text without tags, with single spaces.
fn strip_tags(text: &str) -> String {
    let mut words = String::with_capacity(text.len());
    let mut from = 0;
    for tag in tag_ranges(text) {
        push_words(&mut words, &text[from..tag.start]);
        from = tag.end;
    }
    let mut rest = &text[from..];
    if from > 0 && rest.starts_with(['.', ',']) {
        // Punctuation after a tag belongs to the word before the tag.
        words.push_str(&rest[..1]);
        rest = &rest[1..];
    }
    push_words(&mut words, rest);
    words
}

fn push_words(out: &mut String, text: &str) {
    for word in text.split_whitespace() {
        if !out.is_empty() {
            out.push(' ');
        }
        out.push_str(word);
    }
}

/// The tags with single spaces, sorted and without duplicates.
pub(crate) fn tag_set(text: &str) -> Vec<Cow<'_, str>> {
    let mut set: Vec<Cow<'_, str>> = tags(text).map(with_single_spaces).collect();
    set.sort_unstable();
    set.dedup();
    set
}

fn with_single_spaces(text: &str) -> Cow<'_, str> {
    let is_word = |word: &str| !word.is_empty() && !word.contains(char::is_whitespace);
    if text.split(' ').all(is_word) {
        Cow::Borrowed(text)
    } else {
        Cow::Owned(collapse_white_space(text))
    }
}

/// The positions of the tags, including their brackets.
fn tag_ranges(text: &str) -> impl Iterator<Item = Range<usize>> {
    let mut offset = 0;
    let mut last_tag_end = 0;
    std::iter::from_fn(move || {
        loop {
            let open = offset + text[offset..].find('[')?;
            let Some(close) = closing_bracket(text, open) else {
                offset = open + 1;
                continue;
            };
            offset = close + 1;
            let is_separate = open == last_tag_end || text[..open].ends_with(char::is_whitespace);
            let first = text[open + 1..close].trim_start().chars().next();
            // `disruptive[Disruptive]` has a tag, and `map[string]` has none.
            if first.is_some_and(|c| if is_separate { c.is_alphabetic() } else { c.is_uppercase() })
            {
                last_tag_end = offset;
                return Some(open..offset);
            }
        }
    })
}

/// The position of the bracket that closes the one at `open`. Only one level of nesting is allowed, to bound the
/// parsing time.
fn closing_bracket(text: &str, open: usize) -> Option<usize> {
    let mut depth = 0;
    for (at, byte) in text.bytes().enumerate().skip(open) {
        match byte {
            b'[' if depth == 2 => return None,
            b'[' => depth += 1,
            b']' if depth == 1 => return Some(at),
            b']' => depth -= 1,
            _ => {}
        }
    }
    None
}

/// Splits `prefix [content]` into the prefix and the content of the trailing brackets. The space is required.
fn split_trailing_brackets(text: &str) -> Option<(&str, &str)> {
    let mut depth = 0;
    for (at, byte) in text.bytes().enumerate().rev() {
        match byte {
            b']' => depth += 1,
            _ if depth == 0 => return None,
            b'[' if depth == 1 => {
                let before = &text[..at];
                let list = &text[at + 1..text.len() - 1];
                return before.ends_with(' ').then(|| (before.trim_end(), list));
            }
            b'[' => depth -= 1,
            _ => {}
        }
    }
    None
}

/// Whether a list holds version constraints, such as `>= 1.2.0, < 2.0.0` or `kubelet: [>=1.35], containerd: [~2.0]`.
fn is_constraint(list: &str) -> bool {
    let starts_with_operator = |text: &str| text.starts_with(['<', '>', '=', '!', '~', '^']);
    let is_component_constraint =
        |(_, constraints): (&str, &str)| starts_with_operator(constraints);
    starts_with_operator(list)
        || list.ends_with(']') && list.split_once(": [").is_some_and(is_component_constraint)
}

/// Whether `list` holds labels, such as `sig-node, Conformance`. Kubernetes repeats its labels as tags, so at least one
/// label must be a tag of `preceding_text`.
fn is_labels(list: &str, preceding_text: &str) -> bool {
    // Only the first few labels are checked. They come from the outermost containers.
    let labels = || list.split(", ").take(8);
    labels().count() > 1 && tags(preceding_text).any(|tag| labels().any(|label| label == tag))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_case_and_white_space_are_folded() {
        let old = "[sig-node] Probing should  be restarted [NodeConformance] [Conformance]";
        assert_eq!(lowercase_without_tags(old), "probing should be restarted");
        assert_eq!(
            lowercase_without_tags(old),
            lowercase_without_tags("[sig-node] Probing should be Restarted [Conformance]")
        );
        assert_ne!(
            lowercase_without_tags(old),
            lowercase_without_tags("[sig-node] Probing should not be restarted [Conformance]")
        );
        assert_eq!(lowercase_without_tags("a ] b [c"), "a ] b [c");
    }

    #[test]
    fn white_space_is_squeezed_and_tags_stay() {
        assert_eq!(collapse_white_space("  [sig-a]  x\ty\n[Slow] "), "[sig-a] x y [Slow]");
        assert_eq!(collapse_white_space(" \t "), "");
    }

    #[test]
    fn the_sig_is_the_first_tag_that_names_one() {
        assert_eq!(sig("[sig-apps] Job [Serial]"), "sig-apps");
        assert_eq!(sig("[k8s.io] [sig-node] Pods"), "sig-node");
        assert_eq!(sig("Pods [Slow]"), "");
    }

    #[test]
    fn tags_are_distinguished_from_other_brackets() {
        for (text, expected) in [
            ("[a] x [b][c] [d", &["a", "b", "c"][..]),
            (
                "[Driver: nfs][Feature:X] disruptive[Disruptive][Slow] x",
                &["Driver: nfs", "Feature:X", "Disruptive", "Slow"],
            ),
            ("returns [Feature:SELinux].", &["Feature:SELinux"]),
            ("args[0] map[string]int [] [0] [1, 2] [>= 2] x", &[]),
            ("[ Slow ] [[x] [Serial]", &["Slow", "Serial"]),
            ("[a[0]] x", &["a[0]"]),
            ("[[[[[[", &[]),
            ("", &[]),
        ] {
            assert_eq!(tags(text).collect::<Vec<_>>(), expected, "{text}");
        }
    }

    #[test]
    fn lists_after_a_text_are_not_part_of_it() {
        let text = "[sig-a] x [Conformance]";
        for lists in [
            "",
            " [sig-a, Conformance]",
            " [>= 1.0.0, < 2.0.0]",
            " [kubelet: [>=1.35]]",
            " [containerd: [~1.7 <2], kubelet: [>=1.35]]",
            " [owner:me, Conformance] [>=1.0] [kubelet: [>=1.35]] ",
        ] {
            assert_eq!(without_ginkgo_suffixes(&format!("{text}{lists}")), text, "{lists}");
        }
        for text in
            ["reads modes [rw, ro]", "reads args[0]", "reads [[0]]", "[Slow]", "x [Slow]", "]"]
        {
            assert_eq!(without_ginkgo_suffixes(text), text);
        }
    }

    #[test]
    fn a_text_is_found_by_its_names_in_other_releases() {
        let text = "[sig-a] Namespaces should work [Conformance] [Serial]";
        for query in [
            "should wo",
            "[sig-a] Namespaces [Serial] should work [Conformance]",
            "Namespaces [Serial] should",
            "[Serial] [Conformance]",
            "",
        ] {
            assert!(matches_query(query, text), "{query}");
        }
        for query in ["Namespaces [Slow] should", "namespaces", "work should", "[Serial x", "sig-b"]
        {
            assert!(!matches_query(query, text), "{query}");
        }
    }

    #[test]
    fn a_test_is_identified_by_its_text_and_tag_set() {
        let same = |a: &str, b: &str| TestKey::of(a) == TestKey::of(b);
        let test = "[sig-a] Namespaces [Serial] should work [Conformance]";
        for other in [
            "[sig-a] Namespaces should work [Conformance] [Serial]",
            "[Serial][sig-a]  Namespaces\tshould work [Conformance][Serial]",
            "[sig-a] Namespaces [Serial] should work [Conformance] [sig-a, Serial, Conformance]",
            "[sig-a] Namespaces [Serial] should work [Conformance] [kubelet: [>=1.35]]",
        ] {
            assert!(same(test, other), "{other}");
        }
        for other in [
            "[sig-a] Namespaces should work [Conformance]",
            "[sig-b] Namespaces [Serial] should work [Conformance]",
            "[sig-a] Namespaces [Serial] should work [Conformance] [Slow]",
            "[sig-a] namespaces [Serial] should work [Conformance]",
        ] {
            assert!(!same(test, other), "{other}");
        }
        assert!(!same("reads args[0]", "reads args[1]"));
        assert!(!same("reads [0] of [1]", "reads [1] of [0]"));
        assert!(same("x when it returns [Slow].", "x when it returns. [Slow]"));
        assert!(same("x [Feature: Y\n Z]", "[Feature: Y Z] x"));
        assert!(!same("x [Slow]", "x Slow"));
    }
}
