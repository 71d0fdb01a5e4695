//! Formats an error with its chain of causes.

use std::error::Error;

/// An error and its causes in one line. A cause is left out when the text so far already has it.
pub fn format_error_chain(error: &dyn Error) -> String {
    format!("{error}{}", format_causes(error))
}

/// What [`format_error_chain`] adds to the error's own text.
pub(crate) fn format_causes(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let own_len = text.len();
    for cause in std::iter::successors(error.source(), |cause| (*cause).source()) {
        let cause = cause.to_string();
        if !text.contains(cause.trim_end()) {
            text = format!("{text}: {cause}");
        }
    }
    text.split_off(own_len)
}
