//! Generates the HTML report of API coverage: an icicle chart of the API (the "map"), the progress per release, and a
//! table of all operations.

mod map;
mod releases;

use std::cmp::Reverse;

use multibeam_html::{Column, Figure, Markup, Page, badge, filter_input, html, key_figures, table};

use crate::answers::{Counts, OperationCoverage, Progress, Summary};
use map::{render_map, state_and_legend};
use multibeam_text::escape_unprintable;
use releases::render_release_progress;

/// Renders the report. Operations of custom resources are left out. Within each level and category, the best-covered
/// operations come first.
pub fn page(summary: &Summary, coverage: &[OperationCoverage], progress: &[Progress]) -> String {
    let mut built_in: Vec<&OperationCoverage> = coverage.iter().filter(|row| !row.custom).collect();
    built_in.sort_by_key(|row| {
        (
            level_rank(row),
            &row.category,
            Reverse([row.conformance, row.tested, row.credited, row.needs_conformance_test()]),
        )
    });
    let scope = match &summary.scope.run {
        Some(run) => format!("{} in {run}", summary.scope.release),
        None => summary.scope.release.to_string(),
    };
    Page::new(&format!("API coverage of {scope}"))
        .wide()
        .style(include_str!("page/page.css"))
        .script(include_str!("page/map.js"))
        .introduction(introduction(&summary.eligible))
        .section("map", "Map", render_map(&built_in))
        .section("releases", "Releases", render_release_progress(progress))
        .section("operations", "Operations", operations_table(&built_in))
        .render()
}

/// Stable operations come first.
fn level_rank(row: &OperationCoverage) -> usize {
    ["stable", "beta", "alpha"].iter().position(|level| *level == row.level).unwrap_or(3)
}

fn introduction(counts: &Counts) -> Markup {
    let figure = |value: usize, name| Figure { value: value.to_string(), name, state: None };
    html! {
        p { "Stable operations that need a conformance test:" }
        (key_figures(&[
            figure(counts.operations, "operations"),
            figure(counts.conformance, "with a conformance test"),
            figure(counts.tested, "with any test"),
            figure(counts.conformance_with_helpers, "with a conformance test, or programs that it uses"),
        ]))
    }
}

fn operations_table(built_in: &[&OperationCoverage]) -> Markup {
    let columns = [
        Column::Text("Operation"),
        Column::Text("Used by"),
        Column::Number("Tests"),
        Column::Text("Request"),
        Column::Text("Level"),
        Column::Text("Since"),
    ];
    let rows = html! {
        @for (at, row) in built_in.iter().enumerate() {
            tr id={ "o" (at) } tabindex="-1" {
                th scope="row" { (escape_unprintable(&row.operation)) }
                td { (badge(state_and_legend(row).0, state_and_legend(row).1)) }
                td.number { (row.tests) }
                td { (row.method) " " (escape_unprintable(&row.path)) }
                td { (row.level) }
                td { (row.since) }
            }
        }
    };
    html! {
        (filter_input("find", "Find operations", "#operations-table tbody tr"))
        div #operations-table { (table("All operations", &columns, &rows)) }
    }
}

#[cfg(test)]
mod tests {
    use multibeam_conformance::MinorRelease;

    use super::*;
    use crate::answers::summary;
    use crate::store::Store;

    #[test]
    fn the_map_and_the_table_have_all_operations() {
        let store = Store::empty().unwrap();
        let scope = store.resolve_scope(Some(MinorRelease::new(1, 36)), None).unwrap();
        let coverage = store.coverage(&scope).unwrap();
        let page = page(&summary(scope, &coverage), &coverage, &store.progress().unwrap());
        assert!(coverage.len() > 900);
        for row in &coverage {
            let in_table = format!("<th scope=\"row\">{}</th>", row.operation);
            let in_map = format!("title=\"{}: ", row.operation);
            assert_eq!(page.matches(&in_table).count(), 1, "{}", row.operation);
            assert_eq!(page.matches(&in_map).count(), 1, "{}", row.operation);
        }
        for part in page.split("href=\"#").skip(1) {
            let target = part.split('"').next().unwrap();
            assert_eq!(page.matches(&format!(" id=\"{target}\"")).count(), 1, "{target}");
        }
        assert!(page.contains("<th scope=\"row\">v1.36</th>"));
    }
}
