//! Turns phrases and errors into sentences.

use std::error::Error;

/// A text with its first letter in upper case.
pub fn capitalize_first(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

/// A text with its first letter in upper case, and a full stop.
pub fn to_sentence(text: &str) -> String {
    capitalize_first(text) + "."
}

/// The message of an error's innermost cause.
pub fn root_cause(mut error: &dyn Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}
