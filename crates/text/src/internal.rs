//! Text functions that Multibeam's crates share. They are not part of the stable interface.

use std::error::Error;

pub use crate::mask::masked_values;

/// Percent-encodes all bytes but ASCII letters, digits, and those in `kept`.
pub fn percent_encode(text: &str, kept: &[u8]) -> String {
    let encode = |byte: u8| {
        let is_plain = byte.is_ascii_alphanumeric() || kept.contains(&byte);
        if is_plain { char::from(byte).to_string() } else { format!("%{byte:02X}") }
    };
    text.bytes().map(encode).collect()
}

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
