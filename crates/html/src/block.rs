//! HTML blocks for messages, code, and logs.

use maud::{Markup, html};
use multibeam_text::{count, escape_unprintable, format_byte_size};

/// A preformatted block with the full text, such as a failure message.
pub fn code_block(caption: &str, text: &str) -> Markup {
    block(caption, &html! { (escape_unprintable(text)) }, false)
}

/// A block with a command, and a button that copies it. Without scripts, the button is hidden.
pub fn command_block(caption: &str, command: &str) -> Markup {
    block(caption, &html! { (escape_unprintable(command)) }, true)
}

/// A log block that shows at most `max_bytes`, favouring the end over the start. `full_log_hint` says where the full
/// log is: `"all of it is in v1.36/e2e.log, from line 120"`.
pub fn log_block(caption: &str, text: &str, max_bytes: usize, full_log_hint: &str) -> Markup {
    let Some((from, to)) = omitted_range(text, max_bytes) else {
        return code_block(caption, text);
    };
    let omitted = &text[from..to];
    let lines = match omitted.matches('\n').count() {
        0 => String::new(),
        n => format!(" ({})", count(n, "line")),
    };
    let text = html! {
        (escape_unprintable(&text[..from]))
        span.cut { (format_byte_size(omitted.len() as u64)) (lines) " left out; " (escape_unprintable(full_log_hint)) }
        (escape_unprintable(&text[to..]))
    };
    block(caption, &text, false)
}

fn block(caption: &str, text: &Markup, has_copy_button: bool) -> Markup {
    let caption = escape_unprintable(caption);
    html! {
        figure.block {
            figcaption {
                (caption)
                // The label of an `input` is not text of the page, so filters do not find it in every row.
                @if has_copy_button { input.copy type="button" value="Copy" hidden; }
            }
            pre tabindex="0" role="group" aria-label=(caption) { "\n" (text) }
        }
    }
}

/// The byte range to omit so that at most `max_bytes` remain. It covers whole lines, unless a single line is too long.
fn omitted_range(text: &str, max_bytes: usize) -> Option<(usize, usize)> {
    if text.len() <= max_bytes {
        return None;
    }
    let head = &text[..text.floor_char_boundary(max_bytes / 3)];
    let from = head.rfind('\n').map_or(head.len(), |index| index + 1);
    let tail = text.ceil_char_boundary(text.len() - (max_bytes - max_bytes / 3));
    let to = text[tail..].find('\n').map_or(tail, |index| tail + index + 1);
    Some((from, if to == text.len() { tail } else { to }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_truncated_log_says_how_much_is_omitted_and_where_to_find_it() {
        let text: String = (0..3_000).map(|line| format!("line {line}\n")).collect();
        let log = log_block("Log", &text, 900, "all of it is in e2e.log").into_string();
        assert!(log.contains("line 0\n") && log.contains("line 2999\n"), "{log}");
        assert!(log.contains("28 kB (2903 lines) left out; all of it is in e2e.log"), "{log}");
        assert!(log.len() < 1_300);
    }

    #[test]
    fn a_single_long_line_is_cut_as_well() {
        let log = log_block("Log", &"é".repeat(1 << 20), 1_001, "see e2e.log").into_string();
        assert!(log.contains("2.0 MB left out; see e2e.log") && log.len() < 1_300, "{log}");
    }

    proptest! {
        #[test]
        fn what_is_shown_fits(text in "[a-z\né]{0,60}", room in 0_usize..70) {
            match omitted_range(&text, room) {
                None => prop_assert!(text.len() <= room),
                Some((from, to)) => {
                    prop_assert!(from <= to && text.is_char_boundary(from) && text.is_char_boundary(to));
                    prop_assert!(text.len() - (to - from) <= room);
                }
            }
        }
    }
}
