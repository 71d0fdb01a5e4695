//! Key figures and small charts. Every chart has a text equivalent.

use std::fmt::Write as _;

use maud::{Markup, html};
use multibeam_text::escape_unprintable;

use crate::state::{State, badge};

/// One of the numbers at the top of a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Figure<'a> {
    /// The number, with its unit.
    pub value: String,
    /// The label.
    pub name: &'a str,
    /// The state that colours the number, if any.
    pub state: Option<State>,
}

/// A row of key figures.
pub fn key_figures(figures: &[Figure<'_>]) -> Markup {
    html! {
        dl.figures {
            @for figure in figures {
                div class=[figure.state.map(State::class)] {
                    dt { (escape_unprintable(figure.name)) }
                    dd { (escape_unprintable(&figure.value)) }
                }
            }
        }
    }
}

/// A stacked bar with a legend: `stacked_bar(&[(State::Passed, 412), (State::Failed, 3)])`.
pub fn stacked_bar(parts: &[(State, usize)]) -> Markup {
    let parts: Vec<_> = parts.iter().filter(|(_, count)| *count > 0).collect();
    let total: usize = parts.iter().map(|(_, count)| count).sum();
    let mut offset = 0;
    html! {
        div.shares {
            svg aria-hidden="true" {
                @for (state, count) in &parts {
                    rect class=(state.class()) x=(percent(offset, total)) width=(percent(*count, total)) {}
                    ({ offset += count; "" })
                }
            }
            @for (state, count) in &parts { (badge(*state, &format!("{count} {}", state.label()))) " " }
        }
    }
}

/// An inline bar whose length is the fraction `part / total`.
pub fn bar(state: State, part: usize, total: usize) -> Markup {
    html! {
        svg.bar aria-hidden="true" { rect class=(state.class()) width=(percent(part, total)) {} }
    }
}

fn percent(part: usize, total: usize) -> String {
    format!("{:.2}%", 100.0 * part as f64 / total.max(1) as f64)
}

/// A small line chart of `values`, oldest first, with gaps for missing values. `label` is its text alternative:
/// `"took 12s to 40s in 9 runs"`.
pub fn sparkline(label: &str, values: &[Option<f64>]) -> Markup {
    const HEIGHT: f64 = 20.0;
    let highest = values.iter().flatten().copied().filter(|value| value.is_finite());
    let highest = highest.fold(0.0, f64::max).max(f64::MIN_POSITIVE);
    let mut path = String::new();
    let mut command = 'M';
    for (index, value) in values.iter().enumerate() {
        let Some(value) = value.filter(|value| value.is_finite()) else {
            command = 'M';
            continue;
        };
        let y = HEIGHT - (value / highest).clamp(0.0, 1.0) * HEIGHT;
        let _ = write!(path, "{command}{index} {y:.1}");
        if command == 'M' {
            // A zero-length segment makes an isolated value visible as a dot.
            path.push_str("h0");
        }
        command = 'L';
    }
    let width = values.len().saturating_sub(1).max(1);
    html! {
        svg.sparkline role="img" aria-label=(escape_unprintable(label)) preserveAspectRatio="none"
            viewBox={ "0 0 " (width) " " (HEIGHT) }
        {
            title { (escape_unprintable(label)) }
            path d=(path) {}
        }
    }
}
