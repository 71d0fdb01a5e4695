//! The section of a run's page that lists what failed, by cause.

mod details;
mod evidence;

use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::input::Outcome;
use multibeam_compare::message::cut;
use multibeam_compare::{Comparison, FailingSpec, Group, compare};
use multibeam_pages::{Markup, PreEscaped, State, badge, card, code, facts, filter, html, visible};
use multibeam_results::summary::Summary;

use super::budget::Budget;
use super::words::{clock, count, list, prose};
use super::{has_not_passed, id};
use crate::causes::{Cause, Kind};
use crate::input::Run;
use crate::moments::moments;
use crate::timeline::sessions;

/// How many causes have a card of their own. More of them are not a help.
const MAX_CAUSES: usize = 100;

/// How many known causes are named at the top of the page.
const LISTED: usize = 10;

/// How many tests are named that needed several attempts.
const MAX_RETRIED: usize = 100;

/// With no more failures than this, the details of each are open.
const OPEN: usize = 2;

/// About so many bytes of markup are around the name of a failure.
const AROUND_NAME: usize = 120;

/// `others` is the size of the other sections in bytes.
pub(super) fn section(
    run: &Run,
    summary: &Summary<'_>,
    causes: &[Cause<'_>],
    others: usize,
) -> Markup {
    let members = causes.iter().map(|cause| cause.members.len()).sum::<usize>();
    if members == 0 {
        return html! {
            @if has_not_passed(summary) { p { "No test failed, but the run did not pass. The next section says why." } }
            @else { p { "Everything that ran has passed or skipped itself." } }
            (retried(run))
        };
    }
    let comparison = compare(&[run.outcomes()], &run.earlier, None).ok();
    let comparisons = by_name(comparison.as_ref());
    let all = || causes.iter().flat_map(|cause| &cause.members);
    let names: usize = all().map(|member| member.name.len() + AROUND_NAME).sum();
    let mut budget = Budget::new(all().map(|member| member.failures.len()).sum(), others + names);
    let mut last = 0;
    let mut shown = |cause: &Cause<'_>, budget: &mut Budget, shown_message: Option<&str>| {
        let all = cause.members.iter().map(|member| {
            last += 1;
            let failing = comparisons.get(member.name).copied();
            let is_open = members <= OPEN;
            details::member(run, shown_message, member, failing, (&id(last), is_open), budget).0
        });
        PreEscaped(all.collect::<String>())
    };
    let mut cards = Vec::new();
    for (cause, number) in causes.iter().zip(1..).take(MAX_CAUSES) {
        let is_shared = cause.is_one_message && cause.members.len() > 1 && budget.is_left();
        let shown_message = is_shared.then_some(cause.first().message.as_str());
        let about = about(run, cause, shown_message);
        budget.took(about.0.len());
        let content = html! { (about) div.failures { (shown(cause, &mut budget, shown_message)) } };
        let heading = format!("{number}. {}", heading(summary, cause));
        cards.push(card(&format!("cause-{number}"), state(cause.kind), &heading, &content));
    }
    if let Some(rest) = causes.get(MAX_CAUSES..).filter(|rest| !rest.is_empty()) {
        let content =
            html! { div.failures { @for cause in rest { (shown(cause, &mut budget, None)) } } };
        cards.push(card("other-causes", State::Failed, &count(rest.len(), "more group"), &content));
    }
    html! {
        (overview(summary, causes))
        (outages(run, causes))
        (filter("find", "Show only failures with", ".failure"))
        @for card in &cards { div data-group="" { (card) } }
        (retried(run))
        @if !budget.is_left() {
            p { "Some failure details were omitted to keep this report small. They are in the e2e.log of each target." }
        }
    }
}

/// The known causes, each with a link to its failures. They come first among the causes.
pub(super) fn known(summary: &Summary<'_>, causes: &[Cause<'_>]) -> Markup {
    let known = Vec::from_iter(
        causes.iter().take_while(|cause| cause.known.is_some()).take(LISTED).zip(1..),
    );
    html! {
        @if !known.is_empty() {
            ul.problems aria-label="Known causes" {
                @for (cause, number) in known { li { a href={ "#cause-" (number) } { (visible(&heading(summary, cause))) } } }
            }
        }
    }
}

/// The tests that needed several attempts.
fn retried(run: &Run) -> Markup {
    let specs = run.targets.iter().flat_map(|target| &target.reported.outcomes.specs);
    let names = BTreeSet::from_iter(
        specs.filter(|(_, outcome)| **outcome == Outcome::Flaked).map(|(name, _)| name),
    );
    html! {
        @if !names.is_empty() {
            p { (count(names.len(), "flaky test")) " passed after a failed attempt:" }
            ul {
                @for name in names.iter().take(MAX_RETRIED) { li { (visible(cut(name, 500))) } }
                @if names.len() > MAX_RETRIED { li { "and " (names.len() - MAX_RETRIED) " more" } }
            }
        }
    }
}

/// The causes in one sentence for each kind.
fn overview(summary: &Summary<'_>, causes: &[Cause<'_>]) -> Markup {
    let of = |kind| {
        causes
            .iter()
            .filter(|cause| cause.kind == kind)
            .map(|cause| cause.members.len())
            .sum::<usize>()
    };
    let known = Vec::from_iter(causes.iter().filter(|cause| cause.known.is_some()));
    let (failed, explained) =
        (of(Kind::Failed), known.iter().map(|cause| cause.members.len()).sum::<usize>());
    let (failures, known) = (count(failed, "failure"), count(known.len(), "known cause"));
    let sentence = match explained {
        0 => format!("{failures} with no known cause. "),
        _ if explained == failed => format!("{failures} with {known}. "),
        _ => format!("{failures}: {explained} with {known}, {} with none. ", failed - explained),
    };
    let interrupted = format!("interrupted by {}", summary.interrupter());
    let words = [
        (Kind::OverTime, "took too long"),
        (Kind::Lost, "lost with a process, worker, or cluster"),
        (Kind::Cancelled, &interrupted),
    ];
    html! {
        p {
            @if failed > 0 { (sentence) }
            @for (kind, words) in words {
                @let number = of(kind);
                @if number > 0 { (badge(state(kind), &format!("{number} {words}"))) " " }
            }
        }
    }
}

fn state(kind: Kind) -> State {
    match kind {
        Kind::Failed => State::Failed,
        Kind::OverTime | Kind::Cancelled => State::Interrupted,
        Kind::Lost => State::Lost,
    }
}

/// Moments at which nearly everything failed on a cluster, and not for a single reason.
fn outages(run: &Run, causes: &[Cause<'_>]) -> Markup {
    let mut lines = Vec::new();
    for (index, target) in run.targets.iter().enumerate() {
        let mut cause_of: BTreeMap<&str, usize> = BTreeMap::new();
        for (number, cause) in causes.iter().enumerate() {
            let own = cause
                .members
                .iter()
                .filter(|member| member.failures.iter().any(|failure| failure.0 == index));
            cause_of.extend(own.map(|member| (member.name, number)));
        }
        for session in sessions(&run.summary.targets[index], &target.reported.ran) {
            let ran = || session.lanes.iter().flat_map(|lane| lane.ran.iter().copied());
            for moment in moments(ran()) {
                let then = ran().filter(|ran| (moment.from..=moment.to).contains(&ran.to));
                let reasons: BTreeSet<&usize> =
                    then.filter_map(|ran| cause_of.get(ran.name.as_str())).collect();
                if reasons.len() < 2 {
                    continue;
                }
                lines.push(format!(
                    "{}: from {} to {} UTC, {} of the {} specs that ended there failed, in {} different ways. Most of its other specs passed.",
                    session.cluster,
                    clock(moment.from),
                    clock(moment.to),
                    moment.failed,
                    moment.ended,
                    reasons.len()
                ));
            }
        }
    }
    html! {
        @if !lines.is_empty() {
            p { strong { "Check for a cluster outage at these times:" } }
            ul { @for line in &lines { li { (visible(line)) } } }
        }
    }
}

/// The cause in a line.
fn heading(summary: &Summary<'_>, cause: &Cause<'_>) -> String {
    let number = cause.members.len();
    let what = match (cause.kind, &cause.known) {
        (Kind::Cancelled, _) => format!("Interrupted by {}", summary.interrupter()),
        (_, Some(known)) if known.proof.is_empty() => known.title.clone(),
        (_, Some(known)) => return format!("{} ({})", known.title, count(number, "spec")),
        (kind, None) => {
            let first = first_line(&cause.first().message);
            match kind {
                Kind::OverTime if first.is_empty() => "Took too long".to_owned(),
                _ if first.is_empty() => "Failed without a message".to_owned(),
                _ => first,
            }
        }
    };
    if number == 1 { what } else { format!("{what} ({number} times)") }
}

/// The first line that says something. Gomega begins with a line that only says `Expected`.
fn first_line(message: &str) -> String {
    let mut lines = message.lines().map(str::trim).filter(|line| !line.is_empty());
    let first = lines.next().unwrap_or_default();
    let line = match first {
        "Expected" | "Unexpected error:" => format!("{first} {}", lines.next().unwrap_or_default()),
        // Ginkgo says the same for every panic. Its value follows.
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

/// What all failures of a cause have in common. `message` is one that stands for all.
fn about(run: &Run, cause: &Cause<'_>, message: Option<&str>) -> Markup {
    let targets: BTreeSet<usize> = cause
        .members
        .iter()
        .flat_map(|member| &member.failures)
        .map(|(target, _)| *target)
        .collect();
    let names: Vec<String> =
        targets.iter().map(|index| run.summary.targets[*index].name.clone()).collect();
    let has_others = run.targets.len() > 1;
    html! {
        @if let Some(known) = &cause.known {
            (facts(&[
                ("Proof", html! { @for line in &known.proof { div { (visible(line)) } } }),
                ("Nodes", html! { (visible(&list(&Vec::from_iter(known.nodes.iter().take(20))))) }),
                ("What to do", prose(&known.advice)),
            ]))
        } @else if cause.kind == Kind::Failed {
            p.muted {
                "Cause unknown; grouped by failure message."
                @if let Some(stood) = cause.first().stood_at() {
                    @if cause.members.len() > 1 { " The first spec" } @else { " The spec" }
                    " spent " (visible(&stood)) "."
                }
            }
        }
        @if has_others { p.muted { "In " (visible(&list(&names))) } }
        @if let Some(message) = message.filter(|_| cause.kind != Kind::Cancelled) {
            (code("Example message", message))
        }
    }
}

/// How each failure compares with other targets and earlier runs, by each of its names.
fn by_name(comparison: Option<&Comparison>) -> BTreeMap<&str, (&Group, &FailingSpec)> {
    let mut found = BTreeMap::new();
    for group in comparison.iter().flat_map(|compared| &compared.groups) {
        for spec in &group.specs {
            for name in spec.other_names.iter().chain([&spec.spec]) {
                found.entry(name.as_str()).or_insert((group, spec));
            }
        }
    }
    found
}
