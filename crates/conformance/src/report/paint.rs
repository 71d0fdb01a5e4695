//! Colours terminal output, and escapes control characters in it.

pub(super) use multibeam_text::escaped as printable;

/// Whether to use colours.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Paint {
    /// Whether the terminal shows colours.
    pub color: bool,
}

/// The meaning of a piece of text, which decides its colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TextStyle {
    Good,
    Bad,
    Warn,
    Strong,
    Quiet,
}

impl Paint {
    /// Text without escape sequences.
    pub const PLAIN: Self = Self { color: false };

    /// A piece of text in its colour.
    pub(super) fn paint(self, style: TextStyle, text: &str) -> String {
        let text = printable(text);
        if !self.color || text.is_empty() {
            return text;
        }
        let code = match style {
            TextStyle::Good => "32",
            TextStyle::Bad => "1;31",
            TextStyle::Warn => "33",
            TextStyle::Strong => "1",
            TextStyle::Quiet => "2",
        };
        format!("\x1b[{code}m{text}\x1b[0m")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_text_is_escaped() {
        assert_eq!(
            Paint { color: true }.paint(TextStyle::Good, "x\x1b[0m"),
            "\x1b[32mx\\u{1b}[0m\x1b[0m"
        );
        assert_eq!(Paint::PLAIN.paint(TextStyle::Bad, "x"), "x");
    }
}
