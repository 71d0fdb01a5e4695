//! Hints for the error messages of the YAML scanner.

/// Finds a stray tab, code fence, or no-break space, as left by an editor or by pasting. Returns its byte offset, a
/// description, and a hint.
pub(super) fn find_stray_character(line: &str) -> Option<(usize, &'static str, &'static str)> {
    let indent = &line[..line.len() - line.trim_start_matches([' ', '\t', '\u{a0}']).len()];
    if let Some(offset) = indent.find('\t') {
        return Some((
            offset,
            "a tab in the indentation",
            "YAML is indented with spaces; replace the tab",
        ));
    }
    if line.starts_with("```") {
        return Some((0, "a code fence of Markdown", "remove this line"));
    }
    let after_key = line
        .find(':')
        .map(|offset| offset + 1)
        .filter(|offset| line[*offset..].starts_with('\u{a0}'));
    let offset = indent.find('\u{a0}').or(after_key)?;
    Some((offset, "a no-break space", "replace it with an ordinary space"))
}

/// A suggested fix for the scanner's error message, if it has a common cause.
pub(super) fn syntax_hint(scanner_message: &str) -> Option<&'static str> {
    let has = |part: &str| scanner_message.contains(part);
    if has("unknown anchor") {
        Some("an alias such as *name needs an anchor &name before it")
    } else if has("escape") {
        Some("write \\\\ for \\ in double quotes, or put patterns in single quotes")
    } else if has("quoted scalar") {
        Some("a quote is not closed, or the text continues on a line that is not indented")
    } else if has("mapping values are not allowed") || has("simple key") {
        Some(
            "put text with \": \" in quotes, and check the indentation of this line and the one before",
        )
    } else if has("unexpected character") || has("start any token") {
        Some("put text that starts with @, `, % or another special character in quotes")
    } else if has("flow") || has("illegal placement") {
        Some(
            "a \"[\" or \"{\" is not closed, or text within it needs quotes, such as '[sig-network]' and '${matrix.cni}'",
        )
    } else if has("indent") || has("block") || has("expected") {
        Some("check the indentation of this line and the one before")
    } else {
        None
    }
}
