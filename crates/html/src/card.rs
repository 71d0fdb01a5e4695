//! HTML cards, each of which shows one item of a list with its details.

use maud::{Markup, html};
use multibeam_text::escape_unprintable;

use crate::state::State;

/// A card for one list item, such as a group of failures. Its anchor is `#id`.
pub fn card(id: &str, state: State, heading: &str, content: &Markup) -> Markup {
    html! {
        article class={ "card " (state.class()) } id=(id) aria-labelledby={ (id) "-heading" } tabindex="-1" {
            h3 id={ (id) "-heading" } { (escape_unprintable(heading)) }
            (content)
        }
    }
}

/// A list of names and values: `definition_list(&[("Fails in", html! { "calico" })])`. Entries with an empty value are
/// omitted.
pub fn definition_list(entries: &[(&str, Markup)]) -> Markup {
    html! {
        dl.facts {
            @for (name, value) in entries.iter().filter(|(_, value)| !value.0.is_empty()) {
                dt { (escape_unprintable(name)) }
                dd { (value) }
            }
        }
    }
}

/// Content that opens when its summary is clicked.
pub fn collapsible(summary: &str, content: &Markup) -> Markup {
    html! { details { summary { (escape_unprintable(summary)) } (content) } }
}
