//! Escapes untrusted text for GitHub Actions workflow commands, such as `::error::`.

/// Escapes a command's message. Control characters other than line breaks are unchanged.
pub fn escape_message(text: &str) -> String {
    escape_legacy_commands(text).replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

/// Escapes a command property, such as the title, which a comma or colon would end.
pub fn escape_property(text: &str) -> String {
    escape_message(text).replace(':', "%3A").replace(',', "%2C")
}

/// Escapes legacy `##[command]` markers, which GitHub executes anywhere in a line.
pub fn escape_legacy_commands(text: &str) -> String {
    text.replace("##[", "#\\#[")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_become_a_command() {
        assert_eq!(escape_message("100%\n::error::x"), "100%25%0A::error::x");
        assert_eq!(escape_property("a,b:c\r"), "a%2Cb%3Ac%0D");
        assert_eq!(escape_message("a ###[error]b"), "a ##\\#[error]b");
    }
}
