//! Tables, which scroll by themselves when they are wider or higher than the window.

use maud::{Markup, html};

use crate::state::State;
use crate::text::visible;

/// The heading of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Column<'a> {
    /// A column of text.
    Text(&'a str),
    /// A column of numbers. Their cells are `td.number`.
    Number(&'a str),
    /// A narrow column of states, with a rotated heading. Its cells come from [`cell`].
    Turned(&'a str),
}

impl Column<'_> {
    fn heading(&self) -> Markup {
        match self {
            Self::Text(name) => html! { th scope="col" { (visible(name)) } },
            Self::Number(name) => html! { th.number scope="col" { (visible(name)) } },
            Self::Turned(name) => {
                html! { th.turned scope="col" { span { (visible(name)) } } }
            }
        }
    }
}

/// A table. `rows` are `tr` elements that each start with a sticky `th scope="row"`. A cell with the class `short`
/// holds a name, and is only as wide as its content.
#[must_use]
pub fn table(caption: &str, columns: &[Column<'_>], rows: &Markup) -> Markup {
    let caption = visible(caption);
    let is_matrix = columns.iter().any(|column| matches!(column, Column::Turned(_)));
    html! {
        div.scroll role="group" aria-label=(caption) tabindex="0" {
            table.matrix[is_matrix] {
                caption { (caption) }
                thead { tr { @for column in columns { (column.heading()) } } }
                tbody { (rows) }
            }
        }
    }
}

/// A cell with a state's symbol, and its label for screen readers. `link` points to the details.
#[must_use]
pub fn cell(state: State, link: Option<&str>) -> Markup {
    html! {
        td class=(state.class()) {
            @match link {
                Some(link) => a href=(link) { i { (state.word()) } },
                None => i { (state.word()) },
            }
        }
    }
}
