//! Converts the styled text spans of a comparison into terminal lines.

use multibeam_compare::show::text::{Line as Pieces, Tone};

use crate::terminal::{Line, Role};

/// Converts one line of spans. [`Line`] escapes the control characters in each.
pub(crate) fn styled_line(spans: &Pieces) -> Line {
    let mut line = Line::new();
    for (tone, text) in spans {
        let role = match tone {
            Tone::Plain => Role::Plain,
            Tone::Dim => Role::Dim,
            Tone::Bold => Role::Bold,
            Tone::Bad => Role::Bad,
            Tone::Warn => Role::Warn,
            Tone::Accent => Role::Accent,
        };
        line.push(role, text);
    }
    line
}
