//! Renders the coverage report's map of the Kubernetes API: an icicle chart of stability levels, groups, and operations.

use multibeam_html::{Column, Markup, State, badge, collapsible, html, table};
use multibeam_text::escape_unprintable;

use crate::answers::{Counts, OperationCoverage};

/// The colour and legend text for each degree of coverage, best first. Each [`State`] only selects a colour.
const STATES: [(State, &str); 5] = [
    (State::Passed, "conformance test"),
    (State::Flaky, "other tests"),
    // A helper is an API client that acts on behalf of a test, such as a controller.
    (State::Running, "only helpers of a test"),
    (State::Failed, "untested"),
    (State::Skipped, "needs no test"),
];

/// The first entry of [`STATES`] that applies to an operation.
pub(super) fn state_and_legend(coverage: &OperationCoverage) -> (State, &'static str) {
    let conditions = [
        coverage.conformance,
        coverage.tested,
        coverage.credited,
        coverage.needs_conformance_test(),
    ];
    STATES[conditions.iter().position(|holds| *holds).unwrap_or(conditions.len())]
}

/// Renders the map of sorted operations, and its counts as a table. Each operation links to its row in the report.
pub(super) fn render_map(sorted_operations: &[&OperationCoverage]) -> Markup {
    let mut row_numbers = 0..;
    html! {
        p.key { @for (state, legend) in STATES { (badge(state, legend)) " " } }
        div.map role="group" aria-label="Operations by level and group" {
            @for level in sorted_operations.chunk_by(|a, b| a.level == b.level) {
                div.level {
                    (group_button(&level[0].level, level))
                    div {
                        @for group in level.chunk_by(|a, b| a.category == b.category) {
                            div.part {
                                (group_button(&group[0].category, group))
                                div { @for (coverage, row) in group.iter().zip(&mut row_numbers) { (operation_link(coverage, row)) } }
                            }
                        }
                    }
                }
            }
        }
        // The script describes the element under the pointer here.
        p #pointed .muted {}
        (collapsible("The same figures as a table", &counts_table(sorted_operations)))
    }
}

fn group_button(name: &str, members: &[&OperationCoverage]) -> Markup {
    let Counts { operations, tested, conformance, .. } =
        Counts::from_operations(members.iter().copied());
    let name = escape_unprintable(name);
    let title =
        format!("{name}: {tested} of {operations} tested, {conformance} by conformance tests");
    html! { button type="button" tabindex="-1" title=(title) { span { (name) } } }
}

fn operation_link(coverage: &OperationCoverage, row: usize) -> Markup {
    let (state, legend) = state_and_legend(coverage);
    let name = escape_unprintable(&coverage.operation);
    html! { a class=(state.class()) href={ "#o" (row) } tabindex="-1" title={ (name) ": " (legend) } { span { (name) } } }
}

fn counts_table(sorted_operations: &[&OperationCoverage]) -> Markup {
    let mut columns = vec![Column::Text("Level and group"), Column::Number("operations")];
    columns.extend(STATES.map(|(_, legend)| Column::Number(legend)));
    let row = |name: &str, members: &[&OperationCoverage]| {
        html! {
            tr {
                th scope="row" { (members[0].level) ", " (escape_unprintable(name)) }
                td.number { (members.len()) }
                @for (_, legend) in STATES { td.number { (members.iter().filter(|coverage| state_and_legend(coverage).1 == legend).count()) } }
            }
        }
    };
    let rows = html! {
        @for level in sorted_operations.chunk_by(|a, b| a.level == b.level) {
            (row("all groups", level))
            @for group in level.chunk_by(|a, b| a.category == b.category) { (row(&group[0].category, group)) }
        }
    };
    table("Operations by who uses them", &columns, &rows)
}
