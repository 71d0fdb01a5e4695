//! Regular expressions that match the texts of specs literally.

use super::{ArgvError, MAX_ARGUMENT_BYTES, too_long_error};

/// Maximum number of texts per pattern. Go rejects patterns nested 1,000 deep, and each text may add two levels.
const MAX_TEXTS_PER_PATTERN: usize = 400;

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
        MAX_ARGUMENT_BYTES.saturating_sub(format!("--ginkgo.skip=^{suite} (?:)$").len());
    let mut texts = texts.into_iter().map(quote_meta).peekable();
    let mut patterns = Vec::new();
    while let Some(first) = texts.next() {
        if first.len() > max_length {
            return Err(too_long_error(&format!("^{suite} {first}$")));
        }
        let (mut length, mut alternatives) = (first.len(), vec![first]);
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
