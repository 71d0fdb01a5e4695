//! The colours of Ginkgo's console.

use std::borrow::Cow;

use crate::spec::SpecState;

/// The style tags of Ginkgo's formatter, with their escape sequences.
const STYLES: [(&str, &str); 15] = [
    ("/", "\x1b[0m"),
    ("bold", "\x1b[1m"),
    ("underline", "\x1b[4m"),
    ("red", "\x1b[38;5;9m"),
    ("orange", "\x1b[38;5;214m"),
    ("coral", "\x1b[38;5;204m"),
    ("magenta", "\x1b[38;5;13m"),
    ("green", "\x1b[38;5;10m"),
    ("dark-green", "\x1b[38;5;28m"),
    ("yellow", "\x1b[38;5;11m"),
    ("light-yellow", "\x1b[38;5;228m"),
    ("cyan", "\x1b[38;5;14m"),
    ("gray", "\x1b[38;5;243m"),
    ("light-gray", "\x1b[38;5;246m"),
    ("blue", "\x1b[38;5;12m"),
];

/// Whether output is coloured with ANSI escape sequences.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Palette {
    /// No colours, as with `--no-color`.
    #[default]
    Plain,
    /// Ginkgo's default colours.
    Terminal,
}

impl Palette {
    /// Wraps `text` in the given space-separated styles, such as `red bold`.
    pub fn paint(self, styles: &str, text: impl std::fmt::Display) -> String {
        format!("{}{text}{}", self.escape_codes(styles), self.escape_codes("/"))
    }

    /// The escape sequences that enable the given space-separated styles.
    pub(super) fn escape_codes(self, styles: &str) -> String {
        if self == Self::Plain {
            return String::new();
        }
        let code = |style| Some(STYLES.iter().find(|(name, _)| *name == style)?.1);
        styles.split(' ').filter_map(code).collect()
    }

    /// Replaces tags such as `{{red}}` with their escape sequences, in a single pass from left to right. Use this
    /// wherever Ginkgo uses a text as a format string, because Ginkgo expands tags there, but not in format arguments.
    pub fn expand_tags(self, text: &str) -> Cow<'_, str> {
        if !text.contains("{{") {
            return Cow::Borrowed(text);
        }
        let mut out = String::new();
        let mut rest = text;
        while let Some(start) = rest.find("{{") {
            out.push_str(&rest[..start]);
            rest = &rest[start..];
            let tag = STYLES.iter().find_map(|(style, _)| {
                Some((self.escape_codes(style), rest[2..].strip_prefix(style)?.strip_prefix("}}")?))
            });
            let (replacement, after) = tag.unwrap_or_else(|| ("{".to_owned(), &rest[1..]));
            out.push_str(&replacement);
            rest = after;
        }
        Cow::Owned(out + rest)
    }
}

/// The style for a spec in this state.
pub(super) fn state_style(state: SpecState) -> &'static str {
    match state {
        SpecState::Passed => "green",
        SpecState::Pending => "yellow",
        SpecState::Skipped => "cyan",
        SpecState::Failed => "red",
        SpecState::Timedout | SpecState::Interrupted => "orange",
        SpecState::Panicked => "magenta",
        SpecState::Aborted => "coral",
        SpecState::Invalid => "gray",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_tags_are_removed_and_only_once() {
        for (text, plain) in [
            ("plain", "plain"),
            ("{{red}}a{{/}}b", "ab"),
            ("{{purple}}a", "{{purple}}a"),
            ("{{{bold}}", "{"),
            ("{{{{/}}/}}", "{{/}}"),
            ("{{", "{{"),
            ("{{red", "{{red"),
        ] {
            assert_eq!(Palette::Plain.expand_tags(text), plain);
        }
    }
}
