//! Hints, which tell the user what to do about an error or a warning. Only this module puts their brackets around them.

use std::error::Error;
use std::fmt::{self, Display};

use crate::causes::format_causes;

/// An error that keeps its hint apart from its message.
///
/// Its `Display` has both, so that the hint is not lost where only text fits: in a log, a gRPC status, the ledger, or
/// another error.
///
/// The derive macro implements `Display` too, so it replaces `#[error("…")]` of `thiserror`. `#[message]` and `#[hint]`
/// take the arguments of `format!`, and `#[optional_hint]` takes an `Option<String>`. They can use the fields, of which
/// unnamed ones are `_0`, `_1`, and so on.
pub trait Hinted: Error {
    /// What went wrong, without the hint and without the error's source.
    fn message(&self) -> String;

    /// What the user can do about it.
    fn hint(&self) -> Option<String>;
}

/// A text for the user, and what they can do about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HintedText {
    /// What is wrong.
    pub text: String,
    /// What to do.
    pub hint: Option<String>,
}

impl HintedText {
    /// A text with a hint.
    pub fn new(text: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { text: text.into(), hint: Some(hint.into()) }
    }

    /// A text without a hint.
    pub fn without_hint(text: impl Into<String>) -> Self {
        Self { text: text.into(), hint: None }
    }

    /// The message of an error with its causes, and its hint.
    pub fn of(error: &impl Hinted) -> Self {
        Self { text: error.message() + &format_causes(error), hint: error.hint() }
    }

    /// Puts something before the text.
    #[must_use]
    pub fn after(self, start: impl Display) -> Self {
        Self { text: format!("{start}{}", self.text), hint: self.hint }
    }
}

impl Display for HintedText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&with_hints(&self.text, &self.hint))
    }
}

/// A hint as it is printed.
pub fn format_hint(hint: impl Display) -> String {
    format!("(hint: {hint})")
}

/// A text with its hint, in one line.
pub fn with_hint(text: impl Display, hint: impl Display) -> String {
    format!("{text} {}", format_hint(hint))
}

/// A text with any number of hints, in one line.
pub fn with_hints(text: impl Display, hints: impl IntoIterator<Item = impl Display>) -> String {
    hints.into_iter().fold(text.to_string(), with_hint)
}

#[cfg(test)]
mod tests {
    use std::io;

    use multibeam_text_derive::Hinted;

    use super::*;
    use crate::causes::format_error_chain;

    #[derive(Debug, thiserror::Error, Hinted)]
    #[message("{name} is locked")]
    #[hint("stop process {pid}")]
    struct Locked {
        name: &'static str,
        pid: u32,
    }

    #[derive(Debug, thiserror::Error, Hinted)]
    enum OpenError {
        #[message("it is empty")]
        Empty,
        #[message("cannot read {_0}")]
        #[hint("is it there?")]
        Read(&'static str, #[source] io::Error),
        #[message("cannot open it: {}", _0.message())]
        #[optional_hint(_0.hint())]
        Locked(#[from] Locked),
    }

    #[test]
    fn an_error_gives_its_hint_as_a_field_and_prints_it_once() {
        let cases = [
            (OpenError::Empty, "it is empty", None, "it is empty"),
            (
                OpenError::Read("a (hint: b)", io::Error::other("gone")),
                "cannot read a (hint: b): gone",
                Some("is it there?"),
                "cannot read a (hint: b) (hint: is it there?): gone",
            ),
            (
                Locked { name: "a", pid: 7 }.into(),
                "cannot open it: a is locked",
                Some("stop process 7"),
                "cannot open it: a is locked (hint: stop process 7)",
            ),
        ];
        for (error, text, hint, line) in cases {
            let parts = HintedText::of(&error);
            assert_eq!((parts.text.as_str(), parts.hint.as_deref()), (text, hint));
            assert_eq!(format_error_chain(&error), line);
        }
    }
}
