//! The section of the HTML report that lists failures, grouped by cause, and flaky tests.

mod details;
mod evidence;

use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::compare;
use multibeam_html::{Markup, PreEscaped, State, badge, card, definition_list, filter_input, html};
use multibeam_reader::groups::{Failure, FailureCounter, FailureGroup, GroupKey};
use multibeam_reader::message::Likeness;
use multibeam_reader::roster::CLUSTER_FACT_PREFIX;
use multibeam_reader::{FailureKind, TargetRun, TestRole};
use multibeam_run_format::summary::Summary;
use multibeam_text::message::headline;
use multibeam_text::{count, escape_unprintable, join_with_and};

use self::details::Details;
use super::budget::SizeBudget;
use super::formatting::{format_time, render_message};
use crate::input::ReportInput;
use crate::moments::find_outages;
use crate::timeline::{SpecExecution, session_timelines};

/// How many causes get their own card. The rest share one.
const MAX_CAUSES: usize = 100;

/// How many known causes are listed at the top of the report.
const MAX_HEADLINE_CAUSES: usize = 10;

/// With at most this many failures, their details are expanded.
const MAX_EXPANDED_FAILURES: usize = 2;

/// Approximate size of the markup around a failure's name.
const NAME_MARKUP_BYTES: usize = 120;
/// How many bytes the names of all failures may take.
const MAX_NAME_BYTES: usize = 2 << 20;

/// Renders the section. `ran` has the executions of each target, and `other_bytes` is the size of the other sections.
pub(super) fn section(
    run: &ReportInput,
    summary: &Summary<'_>,
    groups: &[FailureGroup<'_>],
    ran: &[Vec<SpecExecution>],
    other_bytes: usize,
) -> Markup {
    let flakes = run.results.flakes();
    let flakes: Vec<_> = flakes
        .map(|(target, test)| (target, test, test.attempts.iter().collect::<Vec<_>>()))
        .collect();
    let failures = || groups.iter().flat_map(|group| &group.failures);
    let names =
        failures().map(|failure| failure.test).chain(flakes.iter().map(|(_, test, _)| *test));
    let sizes: Vec<_> = names.map(|test| test.name.len() + NAME_MARKUP_BYTES).collect();
    if sizes.is_empty() {
        return html! {};
    }
    let comparison = compare(std::slice::from_ref(&run.results), &run.earlier, None).ok();
    let name_bytes = sizes.iter().sum::<usize>().min(MAX_NAME_BYTES);
    let budget = SizeBudget::new(sizes.len(), other_bytes + name_bytes);
    let mut details = Details::new(
        run,
        comparison.as_ref(),
        budget,
        MAX_NAME_BYTES,
        sizes.len() <= MAX_EXPANDED_FAILURES,
    );
    let mut cards = Vec::new();
    let (first, others) = groups.split_at(groups.len().min(MAX_CAUSES));
    for (group, number) in first.iter().zip(1..) {
        let content =
            html! { (describe_cause(group)) div.failures { (members(group, &mut details)) } };
        let heading = format!("{number}. {}", heading(summary, group));
        cards.push(card(&format!("cause-{number}"), state_of(&group.key), &heading, &content));
    }
    if !others.is_empty() {
        let content =
            html! { div.failures { @for group in others { (members(group, &mut details)) } } };
        cards.push(card(
            "other-causes",
            State::Failed,
            &count(others.len(), "more group"),
            &content,
        ));
    }
    if !flakes.is_empty() {
        let content = html! { div.failures { @for (target, test, attempts) in &flakes { (details.test(*target, test, attempts)) } } };
        let heading =
            format!("{} passed after a failed attempt", count(flakes.len(), "flaky test"));
        cards.push(card("flakes", State::Flaky, &heading, &content));
    }
    html! {
        (overview(summary, groups))
        (outages(run, groups, ran))
        (filter_input("find", "Show only failures with", ".failure"))
        @for card in &cards { div data-group="" { (card) } }
        (details.omissions())
    }
}

/// The tests of a group, once for each target. A spec shows all its attempts, and a suite node those in this group.
fn members(group: &FailureGroup<'_>, details: &mut Details<'_>) -> Markup {
    let members = group.failures.chunk_by(|a, b| std::ptr::eq(a.test, b.test)).map(|failures| {
        let Failure { target, test, .. } = failures[0];
        let attempts: Vec<_> = match test.role {
            TestRole::Test => test.attempts.iter().collect(),
            _ => failures.iter().map(|failure| failure.attempt).collect(),
        };
        details.test(target, test, &attempts).0
    });
    PreEscaped(members.collect())
}

/// Lists the known causes, each linked to its failures. Relies on known causes being sorted first.
pub(super) fn known_cause_links(summary: &Summary<'_>, groups: &[FailureGroup<'_>]) -> Markup {
    let known: Vec<_> = groups
        .iter()
        .take_while(|group| group.cause.is_some())
        .take(MAX_HEADLINE_CAUSES)
        .zip(1..)
        .collect();
    html! {
        @if !known.is_empty() {
            ul.problems aria-label="Known causes" {
                @for (group, number) in known { li { a href={ "#cause-" (number) } { (escape_unprintable(&heading(summary, group))) } } }
            }
        }
    }
}

/// How often a group's tests failed.
fn size(group: &FailureGroup<'_>) -> usize {
    FailureCounter::default().count_new(group.failures.iter().copied())
}

/// Summarizes the number of failures of each kind.
fn overview(summary: &Summary<'_>, groups: &[FailureGroup<'_>]) -> Markup {
    // A suite node can be in several groups, and counts in the first.
    let mut counter = FailureCounter::default();
    let sizes: Vec<_> = groups
        .iter()
        .map(|group| (&group.key, counter.count_new(group.failures.iter().copied())))
        .collect();
    let count_of = |kind: Option<FailureKind>| {
        let of_kind = sizes.iter().filter(|(key, _)| match key {
            GroupKey::Cause(_) => false,
            GroupKey::Message(actual, _) => Some(*actual) == kind,
            GroupKey::Interrupted => kind.is_none(),
        });
        of_kind.map(|(_, size)| size).sum::<usize>()
    };
    let known: Vec<usize> = sizes
        .iter()
        .filter(|(key, _)| matches!(key, GroupKey::Cause(_)))
        .map(|(_, size)| *size)
        .collect();
    let explained = known.iter().sum::<usize>();
    let unexplained = count_of(Some(FailureKind::Failed));
    let failures = count(explained + unexplained, "failure");
    let causes = count(known.len(), "known cause");
    let sentence = match (explained, unexplained) {
        (0, 0) => String::new(),
        (0, _) => format!("{failures} with no known cause. "),
        (_, 0) => format!("{failures} with {causes}. "),
        _ => format!("{failures}: {explained} with {causes}, {unexplained} with none. "),
    };
    let others = [
        (count_of(Some(FailureKind::OverTime)), State::Interrupted, "took too long".to_owned()),
        (
            count_of(Some(FailureKind::Lost)),
            State::Lost,
            "lost with a process, worker, or cluster".to_owned(),
        ),
        (
            count_of(None),
            State::Interrupted,
            format!("interrupted by {}", summary.interruption_cause()),
        ),
    ];
    html! {
        @if !groups.is_empty() {
            p { (sentence) @for (number, state, words) in others { @if number > 0 { (badge(state, &format!("{number} {words}"))) " " } } }
        }
    }
}

fn state_of(key: &GroupKey<'_>) -> State {
    match key {
        GroupKey::Cause(_) | GroupKey::Message(FailureKind::Failed, _) => State::Failed,
        GroupKey::Message(FailureKind::OverTime, _) | GroupKey::Interrupted => State::Interrupted,
        GroupKey::Message(FailureKind::Lost, _) => State::Lost,
    }
}

/// Whether a target is known to have run on a Kubernetes cluster.
fn has_cluster(target: &TargetRun) -> bool {
    target.may_be_kubernetes()
        || target.facts.keys().any(|fact| fact.starts_with(CLUSTER_FACT_PREFIX))
}

/// Lists suspected outages: periods in which nearly every spec on a cluster failed. A period is listed only if its
/// failures are in at least two groups.
fn outages(run: &ReportInput, groups: &[FailureGroup<'_>], ran: &[Vec<SpecExecution>]) -> Markup {
    let failures = groups
        .iter()
        .enumerate()
        .flat_map(|(number, group)| group.failures.iter().map(move |failure| (failure, number)));
    let group_of: BTreeMap<_, _> =
        failures.map(|(failure, number)| ((failure.target, &*failure.test.name), number)).collect();
    let mut lines = Vec::new();
    for index in (0..ran.len()).filter(|index| has_cluster(&run.results.targets[*index])) {
        let record = run.recorded_targets().get(index);
        for session in session_timelines(&run.results.targets[index].name, record, &ran[index]) {
            let ran = || session.lanes.iter().flat_map(|lane| lane.ran.iter().copied());
            for outage in find_outages(ran()) {
                let during = ran().filter(|ran| (outage.from..=outage.to).contains(&ran.to));
                let ways = during
                    .filter_map(|ran| group_of.get(&(index, &*ran.name)))
                    .collect::<BTreeSet<_>>()
                    .len();
                if ways > 1 {
                    lines.push(format!(
                        "{}: from {} to {} UTC, {} of the {} specs that ended there failed, in {ways} different ways. Most of its other specs passed.",
                        session.cluster,
                        format_time(outage.from),
                        format_time(outage.to),
                        outage.failed,
                        outage.ended,
                    ));
                }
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

/// A one-line heading for a group.
fn heading(summary: &Summary<'_>, group: &FailureGroup<'_>) -> String {
    let title = match (&group.key, headline(&group.failures[0].attempt.message())) {
        (GroupKey::Cause(title), _) => {
            return format!("{title} ({})", count(group.by_test().count(), "spec"));
        }
        (GroupKey::Interrupted, _) => format!("Interrupted by {}", summary.interruption_cause()),
        (GroupKey::Message(FailureKind::OverTime, _), line) if line.is_empty() => {
            "Took too long".to_owned()
        }
        (_, line) if line.is_empty() => "Failed without a message".to_owned(),
        (_, line) => line,
    };
    match size(group) {
        1 => title,
        size if group.likeness == Likeness::Same || group.key == GroupKey::Interrupted => {
            format!("{title} ({size} times)")
        }
        size => format!("{title} (and {} similar)", size - 1),
    }
}

/// What all failures of a group have in common.
fn describe_cause(group: &FailureGroup<'_>) -> Markup {
    html! {
        @if let Some(cause) = &group.cause {
            (definition_list(&[
                ("Proof", html! { @for line in &cause.proof { div { (escape_unprintable(line)) } } }),
                ("Nodes", html! { (escape_unprintable(&join_with_and(&cause.nodes))) }),
                ("What to do", render_message(&cause.advice)),
            ]))
        } @else if group.key != GroupKey::Interrupted && size(group) > 1 {
            p.muted { "Cause unknown. These have " (group.likeness.to_string()) "." }
        }
    }
}
