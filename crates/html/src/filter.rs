//! The search box of all pages, and its rule. `script/page.js` has the same rule for pages that filter their own rows.

use maud::{Markup, html};

/// A search box that hides the rows that do not [match](matches_search). `rows` is a CSS selector. The query is kept in
/// the URL as `?id=text`.
///
/// Rows can be wrapped in an element with a `data-group` attribute. Its value and the element's first `h3` count as
/// part of each row's text. That element is hidden when none of its rows match.
pub fn filter_input(id: &str, label: &str, rows: &str) -> Markup {
    html! {
        div.filter role="search" aria-label=(label) data-rows=(rows) hidden[true] {
            (search_box(id, label, None))
            output for=(id) aria-live="polite" {}
        }
    }
}

/// The box itself with its label. In a form, it is sent as `id`.
pub fn search_box(id: &str, label: &str, value: Option<&str>) -> Markup {
    html! {
        label for=(id) { (label) }
        input id=(id) name=(id) type="search" autocomplete="off" spellcheck="false" value=[value]
            title="Paste a name, or type words that must all match. Prefix a word with - to exclude it.";
    }
}

/// Whether `text` has all words of `query`, in any order and case. A word with one `-` in front must be absent, unless
/// the query stands in the text as it is, as a pasted name does.
pub fn matches_search(query: &str, text: &str) -> bool {
    let query = query.to_lowercase();
    let text = text.to_lowercase();
    let fits = |word: &str| match word.strip_prefix('-') {
        Some("") => true,
        Some(excluded) if !excluded.starts_with('-') => !text.contains(excluded),
        _ => text.contains(word),
    };
    let spaced =
        |text: &str| -> String { text.split_whitespace().flat_map(|word| [" ", word]).collect() };
    query.split_whitespace().all(fits) || spaced(&text).contains(&spaced(&query))
}

#[cfg(test)]
mod tests {
    use super::matches_search;

    #[test]
    fn a_pasted_name_finds_its_spec_and_a_dash_excludes() {
        let port = "[sig-cli] Proxy server should support proxy with --port 0";
        let socket = "[sig-cli] Proxy server should support --unix-socket=/path";
        let short = "[sig-cli] get  -o wide";
        for (query, expected) in [
            (port, vec![port]),
            (socket, vec![socket]),
            ("[sig-cli] get -o wide", vec![short]),
            ("0 --PORT", vec![port]),
            ("proxy - -with", vec![socket]),
            ("-cli", vec![]),
        ] {
            let found: Vec<_> = [port, socket, short]
                .into_iter()
                .filter(|name| matches_search(query, name))
                .collect();
            assert_eq!(found, expected, "{query}");
        }
    }
}
