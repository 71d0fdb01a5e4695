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

/// `error` and its chain of causes. Includes an error that is wrapped in an `io::Error`, which `source()` would skip.
pub fn causes<'a>(
    error: &'a (dyn Error + 'static),
) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| match error.downcast_ref::<std::io::Error>() {
        Some(io) => io.get_ref().map(|inner| inner as &(dyn Error + 'static)),
        None => error.source(),
    })
}

/// The message of an error's innermost cause.
pub fn root_cause(mut error: &dyn Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}
