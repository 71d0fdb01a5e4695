//! The section of the HTML report that breaks down results by cluster.

use multibeam_html::{Column, Markup, html, table};
use multibeam_text::escape_unprintable;

use crate::clusters::ClusterBreakdown;

/// Points out the clusters on which failures concentrate.
pub(super) fn concentrated_failures(targets: &[ClusterBreakdown]) -> Markup {
    html! {
        @for target in targets {
            @for finding in target.describe_concentrated_failures() {
                p { strong { (escape_unprintable(&target.target)) ": " } (escape_unprintable(&finding)) "." }
            }
        }
    }
}

pub(super) fn section(targets: &[ClusterBreakdown]) -> Markup {
    if targets.is_empty() {
        return html! {};
    }
    let rows = html! {
        @for target in targets {
            @for row in &target.clusters {
                tr {
                    th.short scope="row" { (escape_unprintable(&row.name)) }
                    td { (escape_unprintable(&target.target)) }
                    @for number in [row.passed, row.failed, row.skipped, row.lost] { td.number { (number) } }
                    td { (escape_unprintable(&row.state)) }
                }
            }
        }
    };
    let columns = [
        Column::Text("Cluster"),
        Column::Text("Target"),
        Column::Number("Passed"),
        Column::Number("Failed"),
        Column::Number("Skipped"),
        Column::Number("Lost"),
        Column::Text("State"),
    ];
    table("Results by cluster", &columns, &rows)
}
