//! A comparison of test results across targets as a document, for a terminal, Markdown, or a page.

#[cfg(test)]
mod tests;

use multibeam_html::document::{Block, Card, Document, Item, Phrase};
use multibeam_html::{Column, Markup, Page, State, filter_input, html, state_cell, table};
use multibeam_reader::test::title as test_title;
use multibeam_run_format::cause::Cause;
use multibeam_run_format::summary::SpecResultCounts;
use multibeam_text::{Role, count, escape_unprintable};

use super::words::{self, list};
use super::{JSON_HAS_ALL, gaps};
use crate::compare::{Comparison, FailingSpec, FailureGroup, TargetSummary};
use crate::explain::Explanation;
use crate::gaps::CoverageGaps;

/// The whole comparison, with the specs that did not run.
pub fn document(comparison: &Comparison, gaps: &CoverageGaps) -> Document {
    let incomplete: Vec<_> = comparison
        .targets
        .iter()
        .filter_map(|target| {
            let text = format!("{} is incomplete: {}", target.id, target.incomplete.as_ref()?);
            Some(Block::note(Role::Warn, text))
        })
        .collect();
    let state = match (comparison.groups.is_empty(), incomplete.is_empty()) {
        (false, _) => State::Failed,
        (true, false) => State::Interrupted,
        (true, true) => State::Passed,
    };
    let result = words::describe_result(comparison);
    let result =
        if incomplete.is_empty() { result } else { format!("incomplete; so far, {result}") };
    let mut blocks = vec![
        Block::Verdict(state, Phrase::words(result)),
        Block::note(Role::Plain, words::describe_scope(comparison)),
    ];
    blocks.extend(incomplete);
    let mut failures =
        vec![Block::Cards(comparison.groups.iter().zip(1..).map(group_card).collect())];
    if !comparison.groups.is_empty() {
        failures.insert(
            0,
            Block::Markup(filter_input("with", "Show only failures with", ".card[id^=group]")),
        );
    }
    let sections = [
        ("overview", "overview", vec![Block::Markup(overview(comparison))]),
        ("targets", "targets", vec![targets_table(comparison)]),
        ("failures", "failures", failures),
        (
            "gaps",
            "what did not run",
            [vec![gaps::stopped_specs(gaps, true)], gaps::other_gaps(gaps)].concat(),
        ),
        ("unsteady", "passing now, but not always", vec![unstable_specs(comparison)]),
        ("uneven", "not run everywhere", vec![partially_run_specs(comparison)]),
    ];
    blocks.extend(
        sections.map(|(id, heading, blocks)| Block::Section(id, heading.to_owned(), blocks)),
    );
    Document { blocks, rest: JSON_HAS_ALL }
}

/// The [`document`] as a page that needs no other files.
pub fn page(comparison: &Comparison, gaps: &CoverageGaps) -> String {
    let page = Page::new(&format!("Comparison: {}", comparison.runs.join(", ")));
    document(comparison, gaps).into_page(page.heading("Differences and explanations")).render()
}

/// The proof of a cause, and what to do.
pub fn cause_facts(cause: &Cause) -> Block {
    let proof = cause.proof.iter().map(|line| ("proof", line.clone()));
    Block::Facts(proof.chain([("what to do", cause.advice.clone())]).collect())
}

/// What a group is about: its cause, or else the labels that explain it.
fn title(group: &FailureGroup) -> String {
    group
        .cause
        .as_ref()
        .map_or_else(|| words::describe_explanation(group).headline, Cause::headline)
}

/// A table that shows in which targets each group of failing specs fails. The target columns have rotated headings
/// (`Column::Turned`).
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
                        (number) ". " (escape_unprintable(&title(group)))
                    }
                }
                td.number { (group.specs.len()) }
                @for target in &comparison.targets { (state_cell(state(group, &target.id), None)) }
            }
        }
    };
    table("Where each group of specs fails", &columns, &rows)
}

/// The targets with their labels, and the same counts as in the summary of a run.
fn targets_table(comparison: &Comparison) -> Block {
    let counts = |TargetSummary { counts, failed_suite_nodes, .. }: &TargetSummary| {
        SpecResultCounts { failed: counts.failed - counts.lost - failed_suite_nodes, ..*counts }
    };
    let columns = comparison.targets.iter().map(counts).sum::<SpecResultCounts>().columns();
    let has_nodes = comparison.targets.iter().any(|target| target.failed_suite_nodes > 0);
    let titles = ["target"].into_iter().chain(comparison.labels.iter().map(String::as_str));
    let titles =
        titles.chain(columns.iter().copied()).chain(has_nodes.then_some("failed suite nodes"));
    let rows = comparison.targets.iter().map(|target| {
        let labels =
            comparison.labels.iter().map(|key| target.labels.get(key).map_or("–", String::as_str));
        let numbers = columns.iter().map(|column| counts(target).count_for_column(column));
        let numbers = numbers
            .chain(has_nodes.then_some(target.failed_suite_nodes))
            .map(|number| number.to_string());
        [target.id.as_str()].into_iter().chain(labels).map(str::to_owned).chain(numbers).collect()
    });
    Block::Table(
        "Targets, their labels, and their specs",
        titles.map(str::to_owned).collect(),
        rows.collect(),
    )
}

fn group_card((group, number): (&FailureGroup, usize)) -> Card {
    let sentences = words::describe_explanation(group);
    let mut blocks: Vec<_> = group.cause.iter().map(cause_facts).collect();
    if group.cause.is_none() {
        blocks.push(Block::note(Role::Plain, sentences.support));
        blocks.extend(sentences.against.into_iter().map(|caveat| Block::note(Role::Warn, caveat)));
    }
    blocks.push(Block::Facts(vec![
        ("fails in", list(&group.failing)),
        ("no result in", list(&group.undecided)),
    ]));
    if group.specs.len() > 1 {
        let words =
            format!("{} fail together with {}", count(group.specs.len(), "spec"), group.likeness);
        blocks.push(Block::Paragraph(Role::Plain, Phrase::words(words)));
    }
    blocks.extend([
        Block::List(group.specs.iter().map(spec_item).collect()),
        Block::Message(group.message.clone()),
    ]);
    let is_guess = group.cause.is_none() && !matches!(group.explanation, Explanation::Everywhere);
    let prefix = if group.cause.is_some() { "cause: " } else { "" };
    Card {
        id: format!("group-{number}"),
        state: if is_guess { State::Flaky } else { State::Failed },
        heading: Phrase::words(format!("{number}. {prefix}")).quote(title(group)),
        blocks,
    }
}

fn spec_item(spec: &FailingSpec) -> Item {
    let messages =
        spec.other_messages.iter().map(|(target, message)| format!("in {target}: {message}"));
    Item {
        label: Some((State::Failed, spec.states.join("/"))),
        text: test_title(&spec.spec, spec.occurrence),
        link: None,
        notes: words::describe_trends(&spec.history).into_iter().chain(messages).collect(),
    }
}

/// The specs that pass now, but failed earlier or needed retries.
fn unstable_specs(comparison: &Comparison) -> Block {
    let items = comparison.unsteady.iter().map(|spec| {
        let messages = spec
            .messages
            .iter()
            .map(|(target, message)| format!("failed attempt in {target}: {message}"));
        let notes = words::describe_trends(&spec.history).into_iter().chain(messages).collect();
        Item { text: test_title(&spec.spec, spec.occurrence), notes, ..Item::default() }
    });
    Block::List(items.collect())
}

/// The specs that have a result in only some targets.
fn partially_run_specs(comparison: &Comparison) -> Block {
    let cards = comparison.uneven.iter().zip(1..).map(|(group, number)| {
        let (words, targets) = if group.absent.len() < group.ran.len() {
            ("not", &group.absent)
        } else {
            ("only", &group.ran)
        };
        Card {
            id: format!("uneven-{number}"),
            state: State::Skipped,
            heading: Phrase::words(format!("{} {words} in ", count(group.specs.len(), "spec")))
                .quote(list(targets)),
            blocks: vec![Block::names(group.specs.iter().cloned())],
        }
    });
    Block::Cards(cards.collect())
}
