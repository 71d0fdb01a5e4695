//! The colours of all pages. Text has the contrast that WCAG 2.2 demands for level AA.

use std::fmt::Write as _;

/// The name of a colour, and its values for the light and the dark theme.
type Colour = (&'static str, &'static str, &'static str);

/// All colours.
const COLOURS: [Colour; 17] = [
    ("page", "#fbfbfa", "#16181c"),
    ("panel", "#ffffff", "#1f2228"),
    ("text", "#1d2024", "#e6e8eb"),
    ("muted", "#5a616b", "#a3abb6"),
    ("line", "#d5d9de", "#3a404a"),
    ("link", "#0b57a4", "#8ab8f5"),
    ("good", "#1a6b37", "#7fd49b"),
    ("bad", "#b3261e", "#ff9d94"),
    ("warn", "#7a4b00", "#f1c069"),
    ("bad-panel", "#fdecea", "#43211f"),
    ("good-panel", "#edf7f0", "#1c2f23"),
    ("warn-panel", "#fcf1dc", "#38301c"),
    ("link-panel", "#e8f0fa", "#1e2c3f"),
    // Fill colours for charts: `calm` for passed specs, `plan` for planned or running specs, `alone` for serial or
    // flaky specs, and `faint` for skipped specs and set-up.
    ("calm", "#6a9c80", "#5a9574"),
    ("plan", "#4a82c9", "#6a9fe0"),
    ("alone", "#c07a1c", "#d2943f"),
    ("faint", "#878f9a", "#78818e"),
];

/// The colours as CSS variables. The dark ones are for users who prefer a dark theme.
pub(crate) fn css() -> String {
    let mut light = String::new();
    let mut dark = String::new();
    for (name, on_light, on_dark) in COLOURS {
        let _ = write!(light, "--{name}:{on_light};");
        let _ = write!(dark, "--{name}:{on_dark};");
    }
    format!(":root{{{light}}}\n@media screen and (prefers-color-scheme:dark){{:root{{{dark}}}}}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The colours of texts and of the backgrounds behind them.
    const PAIRS: [(&str, &str); 21] = [
        ("text", "page"),
        ("text", "panel"),
        ("muted", "page"),
        ("muted", "panel"),
        ("link", "page"),
        ("link", "panel"),
        ("good", "page"),
        ("good", "panel"),
        ("good", "good-panel"),
        ("bad", "page"),
        ("bad", "panel"),
        ("bad", "bad-panel"),
        ("warn", "page"),
        ("warn", "panel"),
        ("text", "bad-panel"),
        ("text", "good-panel"),
        ("warn", "warn-panel"),
        ("text", "warn-panel"),
        ("link", "link-panel"),
        ("text", "link-panel"),
        ("muted", "link-panel"),
    ];

    /// Colours of areas, which need less contrast than text.
    const AREAS: [&str; 5] = ["calm", "plan", "alone", "faint", "bad"];

    /// Relative luminance, by WCAG 2.2.
    fn luminance(colour: &str) -> f64 {
        let channel = |offset: usize| {
            let value =
                f64::from(u8::from_str_radix(&colour[offset..offset + 2], 16).unwrap()) / 255.0;
            if value <= 0.04045 { value / 12.92 } else { ((value + 0.055) / 1.055).powf(2.4) }
        };
        0.2126 * channel(1) + 0.7152 * channel(3) + 0.0722 * channel(5)
    }

    fn contrast(first: &str, second: &str) -> f64 {
        let (a, b) = (luminance(first), luminance(second));
        (a.max(b) + 0.05) / (a.min(b) + 0.05)
    }

    #[test]
    fn text_has_enough_contrast() {
        assert!((contrast("#ffffff", "#000000") - 21.0).abs() < 1e-9);
        let colour =
            |name: &str| COLOURS.iter().find(|(colour_name, _, _)| *colour_name == name).unwrap();
        let pairs = PAIRS.map(|(text, background)| (text, background, 4.5));
        let areas = AREAS.map(|area| (area, "panel", 3.0));
        for (text, background, min_contrast) in pairs.into_iter().chain(areas) {
            let (text, background) = (colour(text), colour(background));
            for (a, b) in [(text.1, background.1), (text.2, background.2)] {
                let contrast = contrast(a, b);
                assert!(contrast >= min_contrast, "{} on {}: {contrast:.2}", text.0, background.0);
            }
        }
    }
}
