//! Renders the chart and table of how many API operations each Kubernetes release added and covered.

use multibeam_html::{Column, Markup, State, badge, html, table};

use crate::answers::Progress;

/// The height of the highest column, in pixels.
const MAX_COLUMN_HEIGHT: i64 = 180;

/// The height of the labels above and below the columns, in pixels.
const LABEL_HEIGHT: i64 = 22;

/// The segments of a stacked column, from the bottom. The test result states are used only for their colours. "Old
/// debt" means operations of earlier releases that are still untested.
const PARTS: [(State, &str); 4] = [
    (State::Passed, "covered before"),
    (State::Running, "covered in this release"),
    (State::Flaky, "old debt"),
    (State::Failed, "new, and covered later or never"),
];

/// The chart and the table.
pub(super) fn render_release_progress(progress: &[Progress]) -> Markup {
    html! { @if !progress.is_empty() { (chart(progress)) (progress_table(progress)) } }
}

/// The number of operations in each of the [`PARTS`]. `old_debt_paid` counts older operations that got their first test
/// in this release.
fn parts(row: &Progress) -> [i64; 4] {
    let newly_covered = row.covered + row.covered_by_old_tests + row.old_debt_paid;
    [
        row.total_tested - newly_covered,
        newly_covered,
        row.old_debt,
        row.covered_later + row.still_untested,
    ]
}

fn chart(progress: &[Progress]) -> Markup {
    let max_total = progress.iter().map(|release| release.total).fold(1, i64::max);
    let y_for_count =
        |sum: i64| LABEL_HEIGHT + MAX_COLUMN_HEIGHT - sum * MAX_COLUMN_HEIGHT / max_total;
    html! {
        p { "A release counts as covering an operation if it promoted a conformance test that uses it in the logs." }
        p.key { @for (state, legend) in PARTS { (badge(state, legend)) " " } }
        div.progress role="img" aria-label="Covered operations by release. The table below has the figures." {
            @for row in progress {
                svg height=(MAX_COLUMN_HEIGHT + 2 * LABEL_HEIGHT) {
                    @let sizes = parts(row);
                    @for (at, (state, legend)) in PARTS.iter().enumerate() {
                        @let below: i64 = sizes[..at].iter().sum();
                        @let y = y_for_count(below + sizes[at]);
                        rect class=(state.class()) width="100%" y=(y) height=(y_for_count(below) - y) {
                            title { (row.release) ", " (legend) ": " (sizes[at]) }
                        }
                    }
                    text x="50%" y=(y_for_count(row.total) - 6) { (100 * row.total_tested / row.total.max(1)) "%" }
                    text x="50%" y=(MAX_COLUMN_HEIGHT + 2 * LABEL_HEIGHT - 5) { (row.release) }
                }
            }
        }
    }
}

fn progress_table(progress: &[Progress]) -> Markup {
    let columns = [
        Column::Text("Release"),
        Column::Number("New"),
        Column::Number("Covered by its tests"),
        Column::Number("Covered by older tests"),
        Column::Number("Covered later"),
        Column::Number("Untested until today"),
        Column::Number("Older ones that it covered"),
        Column::Number("Operations"),
        Column::Number("Covered in all"),
        Column::Number("Old debt"),
    ];
    let rows = html! {
        @for row in progress {
            tr {
                th scope="row" { (row.release) }
                @for number in [
                    row.new, row.covered, row.covered_by_old_tests, row.covered_later, row.still_untested,
                    row.old_debt_paid, row.total, row.total_tested, row.old_debt,
                ] { td.number { (number) } }
            }
        }
    };
    table("Stable operations that need a conformance test", &columns, &rows)
}
