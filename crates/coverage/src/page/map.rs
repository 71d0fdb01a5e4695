//! An icicle of the API: levels, their groups, and their operations.

use multibeam_pages::{Column, Markup, State, badge, html, more, table, visible};

use crate::answers::{Counts, Coverage};

/// The colours of operations, and what they mean.
const STATES: [(State, &str); 5] = [
    (State::Passed, "conformance test"),
    (State::Flaky, "other tests"),
    (State::Running, "only helpers of a test"),
    (State::Failed, "untested"),
    (State::Skipped, "untested, not required"),
];

/// The colour of an operation, and what it means.
pub(super) fn state(of: &Coverage) -> (State, &'static str) {
    let reasons = [of.conformance, of.tested, of.credited, of.is_eligible()];
    STATES[reasons.iter().position(|holds| *holds).unwrap_or(reasons.len())]
}

/// The map of sorted operations, and its figures as a table. Each operation leads to its row.
pub(super) fn map(own: &[&Coverage]) -> Markup {
    let mut rows = 0..;
    html! {
        p.key { @for (state, word) in STATES { (badge(state, word)) " " } }
        div.map role="group" aria-label="Operations by level and group" {
            @for level in own.chunk_by(|a, b| a.level == b.level) {
                div.level {
                    (head(&level[0].level, level))
                    div {
                        @for part in level.chunk_by(|a, b| a.category == b.category) {
                            div.part {
                                (head(&part[0].category, part))
                                div { @for (covered, row) in part.iter().zip(&mut rows) { (operation(covered, row)) } }
                            }
                        }
                    }
                }
            }
        }
        p #pointed .muted {}
        (more("The same figures as a table", &figures(own)))
    }
}

fn head(name: &str, within: &[&Coverage]) -> Markup {
    let Counts { operations, tested, conformance, .. } = Counts::of(within.iter().copied());
    let name = visible(name);
    let title =
        format!("{name}: {tested} of {operations} tested, {conformance} by conformance tests");
    html! { button type="button" tabindex="-1" title=(title) { span { (name) } } }
}

fn operation(covered: &Coverage, row: usize) -> Markup {
    let ((state, word), name) = (state(covered), visible(&covered.operation));
    html! { a class=(state.class()) href={ "#o" (row) } tabindex="-1" title={ (name) ": " (word) } { span { (name) } } }
}

fn figures(own: &[&Coverage]) -> Markup {
    let mut columns = vec![Column::Text("Level and group"), Column::Number("operations")];
    columns.extend(STATES.map(|(_, word)| Column::Number(word)));
    let row = |name: &str, within: &[&Coverage]| {
        html! {
            tr {
                th scope="row" { (within[0].level) ", " (visible(name)) }
                td.number { (within.len()) }
                @for (_, word) in STATES { td.number { (within.iter().filter(|row| state(row).1 == word).count()) } }
            }
        }
    };
    let rows = html! {
        @for level in own.chunk_by(|a, b| a.level == b.level) {
            (row("all groups", level))
            @for part in level.chunk_by(|a, b| a.category == b.category) { (row(&part[0].category, part)) }
        }
    };
    table("Operations by who uses them", &columns, &rows)
}
