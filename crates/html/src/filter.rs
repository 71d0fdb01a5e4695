//! An HTML input that filters the rows of a page.

use maud::{Markup, html};

/// A search box. Only the rows that contain all typed words, in any order and case, stay visible, and a word prefixed
/// with `-` excludes rows. `rows` is a CSS selector. The query is kept in the URL as `?id=text`.
///
/// Rows can be wrapped in an element with a `data-group` attribute. Its value and the element's first `h3` count as
/// part of each row's text. That element is hidden when none of its rows match.
pub fn filter_input(id: &str, label: &str, rows: &str) -> Markup {
    html! {
        div.filter role="search" aria-label=(label) data-rows=(rows) hidden[true] {
            label for=(id) { (label) }
            input id=(id) type="search" autocomplete="off" spellcheck="false"
                title="All words must match. Prefix a word with - to exclude it.";
            output for=(id) aria-live="polite" {}
        }
    }
}
