//! Quotes untrusted text in Markdown, so that none of it is interpreted.

/// Text as a code span: on one line, and between more backticks than it contains.
pub fn code(text: &str) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if text.is_empty() {
        // Two backticks with nothing between them would open a span.
        return "` `".to_owned();
    }
    let fence = "`".repeat(longest_backtick_run(&text) + 1);
    // A backtick at either end would become a part of the fence.
    let pad = if text.starts_with('`') || text.ends_with('`') { " " } else { "" };
    format!("{fence}{pad}{text}{pad}{fence}")
}

/// Text as a code block of several lines. `language` selects the highlighting: `text`, `yaml`, or `console`.
pub fn code_block(language: &str, text: &str) -> String {
    let fence = "`".repeat(longest_backtick_run(text).max(2) + 1);
    format!("{fence}{language}\n{}\n{fence}\n", text.trim_end_matches('\n'))
}

/// A code span for a table cell, where even a `|` within code would end the cell.
pub fn cell(text: &str) -> String {
    code(text).replace('|', "\\|")
}

fn longest_backtick_run(text: &str) -> usize {
    text.split(|c| c != '`').map(str::len).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_text_cannot_escape_its_code_fence() {
        assert_eq!(code("a [b](c) <d>"), "`a [b](c) <d>`");
        assert_eq!(code("a ``b\nc"), "```a ``b c```");
        assert_eq!(code("`"), "`` ` ``");
        assert_eq!(code(" "), "` `");
        assert_eq!(cell("a | b"), "`a \\| b`");
        assert_eq!(code_block("text", "a\n```\nb\n"), "````text\na\n```\nb\n````\n");
    }
}
