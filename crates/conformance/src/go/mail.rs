//! Validates e-mail addresses like Go's `mail.ParseAddress`: an RFC 5322 mailbox, with or without a display name, in
//! UTF-8 (RFC 6532). The mailbox can also be the only member of a group.

use std::net::IpAddr;

/// The charsets of encoded words (RFC 2047) that Go can decode. Any other charset is an error in the first word of a
/// display name, or in a comment after the address.
const CHARSETS: [&str; 3] = ["utf-8", "iso-8859-1", "us-ascii"];

/// Whether a text is a single e-mail address.
pub(crate) fn is_email_address(text: &str) -> bool {
    let mut parser = AddressParser(text);
    parser.address(true) == Some(1) && parser.comments().is_some() && parser.0.is_empty()
}

/// Holds the remaining input. Each method consumes one grammar element, and returns `None` if it does not match.
struct AddressParser<'a>(&'a str);

/// A word of a display name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Word {
    Plain,
    /// An encoded word. Only whether it is empty matters.
    Encoded {
        empty: bool,
    },
    /// An encoded word whose charset is not in [`CHARSETS`].
    UnsupportedCharset,
}

impl<'a> AddressParser<'a> {
    fn skip_whitespace(&mut self) {
        self.0 = self.0.trim_start_matches([' ', '\t']);
    }

    fn consume(&mut self, c: char) -> Option<()> {
        self.0 = self.0.strip_prefix(c)?;
        Some(())
    }

    /// Consumes the leading characters that satisfy `predicate`. There must be at least one.
    fn consume_while(&mut self, predicate: impl Fn(char) -> bool) -> Option<&'a str> {
        let end = self.0.find(|c| !predicate(c)).unwrap_or(self.0.len());
        let (matched, rest) = self.0.split_at(end);
        self.0 = rest;
        (!matched.is_empty()).then_some(matched)
    }

    /// A mailbox or a group. Returns the number of mailboxes.
    fn address(&mut self, allow_group: bool) -> Option<usize> {
        self.skip_whitespace();
        if self.0.is_empty() {
            return None;
        }
        let start = self.0;
        if self.addr_spec().is_some() {
            self.skip_whitespace();
            if self.0.starts_with('(') {
                // Go treats this comment as the display name, so it must be able to decode each word.
                let comment = unescaped(self.comment()?);
                let mut words = comment.split([' ', '\t']);
                words.all(|text| classify_word(text) != Word::UnsupportedCharset).then_some(())?;
            }
            return Some(1);
        }
        self.0 = start;
        if !start.starts_with('<') {
            self.phrase()?;
        }
        self.skip_whitespace();
        if allow_group && self.consume(':').is_some() {
            return self.group();
        }
        self.consume('<')?;
        self.addr_spec()?;
        self.consume('>')?;
        Some(1)
    }

    /// The members of a group, up to its semicolon.
    fn group(&mut self) -> Option<usize> {
        let mut members = 0;
        self.skip_whitespace();
        while self.consume(';').is_none() {
            if members > 0 {
                self.consume(',')?;
            }
            members += self.address(false)?;
            self.comments()?;
        }
        self.comments()?;
        Some(members)
    }

    /// `local@domain`.
    fn addr_spec(&mut self) -> Option<()> {
        self.skip_whitespace();
        if self.0.starts_with('"') {
            let text = self.quoted_string()?;
            (!text.is_empty()).then_some(())?;
        } else {
            self.dot_atom()?;
        }
        self.consume('@')?;
        self.skip_whitespace();
        if self.consume('[').is_none() {
            return self.dot_atom();
        }
        let (literal, rest) = self.0.split_once(']')?;
        self.0 = rest;
        literal.parse::<IpAddr>().is_ok().then_some(())
    }

    /// Atoms, separated by single dots.
    fn dot_atom(&mut self) -> Option<()> {
        let text = self.consume_while(is_atom_char)?;
        text.split('.').all(|atom| !atom.is_empty()).then_some(())
    }

    /// Consumes a quoted string, and returns its content without unescaping it.
    fn quoted_string(&mut self) -> Option<&'a str> {
        let text = self.0.strip_prefix('"')?;
        let mut escaped = false;
        for (at, c) in text.char_indices() {
            if !is_visible(c) && !matches!(c, ' ' | '\t') {
                return None;
            }
            if escaped {
                escaped = false;
                continue;
            }
            match c {
                '\\' => escaped = true,
                '"' => {
                    self.0 = &text[at + 1..];
                    return Some(&text[..at]);
                }
                _ => {}
            }
        }
        None
    }

    /// The name before an address: words, with optional comments between them.
    fn phrase(&mut self) -> Option<()> {
        let mut plain_word_count = 0;
        // Go concatenates consecutive encoded words. They count as a name only if the result is not empty.
        let mut has_encoded_text = false;
        loop {
            if plain_word_count > 0 {
                self.comments()?;
            }
            self.skip_whitespace();
            if self.0.is_empty() {
                break;
            }
            let word = if self.0.starts_with('"') {
                self.quoted_string().map(|_| Word::Plain)
            } else {
                self.consume_while(is_atom_char).map(classify_word)
            };
            match word {
                Some(Word::Encoded { empty }) => has_encoded_text |= !empty,
                Some(Word::Plain) => plain_word_count += 1,
                // The name ends here. The caller validates the remaining input.
                Some(Word::UnsupportedCharset) | None => break,
            }
        }
        (plain_word_count > 0 || has_encoded_text).then_some(())
    }

    /// Any number of comments, with spaces around them.
    fn comments(&mut self) -> Option<()> {
        self.skip_whitespace();
        while self.0.starts_with('(') {
            self.comment()?;
            self.skip_whitespace();
        }
        Some(())
    }

    /// A comment, which can contain others.
    fn comment(&mut self) -> Option<&'a str> {
        let text = self.0.strip_prefix('(')?;
        let mut depth = 1_usize;
        let mut escaped = false;
        for (at, c) in text.char_indices() {
            if escaped {
                escaped = false;
                continue;
            }
            match c {
                '\\' => escaped = true,
                '(' => depth += 1,
                ')' => depth -= 1,
                _ => {}
            }
            if depth == 0 {
                self.0 = &text[at + 1..];
                return Some(&text[..at]);
            }
        }
        None
    }
}

/// A text without the backslashes that escape the next character.
fn unescaped(text: &str) -> String {
    let mut escaped = false;
    let is_kept = |c: &char| {
        escaped = *c == '\\' && !escaped;
        !escaped
    };
    text.chars().filter(is_kept).collect()
}

/// Decides whether `text` is an RFC 2047 encoded word, `=?charset?encoding?text?=`. A malformed encoded word counts as
/// a plain word.
fn classify_word(text: &str) -> Word {
    let parts = text.strip_prefix("=?").and_then(|rest| rest.strip_suffix("?="));
    let Some(parts) = parts else { return Word::Plain };
    let parts: Vec<&str> = parts.split('?').collect();
    let [charset, encoding, text] = parts[..] else { return Word::Plain };
    let is_encoded = match encoding {
        "B" | "b" => is_base64(text),
        "Q" | "q" => is_quoted_printable(text),
        _ => false,
    };
    if charset.is_empty() || !is_encoded {
        return Word::Plain;
    }
    if CHARSETS.iter().any(|supported| supported.eq_ignore_ascii_case(charset)) {
        Word::Encoded { empty: text.is_empty() }
    } else {
        Word::UnsupportedCharset
    }
}

fn is_base64(text: &str) -> bool {
    let digits = text.trim_end_matches('=');
    let is_digit = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/');
    text.len().is_multiple_of(4) && text.len() - digits.len() <= 2 && digits.bytes().all(is_digit)
}

fn is_quoted_printable(text: &str) -> bool {
    let mut parts = text.split('=');
    let plain = parts.next().unwrap_or_default();
    let is_plain = |text: &[u8]| text.iter().all(|byte| matches!(byte, b' '..=b'~'));
    is_plain(plain.as_bytes())
        && parts.all(|part| {
            let code = part.as_bytes().split_at_checked(2);
            code.is_some_and(|(hex, rest)| hex.iter().all(u8::is_ascii_hexdigit) && is_plain(rest))
        })
}

/// Whether a character can be in an atom, or is a dot between two atoms.
fn is_atom_char(c: char) -> bool {
    is_visible(c) && !r#"()<>[]:;@\,""#.contains(c)
}

fn is_visible(c: char) -> bool {
    c.is_ascii_graphic() || !c.is_ascii()
}
