//! Regular expressions that match the texts of specs literally.

use std::collections::BTreeSet;

use super::{ArgvError, MAX_ARGUMENT_BYTES, too_long_error};

/// Maximum number of texts per pattern. Go rejects patterns nested 1,000 deep, and each text may add two levels.
const MAX_TEXTS_PER_PATTERN: usize = 400;

/// Texts of up to this size in all stay whole in patterns, so that people can read them in reports.
const MAX_UNCUT_BYTES: usize = 16 << 10;

/// Builds `--ginkgo.skip` patterns that match exactly the given specs. Each text is a spec's full name, without the
/// suite description.
///
/// A pattern has the form `^suite (?:a|b)$`, with one pair of anchors for all texts. Go then merges the common prefixes
/// of adjacent alternatives, instead of trying each text at each position of each spec name.
///
/// # Errors
/// [`ArgvError::TooLong`] if a single text is too long for an argument.
pub fn exact_skip_patterns<'a>(
    suite_description: &str,
    texts: impl IntoIterator<Item = &'a str>,
) -> Result<Vec<String>, ArgvError> {
    let suite = quote_meta(suite_description);
    let max_length =
        MAX_ARGUMENT_BYTES.saturating_sub(format!("--ginkgo.focus=^{suite} (?:)$").len());
    let mut texts = texts.into_iter().map(quote_meta).peekable();
    let mut patterns = Vec::new();
    while let Some(first) = texts.next() {
        if first.len() > max_length {
            return Err(too_long_error(&format!("^{suite} {first}$")));
        }
        let mut length = first.len();
        let mut alternatives = vec![first];
        while alternatives.len() < MAX_TEXTS_PER_PATTERN
            && let Some(text) = texts.next_if(|text| length + 1 + text.len() <= max_length)
        {
            length += 1 + text.len();
            alternatives.push(text);
        }
        patterns.push(match &alternatives[..] {
            [only] => format!("^{suite} {only}$"),
            _ => format!("^{suite} (?:{})$", alternatives.join("|")),
        });
    }
    Ok(patterns)
}

/// Like [`exact_skip_patterns`] for `texts` that are sorted and distinct, but writes a common beginning only once. All
/// arguments of a process together are limited, and the names of specs mostly consist of those of their containers.
pub(crate) fn compact_skip_patterns(
    suite_description: &str,
    texts: &[&str],
) -> Result<Vec<String>, ArgvError> {
    tree_patterns(suite_description, texts, "$")
}

/// Patterns that match the `chosen` texts, and none of the `others`. Many texts are cut to the beginnings that tell them
/// from the others, so that tens of thousands fit on a command line.
pub(crate) fn distinguishing_patterns(
    suite_description: &str,
    chosen: &BTreeSet<&str>,
    others: &BTreeSet<&str>,
) -> Result<Vec<String>, ArgvError> {
    if chosen.iter().map(|text| text.len()).sum::<usize>() <= MAX_UNCUT_BYTES {
        return exact_skip_patterns(suite_description, chosen.iter().copied());
    }
    let mut whole = Vec::new();
    let mut beginnings = Vec::new();
    for text in chosen {
        // In sorted order, a text shares most with its neighbours.
        let neighbours = [others.range(..*text).next_back(), others.range(*text..).next()];
        let shared = neighbours.into_iter().flatten().map(|other| shared_length(text, other));
        let shared = shared.max().unwrap_or(0);
        if shared == text.len() {
            whole.push(*text);
        } else {
            beginnings.push(&text[..text.ceil_char_boundary(shared + 1)]);
        }
    }
    beginnings.sort_unstable();
    beginnings.dedup();
    let mut patterns = tree_patterns(suite_description, &whole, "$")?;
    patterns.extend(tree_patterns(suite_description, &beginnings, "")?);
    Ok(patterns)
}

/// Patterns for sorted and distinct `texts`, each of which fits into an argument and ends with `ending`.
fn tree_patterns(
    suite_description: &str,
    texts: &[&str],
    ending: &str,
) -> Result<Vec<String>, ArgvError> {
    if texts.is_empty() {
        return Ok(Vec::new());
    }
    if texts.len() <= MAX_TEXTS_PER_PATTERN {
        let pattern = format!("^{} {}{ending}", quote_meta(suite_description), prefix_tree(texts));
        if "--ginkgo.focus=".len() + pattern.len() <= MAX_ARGUMENT_BYTES {
            return Ok(vec![pattern]);
        } else if texts.len() == 1 {
            return Err(too_long_error(&pattern));
        }
    }
    let (left, right) = texts.split_at(texts.len() / 2);
    let left = tree_patterns(suite_description, left, ending)?;
    Ok([left, tree_patterns(suite_description, right, ending)?].concat())
}

/// The length of the common beginning of two texts, in bytes.
fn shared_length(first: &str, second: &str) -> usize {
    let shared = first.chars().zip(second.chars()).take_while(|(a, b)| a == b);
    shared.map(|(character, _)| character.len_utf8()).sum()
}

/// A pattern for sorted and distinct `texts`, such as `ab(?:|c|d(?:e|f))`.
fn prefix_tree(texts: &[&str]) -> String {
    let [first, .., last] = texts else { return quote_meta(&texts.concat()) };
    let length = shared_length(first, last);
    let rests: Vec<_> = texts.iter().map(|text| &text[length..]).collect();
    let branches = rests.chunk_by(|a, b| a.chars().next() == b.chars().next()).map(prefix_tree);
    format!("{}(?:{})", quote_meta(&first[..length]), branches.collect::<Vec<_>>().join("|"))
}

/// Escapes text like Go's `regexp.QuoteMeta`, and also escapes NUL, which arguments cannot contain. Invalid UTF-8 needs
/// no handling: Ginkgo's JSON replaces each invalid byte with U+FFFD, which matches that byte in a Go pattern.
pub fn quote_meta(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 16);
    for character in text.chars() {
        match character {
            '\0' => out.push_str(r"\x00"),
            '\\' | '.' | '+' | '*' | '?' | '(' | ')' | '|' | '[' | ']' | '{' | '}' | '^' | '$' => {
                out.push('\\');
                out.push(character);
            }
            _ => out.push(character),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use proptest::collection::btree_set;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn cut_patterns_match_the_chosen_texts_and_no_other(
            ends in proptest::collection::btree_map("[aäö|(]{0,4}", any::<bool>(), 1..60),
        ) {
            let start = "x".repeat(MAX_UNCUT_BYTES / 8);
            let texts: Vec<_> = ends.iter().map(|(end, is_chosen)| (format!("{start}{end}"), *is_chosen)).collect();
            let [chosen, others]: [BTreeSet<&str>; 2] = [true, false].map(|wanted| {
                texts.iter().filter(|(_, is_chosen)| *is_chosen == wanted).map(|(text, _)| text.as_str()).collect()
            });
            prop_assume!(!chosen.is_empty());
            let patterns = distinguishing_patterns("s.", &chosen, &others).unwrap();
            let regex = regex::Regex::new(&patterns.join("|")).unwrap();
            for (text, is_chosen) in &texts {
                prop_assert_eq!(regex.is_match(&format!("s. {text}")), *is_chosen);
            }
        }

        #[test]
        fn a_compact_pattern_matches_exactly_its_texts(
            texts in btree_set("[aäö|(]{0,4}", 1..30),
            other in "[aäö|(]{0,4}",
        ) {
            let sorted = Vec::from_iter(texts.iter().map(String::as_str));
            let patterns = compact_skip_patterns("s.", &sorted).unwrap();
            let regex = regex::Regex::new(&patterns.join("|")).unwrap();
            for text in texts.iter().chain([&other]) {
                prop_assert_eq!(regex.is_match(&format!("s. {text}")), texts.contains(text));
            }
        }
    }
}
