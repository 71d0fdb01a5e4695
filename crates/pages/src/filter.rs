//! An HTML input that filters the rows of a page.

use maud::{Markup, html};

/// The script that makes the input visible, and filters the rows.
pub(crate) const SCRIPT: &str = include_str!("script/filter.js");

/// An input that shows only the rows that contain all its words, and none after a `-`. `rows` is their CSS
/// selector. The text is kept in the address as `?id=text`.
///
/// All text of a row counts, or only that of its elements with the attribute `data-find`. An element with
/// the attribute `data-group` is hidden when all rows in it are, and its value counts as text of each of them.
#[must_use]
pub fn filter(id: &str, label: &str, rows: &str) -> Markup {
    html! {
        div.filter role="search" aria-label=(label) data-rows=(rows) hidden[true] {
            label for=(id) { (label) }
            input id=(id) type="search" autocomplete="off" spellcheck="false"
                title="All words must match. Prefix a word with - to exclude it.";
            output for=(id) aria-live="polite" {}
        }
    }
}
