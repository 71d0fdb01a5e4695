//! Writes the page.

mod certificate;
mod failures;
mod losses;
mod plugins;
mod room;
mod targets;
#[cfg(test)]
mod tests;
mod times;
mod words;

use std::collections::BTreeMap;

use multibeam_model::outcome::Verdict;
use multibeam_pages::{Markup, Page, State, badge, html, visible};
use multibeam_results::plugins::PluginJson;

use crate::causes::{Cause, causes};
use crate::input::Run;
use words::{clock_with_date, count, span};

/// What only this page needs.
const STYLE: &str = include_str!("style.css");

/// So many failures are linked to. Each link in a chart repeats the name of its spec.
const MOST_LINKS: usize = 500;

/// Links to the parts of the page that are about a failure, by its name.
type Links<'a> = BTreeMap<&'a str, String>;

/// The whole page. It stays below some megabytes, however much the specs have printed.
#[must_use]
pub fn page(run: &Run) -> String {
    page_with_plugins(run, &[])
}

/// The same for a run with these plugins in each of its targets.
#[must_use]
pub fn page_with_plugins(run: &Run, plugins: &[Vec<PluginJson>]) -> String {
    let run = &*run.with_ends();
    let causes = causes(run);
    let mut links = Links::new();
    for (member, number) in causes.iter().flat_map(|cause| &cause.members).zip(1..=MOST_LINKS) {
        // If it has several causes in several targets, the first one is linked.
        links.entry(member.name).or_insert_with(|| format!("#{}", id(number)));
    }
    let summary = &run.summary;
    let name = if summary.name.is_empty() { &summary.run } else { &summary.name };
    let (certificate, losses) = (certificate::section(run, &links), losses::section(run));
    let times = times::section(run, &links);
    let others = certificate.0.len() + losses.0.len() + times.0.len();
    Page::new(&format!("{name}: {}", summary.run))
        .heading(name)
        .style(STYLE)
        .wide()
        .introduction(introduction(run))
        .section("certificate", "Can this be certified?", certificate)
        .section("failures", &title(run, &causes), failures::section(run, &causes, others))
        .section("losses", "Lost, cancelled, and left out", losses)
        .section("times", "What ran when", times)
        .section("targets", "Targets", targets::section(run))
        .section("plugins", "Plugins", plugins::section(run, plugins))
        .render()
}

/// The id of a failure, by its number in the order of the page.
fn id(number: usize) -> String {
    format!("failure-{number}")
}

fn title(run: &Run, causes: &[Cause<'_>]) -> String {
    let failing = causes.iter().map(|cause| cause.members.len()).sum::<usize>();
    match failing {
        0 if is_incomplete(run) => "The run is incomplete".to_owned(),
        0 => "Nothing failed".to_owned(),
        n => count(n, "failure"),
    }
}

/// Whether it has ended, and did not pass.
fn is_incomplete(run: &Run) -> bool {
    run.summary.verdict.is_some_and(|verdict| verdict != Verdict::Passed)
}

fn introduction(run: &Run) -> Markup {
    let summary = &run.summary;
    let by = match summary.multibeam.as_str() {
        "" => String::new(),
        version => format!(", Multibeam {version}"),
    };
    html! {
        p {
            @if let Some(verdict) = summary.verdict { (badge(state(verdict), &verdict.to_string())) " " }
            @else { (badge(State::Missing, "not ended")) " " }
            (visible(&summary.run))
            @if !summary.started.is_zero() { ", began " (clock_with_date(&summary.started)) }
            @if let Some(ended) = &summary.ended { ", took " (span(ended.since(&summary.started))) }
            (visible(&by))
        }
        @for resumed in &summary.resumed { p { "Resumed " (clock_with_date(resumed)) "." } }
        @if let Some(by) = &summary.cancelled_by { p { "Cancelled by " (visible(by)) "." } }
        @if let Some(other) = &summary.rerun_of { p { "Repeats the failures of run " (visible(other)) "." } }
    }
}

/// How a verdict is shown.
fn state(verdict: Verdict) -> State {
    match verdict {
        Verdict::Passed => State::Passed,
        Verdict::Failed => State::Failed,
        Verdict::Incomplete => State::Interrupted,
        Verdict::Environment => State::Lost,
    }
}
