//! Styled lines of text. Each span of a line has a role, which a terminal may show as a colour.

use std::fmt::Write as _;

use crate::safe::sanitize_line;
use crate::table::Table;
use crate::width::{fit_to_width, width};

/// How to write lines as text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Style {
    /// Whether roles become colours.
    pub color: bool,
}

impl Style {
    /// Text without any escape sequence.
    pub const PLAIN: Self = Self { color: false };

    /// The style for a stream. Without an explicit `choice`, colours are used on a terminal unless `NO_COLOR` or
    /// `TERM=dumb` is set.
    pub fn new(choice: impl Into<Option<bool>>, is_terminal: bool) -> Self {
        let no_color = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        let dumb = std::env::var_os("TERM").is_some_and(|value| value == "dumb");
        Self { color: use_color(choice.into(), is_terminal, no_color || dumb) }
    }
}

/// A table as text, with a dimmed header.
pub fn paint_table(table: &Table, style: Style) -> String {
    let roles = [Role::Dim].into_iter().chain(std::iter::repeat(Role::Plain));
    roles
        .zip(table.lines())
        .map(|(role, line)| Line::styled(role, &line).paint(style) + "\n")
        .collect()
}

fn use_color(choice: Option<bool>, is_terminal: bool, disabled_by_env: bool) -> bool {
    choice.unwrap_or(is_terminal && !disabled_by_env)
}

/// The meaning of a span of text, which determines its colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Ordinary text.
    Plain,
    /// Secondary information.
    Dim,
    /// A heading or a name.
    Bold,
    /// A success.
    Good,
    /// A failure.
    Bad,
    /// A warning.
    Warn,
    /// Current activity.
    Accent,
}

impl Role {
    /// The ANSI SGR code that sets this role's colour or weight.
    fn code(self) -> Option<&'static str> {
        Some(match self {
            Self::Plain => return None,
            Self::Dim => "2",
            Self::Bold => "1",
            Self::Good => "32",
            Self::Bad => "1;31",
            Self::Warn => "33",
            Self::Accent => "36",
        })
    }
}

/// A line of styled spans. Control characters are escaped when a span is added.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Line(Vec<(Role, String)>);

impl Line {
    /// An empty line.
    pub fn new() -> Self {
        Self::default()
    }

    /// A line with a single span.
    pub fn styled(role: Role, text: &str) -> Self {
        Self::new().with(role, text)
    }

    /// Returns the line with a span appended.
    #[must_use]
    pub fn with(mut self, role: Role, text: &str) -> Self {
        self.push(role, text);
        self
    }

    /// Appends a span.
    pub fn push(&mut self, role: Role, text: &str) {
        self.0.push((role, sanitize_line(text)));
    }

    /// Appends the spans of another line.
    pub fn append(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// The display width, in columns.
    pub fn width(&self) -> usize {
        self.0.iter().map(|(_, text)| width(text)).sum()
    }

    /// Truncates the line to `max_width` columns.
    pub fn fit(self, max_width: usize) -> Self {
        if self.width() <= max_width {
            return self;
        }
        let mut remaining = max_width;
        let mut out = Vec::new();
        for (role, span) in self.0 {
            let columns = width(&span);
            if columns < remaining {
                remaining -= columns;
                out.push((role, span));
            } else {
                // The line continues after this span. Pad the span so that it overflows, and gets an ellipsis even if
                // it would fit exactly.
                let cut = fit_to_width(&format!("{span}  "), remaining);
                out.push((role, cut));
                break;
            }
        }
        Self(out)
    }

    /// Appends `right`, right-aligned in a line of `max_width` columns. If both do not fit, `right` is omitted.
    pub fn append_right_aligned(mut self, right: Self, max_width: usize) -> Self {
        let left_width = self.width();
        let right_width = right.width();
        if left_width + 2 + right_width <= max_width {
            self.push(Role::Plain, &" ".repeat(max_width - left_width - right_width));
            self.append(right);
            return self;
        }
        self.fit(max_width)
    }

    /// Renders the line, with ANSI colours if `style` enables them.
    pub fn paint(&self, style: Style) -> String {
        let mut out = String::new();
        for (role, span) in &self.0 {
            if style.color
                && !span.is_empty()
                && let Some(code) = role.code()
            {
                let _ = write!(out, "\x1b[{code}m{span}\x1b[0m");
            } else {
                out.push_str(span);
            }
        }
        if style.color { out } else { out.trim_end().to_owned() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_explicit_colour_choice_overrides_the_environment() {
        assert!(use_color(Some(true), false, true));
        assert!(!use_color(Some(false), true, false));
        assert!(use_color(None, true, false));
        assert!(!use_color(None, true, true));
        assert!(!use_color(None, false, false));
    }

    #[test]
    fn a_line_is_truncated_across_spans() {
        let mut line = Line::styled(Role::Good, "abc");
        line.push(Role::Bad, "defg");
        assert_eq!(line.clone().fit(7).paint(Style::PLAIN), "abcdefg");
        assert_eq!(line.clone().fit(5).paint(Style::PLAIN), "abcd…");
        assert_eq!(line.clone().fit(3).paint(Style::PLAIN), "ab…");
        assert_eq!(line.clone().fit(0).paint(Style::PLAIN), "");
        assert_eq!(
            line.fit(5).paint(Style { color: true }),
            "\x1b[32mabc\x1b[0m\x1b[1;31md…\x1b[0m"
        );
    }

    #[test]
    fn escape_sequences_in_a_span_are_neutralized() {
        let line = Line::styled(Role::Bad, "x\x1b[0m\x1b]0;title\x07");
        let painted = line.paint(Style { color: true });
        assert_eq!(painted.matches('\x1b').count(), 2);
        assert!(!painted.contains('\x07'));
    }
}
