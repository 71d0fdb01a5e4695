//! Validates Go regular expressions.
//!
//! The suite compiles `focus` and `skip` with Go's `regexp` (RE2 syntax), which is authoritative. This module finds
//! common mistakes before anything starts. It uses Rust's regex parser, whose syntax is nearly the same: Go-only syntax
//! is rewritten before parsing, and Rust-only syntax is rejected afterwards.

use regex_syntax::ast::{self, Ast, RepetitionKind, RepetitionRange, Visitor};
use regex_syntax::hir::{Hir, HirKind, Look};

/// Go refuses higher repeat counts than this.
const MAX_REPEAT: u32 = 1000;

/// Deepest nesting of groups that is accepted. Go's own limit is 1,000.
const NEST_LIMIT: u32 = 200;

/// A syntax error in a pattern.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PatternError {
    /// The index of the first invalid character, from 0.
    pub(crate) start: usize,
    /// How many characters are wrong.
    pub(crate) length: usize,
    /// The error, as a lower-case sentence fragment.
    pub(crate) message: String,
}

/// Checks a pattern.
///
/// # Errors
/// Returns the first mistake.
pub(crate) fn check(pattern: &str) -> Result<(), PatternError> {
    let (text, origin) = rewrite_go_syntax(pattern);
    let error = |span: &ast::Span, message: String| {
        let from = origin[span.start.offset];
        let to = origin[span.end.offset];
        Err(PatternError { start: from, length: to.saturating_sub(from).max(1), message })
    };
    let mut parser = ast::parse::ParserBuilder::new().octal(true).nest_limit(NEST_LIMIT).build();
    let tree = match parser.parse(&text) {
        Ok(tree) => tree,
        Err(e) => return error(e.span(), explain(&e)),
    };
    if let Err((span, message)) = ast::visit(&tree, GoRules) {
        return error(&span, message.to_owned());
    }
    match regex_syntax::hir::translate::Translator::new().translate(&text, &tree) {
        Ok(_) => Ok(()),
        Err(e) => error(e.span(), e.kind().to_string()),
    }
}

/// Whether a valid pattern matches any spec, whatever its text is.
pub(crate) fn matches_everything(pattern: &str) -> bool {
    fn matches_empty(hir: &Hir) -> bool {
        match hir.kind() {
            HirKind::Empty | HirKind::Look(Look::Start) => true,
            HirKind::Literal(_) | HirKind::Class(_) | HirKind::Look(_) => false,
            HirKind::Repetition(repeated) => repeated.min == 0 || matches_empty(&repeated.sub),
            HirKind::Capture(group) => matches_empty(&group.sub),
            HirKind::Concat(parts) => parts.iter().all(matches_empty),
            HirKind::Alternation(choices) => choices.iter().any(matches_empty),
        }
    }
    regex_syntax::parse(&rewrite_go_syntax(pattern).0).is_ok_and(|hir| matches_empty(&hir))
}

/// Finds a tag such as `[Conformance]` with unescaped brackets, and returns its character index and text. Such a tag is
/// a character class, and matches nearly every spec.
pub(crate) fn find_unescaped_tag(pattern: &str) -> Option<(usize, String)> {
    let chars: Vec<char> = pattern.chars().collect();
    let mut index = 0;
    while index < chars.len() {
        match chars[index] {
            '\\' if chars.get(index + 1) == Some(&'Q') => {
                let end = chars[index..].windows(2).position(|pair| pair == ['\\', 'E']);
                index += end? + 2;
            }
            '\\' => index += 2,
            '[' => {
                let length = chars[index..].iter().position(|c| *c == ']')? + 1;
                let repeats = matches!(chars.get(index + length), Some('*' | '+' | '?' | '{'));
                let inner: String = chars[index + 1..index + length - 1].iter().collect();
                if !repeats && is_tag(&inner) {
                    return Some((index, format!("[{inner}]")));
                }
                index += length;
            }
            _ => index += 1,
        }
    }
    None
}

/// Whether the text looks like a spec tag: `Conformance`, `sig-network`, `Feature:Volumes`; not `A-Za-z` or `aeiou`.
fn is_tag(text: &str) -> bool {
    let word = text.split(':').next().unwrap_or_default();
    let is_lowercase_word =
        |text: &str| text.len() > 2 && text.bytes().all(|b| b.is_ascii_lowercase());
    match word.strip_prefix("sig-") {
        Some(rest) => rest.split('-').all(is_lowercase_word),
        None => {
            let mut letters = word.chars();
            letters.next().is_some_and(|first| first.is_ascii_uppercase())
                && letters.all(|c| c.is_ascii_alphabetic())
                && is_lowercase_word(&word[word.len().saturating_sub(3)..])
        }
    }
}

fn explain(error: &ast::Error) -> String {
    match error.kind() {
        ast::ErrorKind::UnsupportedLookAround => {
            "Go does not support look-ahead or look-behind".to_owned()
        }
        ast::ErrorKind::UnsupportedBackreference => "Go does not support backreferences".to_owned(),
        kind => kind.to_string(),
    }
}

/// Refuses what Rust's parser accepts, but Go's does not.
struct GoRules;

impl Visitor for GoRules {
    type Output = ();
    type Err = (ast::Span, &'static str);

    fn finish(self) -> Result<(), Self::Err> {
        Ok(())
    }

    fn visit_pre(&mut self, node: &Ast) -> Result<(), Self::Err> {
        match node {
            Ast::Repetition(repetition) => {
                if let Ast::Repetition(_) = *repetition.ast {
                    return Err((
                        repetition.span,
                        "Go does not allow a repetition of a repetition",
                    ));
                }
                let count = match &repetition.op.kind {
                    RepetitionKind::Range(RepetitionRange::Bounded(_, count)) => *count,
                    RepetitionKind::Range(
                        RepetitionRange::Exactly(count) | RepetitionRange::AtLeast(count),
                    ) => *count,
                    _ => 0,
                };
                if count > MAX_REPEAT {
                    return Err((repetition.op.span, "Go repeats at most 1000 times"));
                }
            }
            Ast::Flags(set) => return check_flags(&set.flags),
            Ast::Group(group) => {
                if let ast::GroupKind::NonCapturing(group_flags) = &group.kind {
                    return check_flags(group_flags);
                }
            }
            _ => {}
        }
        Ok(())
    }
}

fn check_flags(flags: &ast::Flags) -> Result<(), (ast::Span, &'static str)> {
    use ast::{Flag, FlagsItemKind};
    for item in &flags.items {
        if let FlagsItemKind::Flag(Flag::Unicode | Flag::CRLF | Flag::IgnoreWhitespace) = item.kind
        {
            return Err((item.span, "Go has only the flags i, m, s, and U"));
        }
    }
    Ok(())
}

/// Rewrites Go-only syntax so that Rust's parser accepts it. Also returns, for each byte of the new text, the index of
/// the original character that it comes from.
fn rewrite_go_syntax(pattern: &str) -> (String, Vec<usize>) {
    let chars: Vec<char> = pattern.chars().collect();
    let mut out = String::new();
    let mut origin = Vec::new();
    let mut emit = |text: &str, index: usize| {
        out.push_str(text);
        origin.resize(out.len(), index);
    };
    let mut buffer = [0; 4];
    // Where the current character class began, if there is one.
    let mut class_start: Option<usize> = None;
    let mut i = 0;
    while i < chars.len() {
        let c = chars[i];
        let next = chars.get(i + 1).copied();
        match (c, next) {
            ('\\', Some('Q')) if class_start.is_none() => {
                i += 2;
                while i < chars.len() && !(chars[i] == '\\' && chars.get(i + 1) == Some(&'E')) {
                    if chars[i].is_ascii_punctuation() {
                        emit("\\", i);
                    }
                    emit(escapable_stand_in(chars[i]).encode_utf8(&mut buffer), i);
                    i += 1;
                }
                i += 2;
                continue;
            }
            // Go ignores a `\E` without a `\Q`.
            ('\\', Some('E')) if class_start.is_none() => {
                i += 2;
                continue;
            }
            // In Go, every escaped punctuation character stands for itself.
            ('\\', Some(escaped)) => {
                emit("\\", i);
                let escaped = if escaped.is_ascii_punctuation() {
                    escapable_stand_in(escaped)
                } else {
                    escaped
                };
                emit(escaped.encode_utf8(&mut buffer), i + 1);
                i += 2;
                // This brace belongs to a class name or code point, and must not be escaped.
                if matches!(escaped, 'p' | 'P' | 'x') && chars.get(i) == Some(&'{') {
                    emit("{", i);
                    i += 1;
                }
                continue;
            }
            ('[', _) if class_start.is_none() => {
                emit("[", i);
                class_start = Some(i);
                i += 1;
                if chars.get(i) == Some(&'^') {
                    emit("^", i);
                    i += 1;
                }
                // A `]` directly after `[` or `[^` is a literal, and does not close the class.
                if chars.get(i) == Some(&']') {
                    emit("\\]", i);
                    i += 1;
                }
                continue;
            }
            // Character classes do not nest in Go, so a `[` inside a class is a literal, unless it starts a POSIX class
            // such as `[:alpha:]`.
            ('[', Some(':')) => {
                let end = (i + 2..chars.len())
                    .find(|e| !chars[*e].is_ascii_alphabetic() && chars[*e] != '^');
                match end {
                    Some(end) if chars[end] == ':' && chars.get(end + 1) == Some(&']') => {
                        for (index, c) in chars.iter().enumerate().take(end + 2).skip(i) {
                            emit(c.encode_utf8(&mut buffer), index);
                        }
                        i = end + 2;
                        continue;
                    }
                    _ => emit("\\[", i),
                }
            }
            ('[', _) => emit("\\[", i),
            (']', _) if class_start.is_some() => {
                emit("]", i);
                class_start = None;
            }
            // Within a class, Rust reads `&&` and `~~` as set operators, but Go reads them as literals.
            ('&' | '~', _) if class_start.is_some() => {
                emit("\\", i);
                emit(c.encode_utf8(&mut buffer), i);
            }
            // A brace that does not begin a repeat count stands for itself.
            ('{', _) if class_start.is_none() && !is_repeat_count(&chars[i..]) => emit("\\{", i),
            _ => emit(c.encode_utf8(&mut buffer), i),
        }
        i += 1;
    }
    let length = out.len() + 1;
    origin.resize(length, chars.len());
    (out, origin)
}

/// Maps punctuation that Rust's parser treats specially after a backslash, such as `\<`, to a harmless stand-in.
fn escapable_stand_in(c: char) -> char {
    match c {
        '<' | '>' | '_' => '!',
        c => c,
    }
}

/// Whether the text begins with `{n}`, `{n,}` or `{n,m}`.
fn is_repeat_count(chars: &[char]) -> bool {
    let Some(end) = chars.iter().position(|c| *c == '}') else {
        return false;
    };
    let text: String = chars[1..end].iter().collect();
    let (min, max) = text.split_once(',').unwrap_or((&text, ""));
    let digits = |s: &str| s.bytes().all(|b| b.is_ascii_digit());
    !min.is_empty() && digits(min) && digits(max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_what_go_accepts() {
        for pattern in [
            r"\[Conformance\]",
            r"\[Flaky\]|\[Feature:.+\]",
            r"\[sig-(network|node)\].*should",
            r"(?i)dns",
            r"(?P<name>x)",
            r"\Q[Slow]\E|\Qopen",
            r"[[]Conformance[]]",
            r"[[:alpha:]_]+",
            r"[&&~~]",
            r"a{,5}|{x}|a{2}|a{2,}|a{2,3}",
            r"\_\<\>\/\-",
            r"\pL\p{Greek}",
            r"x*?y+?",
            r"",
            r"[^]a]",
            r"\x41\x{1F600}\101",
        ] {
            assert_eq!(check(pattern), Ok(()), "{pattern}");
        }
    }

    #[test]
    fn a_tag_without_backslashes_is_found() {
        for (pattern, index, tag) in [
            ("[Conformance]", 0, "[Conformance]"),
            (r"\[sig-node\].*[NodeConformance]", 14, "[NodeConformance]"),
            ("[sig-network] DNS", 0, "[sig-network]"),
            (r"\Q[Slow]\E|[Feature:Volumes]", 11, "[Feature:Volumes]"),
        ] {
            assert_eq!(find_unescaped_tag(pattern), Some((index, tag.to_owned())), "{pattern}");
        }
        for good in [
            r"\[Conformance\]",
            r"\Q[Slow]\E",
            r"\Q[Slow]",
            "[A-Za-z]",
            "[aeiou]x",
            "[Abcd]+",
            "[[]Slow[]]",
            "[",
            "[ÄÖÜ]",
        ] {
            assert_eq!(find_unescaped_tag(good), None, "{good}");
        }
    }

    #[test]
    fn refuses_what_go_refuses_and_says_where() {
        for (pattern, from, part) in [
            ("[sig-network", 0, "unclosed"),
            ("a(b", 1, "unclosed group"),
            ("a)b", 1, "unopened group"),
            ("*a", 0, "repetition operator"),
            ("a**", 0, "repetition of a repetition"),
            ("ä(?=x)", 1, "look-ahead"),
            (r"(a)\8", 3, ""),
            (r"\y", 0, "unrecognized escape"),
            ("[z-a]", 1, "invalid character class range"),
            ("a{1001}", 1, "1000"),
            ("a{3,2}", 1, "invalid repetition count"),
            ("(?x)a", 2, "flags"),
            (r"\p{Nope}", 0, "property"),
            (r"\Q((\E(", 6, "unclosed group"),
            (r"a\", 1, "incomplete escape"),
        ] {
            let error = check(pattern).expect_err(pattern);
            assert!(error.message.contains(part), "{pattern}: {error:?}");
            assert_eq!(error.start, from, "{pattern}: {error:?}");
        }
    }

    #[test]
    fn deep_nesting_is_refused_not_followed() {
        let deep = "(".repeat(5_000) + &")".repeat(5_000);
        assert!(check(&deep).is_err());
    }
}
