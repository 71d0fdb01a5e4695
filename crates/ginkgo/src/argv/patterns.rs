//! Regular expressions that match the texts of specs literally.

use super::{ArgvError, MAX_ARGUMENT, too_long};

/// Patterns for `--ginkgo.skip` that match exactly the specs with these texts (those that filters match).
/// There are as few patterns as the length of an argument allows.
///
/// # Errors
/// [`ArgvError::TooLong`] if a single text is too long for an argument.
pub fn skip_exactly<'a>(
    suite_description: &str,
    texts: impl IntoIterator<Item = &'a str>,
) -> Result<Vec<String>, ArgvError> {
    let room = MAX_ARGUMENT - "--ginkgo.skip=".len();
    let mut patterns: Vec<String> = Vec::new();
    for text in texts {
        let pattern = format!("^{}$", quote_meta(&format!("{suite_description} {text}")));
        if pattern.len() > room {
            return Err(too_long(&pattern));
        }
        match patterns.last_mut() {
            Some(last) if last.len() + 1 + pattern.len() <= room => {
                last.push('|');
                last.push_str(&pattern);
            }
            _ => patterns.push(pattern),
        }
    }
    Ok(patterns)
}

/// Go's `regexp.QuoteMeta`, with two additions. A zero byte becomes an escape, because arguments cannot
/// contain it. U+FFFD becomes a pattern for any character, because JSON has it in place of each invalid
/// byte of a text.
pub fn quote_meta(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 16);
    for character in text.chars() {
        match character {
            '\0' => out.push_str(r"\x00"),
            '\u{fffd}' => out.push_str("(?s:.)"),
            '\\' | '.' | '+' | '*' | '?' | '(' | ')' | '|' | '[' | ']' | '{' | '}' | '^' | '$' => {
                out.push('\\');
                out.push(character);
            }
            _ => out.push(character),
        }
    }
    out
}
