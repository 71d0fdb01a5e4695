//! The section of the HTML report that lists failures, grouped by cause.

mod details;
mod evidence;

use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::{Comparison, FailingSpec, FailureGroup, compare};
use multibeam_html::{
    Markup, PreEscaped, State, badge, card, code_block, definition_list, filter_input, html,
};
use multibeam_reader::outcomes::Outcome;
use multibeam_run_format::summary::Summary;
use multibeam_text::{escape_unprintable, truncate_to_bytes};

use super::budget::SizeBudget;
use super::failure_id;
use super::formatting::{count, format_time, join_with_and, render_message};
use crate::causes::{Cause, FailureCategory};
use crate::input::Run;
use crate::moments::find_outages;
use crate::timeline::session_timelines;

/// How many causes get their own card. The rest share one.
const MAX_CAUSES: usize = 100;

/// How many known causes are listed at the top of the report.
const MAX_HEADLINE_CAUSES: usize = 10;

/// How many flaky tests are listed.
const MAX_FLAKY_TESTS: usize = 100;

/// With at most this many failures, their details are expanded.
const MAX_EXPANDED_FAILURES: usize = 2;

/// Approximate size of the markup around a failure's name.
const NAME_MARKUP_BYTES: usize = 120;

/// Renders the section. `other_bytes` is the size of the report's other sections.
pub(super) fn section(
    run: &Run,
    summary: &Summary<'_>,
    causes: &[Cause<'_>],
    other_bytes: usize,
) -> Markup {
    let failure_count = causes.iter().map(|cause| cause.members.len()).sum::<usize>();
    if failure_count == 0 {
        return flaky_tests(run);
    }
    let comparison = compare(&[run.outcomes()], &run.earlier, None).ok();
    let comparisons = comparisons_by_name(comparison.as_ref());
    let all_members = || causes.iter().flat_map(|cause| &cause.members);
    let name_bytes: usize = all_members().map(|member| member.name.len() + NAME_MARKUP_BYTES).sum();
    let mut budget = SizeBudget::new(
        all_members().map(|member| member.failures.len()).sum(),
        other_bytes + name_bytes,
    );
    let mut failure_number = 0;
    let mut render_members =
        |cause: &Cause<'_>, budget: &mut SizeBudget, shown_message: Option<&str>| {
            let all_members = cause.members.iter().map(|member| {
                failure_number += 1;
                let spec_comparison = comparisons.get(member.name).copied();
                let is_expanded = failure_count <= MAX_EXPANDED_FAILURES;
                details::render_failed_spec(
                    run,
                    shown_message,
                    member,
                    spec_comparison,
                    (&failure_id(failure_number), is_expanded),
                    budget,
                )
                .0
            });
            PreEscaped(all_members.collect::<String>())
        };
    let mut cards = Vec::new();
    for (cause, number) in causes.iter().zip(1..).take(MAX_CAUSES) {
        let has_common_message =
            cause.is_one_message && cause.members.len() > 1 && budget.has_capacity();
        let shown_message = has_common_message.then_some(cause.first().message.as_str());
        let description = describe_cause(run, cause, shown_message);
        budget.spend(description.0.len());
        let content = html! { (description) div.failures { (render_members(cause, &mut budget, shown_message)) } };
        let heading = format!("{number}. {}", heading(summary, cause));
        cards.push(card(&format!("cause-{number}"), kind_state(cause.kind), &heading, &content));
    }
    if let Some(other_causes) =
        causes.get(MAX_CAUSES..).filter(|other_causes| !other_causes.is_empty())
    {
        let content = html! { div.failures { @for cause in other_causes { (render_members(cause, &mut budget, None)) } } };
        cards.push(card(
            "other-causes",
            State::Failed,
            &count(other_causes.len(), "more group"),
            &content,
        ));
    }
    html! {
        (overview(summary, causes))
        (outages(run, causes))
        (filter_input("find", "Show only failures with", ".failure"))
        @for card in &cards { div data-group="" { (card) } }
        (flaky_tests(run))
        @if !budget.has_capacity() {
            p { "Some failure details were omitted to keep this report small. They are in the e2e.log of each target." }
        }
    }
}

/// Lists the known causes, each linked to its failures. Relies on known causes being sorted first.
pub(super) fn known_cause_links(summary: &Summary<'_>, causes: &[Cause<'_>]) -> Markup {
    let known_causes = Vec::from_iter(
        causes.iter().take_while(|cause| cause.known.is_some()).take(MAX_HEADLINE_CAUSES).zip(1..),
    );
    html! {
        @if !known_causes.is_empty() {
            ul.problems aria-label="Known causes" {
                @for (cause, number) in known_causes { li { a href={ "#cause-" (number) } { (escape_unprintable(&heading(summary, cause))) } } }
            }
        }
    }
}

/// The tests that needed several attempts.
fn flaky_tests(run: &Run) -> Markup {
    let specs = run.targets.iter().flat_map(|target| &target.reported.outcomes.specs);
    let names = BTreeSet::from_iter(
        specs.filter(|(_, outcome)| **outcome == Outcome::Flaked).map(|(name, _)| name),
    );
    html! {
        @if !names.is_empty() {
            p { (count(names.len(), "flaky test")) " passed after a failed attempt:" }
            ul {
                @for name in names.iter().take(MAX_FLAKY_TESTS) { li { (escape_unprintable(truncate_to_bytes(name, 500))) } }
                @if names.len() > MAX_FLAKY_TESTS { li { "and " (names.len() - MAX_FLAKY_TESTS) " more" } }
            }
        }
    }
}

/// Summarizes the number of failures of each kind.
fn overview(summary: &Summary<'_>, causes: &[Cause<'_>]) -> Markup {
    let count_of_kind = |kind| {
        causes
            .iter()
            .filter(|cause| cause.kind == kind)
            .map(|cause| cause.members.len())
            .sum::<usize>()
    };
    let known_causes = Vec::from_iter(causes.iter().filter(|cause| cause.known.is_some()));
    let (failed, explained) = (
        count_of_kind(FailureCategory::Failed),
        known_causes.iter().map(|cause| cause.members.len()).sum::<usize>(),
    );
    let (failures, known_causes) =
        (count(failed, "failure"), count(known_causes.len(), "known cause"));
    let sentence = match explained {
        0 => format!("{failures} with no known cause. "),
        _ if explained == failed => format!("{failures} with {known_causes}. "),
        _ => format!(
            "{failures}: {explained} with {known_causes}, {} with none. ",
            failed - explained
        ),
    };
    let interrupted = format!("interrupted by {}", summary.interruption_cause());
    let wording = [
        (FailureCategory::OverTime, "took too long"),
        (FailureCategory::Lost, "lost with a process, worker, or cluster"),
        (FailureCategory::Cancelled, &interrupted),
    ];
    html! {
        p {
            @if failed > 0 { (sentence) }
            @for (kind, wording) in wording {
                @let number = count_of_kind(kind);
                @if number > 0 { (badge(kind_state(kind), &format!("{number} {wording}"))) " " }
            }
        }
    }
}

fn kind_state(kind: FailureCategory) -> State {
    match kind {
        FailureCategory::Failed => State::Failed,
        FailureCategory::OverTime | FailureCategory::Cancelled => State::Interrupted,
        FailureCategory::Lost => State::Lost,
    }
}

/// Lists suspected outages: periods in which nearly every spec on a cluster failed. A period is listed only if its
/// failures have at least two different causes.
fn outages(run: &Run, causes: &[Cause<'_>]) -> Markup {
    let mut lines = Vec::new();
    for (index, target) in run.targets.iter().enumerate() {
        let mut cause_of: BTreeMap<&str, usize> = BTreeMap::new();
        for (number, cause) in causes.iter().enumerate() {
            let in_target = cause
                .members
                .iter()
                .filter(|member| member.failures.iter().any(|failure| failure.0 == index));
            cause_of.extend(in_target.map(|member| (member.name, number)));
        }
        for session in session_timelines(&run.summary.targets[index], &target.reported.ran) {
            let ran = || session.lanes.iter().flat_map(|lane| lane.ran.iter().copied());
            for outage in find_outages(ran()) {
                let during_outage = ran().filter(|ran| (outage.from..=outage.to).contains(&ran.to));
                let reasons: BTreeSet<&usize> =
                    during_outage.filter_map(|ran| cause_of.get(ran.name.as_str())).collect();
                if reasons.len() < 2 {
                    continue;
                }
                lines.push(format!(
                    "{}: from {} to {} UTC, {} of the {} specs that ended there failed, in {} different ways. Most of its other specs passed.",
                    session.cluster,
                    format_time(outage.from),
                    format_time(outage.to),
                    outage.failed,
                    outage.ended,
                    reasons.len()
                ));
            }
        }
    }
    html! {
        @if !lines.is_empty() {
            p { strong { "Check for a cluster outage at these times:" } }
            ul { @for line in &lines { li { (escape_unprintable(line)) } } }
        }
    }
}

/// A one-line heading for a cause.
fn heading(summary: &Summary<'_>, cause: &Cause<'_>) -> String {
    let member_count = cause.members.len();
    let title = match (cause.kind, &cause.known) {
        (FailureCategory::Cancelled, _) => {
            format!("Interrupted by {}", summary.interruption_cause())
        }
        (_, Some(known_cause)) if known_cause.proof.is_empty() => known_cause.title.clone(),
        (_, Some(known_cause)) => {
            return format!("{} ({})", known_cause.title, count(member_count, "spec"));
        }
        (kind, None) => {
            let first = first_line(&cause.first().message);
            match kind {
                FailureCategory::OverTime if first.is_empty() => "Took too long".to_owned(),
                _ if first.is_empty() => "Failed without a message".to_owned(),
                _ => first,
            }
        }
    };
    if member_count == 1 { title } else { format!("{title} ({member_count} times)") }
}

/// The first informative line of a message. Gomega's messages start with a line that only says `Expected`.
fn first_line(message: &str) -> String {
    let mut lines = message.lines().map(str::trim).filter(|line| !line.is_empty());
    let first = lines.next().unwrap_or_default();
    let line = match first {
        "Expected" | "Unexpected error:" => format!("{first} {}", lines.next().unwrap_or_default()),
        // Ginkgo uses this line for every panic. The panic value follows.
        "Test Panicked" => {
            lines.next().map_or(first.to_owned(), |value| format!("{first}: {value}"))
        }
        // Eventually and Consistently say what they were waiting for in the next lines.
        first if first.starts_with("Timed out after ") || first.starts_with("Failed after ") => {
            [first].into_iter().chain(lines.take(4)).collect::<Vec<_>>().join(" ")
        }
        first => first.to_owned(),
    };
    match line.char_indices().nth(160) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line,
    }
}

/// Describes what all failures of a cause have in common. `message` is a representative example.
fn describe_cause(run: &Run, cause: &Cause<'_>, message: Option<&str>) -> Markup {
    let targets: BTreeSet<usize> = cause
        .members
        .iter()
        .flat_map(|member| &member.failures)
        .map(|(target, _)| *target)
        .collect();
    let names: Vec<String> =
        targets.iter().map(|index| run.summary.targets[*index].name.clone()).collect();
    let has_several_targets = run.targets.len() > 1;
    html! {
        @if let Some(known_cause) = &cause.known {
            (definition_list(&[
                ("Proof", html! { @for line in &known_cause.proof { div { (escape_unprintable(line)) } } }),
                ("Nodes", html! { (escape_unprintable(&join_with_and(&Vec::from_iter(known_cause.nodes.iter().take(20))))) }),
                ("What to do", render_message(&known_cause.advice)),
            ]))
        } @else if cause.kind == FailureCategory::Failed {
            p.muted {
                "Cause unknown; grouped by failure message."
                @if let Some(failed_step) = cause.first().describe_failed_step() {
                    @if cause.members.len() > 1 { " The first spec" } @else { " The spec" }
                    " spent " (escape_unprintable(&failed_step)) "."
                }
            }
        }
        @if has_several_targets { p.muted { "In " (escape_unprintable(&join_with_and(&names))) } }
        @if let Some(message) = message.filter(|_| cause.kind != FailureCategory::Cancelled) {
            (code_block("Example message", message))
        }
    }
}

/// Maps each name of a failing spec to its entry in `comparison`, which shows how the spec did in other targets and
/// earlier runs.
fn comparisons_by_name(
    comparison: Option<&Comparison>,
) -> BTreeMap<&str, (&FailureGroup, &FailingSpec)> {
    let mut index = BTreeMap::new();
    for group in comparison.iter().flat_map(|compared| &compared.groups) {
        for spec in &group.specs {
            for name in spec.other_names.iter().chain([&spec.spec]) {
                index.entry(name.as_str()).or_insert((group, spec));
            }
        }
    }
    index
}
