//! Writes what did not run. Comparisons and grids show it in the same words.

use std::fmt::Write as _;

use maud::{Markup, html};
use multibeam_model::markdown::code;
use multibeam_pages::{Column, State, card, more, table, visible};
use multibeam_reader::roster::SkippedSpecs;
use multibeam_text::internal::sentence;
use multibeam_text::plural;

use super::text::{Line, Tone};
use super::words::{count, list, times};
use crate::gaps::{Gaps, Rerun, Stopped, StoppedSpec, Why};

/// How many groups of each kind are listed outside of JSON.
const MAX_GROUPS: usize = 30;

/// How many specs of a group a terminal lists, and a page shows at once.
const FEW_SPECS: usize = 3;

/// How many specs of a group are listed in Markdown.
const MAX_SPECS: usize = 20;

/// How many specs of a group are listed on a page.
const MAX_SPECS_ON_PAGE: usize = 500;

/// `18 specs have stopped running in ipvs`.
#[must_use]
pub fn headline(group: &Stopped) -> String {
    let specs = group.specs.len();
    let what = match group.why {
        Why::Gone => plural(specs, "was removed from the suite", "were removed from the suite"),
        _ => plural(specs, "has stopped running", "have stopped running"),
    };
    format!("{} {what} in {}", count(specs, "spec"), list(&group.targets))
}

/// Why and since when specs do not run: `since night-3, skipped itself: needs two nodes`.
#[must_use]
pub fn cause(group: &Stopped) -> String {
    let why = match group.why {
        Why::Skipped => plural(group.specs.len(), "skipped itself", "skipped themselves"),
        Why::Filtered => "filtered out",
        Why::Pending => "marked as pending",
        Why::HeldBack => "held back by a failure in an Ordered container",
        Why::Gone if group.has_suite_shrunk => "removed with most of the suite",
        Why::Gone => "no longer listed",
    };
    let colon = if group.reason.is_empty() { "" } else { ": " };
    format!("since {}, {why}{colon}{}", group.since, group.reason)
}

fn note(group: &Stopped) -> Option<String> {
    group
        .note
        .as_deref()
        .map(|note| if note.is_empty() { "known".to_owned() } else { format!("known: {note}") })
}

fn named(spec: &StoppedSpec) -> String {
    match spec.failures {
        0 => spec.spec.clone(),
        failures => format!("(failed {} before) {}", times(failures), spec.spec),
    }
}

/// The reason of a group, also if its specs gave none.
#[must_use]
pub fn reason(group: &SkippedSpecs) -> &str {
    if group.reason.is_empty() { "no reason is given" } else { &group.reason }
}

fn nowhere(gaps: &Gaps) -> Option<String> {
    let specs: usize = gaps.run_nowhere.iter().map(|group| group.specs.len()).sum();
    let verbs = plural(specs, "is selected, but runs", "are selected, but run");
    (specs > 0).then(|| format!("{} {verbs} in no target", count(specs, "spec")))
}

fn rerun(Rerun { target, run, selected, usual }: &Rerun) -> String {
    format!(
        "in {target}, run {run} is treated as a rerun: another focus selects only {selected} of {usual} specs"
    )
}

fn rest(there: usize, shown: usize, one: &str) -> Option<String> {
    (there > shown).then(|| {
        format!("… and {} (--json shows all)", count(there - shown, &format!("more {one}")))
    })
}

/// The lines for a terminal. Each part begins with an empty one.
#[must_use]
pub fn lines(gaps: &Gaps) -> Vec<Line> {
    let mut out = Vec::new();
    let mut push = |tone, text: String| out.push(vec![(tone, text)]);
    let few = |names: Vec<String>| {
        let rest = rest(names.len(), FEW_SPECS, "spec");
        names.into_iter().take(FEW_SPECS).chain(rest).map(|text| format!("    {text}"))
    };
    for target in &gaps.skips {
        push(Tone::Plain, String::new());
        push(Tone::Plain, format!("{} also skips", target.target));
        target
            .skips
            .iter()
            .for_each(|skip| push(Tone::Dim, format!("  {}: {}", skip.pattern, skip.reason)));
    }
    if let Some(heading) = nowhere(gaps) {
        push(Tone::Plain, String::new());
        push(Tone::Bold, heading);
        for group in gaps.run_nowhere.iter().take(MAX_GROUPS) {
            push(Tone::Plain, format!("  {}: {}", count(group.specs.len(), "spec"), reason(group)));
            few(group.specs.clone()).for_each(|text| push(Tone::Dim, text));
        }
        rest(gaps.run_nowhere.len(), MAX_GROUPS, "reason")
            .into_iter()
            .for_each(|text| push(Tone::Dim, text));
    }
    for group in gaps.stopped.iter().take(MAX_GROUPS) {
        push(Tone::Plain, String::new());
        push(if group.is_loss() { Tone::Bold } else { Tone::Plain }, headline(group));
        push(if group.is_loss() { Tone::Warn } else { Tone::Dim }, format!("  {}", cause(group)));
        note(group).into_iter().for_each(|text| push(Tone::Dim, format!("  {text}")));
        few(group.specs.iter().map(named).collect()).for_each(|text| push(Tone::Plain, text));
    }
    rest(gaps.stopped.len(), MAX_GROUPS, "group")
        .into_iter()
        .for_each(|text| push(Tone::Dim, text));
    for one in &gaps.reruns {
        push(Tone::Plain, String::new());
        push(Tone::Dim, rerun(one));
    }
    out
}

/// Sections of Markdown about the specs that have stopped running, and those that run nowhere.
#[must_use]
pub fn markdown(gaps: &Gaps) -> String {
    let mut out = String::new();
    let bullets = |names: Vec<String>| -> String {
        let rest = rest(names.len(), MAX_SPECS, "spec");
        let shown = names.iter().take(MAX_SPECS).map(|name| code(name)).chain(rest);
        shown.flat_map(|text| ["- ".to_owned(), text, "\n".to_owned()]).collect()
    };
    for group in gaps.stopped.iter().take(MAX_GROUPS) {
        let said = Vec::from_iter([cause(group)].into_iter().chain(note(group))).join("; ");
        let specs = bullets(group.specs.iter().map(named).collect());
        let _ = writeln!(out, "### {}\n\n{}\n\n{specs}", code(&headline(group)), code(&said));
    }
    out.extend(rest(gaps.stopped.len(), MAX_GROUPS, "group").map(|text| text + "\n\n"));
    out.extend(nowhere(gaps).map(|heading| format!("### {heading}\n\n")));
    for group in gaps.run_nowhere.iter().take(MAX_GROUPS) {
        let _ = writeln!(out, "{}\n\n{}", code(reason(group)), bullets(group.specs.clone()));
    }
    out.extend(rest(gaps.run_nowhere.len(), MAX_GROUPS, "reason").map(|text| text + "\n\n"));
    out.extend(gaps.reruns.iter().map(|one| code(&rerun(one)) + "\n\n"));
    out
}

/// A card for each group of specs that have stopped running: for the losses, or for the others.
#[must_use]
pub fn cards(gaps: &Gaps, are_losses: bool) -> Markup {
    let groups = Vec::from_iter(
        gaps.stopped.iter().zip(1..).filter(|(group, _)| group.is_loss() == are_losses),
    );
    let look = if are_losses { State::Interrupted } else { State::Skipped };
    html! {
        @for (group, number) in groups.iter().take(MAX_GROUPS) {
            @let names = Vec::from_iter(group.specs.iter().map(named));
            @let (first, others) = names.split_at(names.len().min(FEW_SPECS));
            (card(&format!("stopped-{number}"), look, &headline(group), &html! {
                p { (visible(&sentence(&cause(group)))) }
                @if let Some(note) = note(group) { p { (visible(&sentence(&note))) } }
                (items(first))
                @if !others.is_empty() { (more(&count(others.len(), "more spec"), &items(others))) }
            }))
        }
        @if let Some(rest) = rest(groups.len(), MAX_GROUPS, "group") { p { (rest) } }
    }
}

/// All of a page that is no loss: what is accepted or gone, what runs nowhere, and the skips of each target.
#[must_use]
pub fn background(gaps: &Gaps) -> Markup {
    let skips = html! {
        @for target in &gaps.skips {
            @for skip in &target.skips {
                tr {
                    th scope="row" { (visible(&target.target)) }
                    td { code { (visible(&skip.pattern)) } }
                    td { (visible(&skip.reason)) }
                }
            }
        }
    };
    html! {
        @for one in &gaps.reruns { p { (visible(&sentence(&rerun(one)))) } }
        (cards(gaps, false))
        @if let Some(heading) = nowhere(gaps) {
            (card("nowhere", State::Skipped, &heading, &by_reason(&gaps.run_nowhere)))
        }
        @if !gaps.skips.is_empty() {
            (table("Additional skips by target", &["Target", "Skip", "Reason"].map(Column::Text), &skips))
        }
    }
}

/// Each reason with the number of its specs, which a click shows.
#[must_use]
pub fn by_reason(groups: &[SkippedSpecs]) -> Markup {
    html! {
        @for group in groups.iter().take(MAX_GROUPS) {
            (more(&format!("{}: {}", count(group.specs.len(), "spec"), reason(group)), &items(&group.specs)))
        }
        @if groups.len() > MAX_GROUPS { p { "… and " (count(groups.len() - MAX_GROUPS, "more reason")) } }
    }
}

fn items(names: &[String]) -> Markup {
    html! {
        ul {
            @for name in names.iter().take(MAX_SPECS_ON_PAGE) { li { (visible(name)) } }
            @if names.len() > MAX_SPECS_ON_PAGE { li { "… and " (names.len() - MAX_SPECS_ON_PAGE) " more" } }
        }
    }
}
