//! Handles Ginkgo's focus and skip regexes: splits a regex into its top-level alternatives (`a|b` has two *terms*), and
//! matches a regex against spec texts.

use regex::Regex;

use crate::argv::quote_meta;

/// The top-level alternatives of a pattern. A pattern with flags such as `(?i)` is not split, because flags apply
/// across a `|`.
pub fn split_alternatives(pattern: &str) -> Vec<&str> {
    let mut alternatives = Vec::new();
    let mut term_start = 0;
    let mut depth = 0_usize;
    let mut class_start = None;
    let mut is_escaped = false;
    let mut first_group_end = None;
    for (index, character) in pattern.char_indices() {
        if is_escaped {
            is_escaped = false;
            continue;
        }
        match (character, class_start) {
            ('\\', _) => is_escaped = true,
            ('[', None) => class_start = Some(index),
            (']', Some(open)) => {
                // Not every `]` closes the character class: a leading one is a literal (`[]a]`), and the first one in
                // `[[:alpha:]]` closes only `[:alpha:]`.
                let members = &pattern[open + 1..index];
                let class_continues = ["", "^"].contains(&members)
                    || members.ends_with(':') && members.contains("[:");
                if !class_continues {
                    class_start = None;
                }
            }
            ('(', None) if depth == 0 && sets_flags(&pattern[index..]) => return vec![pattern],
            ('(', None) => depth += 1,
            (')', None) => {
                depth = depth.saturating_sub(1);
                first_group_end = first_group_end.or((depth == 0).then_some(index));
            }
            ('|', None) if depth == 0 => {
                alternatives.push(&pattern[term_start..index]);
                term_start = index + 1;
            }
            _ => {}
        }
    }
    let inner = pattern.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    let is_one_group = first_group_end.is_some_and(|index| index + 1 == pattern.len());
    match inner {
        Some(inner) if is_one_group && !inner.starts_with(['?', '(']) => split_alternatives(inner),
        _ => alternatives.into_iter().chain([&pattern[term_start..]]).collect(),
    }
}

/// Whether a pattern looks like the name of a spec, whose punctuation does not mean what the user thinks.
pub fn is_pasted_name(pattern: &str) -> bool {
    let has_regex_syntax =
        ["\\", ".*", ".+", "|", "(?"].iter().any(|syntax| pattern.contains(syntax))
            || pattern.starts_with('^')
            || pattern.ends_with('$');
    !has_regex_syntax
        && pattern.split_whitespace().count() > 2
        && pattern.contains(['[', '(', '+', '*', '?', '$', '^'])
}

/// Rewrites the ways of quoting that only Go has: `\Q…\E`, and a `[` in a class.
pub fn with_common_quoting(pattern: &str) -> String {
    let mut out = String::new();
    let mut rest = pattern;
    let mut is_in_class = false;
    while let Some(first) = rest.chars().next() {
        if let Some(quoted) = rest.strip_prefix(r"\Q") {
            let (text, after) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            out.push_str(&quote_meta(text));
            rest = after;
            continue;
        }
        let mut length = first.len_utf8();
        match first {
            '\\' => length += rest[1..].chars().next().map_or(0, char::len_utf8),
            '[' if !is_in_class => {
                is_in_class = true;
                // A `]` at the beginning is a member.
                length = ["[^]", "[]"]
                    .into_iter()
                    .find(|start| rest.starts_with(start))
                    .map_or(1, str::len);
            }
            '[' => match rest.find(":]") {
                Some(end) if rest.starts_with("[:") => length = end + 2,
                _ => out.push('\\'),
            },
            ']' => is_in_class = false,
            _ => {}
        }
        out.push_str(&rest[..length]);
        rest = &rest[length..];
    }
    out
}

fn sets_flags(group: &str) -> bool {
    let rest =
        group.strip_prefix("(?").map(|rest| rest.trim_start_matches(['i', 'm', 's', 'U', '-']));
    rest.is_some_and(|rest| rest.starts_with(')'))
}

/// A pattern of `--focus` or `--skip` for the specs of one suite.
#[derive(Debug)]
pub struct SpecPatternMatcher<'a> {
    regex: Regex,
    suite_description: &'a str,
}

impl<'a> SpecPatternMatcher<'a> {
    /// Compiles `pattern`. `description` is the suite description passed to `RunSpecs`. Returns `None` if the pattern
    /// uses Go regex syntax that Rust's regex engine rejects.
    pub fn new(pattern: &str, description: &'a str) -> Option<Self> {
        Some(Self { regex: Regex::new(pattern).ok()?, suite_description: description })
    }

    /// Whether the pattern matches the spec with this text.
    pub fn matches(&self, text: &str) -> bool {
        self.regex.is_match(&[self.suite_description, " ", text].concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_is_split_only_where_each_part_means_the_same_alone() {
        for (pattern, expected) in [
            (r"\[a\]|b.c", &[r"\[a\]", "b.c"][..]),
            (r"a\|b|[|]|[]|]|[[:alpha:]|]", &[r"a\|b", "[|]", "[]|]", "[[:alpha:]|]"]),
            ("a (b|c)|d", &["a (b|c)", "d"]),
            ("(a|b)", &["a", "b"]),
            ("(a)|(b)", &["(a)", "(b)"]),
            ("(?i)a|b", &["(?i)a|b"]),
            ("(?i:a)|b", &["(?i:a)", "b"]),
            ("", &[""]),
        ] {
            assert_eq!(split_alternatives(pattern), expected, "{pattern}");
        }
    }

    #[test]
    fn quoting_that_only_go_has_is_rewritten() {
        for (go, common) in [
            (r"a\Q[b]|c\E|\Q.", r"a\[b\]\|c|\."),
            ("[[]a[]]", r"[\[]a[]]"),
            (r"\\Q[^][][[:alpha:]ü]\", r"\\Q[^]\[][[:alpha:]ü]\"),
        ] {
            assert_eq!(with_common_quoting(go), common);
        }
    }

    #[test]
    fn the_description_of_the_suite_comes_before_the_text() {
        assert!(SpecPatternMatcher::new("^suite a$", "suite").unwrap().matches("a"));
        assert!(!SpecPatternMatcher::new("^a", "suite").unwrap().matches("a"));
    }
}
