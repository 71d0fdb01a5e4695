//! Quotes the arguments of printed commands, so that users can paste them into a shell.

use crate::ci;

/// Quotes text as one shell word. Any CI workflow command in the text is split with `''`, so that
/// [`ci::escape_ci_commands`] leaves the word unchanged.
pub fn quote_word(text: &str) -> String {
    // Quoting can fail only for NUL bytes, which no command-line argument contains.
    let quote = |piece| shlex::Quoter::new().allow_nul(true).quote(piece).unwrap_or_default();
    let mut out = String::new();
    let mut copied = 0;
    for (index, _) in
        ci::escape_positions(text).into_iter().filter(|(_, at_line_start)| !at_line_start)
    {
        out.extend([&quote(&text[copied..index]), "''"]);
        copied = index;
    }
    out + &quote(&text[copied..])
}

/// Appends a quoted value to a flag, or to a command that ends with a flag. A value that starts with a dash is joined
/// with `=`, so that it is not parsed as a flag.
pub fn flag_with_value(flag: &str, value: &str) -> String {
    format!("{flag}{}{}", if value.starts_with('-') { '=' } else { ' ' }, quote_word(value))
}

/// Quotes a command's last positional argument. If it starts with a dash, `--` precedes it.
pub fn quote_positional(text: &str) -> String {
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
            let command = flag_with_value("--spec", name);
            assert_eq!(
                shlex::split(&ci::escape_ci_commands(&command)).unwrap(),
                ["--spec", name],
                "{command}"
            );
        }
    }

    #[test]
    fn names_are_not_taken_for_flags() {
        assert_eq!(flag_with_value("logs --spec", "--force -x"), "logs --spec='--force -x'");
        assert_eq!([quote_positional("-x"), quote_positional("x")], ["-- -x", "x"]);
    }
}
