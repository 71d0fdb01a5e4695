//! HTML cards, each of which shows one item of a list with its details.

use maud::{Markup, html};

use crate::state::State;
use crate::text::visible;

/// One thing of a list, such as a group of failures. Links lead to `#id`.
#[must_use]
pub fn card(id: &str, state: State, heading: &str, content: &Markup) -> Markup {
    html! {
        article class={ "card " (state.class()) } id=(id) aria-labelledby={ (id) "-heading" } tabindex="-1" {
            h3 id={ (id) "-heading" } { (visible(heading)) }
            (content)
        }
    }
}

/// Names with their values: `facts(&[("Fails in", html! { "calico" })])`. Those without a value are left out.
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
