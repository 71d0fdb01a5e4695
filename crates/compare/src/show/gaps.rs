//! Renders coverage gaps (specs that did not run) as text, Markdown, and HTML, for both `compare` and `grid`.

use std::fmt::Write as _;

use maud::{Markup, html};
use multibeam_html::{Column, State, card, collapsible, table};
use multibeam_reader::roster::SkippedSpecs;
use multibeam_text::markdown::code;
use multibeam_text::{count, escape_unprintable, plural, to_sentence};

use super::text::{Line, Tone};
use super::words::{format_times, list};
use crate::gaps::{CoverageGaps, NotRunCause, Rerun, StoppedSpec, StoppedSpecGroup};

/// How many groups of each kind are listed outside of JSON.
const MAX_GROUPS: usize = 30;

/// How many specs of a group are listed in a terminal, or shown unfolded in HTML.
const MAX_PREVIEW_SPECS: usize = 3;

/// How many specs of a group are listed in Markdown.
const MAX_MARKDOWN_SPECS: usize = 20;

/// How many specs of a group are listed in HTML.
const MAX_HTML_SPECS: usize = 500;

/// The heading for a group, such as `18 specs have stopped running in ipvs`, where `ipvs` is a target.
pub fn stopped_specs_headline(group: &StoppedSpecGroup) -> String {
    let specs = group.specs.len();
    let predicate = match group.cause {
        NotRunCause::Removed => {
            plural(specs, "was removed from the suite", "were removed from the suite")
        }
        _ => plural(specs, "has stopped running", "have stopped running"),
    };
    format!("{} {predicate} in {}", count(specs, "spec"), list(&group.targets))
}

/// Why and since when specs do not run: `since night-3, skipped itself: needs two nodes`.
pub fn describe_stop_cause(group: &StoppedSpecGroup) -> String {
    let cause_text = match group.cause {
        NotRunCause::Skipped => plural(group.specs.len(), "skipped itself", "skipped themselves"),
        NotRunCause::Filtered => "filtered out",
        NotRunCause::Pending => "marked as pending",
        NotRunCause::HeldBack => "held back by a failure in an Ordered container",
        NotRunCause::Removed if group.has_suite_shrunk => "removed with most of the suite",
        NotRunCause::Removed => "no longer listed",
    };
    let colon = if group.reason.is_empty() { "" } else { ": " };
    format!("since {}, {cause_text}{colon}{}", group.since, group.reason)
}

fn known_failure_label(group: &StoppedSpecGroup) -> Option<String> {
    group
        .note
        .as_deref()
        .map(|note| if note.is_empty() { "known".to_owned() } else { format!("known: {note}") })
}

fn spec_label(spec: &StoppedSpec) -> String {
    match spec.failures {
        0 => spec.spec.clone(),
        failures => format!("(failed {} before) {}", format_times(failures), spec.spec),
    }
}

/// The skip reason of a group, or a placeholder if its specs gave none.
pub(crate) fn skip_reason_text(group: &SkippedSpecs) -> &str {
    if group.reason.is_empty() { "no reason is given" } else { &group.reason }
}

fn run_nowhere_heading(gaps: &CoverageGaps) -> Option<String> {
    let specs: usize = gaps.run_nowhere.iter().map(|group| group.specs.len()).sum();
    let verbs = plural(specs, "is selected, but runs", "are selected, but run");
    (specs > 0).then(|| format!("{} {verbs} in no target", count(specs, "spec")))
}

fn describe_rerun(Rerun { target, run, selected, usual_size: usual }: &Rerun) -> String {
    format!(
        "in {target}, run {run} is treated as a rerun: another focus selects only {selected} of {usual} specs"
    )
}

fn overflow_note(total: usize, shown: usize, noun: &str) -> Option<String> {
    (total > shown).then(|| {
        format!("… and {} (--json shows all)", count(total - shown, &format!("more {noun}")))
    })
}

/// The lines for a terminal. Each section starts with an empty line.
pub fn terminal_lines(gaps: &CoverageGaps) -> Vec<Line> {
    let mut out = Vec::new();
    let mut push = |tone, text: String| out.push(vec![(tone, text)]);
    let preview = |names: Vec<String>| {
        let overflow = overflow_note(names.len(), MAX_PREVIEW_SPECS, "spec");
        names.into_iter().take(MAX_PREVIEW_SPECS).chain(overflow).map(|text| format!("    {text}"))
    };
    for target in &gaps.skips {
        push(Tone::Plain, String::new());
        push(Tone::Plain, format!("{} also skips", target.target));
        target
            .skips
            .iter()
            .for_each(|skip| push(Tone::Dim, format!("  {}: {}", skip.pattern, skip.reason)));
    }
    if let Some(heading) = run_nowhere_heading(gaps) {
        push(Tone::Plain, String::new());
        push(Tone::Bold, heading);
        for group in gaps.run_nowhere.iter().take(MAX_GROUPS) {
            push(
                Tone::Plain,
                format!("  {}: {}", count(group.specs.len(), "spec"), skip_reason_text(group)),
            );
            preview(group.specs.clone()).for_each(|text| push(Tone::Dim, text));
        }
        overflow_note(gaps.run_nowhere.len(), MAX_GROUPS, "reason")
            .into_iter()
            .for_each(|text| push(Tone::Dim, text));
    }
    for group in gaps.stopped.iter().take(MAX_GROUPS) {
        push(Tone::Plain, String::new());
        push(
            if group.is_coverage_loss() { Tone::Bold } else { Tone::Plain },
            stopped_specs_headline(group),
        );
        push(
            if group.is_coverage_loss() { Tone::Warn } else { Tone::Dim },
            format!("  {}", describe_stop_cause(group)),
        );
        known_failure_label(group)
            .into_iter()
            .for_each(|text| push(Tone::Dim, format!("  {text}")));
        preview(group.specs.iter().map(spec_label).collect())
            .for_each(|text| push(Tone::Plain, text));
    }
    overflow_note(gaps.stopped.len(), MAX_GROUPS, "group")
        .into_iter()
        .for_each(|text| push(Tone::Dim, text));
    for entry in &gaps.reruns {
        push(Tone::Plain, String::new());
        push(Tone::Dim, describe_rerun(entry));
    }
    out
}

/// Sections of Markdown about the specs that have stopped running, and those that run nowhere.
pub fn markdown(gaps: &CoverageGaps) -> String {
    let mut out = String::new();
    let bullets = |names: Vec<String>| -> String {
        let overflow = overflow_note(names.len(), MAX_MARKDOWN_SPECS, "spec");
        let shown = names.iter().take(MAX_MARKDOWN_SPECS).map(|name| code(name)).chain(overflow);
        shown.flat_map(|text| ["- ".to_owned(), text, "\n".to_owned()]).collect()
    };
    for group in gaps.stopped.iter().take(MAX_GROUPS) {
        let description = Vec::from_iter(
            [describe_stop_cause(group)].into_iter().chain(known_failure_label(group)),
        )
        .join("; ");
        let specs = bullets(group.specs.iter().map(spec_label).collect());
        let _ = writeln!(
            out,
            "### {}\n\n{}\n\n{specs}",
            code(&stopped_specs_headline(group)),
            code(&description)
        );
    }
    out.extend(overflow_note(gaps.stopped.len(), MAX_GROUPS, "group").map(|text| text + "\n\n"));
    out.extend(run_nowhere_heading(gaps).map(|heading| format!("### {heading}\n\n")));
    for group in gaps.run_nowhere.iter().take(MAX_GROUPS) {
        let _ =
            writeln!(out, "{}\n\n{}", code(skip_reason_text(group)), bullets(group.specs.clone()));
    }
    out.extend(
        overflow_note(gaps.run_nowhere.len(), MAX_GROUPS, "reason").map(|text| text + "\n\n"),
    );
    out.extend(gaps.reruns.iter().map(|entry| code(&describe_rerun(entry)) + "\n\n"));
    out
}

/// A card for each group of specs that have stopped running. If `select_gate_failures` is true, only the groups that
/// fail the strict CI gate (`multibeam grid --gate`) are shown; otherwise only the others.
pub fn stopped_spec_cards(gaps: &CoverageGaps, select_gate_failures: bool) -> Markup {
    let groups = Vec::from_iter(
        gaps.stopped
            .iter()
            .zip(1..)
            .filter(|(group, _)| group.is_coverage_loss() == select_gate_failures),
    );
    let state = if select_gate_failures { State::Interrupted } else { State::Skipped };
    html! {
        @for (group, number) in groups.iter().take(MAX_GROUPS) {
            @let names = Vec::from_iter(group.specs.iter().map(spec_label));
            @let (first, others) = names.split_at(names.len().min(MAX_PREVIEW_SPECS));
            (card(&format!("stopped-{number}"), state, &stopped_specs_headline(group), &html! {
                p { (escape_unprintable(&to_sentence(&describe_stop_cause(group)))) }
                @if let Some(note) = known_failure_label(group) { p { (escape_unprintable(&to_sentence(&note))) } }
                (spec_list_html(first))
                @if !others.is_empty() { (collapsible(&count(others.len(), "more spec"), &spec_list_html(others))) }
            }))
        }
        @if let Some(rest) = overflow_note(groups.len(), MAX_GROUPS, "group") { p { (rest) } }
    }
}

/// The HTML for gaps that do not fail the CI gate: specs that the known-failures file excuses, specs deleted from the
/// suite, specs that run in no target, and per-target skips.
pub fn informational_gaps(gaps: &CoverageGaps) -> Markup {
    let skips = html! {
        @for target in &gaps.skips {
            @for skip in &target.skips {
                tr {
                    th scope="row" { (escape_unprintable(&target.target)) }
                    td { code { (escape_unprintable(&skip.pattern)) } }
                    td { (escape_unprintable(&skip.reason)) }
                }
            }
        }
    };
    html! {
        @for entry in &gaps.reruns { p { (escape_unprintable(&to_sentence(&describe_rerun(entry)))) } }
        (stopped_spec_cards(gaps, false))
        @if let Some(heading) = run_nowhere_heading(gaps) {
            (card("nowhere", State::Skipped, &heading, &skipped_specs_html(&gaps.run_nowhere)))
        }
        @if !gaps.skips.is_empty() {
            (table("Additional skips by target", &["Target", "Skip", "Reason"].map(Column::Text), &skips))
        }
    }
}

/// An expandable list of specs for each skip reason.
pub fn skipped_specs_html(groups: &[SkippedSpecs]) -> Markup {
    html! {
        @for group in groups.iter().take(MAX_GROUPS) {
            (collapsible(&format!("{}: {}", count(group.specs.len(), "spec"), skip_reason_text(group)), &spec_list_html(&group.specs)))
        }
        @if groups.len() > MAX_GROUPS { p { "… and " (count(groups.len() - MAX_GROUPS, "more reason")) } }
    }
}

fn spec_list_html(names: &[String]) -> Markup {
    html! {
        ul {
            @for name in names.iter().take(MAX_HTML_SPECS) { li { (escape_unprintable(name)) } }
            @if names.len() > MAX_HTML_SPECS { li { "… and " (names.len() - MAX_HTML_SPECS) " more" } }
        }
    }
}
