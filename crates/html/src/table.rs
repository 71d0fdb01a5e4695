//! HTML tables. A table that is larger than the window gets its own scroll bars.

use maud::{Markup, html};
use multibeam_text::escape_unprintable;

use crate::state::State;

/// The heading of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Column<'a> {
    /// A column of text.
    Text(&'a str),
    /// A column of numbers. Their cells are `td.number`.
    Number(&'a str),
    /// A narrow column of states, with a rotated heading. Its cells come from [`state_cell`].
    Turned(&'a str),
}

impl Column<'_> {
    fn heading(&self) -> Markup {
        match self {
            Self::Text(name) => html! { th scope="col" { (escape_unprintable(name)) } },
            Self::Number(name) => html! { th.number scope="col" { (escape_unprintable(name)) } },
            Self::Turned(name) => {
                html! { th.turned scope="col" { span { (escape_unprintable(name)) } } }
            }
        }
    }
}

/// A table. `rows` are `tr` elements that each start with a sticky `th scope="row"`. A cell with the class `short`
/// holds a name, and is only as wide as its content.
pub fn table(caption: &str, columns: &[Column<'_>], rows: &Markup) -> Markup {
    let caption = escape_unprintable(caption);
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
pub fn state_cell(state: State, link: Option<&str>) -> Markup {
    html! {
        td class=(state.class()) {
            @match link {
                Some(link) => a href=(link) { i { (state.label()) } },
                None => i { (state.label()) },
            }
        }
    }
}
