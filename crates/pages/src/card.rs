//! HTML cards, each of which shows one item of a list with its details.

use maud::{Markup, html};

use crate::state::State;
use crate::text::visible;

/// A card for one list item, such as a group of failures. Its anchor is `#id`.
#[must_use]
pub fn card(id: &str, state: State, heading: &str, content: &Markup) -> Markup {
    html! {
        article class={ "card " (state.class()) } id=(id) aria-labelledby={ (id) "-heading" } tabindex="-1" {
            h3 id={ (id) "-heading" } { (visible(heading)) }
            (content)
        }
    }
}

/// A list of names and values: `facts(&[("Fails in", html! { "calico" })])`. Entries with an empty value are omitted.
#[must_use]
pub fn facts(facts: &[(&str, Markup)]) -> Markup {
    html! {
        dl.facts {
            @for (name, value) in facts.iter().filter(|(_, value)| !value.0.is_empty()) {
                dt { (visible(name)) }
                dd { (value) }
            }
        }
    }
}

/// Content that opens when its summary is clicked.
#[must_use]
pub fn more(summary: &str, content: &Markup) -> Markup {
    html! { details { summary { (visible(summary)) } (content) } }
}
