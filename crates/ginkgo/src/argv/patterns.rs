//! Regular expressions that match the texts of specs literally.

use super::{ArgvError, MAX_ARGUMENT, too_long_error};

/// The most texts in one pattern. Go refuses patterns that are nested 1,000 deep, and each text may add two levels.
const MAX_TEXTS_PER_PATTERN: usize = 400;

/// Patterns for `--ginkgo.skip` that match exactly the specs with these texts (those that filters match).
///
/// The texts of a pattern share its anchors. Go then merges the common beginnings of neighbours, and does not try each
/// text at each position of each spec.
///
/// # Errors
/// [`ArgvError::TooLong`] if a single text is too long for an argument.
pub fn skip_exactly<'a>(
    suite_description: &str,
    texts: impl IntoIterator<Item = &'a str>,
) -> Result<Vec<String>, ArgvError> {
    let suite = quote_meta(suite_description);
    let max_length = MAX_ARGUMENT.saturating_sub(format!("--ginkgo.skip=^{suite} (?:)$").len());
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

/// Go's `regexp.QuoteMeta`. A zero byte becomes an escape, because arguments cannot contain it. JSON has U+FFFD in
/// place of each invalid byte of a text, and Go matches such a byte with that character.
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
