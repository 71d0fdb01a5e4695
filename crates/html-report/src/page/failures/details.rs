//! Renders the details of one failure in the HTML report.

use multibeam_compare::show::words::{describe_explanation, describe_history};
use multibeam_compare::{FailingSpec, FailureGroup};
use multibeam_html::{Markup, State, badge, code_block, definition_list, html};
use multibeam_model::spec_text::collapse_white_space;
use multibeam_text::shell::flag_with_value;
use multibeam_text::{escape_unprintable, format_byte_size};

use super::evidence;
use crate::causes::CauseMember;
use crate::clusters::cluster_of;
use crate::input::{Run, Target};
use crate::log::{Event, Log};
use crate::page::budget::SizeBudget;
use crate::page::formatting::{format_duration, format_time, join_with_and};
use crate::reading::{ExecutionOutcome, Failure, SpecExecution};
use crate::source;
use multibeam_run_format::TargetJson;

/// Renders a failed spec, with as much detail as `budget` allows. `shown_message` is already displayed above, and is
/// not repeated.
pub(super) fn render_failed_spec(
    run: &Run,
    shown_message: Option<&str>,
    member: &CauseMember<'_>,
    comparison: Option<(&FailureGroup, &FailingSpec)>,
    (id, is_open): (&str, bool),
    budget: &mut SizeBudget,
) -> Markup {
    let mut parts = Vec::new();
    for (index, failure) in &member.failures {
        let Some(max_bytes) = budget.next_share() else { continue };
        let part = failure_in_target(
            run,
            *index,
            failure,
            shown_message == Some(failure.message.as_str()),
            max_bytes,
        );
        budget.spend(part.0.len());
        parts.push((*index, part));
    }
    let state = badge(State::Failed, &member.failures[0].1.state);
    if parts.is_empty() {
        return html! { p.failure id=(id) { (state) " " span data-find="" { (escape_unprintable(member.name)) } } };
    }
    let (index, _) = member.failures[0];
    let header = html! {
        (conformance_requirement(&run.targets[index], member.name))
        @if let Some((group, spec)) = comparison { (render_comparison(run, group, spec)) }
    };
    let footer = render_commands(run, &run.targets[index], member.name);
    budget.spend(header.0.len() + footer.0.len());
    let has_several_targets = run.targets.len() > 1;
    html! {
        details.failure id=(id) open[is_open] {
            summary { (state) " " span data-find="" { (escape_unprintable(member.name)) } }
            div {
                (header)
                @for (index, part) in &parts {
                    @if has_several_targets { h4 { (escape_unprintable(&run.summary.targets[*index].name)) } }
                    (part)
                }
                (footer)
            }
        }
    }
}

/// The spec's entry in the list of conformance tests.
fn conformance_requirement(target: &Target, name: &str) -> Markup {
    let entry = target
        .certificate
        .as_ref()
        .and_then(|certificate| certificate.listed.get(&collapse_white_space(name)));
    let Some(entry) = entry else { return html! {} };
    definition_list(&[
        ("Required since", html! { (escape_unprintable(&entry.since)) }),
        ("Requirement", html! { (escape_unprintable(&entry.description)) }),
    ])
}

/// How a failed spec did in the other targets and in earlier runs.
fn render_comparison(run: &Run, group: &FailureGroup, spec: &FailingSpec) -> Markup {
    let names = |names: &[String]| html! { (escape_unprintable(&join_with_and(names))) };
    let wording = describe_explanation(group);
    let has_several_targets = run.targets.len() > 1;
    let explained = html! { @if has_several_targets { (escape_unprintable(&wording.headline)) ": " (escape_unprintable(&wording.support)) } };
    let earlier = html! { (escape_unprintable(&describe_history(spec).join("; "))) };
    let none: &[String] = &[];
    definition_list(&[
        ("Fails in", names(if has_several_targets { &group.failing } else { none })),
        ("Passes in", names(&group.passing)),
        ("No result in", names(&group.undecided)),
        ("Explanation", explained),
        ("Earlier runs", earlier),
    ])
}

/// Renders a failure in one target, in about `max_bytes`.
fn failure_in_target(
    run: &Run,
    target_index: usize,
    failure: &Failure,
    is_message_shown: bool,
    max_bytes: usize,
) -> Markup {
    let target = &run.targets[target_index];
    let timing = html! {
        @if failure.at != 0 { (format_time(failure.at)) " UTC" }
        @if failure.took > 0 { ", after " (format_duration(failure.took)) }
        @if failure.process > 0 { ", in process " (failure.process) }
    };
    let overview = definition_list(&[
        ("Failed at", source_link(&failure.place, target)),
        ("Defined at", source_link(&failure.source, target)),
        (
            "Cluster",
            html! { (escape_unprintable(failure_cluster(&run.summary.targets[target_index], target, failure))) },
        ),
        ("When", timing),
        (
            "Time spent",
            html! { (escape_unprintable(&failure.describe_failed_step().unwrap_or_default())) },
        ),
    ]);
    let directory = &run.summary.targets[target_index].dir;
    let (kept, omitted) =
        failure.message.split_at(failure.message.floor_char_boundary(max_bytes / 3));
    let message = format_log(
        &Log { after: kept.to_owned(), left_after: omitted.len(), ..Log::default() },
        directory,
    );
    let mut log = failure.log.clone();
    log.shrink(max_bytes / 4);
    html! {
        (overview)
        @if !is_message_shown && !message.is_empty() { (code_block("Message", &message)) }
        @if let Some(failure_evidence) = target.evidence.for_failure(failure) { (evidence::render_evidence(failure_evidence, target.evidence.observations(failure), directory, max_bytes)) }
        (render_steps(failure, max_bytes))
        (render_events(&failure.events, failure.more_events, max_bytes))
        @if !log.is_empty() { (code_block("Log", &format_log(&log, directory))) }
    }
}

/// The cluster on which the failure happened; empty unless the target has several.
fn failure_cluster<'a>(summary: &'a TargetJson, target: &Target, failure: &Failure) -> &'a str {
    let is_this_failure = |execution: &&SpecExecution| {
        execution.how == ExecutionOutcome::Failed
            && execution.name == failure.name
            && (execution.from..=execution.to).contains(&failure.at)
    };
    let execution =
        target.reported.ran.iter().find(is_this_failure).filter(|_| summary.clusters.len() > 1);
    execution.and_then(|execution| cluster_of(summary, execution)).unwrap_or_default()
}

/// A file and line, with a link if it is in Kubernetes' source.
fn source_link(location: &str, target: &Target) -> Markup {
    match target.tag.as_deref().and_then(|tag| source::github_url(location, tag)) {
        Some(url) => html! { a href=(url) { (escape_unprintable(location)) } },
        None => html! { (escape_unprintable(location)) },
    }
}

/// Lists the spec's steps, and marks the one that failed.
fn render_steps(failure: &Failure, max_bytes: usize) -> Markup {
    // Allow about 300 bytes per step, and keep the last steps.
    let max_steps = max_bytes / 300;
    let first_shown = failure.steps.len().saturating_sub(max_steps);
    let steps = &failure.steps[first_shown..];
    let Some(first) = failure.steps.first() else { return html! {} };
    let failed_index = failure.failed_step();
    html! {
        figure.block {
            figcaption { "Steps" }
            ol.steps start=(first_shown + failure.more_steps + 1) {
                @for (step, index) in steps.iter().zip(first_shown..) {
                    li.at[failed_index == Some(index)] {
                        time { "+" (format_duration(step.at - first.at)) } " " (escape_unprintable(&step.text))
                        @if failed_index == Some(index) { " ← failed here" }
                    }
                }
            }
        }
    }
}

fn render_events(events: &[Event], omitted: usize, max_bytes: usize) -> Markup {
    let max_events = (max_bytes / 600).min(events.len());
    if max_events == 0 {
        return html! {};
    }
    let lines = events[..max_events].iter().map(|event| {
        let Event { at, object, source, reason, message } = event;
        format!("{at}  {object}  {reason}: {message} ({source})")
    });
    let mut text = lines.collect::<Vec<_>>().join("\n");
    if omitted + events.len() > max_events {
        text += &format!("\n… and {} more", omitted + events.len() - max_events);
    }
    code_block("Namespace events", &text)
}

/// Formats a log, noting how much was truncated and where the full text is.
fn format_log(log: &Log, directory: &str) -> String {
    let truncation_note = |bytes: usize| match directory {
        "" => format!("[{} left out]", format_byte_size(bytes as u64)),
        directory => {
            format!(
                "[{} left out; all of it is in {directory}/e2e.log]",
                format_byte_size(bytes as u64)
            )
        }
    };
    let mut text = String::with_capacity(log.len() + 200);
    if log.left_before > 0 {
        text += &(truncation_note(log.left_before) + "\n");
    }
    text += &log.before;
    if !log.before.is_empty() && !log.after.is_empty() {
        text += if log.before.ends_with('\n') { "" } else { "\n" };
        text += "[it failed here]\n";
    }
    text += &log.after;
    if log.left_after > 0 {
        text += &(if log.after.ends_with('\n') { String::new() } else { "\n".to_owned() }
            + &truncation_note(log.left_after));
    }
    text
}

/// Renders the shell commands that rerun a spec and print its log.
fn render_commands(run: &Run, target: &Target, name: &str) -> Markup {
    let Some(commands) = run.commands.as_ref().filter(|commands| !commands.again.is_empty()) else {
        return html! {};
    };
    // Suite nodes and plugin tests cannot be run individually, and a shell argument cannot contain NUL.
    if target.reported.outcomes.suite_nodes.contains(name)
        || multibeam_reader::plugins::is_plugin_test(name)
        || name.contains('\0')
    {
        return html! {};
    }
    html! {
        (code_block("Rerun this spec", &flag_with_value(&commands.again, name)))
        (code_block("Show the full log", &flag_with_value(&commands.log, name)))
    }
}
