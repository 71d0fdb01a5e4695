//! An HTML input that filters the rows of a page.

use maud::{Markup, html};

/// The script that makes the input visible, and filters the rows.
pub(crate) const SCRIPT: &str = include_str!("script/filter.js");

/// A search input that shows only the rows containing all of its words. A word prefixed with `-` excludes rows. `rows`
/// is a CSS selector. The query is kept in the URL as `?id=text`.
///
/// A row's whole text is searched, or only its `data-find` elements if it has any. A `data-group` element is hidden
/// when all of its rows are, and the attribute's value is searched as part of each row.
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
