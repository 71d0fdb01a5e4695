//! Shortens the message of a failure. An assertion prints the value that it saw in the middle, and the one that it
//! expected at the end, so no function here keeps only the beginning.

use std::borrow::Cow;
use std::collections::BTreeSet;

use crate::safe::without_colours;
use crate::width::fit_middle;
use crate::words::{count, format_byte_size};

/// How many lines of a message go into its headline.
const HEADLINE_LINES: usize = 5;
const HEADLINE_COLUMNS: usize = 160;

/// At most `max_lines` of the message's lines, each within `max_columns`. A further line marks each gap.
pub fn excerpt(message: &str, max_lines: usize, max_columns: usize) -> String {
    let message = without_colours(message);
    let lines = filled_lines(&message);
    let mut out = Vec::new();
    let mut next = 0;
    for index in most_telling(&lines, max_lines).into_iter().chain([lines.len()]) {
        match index - next {
            0 => {}
            1 => out.push(fit_middle(lines[next], max_columns)),
            gap => out.push(format!("… {}", count(gap, "more line"))),
        }
        out.extend(lines.get(index).map(|line| fit_middle(line, max_columns)));
        next = index + 1;
    }
    out.join("\n")
}

/// The message on one short line.
pub fn headline(message: &str) -> String {
    let lines = excerpt(message, HEADLINE_LINES, HEADLINE_COLUMNS);
    let words: Vec<_> = lines.split_whitespace().collect();
    fit_middle(&words.join(" "), HEADLINE_COLUMNS)
}

/// The start and the end of a text, in about `max_bytes`. A line between them says how much is missing.
pub fn without_middle(text: &str, max_bytes: usize) -> Cow<'_, str> {
    if text.len() <= max_bytes {
        return text.into();
    }
    let from = text.floor_char_boundary(max_bytes / 3 * 2);
    let to = text.ceil_char_boundary(text.len() - max_bytes / 3);
    let size = format_byte_size((to - from) as u64);
    format!("{}\n… {size} left out\n{}", &text[..from], &text[to..]).into()
}

fn filled_lines(message: &str) -> Vec<&str> {
    message.lines().map(str::trim_end).filter(|line| !line.is_empty()).collect()
}

/// The indices of the lines to keep: the first, the value that was seen, and then lines from both ends.
fn most_telling(lines: &[&str], max_lines: usize) -> BTreeSet<usize> {
    // Gomega prints a value on an indented line that starts with its type.
    let value =
        lines.iter().position(|line| line.starts_with(' ') && line.trim_start().starts_with('<'));
    let last = lines.len().saturating_sub(1);
    // The text of an error is on the line after its type.
    let first = [
        Some(0),
        value,
        Some(last),
        value.map(|value| value + 1),
        value.map(|value| value.saturating_sub(1)),
    ];
    let ends = (1..lines.len()).flat_map(|offset| [last - offset, offset]);
    let mut kept = BTreeSet::new();
    for index in first.into_iter().flatten().chain(ends).filter(|index| *index < lines.len()) {
        if kept.len() == max_lines {
            break;
        }
        kept.insert(index);
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_that_was_seen_and_the_expected_one_are_kept() {
        let message = format!(
            "Timed out after 5s.\n{}Expected\n    <int>: 401\n{}to equal\n    <int>: 200",
            "a description\n".repeat(30),
            "    more of the value\n".repeat(30)
        );
        let expected = "Timed out after 5s.\n… 30 more lines\nExpected\n    <int>: 401\n    more of the value\n\
                        … 29 more lines\nto equal\n    <int>: 200";
        assert_eq!(excerpt(&message, 6, 80), expected);
        assert!(headline(&message).contains("<int>: 401") && headline(&message).ends_with("200"));
        let long = format!("got {} but wanted 7", "x".repeat(900));
        assert!(excerpt(&long, 3, 40).ends_with("but wanted 7"));
        assert!(without_middle(&long, 90).ends_with("but wanted 7"));
        assert!(without_middle(&long, 90).contains("… 827 bytes left out"));
    }

    #[test]
    fn a_short_message_is_unchanged() {
        for message in ["", "no", "Expected\n    <int>: 1\nto equal\n    <int>: 2"] {
            assert_eq!(excerpt(message, 4, 80), message);
        }
    }
}
