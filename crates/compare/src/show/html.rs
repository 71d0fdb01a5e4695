//! Renders a comparison of test results across targets as a self-contained HTML page, which needs no other files,
//! network, or scripts.

#[cfg(test)]
mod tests;

use maud::{Markup, html};
use multibeam_html::{
    Column, Page, State, badge, card, code_block, collapsible, definition_list, filter_input,
    state_cell, table, verdict_banner,
};
use multibeam_text::{count, escape_unprintable, to_sentence};

use super::gaps::{informational_gaps, stopped_spec_cards};
use super::words;
use super::words::list;
use crate::compare::{Comparison, FailingSpec, FailureGroup};
use crate::explain::Explanation;
use crate::gaps::CoverageGaps;

/// Renders the comparison as HTML.
/// It includes the specs that did not run.
pub fn page(comparison: &Comparison, gaps: &CoverageGaps) -> String {
    let has_no_failures = comparison.groups.is_empty();
    let state = if has_no_failures { State::Passed } else { State::Failed };
    Page::new(&format!("Comparison: {}", comparison.runs.join(", ")))
        .heading("Differences and explanations")
        .introduction(html! {
            p { (escape_unprintable(&to_sentence(&words::describe_scope(comparison)))) }
            (verdict_banner(state, &to_sentence(&words::describe_result(comparison))))
        })
        .section("overview", "Overview", overview(comparison))
        .section("targets", "Targets", targets_table(comparison))
        .section("failures", "Failures", failures(comparison))
        .section(
            "gaps",
            "What did not run",
            html! { (stopped_spec_cards(gaps, true)) (informational_gaps(gaps)) },
        )
        .section("unsteady", "Passing now, but not always", unstable_specs_table(comparison))
        .section("uneven", "Not run everywhere", partially_run_specs(comparison))
        .section("legend", "How to read this", legend(comparison))
        .render()
}

/// A table that shows in which targets (configurations under test) each group of failing specs fails. The target
/// columns have rotated headings (`Column::Turned`).
fn overview(comparison: &Comparison) -> Markup {
    if comparison.groups.is_empty() {
        return html! {};
    }
    let mut columns = vec![Column::Text("Group"), Column::Number("Specs")];
    columns.extend(comparison.targets.iter().map(|target| Column::Turned(&target.id)));
    let state = |group: &FailureGroup, target: &String| match () {
        () if group.failing.contains(target) => State::Failed,
        () if group.passing.contains(target) => State::Passed,
        () => State::Missing,
    };
    let rows = html! {
        @for (group, number) in comparison.groups.iter().zip(1..) {
            tr {
                th scope="row" {
                    a href={ "#group-" (number) } {
                        (number) ". " (escape_unprintable(&words::describe_explanation(group).headline))
                    }
                }
                td.number { (group.specs.len()) }
                @for target in &comparison.targets { (state_cell(state(group, &target.id), None)) }
            }
        }
    };
    table("Where each group of specs fails", &columns, &rows)
}

fn targets_table(comparison: &Comparison) -> Markup {
    let was_cancelled = comparison.targets.iter().any(|target| target.interrupted > 0);
    let mut columns = vec![Column::Text("Target")];
    columns.extend(comparison.labels.iter().map(|key| Column::Text(key)));
    columns.extend(["Passed", "Failed", "Skipped"].map(Column::Number));
    if was_cancelled {
        columns.push(Column::Number("Cancelled"));
    }
    let rows = html! {
        @for target in &comparison.targets {
            tr {
                th scope="row" { (escape_unprintable(&target.id)) }
                @for key in &comparison.labels {
                    td {
                        @match target.labels.get(key) {
                            Some(value) => (escape_unprintable(value)),
                            None => span.muted { "none" },
                        }
                    }
                }
                td.number { (target.passed) }
                td.number.failed[target.failed > 0] { (target.failed) }
                td.number { (target.skipped) }
                @if was_cancelled { td.number { (target.interrupted) } }
            }
        }
    };
    table("Targets, their labels, and their specs", &columns, &rows)
}

fn failures(comparison: &Comparison) -> Markup {
    if comparison.groups.is_empty() {
        return html! { p { "No spec fails." } };
    }
    html! {
        (filter_input("with", "Only labels, specs, and messages with", ".card"))
        @for (group, number) in comparison.groups.iter().zip(1..) { (group_card(group, number)) }
    }
}

fn group_card(group: &FailureGroup, number: usize) -> Markup {
    let sentences = words::describe_explanation(group);
    let state = match group.explanation {
        Explanation::Everywhere => State::Failed,
        _ => State::Flaky,
    };
    let targets = |targets: &[String]| html! { (escape_unprintable(&list(targets))) };
    // The page's search box looks only inside `data-find` elements. The target lists are left outside, because every
    // group names every target.
    let content = html! {
        div data-find {
            p { (escape_unprintable(&to_sentence(&sentences.support))) }
            @if !sentences.against.is_empty() {
                ul { @for caveat in &sentences.against { li { (escape_unprintable(caveat)) } } }
            }
        }
        (definition_list(&[
            ("Fails in", targets(&group.failing)),
            ("Passes in", targets(&group.passing)),
            ("No result in", targets(&group.undecided)),
        ]))
        div data-find {
            (specs_table(group))
            @if !group.message.trim().is_empty() {
                (code_block("Example message", &group.message))
            }
        }
    };
    card(&format!("group-{number}"), state, &format!("{number}. {}", sentences.headline), &content)
}

fn specs_table(group: &FailureGroup) -> Markup {
    let has_history = group.specs.iter().any(|spec| !spec.history.is_empty());
    let caption = match group.specs.len() {
        1 => "1 spec".to_owned(),
        n => format!("{} fail together with the same message", count(n, "spec")),
    };
    let mut columns = vec![Column::Text("Spec"), Column::Text("State")];
    if has_history {
        columns.push(Column::Text("Earlier runs"));
    }
    let row = |spec: &FailingSpec| {
        html! {
            tr {
                th scope="row" {
                    (escape_unprintable(&spec.spec))
                    @if spec.messages > 1 {
                        span.muted { " (" (spec.messages) " different messages in its targets)" }
                    }
                }
                td { (badge(State::Failed, &spec.states.join(", "))) }
                @if has_history { td { (escape_unprintable(&words::describe_history(spec).join("; "))) } }
            }
        }
    };
    table(&caption, &columns, &html! { @for spec in &group.specs { (row(spec)) } })
}

/// A table of the "unsteady" specs: they pass now, but failed earlier or needed retries.
fn unstable_specs_table(comparison: &Comparison) -> Markup {
    if comparison.unsteady.is_empty() {
        return html! {};
    }
    let rows = html! {
        @for spec in &comparison.unsteady {
            tr {
                th scope="row" { (escape_unprintable(&spec.spec)) }
                td { (escape_unprintable(&words::unstable_history(spec).join("; "))) }
            }
        }
    };
    let columns = ["Spec", "Results"].map(Column::Text);
    table("Specs that pass now, but did not always", &columns, &rows)
}

/// Lists the "uneven" specs: they have a result in only some targets.
fn partially_run_specs(comparison: &Comparison) -> Markup {
    if comparison.uneven.is_empty() {
        return html! {};
    }
    html! {
        p { "A spec without a result in a target counts there neither as passing nor as failing." }
        @for group in &comparison.uneven {
            @let summary = format!("{} only in {}", count(group.specs.len(), "spec"), list(&group.ran));
            (collapsible(&summary, &html! { ul { @for spec in &group.specs { li { (escape_unprintable(spec)) } } } }))
        }
    }
}

fn legend(comparison: &Comparison) -> Markup {
    html! {
        p {
            "A condition explains a failure if it is true of all targets in which the specs fail, "
            "and of none in which they pass. The condition with the fewest labels is shown. If there "
            "is none, the closest one is shown, with all counter-examples."
        }
        p {
            "An explanation is called weak if conditions of the same length could explain more than "
            "a tenth of all possible sets of as many failing targets. Only more targets distinguish "
            "a cause from a coincidence."
        }
        @if !comparison.earlier.is_empty() {
            p {
                "Earlier runs: " (escape_unprintable(&list(&comparison.earlier))) ". They decide whether "
                "a failure is new, consistent, flaky, or fixed, by the same rules as in the grid."
            }
        }
    }
}
