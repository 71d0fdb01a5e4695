//! Escapes untrusted text for GitHub Actions workflow commands, such as `::error::`.

/// Escapes a command's message. Control characters other than line breaks are unchanged.
#[must_use]
pub fn data(text: &str) -> String {
    no_command(text).replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

/// Escapes a command property, such as the title, which a comma or colon would end.
#[must_use]
pub fn property(text: &str) -> String {
    data(text).replace(':', "%3A").replace(',', "%2C")
}

/// Escapes legacy `##[command]` markers, which GitHub executes anywhere in a line.
#[must_use]
pub fn no_command(text: &str) -> String {
    text.replace("##[", "#\\#[")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_become_a_command() {
        assert_eq!(data("100%\n::error::x"), "100%25%0A::error::x");
        assert_eq!(property("a,b:c\r"), "a%2Cb%3Ac%0D");
        assert_eq!(data("a ###[error]b"), "a ##\\#[error]b");
    }
}
