//! Escapes printed text so that CI runners do not interpret it as one of the commands in [`systems`].
//!
//! A command that works only at the start of a line gets a backslash, as in `\::error::`. In any other, one character is
//! escaped, as in `#\u0023[`.
//!
//! Escaping does not change the values in JSON: no line of JSON starts with one of these commands, and `\uXXXX` is a
//! JSON escape.

pub mod systems;

use std::borrow::Cow;
use std::io::{self, Write};

use self::systems::{CI_SYSTEMS, LogCommand};
use crate::mask::Mask;
use crate::width::char_width;

fn log_commands() -> impl Iterator<Item = &'static LogCommand> {
    CI_SYSTEMS.iter().flat_map(|system| system.log_commands)
}

/// Escapes all CI commands except requests to mask a secret. An escaped mask request would print the secret.
pub fn escape_ci_commands(text: &str) -> Cow<'_, str> {
    let lines = || text.split_inclusive(['\n', '\r']);
    if lines().all(|line| Mask::in_line(line).is_none()) {
        return escape_commands(text);
    }
    let escape_around_mask = |line| match Mask::in_line(line).filter(|mask| !mask.is_in_json()) {
        // The value is in the middle of a line. Prefix a dot while escaping it, and remove the dot afterwards, so that
        // the rules for the start of a line do not apply.
        Some(Mask { before, command, value }) => {
            [&escape_commands(before), command, &escape_commands(&format!(".{value}"))[1..]]
                .concat()
                .into()
        }
        None => escape_commands(line),
    };
    lines().map(escape_around_mask).collect::<String>().into()
}

fn escape_commands(text: &str) -> Cow<'_, str> {
    escape_commands_with(text, |c, at_line_start| {
        if at_line_start { format!("\\{c}") } else { format!("\\u{:04x}", u32::from(c)) }
    })
}

/// Replaces one character of each CI command. `escape` gets the character, and whether the command works only at the
/// start of a line.
pub(crate) fn escape_commands_with(
    text: &str,
    escape: impl Fn(char, bool) -> String,
) -> Cow<'_, str> {
    let mut out = String::new();
    let mut copied = 0;
    for (index, at_line_start) in escape_positions(text) {
        out.extend([
            &text[copied..index],
            &escape(char::from(text.as_bytes()[index]), at_line_start),
        ]);
        copied = index + 1;
    }
    if copied == 0 { Cow::Borrowed(text) } else { Cow::Owned(out + &text[copied..]) }
}

/// For each CI command, in order: the position of the ASCII character to escape, and whether it is at the start of a
/// line.
pub(crate) fn escape_positions(text: &str) -> Vec<(usize, bool)> {
    let mut positions = Vec::new();
    let mut start = 0;
    // Runners also end a line at a carriage return.
    for line in text.split_inclusive(['\n', '\r']) {
        positions.extend(line_start_command(line).map(|index| (start + index, true)));
        for (index, byte) in line.bytes().enumerate() {
            if matches!(byte, b'#' | b':' | 0x1b) {
                positions.extend(inline_command(line, index).map(|index| (start + index, false)));
            }
        }
        start += line.len();
    }
    positions.sort_unstable();
    positions
}

/// If the ASCII character at `index` makes a command that works anywhere in a line, returns the offset to escape.
fn inline_command(line: &str, index: usize) -> Option<usize> {
    let before = &line[..index];
    let after = &line[index + 1..];
    log_commands().find_map(|command| match (command, line.as_bytes()[index]) {
        (LogCommand::Hashes, b'#') => second_hash(after).map(|next| index + 1 + next),
        (LogCommand::Word(word), b':') => before.ends_with(word).then_some(index),
        (LogCommand::EscapeSequence(text), 0x1b) => after.starts_with(text).then_some(index),
        _ => None,
    })
}

/// The visible characters of a line, with their byte offsets. Commands are detected in these, because some runners skip
/// colour codes or invisible characters when they look for commands.
fn visible_chars(line: &str) -> impl Iterator<Item = (usize, char)> + Clone {
    let mut chars = line.char_indices().peekable();
    std::iter::from_fn(move || {
        loop {
            let (index, c) = chars.next()?;
            if c == '\x1b' && chars.next_if(|(_, c)| *c == '[').is_some() {
                while chars.next_if(|(_, c)| matches!(c, '0'..='9' | ';' | '?')).is_some() {}
                chars.next_if(|(_, c)| c.is_ascii_alphabetic());
            } else if c.is_ascii_graphic() || c.is_whitespace() || char_width(c) > 0 {
                return Some((index, c));
            }
        }
    })
}

/// If the line starts with a command such as `::error` or `--- `, returns the offset of the command's first character.
fn line_start_command(line: &str) -> Option<usize> {
    let mut chars = visible_chars(line).skip_while(|(_, c)| c.is_whitespace());
    let (index, first) = chars.next().filter(|(_, c)| c.is_ascii_punctuation())?;
    let start: String = [first].into_iter().chain(chars.map(|(_, c)| c).take(3)).collect();
    let is_followed_by = |word, predicate: fn(char) -> bool| {
        start.strip_prefix(word).is_some_and(|rest| rest.starts_with(predicate))
    };
    let is_indented = visible_chars(line).next() != Some((index, first));
    let is_command = log_commands().any(|command| match command {
        LogCommand::Indented(prefix) => is_followed_by(*prefix, |c| c.is_ascii_alphabetic()),
        LogCommand::Heading(prefix) => {
            !is_indented && is_followed_by(*prefix, |c| c == ' ' || c == '\t')
        }
        LogCommand::Hashes | LogCommand::Word(_) | LogCommand::EscapeSequence(_) => false,
    });
    is_command.then_some(index)
}

/// Given the text after a `#`, returns the position of the second `#` if the two start a command such as `##[` or
/// `##vso[`.
fn second_hash(text: &str) -> Option<usize> {
    let mut chars = visible_chars(text);
    let (index, _) = chars.next().filter(|(_, c)| *c == '#')?;
    chars.find(|(_, c)| !c.is_ascii_alphabetic()).filter(|(_, c)| *c == '[').map(|_| index)
}

/// A writer that applies [`escape_ci_commands`]. An incomplete line is buffered until its end or a flush.
#[derive(Debug)]
pub struct CiEscapingWriter<W: Write> {
    out: W,
    buffer: Vec<u8>,
}

impl<W: Write> CiEscapingWriter<W> {
    /// A writer to `out`.
    pub fn new(out: W) -> Self {
        Self { out, buffer: Vec::new() }
    }

    fn write_buffer(&mut self) -> io::Result<()> {
        let result = self
            .out
            .write_all(escape_ci_commands(&String::from_utf8_lossy(&self.buffer)).as_bytes());
        self.buffer.clear();
        result
    }
}

impl<W: Write> Write for CiEscapingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let complete_len = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
        if complete_len > 0 {
            self.buffer.extend_from_slice(&bytes[..complete_len]);
            self.write_buffer()?;
        }
        self.buffer.extend_from_slice(&bytes[complete_len..]);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.write_buffer()?;
        self.out.flush()
    }
}

impl<W: Write> Drop for CiEscapingWriter<W> {
    fn drop(&mut self) {
        // Callers that need the error must flush first.
        let _ = self.write_buffer();
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn commands_become_text() {
        for (command, text) in [
            ("::error::x", r"\::error::x"),
            (
                "a\n \t\u{a0}::stop-commands::x\r::add-path::y",
                "a\n \t\u{a0}\\::stop-commands::x\r\\::add-path::y",
            ),
            ("\x1b[1;31m  ::error::x", "\x1b[1;31m  \\::error::x"),
            ("a ##[error]b ###[group]", r"a #\u0023[error]b ##\u0023[group]"),
            ("#\u{200d}#[error]", "#\u{200d}\\u0023[error]"),
            ("x ##vso[task.complete]", r"x #\u0023vso[task.complete]"),
            ("##teamcity[buildStatus]", r"#\u0023teamcity[buildStatus]"),
            ("\x1b[0Ksection_start:1:a\r", "\x1b[0Ksection_start\\u003a1:a\r"),
            ("travis_fold:start:a", r"travis_fold\u003astart:a"),
            ("--- a\n+++ b\n~~~ c\n^^^ +++", "\\--- a\n\\+++ b\n\\~~~ c\n\\^^^ +++"),
            ("\x1b]1338;url=x\x07 \x1b[8mha:AA", "\\u001b]1338;url=x\x07 \\u001b[8mha:AA"),
        ] {
            assert_eq!(escape_ci_commands(command), text);
        }
    }

    #[test]
    fn mask_requests_are_kept_but_commands_in_their_value_are_escaped() {
        for (printed, text) in [
            ("  ::add-mask::--- a\r::error::b", "  ::add-mask::--- a\r\\::error::b"),
            ("::error::add-mask::a ##[b]", r"\::error::add-mask::a #\u0023[b]"),
            ("• ##vso[task.setvariable variable=v;issecret=true]a", "• ##vso[task.setsecret]a"),
            (r#"{"a":"b ##[add-mask]c"}"#, r#"{"a":"b #\u0023[add-mask]c"}"#),
        ] {
            assert_eq!(escape_ci_commands(printed), text);
        }
    }

    #[test]
    fn other_text_is_unchanged() {
        for text in ["a ::error::x", "::1 localhost", "## [a]", "#[a]", "  --- FAIL", "---\n", "-1"]
        {
            assert!(matches!(escape_ci_commands(text), Cow::Borrowed(_)), "{text}");
        }
    }

    fn hostile() -> impl Strategy<Value = String> {
        "(#|##|\\[|vso|::|a|é| |\n|\r|\x1b|\\]|\\\\|\"|--- |section_end|:){0,12}"
    }

    proptest! {
        #[test]
        fn nothing_is_left_however_it_is_written(text in hostile(), step in 1usize..9) {
            let mut out = Vec::new();
            let mut writer = CiEscapingWriter::new(&mut out);
            text.as_bytes().chunks(step).for_each(|piece| writer.write_all(piece).unwrap());
            drop(writer);
            let out = String::from_utf8(out).unwrap();
            prop_assert_eq!(&out, &escape_ci_commands(&text));
            for command in ["##[", "##vso[", "section_end:", "\n--- ", "\x1b]"] {
                prop_assert!(!out.contains(command), "{out:?}");
            }
            prop_assert!(!out.split(['\n', '\r']).any(|line| line.trim_start().starts_with("::a")));
        }

        #[test]
        fn json_keeps_its_values(text in hostile()) {
            let value = serde_json::json!({ &text: [&text, -1] });
            for json in [format!("{value}"), format!("{value:#}")] {
                prop_assert_eq!(&serde_json::from_str::<serde_json::Value>(&escape_ci_commands(&json)).unwrap(), &value);
            }
        }
    }
}
