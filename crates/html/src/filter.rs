//! An HTML input that filters the rows of a page.

use maud::{Markup, html};

/// The script that makes the input visible, and filters the rows.
pub(crate) const SCRIPT: &str = include_str!("script/filter.js");

/// A search box. Only the rows that contain all typed words stay visible, and a word prefixed with `-` excludes rows.
/// `rows` is a CSS selector. The query is kept in the URL as `?id=text`.
///
/// If a row has `data-find` elements, only their text is searched. Rows can be wrapped in an element with a
/// `data-group` attribute, whose value counts as part of each row's text. That element is hidden when none of its rows
/// match.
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
