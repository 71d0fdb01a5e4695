//! Escapes untrusted text, so that it cannot control a terminal or mislead a reader.

use std::borrow::Cow;

/// Whether a character needs escaping: a control character, bidirectional mark, line separator, or invisible character.
pub fn is_unsafe(c: char) -> bool {
    c.is_control()
        || matches!(c,
            '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200c}' | '\u{200e}'..='\u{200f}'
            | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
            | '\u{fff9}'..='\u{fffb}' | '\u{fffe}'..='\u{ffff}' | '\u{e0000}'..='\u{e0fff}')
}

/// Replaces each unsafe character with its `substitute`, or else with its Unicode escape.
fn replace(text: &str, substitute: impl Fn(char) -> Option<&'static str>) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if !is_unsafe(c) {
            out.push(c);
        } else if let Some(replacement) = substitute(c) {
            out.push_str(replacement);
        } else {
            out.extend(c.escape_unicode());
        }
    }
    out
}

/// The text on one line, for a terminal. Tabs become spaces, and line breaks become `⏎`. Other unsafe characters are
/// written as their code, such as `\u{1b}`.
pub fn sanitize_line(text: &str) -> String {
    replace(text, |c| match c {
        '\t' => Some("  "),
        '\n' => Some("⏎"),
        '\r' => Some(""),
        _ => None,
    })
}

/// Like [`sanitize_line`], but line breaks are kept.
pub fn sanitize_lines(text: &str) -> String {
    text.split('\n').map(sanitize_line).collect::<Vec<_>>().join("\n")
}

/// Escapes text losslessly onto one line, with `\n`, `\r`, `\t`, `\0`, and Unicode escapes for other unsafe characters.
pub fn escaped(text: &str) -> String {
    replace(text, |c| match c {
        '\t' => Some("\\t"),
        '\n' => Some("\\n"),
        '\r' => Some("\\r"),
        '\0' => Some("\\0"),
        _ => None,
    })
}

/// Replaces unsafe characters with Unicode escapes for use in HTML or XML, keeping line breaks and tabs. This does not
/// escape markup such as `<`: the caller must do that.
pub fn escape_unprintable(text: &str) -> Cow<'_, str> {
    let kept = |c| match c {
        '\t' => Some("\t"),
        '\n' => Some("\n"),
        _ => None,
    };
    if text.chars().any(|c| is_unsafe(c) && kept(c).is_none()) {
        Cow::Owned(replace(text, kept))
    } else {
        Cow::Borrowed(text)
    }
}

/// Removes the colours that Ginkgo puts into some messages. The rest of the text still has to be made safe.
pub fn without_colours(text: &str) -> Cow<'_, str> {
    let Some((first, rest)) = text.split_once("\x1b[") else { return Cow::Borrowed(text) };
    let mut out = first.to_owned();
    for piece in rest.split("\x1b[") {
        match piece.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';').strip_prefix('m') {
            Some(after) => out.push_str(after),
            None => out.extend(["\x1b[", piece]),
        }
    }
    Cow::Owned(out)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn escape_sequences_are_written_out() {
        assert_eq!(sanitize_line("a\x1b[2J\x07b"), "a\\u{1b}[2J\\u{7}b");
        assert_eq!(sanitize_line("a\u{9b}2Jb"), "a\\u{9b}2Jb");
        assert_eq!(sanitize_line("a\tb\r\nc"), "a  b⏎c");
        assert_eq!(sanitize_lines("a\tb\r\nc"), "a  b\nc");
        assert_eq!(sanitize_line("a\u{202e}b\u{2066}c"), "a\\u{202e}b\\u{2066}c");
        assert_eq!(sanitize_line("größer 日本 👩‍🔬"), "größer 日本 👩‍🔬");
        assert_eq!(escaped("a\x1b[31mb\n\u{202e}c"), "a\\u{1b}[31mb\\n\\u{202e}c");
    }

    #[test]
    fn html_escaping_keeps_line_breaks_and_tabs() {
        assert!(matches!(escape_unprintable("日本 <b>\n\t& שלום"), Cow::Borrowed(_)));
        assert_eq!(escape_unprintable("a\u{202e}b\0\n\u{1b}[2J"), "a\\u{202e}b\\u{0}\n\\u{1b}[2J");
    }

    #[test]
    fn only_colours_are_taken_out() {
        assert_eq!(without_colours("a\x1b[1m\x1b[38;5;9mb\x1b[0mc\x1b[m"), "abc");
        assert_eq!(without_colours("a\x1b[2Jb\x1b["), "a\x1b[2Jb\x1b[");
    }

    proptest! {
        #[test]
        fn no_unsafe_character_is_left(text in any::<String>()) {
            prop_assert!(!(sanitize_line(&text) + &escaped(&text)).chars().any(is_unsafe));
        }
    }
}
