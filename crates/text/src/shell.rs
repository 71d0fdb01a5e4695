//! Commands that users can paste into a shell.

use crate::ci;
pub use crate::compat::shell_names::*;

/// A word as a shell reads it. What a CI runner would take for a command is split by quotes, so that the word can be
/// [printed](ci::as_text) unchanged.
#[must_use]
pub fn quote_word(text: &str) -> String {
    // Only zero bytes cannot be quoted, and no argument can contain them.
    let quote = |piece| shlex::Quoter::new().allow_nul(true).quote(piece).unwrap_or_default();
    let (mut out, mut copied) = (String::new(), 0);
    for (index, _) in
        ci::escape_positions(text).into_iter().filter(|(_, at_line_start)| !at_line_start)
    {
        out.extend([&quote(&text[copied..index]), "''"]);
        copied = index;
    }
    out + &quote(&text[copied..])
}

/// A flag, or a command that ends with one, and its value. A value that begins with a dash follows after `=`: as a
/// word of its own it would be taken for a flag.
#[must_use]
pub fn with_value(flag: &str, value: &str) -> String {
    format!("{flag}{}{}", if value.starts_with('-') { '=' } else { ' ' }, quote_word(value))
}

/// An argument without a flag, for the end of a command. One that begins with a dash follows after `--`.
#[must_use]
pub fn operand(text: &str) -> String {
    format!("{}{}", if text.starts_with('-') { "-- " } else { "" }, quote_word(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_reads_printed_words_as_they_are() {
        for name in [
            "[sig-a] it's \"$HOME\" \\ `x` !1 [Slow]",
            "a\nb",
            "",
            "ü 日本",
            "~ * ? # ; & |",
            "a ##[error] ##vso[b]",
            "section_start:1",
        ] {
            let command = with_value("--spec", name);
            assert_eq!(
                shlex::split(&ci::escape_ci_commands(&command)).unwrap(),
                ["--spec", name],
                "{command}"
            );
        }
    }

    #[test]
    fn names_are_not_taken_for_flags() {
        assert_eq!(with_value("logs --spec", "--force -x"), "logs --spec='--force -x'");
        assert_eq!([operand("-x"), operand("x")], ["-- -x", "x"]);
    }
}
