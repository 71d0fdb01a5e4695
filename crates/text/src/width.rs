//! Measuring and shortening text.

use std::borrow::Cow;

use unicode_width::UnicodeWidthChar as _;

/// An upper bound for a character's width in a terminal. Terminals disagree about joined emoji sequences, so every part
/// is counted.
pub(crate) fn char_width(c: char) -> usize {
    match c {
        // This variation selector has no width itself, but widens the preceding character by one column.
        '\u{fe0f}' => 1,
        c => c.width().unwrap_or(0),
    }
}

/// The display width of escaped text, in columns.
pub fn width(text: &str) -> usize {
    text.chars().map(char_width).sum()
}

/// Truncates escaped text to `max_width` columns, ending in `…` if it was cut.
pub fn fit_to_width(text: &str, max_width: usize) -> String {
    // Limit the number of characters as well as the width, because a letter can carry thousands of zero-width combining
    // marks.
    let max_chars = max_width.saturating_mul(8);
    if text.len() <= max_width && text.is_ascii()
        || text.chars().nth(max_chars).is_none() && width(text) <= max_width
    {
        return text.to_owned();
    }
    let mut out = String::new();
    let mut used = 1;
    for c in text.chars().take(max_chars) {
        used += char_width(c);
        if used > max_width {
            break;
        }
        out.push(c);
    }
    if max_width > 0 {
        out.push('…');
    }
    out
}

/// Like [`fit_to_width`], but cuts the middle, because the start and the end of a spec's name are the most informative.
pub fn fit_middle(text: &str, max_width: usize) -> String {
    const MIN_WIDTH: usize = 16;
    if max_width < MIN_WIDTH || width(text) <= max_width {
        return fit_to_width(text, max_width);
    }
    let head = max_width * 2 / 5;
    let mut remaining = max_width - head;
    let mut start = text.len();
    for (index, c) in text.char_indices().rev().take(max_width.saturating_mul(8)) {
        let columns = char_width(c);
        if columns > remaining {
            break;
        }
        remaining -= columns;
        start = index;
    }
    // A combining mark without its letter would attach to the ellipsis.
    let tail = text[start..].trim_start_matches(|c| char_width(c) == 0);
    format!("{}{tail}", fit_to_width(text, head))
}

/// Truncates or pads escaped text to exactly `target_width` columns.
pub fn pad(text: &str, target_width: usize) -> String {
    let mut out = fit_to_width(text, target_width);
    out.extend(std::iter::repeat_n(' ', target_width.saturating_sub(width(&out))));
    out
}

/// The first `max_chars` characters of a text, and `…` if it has more.
pub fn shorten(text: &str, max_chars: usize) -> Cow<'_, str> {
    match text.char_indices().nth(max_chars) {
        None => Cow::Borrowed(text),
        Some((end, _)) => Cow::Owned(format!("{}…", &text[..end])),
    }
}

/// The start of a text, up to a number of bytes.
pub fn truncate_to_bytes(text: &str, bytes: usize) -> &str {
    &text[..text.floor_char_boundary(bytes)]
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::safe::sanitize_line;

    #[test]
    fn text_is_cut_at_columns_not_at_characters() {
        assert_eq!(fit_to_width("日本語", 6), "日本語");
        assert_eq!(fit_to_width("日本語", 5), "日本…");
        assert_eq!(fit_to_width("日本語", 4), "日…");
        assert_eq!(fit_to_width("abc", 1), "…");
        assert_eq!(fit_to_width("abc", 0), "");
        assert_eq!(pad("日本語", 4), "日… ");
        assert_eq!(fit_middle("0123456789abcdefghijklmnop", 20), "0123456…efghijklmnop");
        assert_eq!(pad("ab", 4), "ab  ");
    }

    #[test]
    fn letters_with_many_marks_are_bounded() {
        let heavy = format!("e{}", "\u{301}".repeat(10_000));
        assert!(fit_to_width(&heavy, 10).chars().count() <= 81);
    }

    #[test]
    fn no_character_is_split() {
        assert_eq!([shorten("éée", 2), shorten("éé", 2)], ["éé…", "éé"]);
        assert_eq!(
            [truncate_to_bytes("aé", 2), truncate_to_bytes("aé", 3), truncate_to_bytes("aé", 9)],
            ["a", "aé", "aé"]
        );
    }

    proptest! {
        #[test]
        fn padded_text_has_the_width_asked_for(text in any::<String>(), room in 0usize..60) {
            let text = sanitize_line(&text);
            prop_assert_eq!(width(&pad(&text, room)), room);
            prop_assert!(width(&fit_middle(&text, room)) <= room);
        }
    }
}
