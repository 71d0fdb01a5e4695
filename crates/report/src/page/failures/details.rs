//! Shows all that is known of one failure on the page of a run.

use multibeam_compare::show::words::{explanation, history};
use multibeam_compare::{FailingSpec, Group};
use multibeam_model::spec_text::squeeze;
use multibeam_pages::{Markup, State, badge, code, facts, html, visible};
use multibeam_text::shell::with_value;
use multibeam_text::size;

use super::evidence;
use crate::causes::Member;
use crate::clusters::cluster_of;
use crate::input::{Run, Target};
use crate::log::{Event, Log};
use crate::page::budget::Budget;
use crate::page::words::{clock, list, span};
use crate::reading::{Failure, How, Ran};
use crate::source;
use multibeam_results::TargetJson;

/// A failure with its details, as far as there is room. `told` is a message that stands above it already.
pub(super) fn member(
    run: &Run,
    shown_message: Option<&str>,
    member: &Member<'_>,
    comparison: Option<(&Group, &FailingSpec)>,
    (id, is_open): (&str, bool),
    budget: &mut Budget,
) -> Markup {
    let mut parts = Vec::new();
    for (index, failure) in &member.failures {
        let Some(share) = budget.next() else { continue };
        let part =
            one(run, *index, failure, shown_message == Some(failure.message.as_str()), share);
        budget.took(part.0.len());
        parts.push((*index, part));
    }
    let state = badge(State::Failed, &member.failures[0].1.state);
    if parts.is_empty() {
        return html! { p.failure id=(id) { (state) " " span data-find="" { (visible(member.name)) } } };
    }
    let (index, _) = member.failures[0];
    let before = html! {
        (listed(&run.targets[index], member.name))
        @if let Some((group, spec)) = comparison { (compared(run, group, spec)) }
    };
    let after = commands(run, &run.targets[index], member.name);
    budget.took(before.0.len() + after.0.len());
    let with_names = run.targets.len() > 1;
    html! {
        details.failure id=(id) open[is_open] {
            summary { (state) " " span data-find="" { (visible(member.name)) } }
            div {
                (before)
                @for (index, part) in &parts {
                    @if with_names { h4 { (visible(&run.summary.targets[*index].name)) } }
                    (part)
                }
                (after)
            }
        }
    }
}

/// What the list of conformance tests says about a spec.
fn listed(target: &Target, name: &str) -> Markup {
    let listed =
        target.certificate.as_ref().and_then(|certificate| certificate.listed.get(&squeeze(name)));
    let Some(listed) = listed else { return html! {} };
    facts(&[
        ("Required since", html! { (visible(&listed.since)) }),
        ("Requirement", html! { (visible(&listed.description)) }),
    ])
}

/// How a failed spec did in the other targets and in earlier runs.
fn compared(run: &Run, group: &Group, spec: &FailingSpec) -> Markup {
    let names = |names: &[String]| html! { (visible(&list(names))) };
    let said = explanation(group);
    let with_others = run.targets.len() > 1;
    let explained =
        html! { @if with_others { (visible(&said.headline)) ": " (visible(&said.support)) } };
    let earlier = html! { (visible(&history(spec).join("; "))) };
    let none: &[String] = &[];
    facts(&[
        ("Fails in", names(if with_others { &group.failing } else { none })),
        ("Passes in", names(&group.passing)),
        ("No result in", names(&group.undecided)),
        ("Explanation", explained),
        ("Earlier runs", earlier),
    ])
}

/// A failure in one target.
fn one(run: &Run, index: usize, failure: &Failure, is_told: bool, share: usize) -> Markup {
    let target = &run.targets[index];
    let lasted = html! {
        @if failure.at != 0 { (clock(failure.at)) " UTC" }
        @if failure.took > 0 { ", after " (span(failure.took)) }
        @if failure.process > 0 { ", in process " (failure.process) }
    };
    let about = facts(&[
        ("Failed at", place(&failure.place, target)),
        ("Described at", place(&failure.source, target)),
        ("Cluster", html! { (visible(cluster(&run.summary.targets[index], target, failure))) }),
        ("When", lasted),
        ("Time spent", html! { (visible(&failure.stood_at().unwrap_or_default())) }),
    ]);
    let directory = &run.summary.targets[index].dir;
    let (kept, left) = failure.message.split_at(failure.message.floor_char_boundary(share / 3));
    let message =
        shown(&Log { after: kept.to_owned(), left_after: left.len(), ..Log::default() }, directory);
    let mut log = failure.log.clone();
    log.shrink(share / 4);
    html! {
        (about)
        @if !is_told && !message.is_empty() { (code("Message", &message)) }
        @if let Some(found) = target.evidence.of(failure) { (evidence::summary(found, target.evidence.seen(failure), directory, share)) }
        (steps(failure, share))
        (events(&failure.events, failure.more_events, share))
        @if !log.is_empty() { (code("Log", &shown(&log, directory))) }
    }
}

/// Where something failed, if its target has several clusters.
fn cluster<'a>(summary: &'a TargetJson, target: &Target, failure: &Failure) -> &'a str {
    let is_it = |ran: &&Ran| {
        ran.how == How::Failed
            && ran.name == failure.name
            && (ran.from..=ran.to).contains(&failure.at)
    };
    let ran = target.reported.ran.iter().find(is_it).filter(|_| summary.clusters.len() > 1);
    ran.and_then(|ran| cluster_of(summary, ran)).unwrap_or_default()
}

/// A file and line, with a link if it is in Kubernetes' source.
fn place(place: &str, target: &Target) -> Markup {
    match target.tag.as_deref().and_then(|tag| source::address(place, tag)) {
        Some(address) => html! { a href=(address) { (visible(place)) } },
        None => html! { (visible(place)) },
    }
}

/// The steps up to the failure, and what it did afterwards.
fn steps(failure: &Failure, share: usize) -> Markup {
    // Without a log there is no room for steps, either.
    let most = share / 300;
    let from = failure.steps.len().saturating_sub(most);
    let steps = &failure.steps[from..];
    let Some(first) = failure.steps.first() else { return html! {} };
    let failed = failure.failed_step();
    html! {
        figure.block {
            figcaption { "Steps" }
            ol.steps start=(from + failure.more_steps + 1) {
                @for (step, index) in steps.iter().zip(from..) {
                    li.at[failed == Some(index)] {
                        time { "+" (span(step.at - first.at)) } " " (visible(&step.text))
                        @if failed == Some(index) { " ← failed here" }
                    }
                }
            }
        }
    }
}

fn events(events: &[Event], more: usize, share: usize) -> Markup {
    let most = (share / 600).min(events.len());
    if most == 0 {
        return html! {};
    }
    let lines = events[..most].iter().map(|event| {
        let Event { at, object, source, reason, message } = event;
        format!("{at}  {object}  {reason}: {message} ({source})")
    });
    let mut text = lines.collect::<Vec<_>>().join("\n");
    if more + events.len() > most {
        text += &format!("\n… and {} more", more + events.len() - most);
    }
    code("Namespace events", &text)
}

/// The log with what is left out, and where that is.
fn shown(log: &Log, directory: &str) -> String {
    let rest = |bytes: usize| match directory {
        "" => format!("[{} left out]", size(bytes as u64)),
        directory => {
            format!("[{} left out; all of it is in {directory}/e2e.log]", size(bytes as u64))
        }
    };
    let mut text = String::with_capacity(log.len() + 200);
    if log.left_before > 0 {
        text += &(rest(log.left_before) + "\n");
    }
    text += &log.before;
    if !log.before.is_empty() && !log.after.is_empty() {
        text += if log.before.ends_with('\n') { "" } else { "\n" };
        text += "[it failed here]\n";
    }
    text += &log.after;
    if log.left_after > 0 {
        text += &(if log.after.ends_with('\n') { String::new() } else { "\n".to_owned() }
            + &rest(log.left_after));
    }
    text
}

fn commands(run: &Run, target: &Target, name: &str) -> Markup {
    let Some(commands) = run.commands.as_ref().filter(|commands| !commands.again.is_empty()) else {
        return html! {};
    };
    // Suite nodes and the tests of plugins cannot run by themselves, and no shell can take a zero byte.
    if target.reported.outcomes.suite_nodes.contains(name)
        || multibeam_reader::plugins::is_plugin_test(name)
        || name.contains('\0')
    {
        return html! {};
    }
    html! {
        (code("Rerun this spec", &with_value(&commands.again, name)))
        (code("Show the full log", &with_value(&commands.log, name)))
    }
}
