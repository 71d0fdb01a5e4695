//! Writes the HTML page of a run.

mod budget;
mod certificate;
mod clusters;
mod failures;
mod losses;
mod omissions;
mod plugins;
mod targets;
#[cfg(test)]
mod tests;
mod times;
mod triage;
pub(crate) mod words;

use std::collections::BTreeMap;

use multibeam_model::outcome::Verdict;
use multibeam_pages::{Markup, Page, State, badge, html, visible};
use multibeam_reader::roster::Omissions;
use multibeam_results::Conclusion;
use multibeam_results::plugins::PluginJson;
use multibeam_text::shorten;

use crate::causes::{Cause, causes};
use crate::clusters::ByCluster;
use crate::compat;
pub use crate::compat::{page, page_with_plugins};
use crate::input::Run;
use words::{clock_with_date, count, list, span};

/// What only this page needs.
const STYLE: &str = include_str!("page/style.css");

/// How many failures are linked to. Each link in a chart repeats the name of its spec.
const MAX_LINKS: usize = 500;

/// Links to the parts of the page that are about a failure, by its name.
type Links<'a> = BTreeMap<&'a str, String>;

/// The whole page of a run with these plugins in each of its targets.
#[doc(hidden)]
#[must_use]
pub fn render(
    run: &Run,
    plugins: &[Vec<PluginJson>],
    conclusion: &Conclusion,
    omissions: &[Omissions],
    by_cluster: &[ByCluster],
) -> String {
    let run = &*run.with_ends();
    let causes = causes(run);
    let mut links = Links::new();
    for (member, number) in causes.iter().flat_map(|cause| &cause.members).zip(1..=MAX_LINKS) {
        // If it has several causes in several targets, the first one is linked.
        links.entry(member.name).or_insert_with(|| format!("#{}", id(number)));
    }
    let summary = &run.summary;
    let (name, losses, none) = (&name(run), losses::section(run), html! {});
    let (first, last) = if certificate::is_wanted(run) {
        (certificate::section(run, &links), none)
    } else {
        (none, certificate::aside(run, &links))
    };
    let times = times::section(run, &links);
    let triage = triage::section(conclusion);
    let omissions = omissions::section(run, omissions);
    let others =
        [&first, &triage, &last, &losses, &omissions, &times].iter().map(|part| part.0.len()).sum();
    Page::new(&format!("{name}: {}", summary.run))
        .heading(name)
        .style(STYLE)
        .wide()
        .introduction(html! { (introduction(run, conclusion)) (clusters::findings(by_cluster)) (failures::known(&causes)) })
        .section("triage", "Flakes and known failures", triage)
        .section("certificate", "Can this be certified?", first)
        .section("failures", &title(run, &causes), failures::section(run, &causes, others))
        .section("losses", "Lost, cancelled, and omitted", losses)
        .section("skipped", "What did not run", omissions)
        .section("times", "Timeline", times)
        .section("targets", "Targets", targets::section(run))
        .section("clusters", "Clusters", clusters::section(by_cluster))
        .section("plugins", "Plugins", plugins::section(run, plugins))
        .section("certificate", "Certification", last)
        .render()
}

/// The name of a run. If nobody has given it one: what ran, and where.
fn name(run: &Run) -> String {
    let summary = &run.summary;
    if !["", "run"].contains(&summary.name.as_str()) {
        return summary.name.clone();
    }
    let suite = run.targets.iter().find_map(|target| target.reported.suite.as_ref());
    let suite = suite.map(|suite| suite.suite_description.as_str()).filter(|text| !text.is_empty());
    let targets = match &summary.targets[..] {
        [one] => list(&one.clusters),
        all => count(all.len(), "target"),
    };
    match (suite, &run.commands) {
        (Some(suite), Some(_)) => format!("{} on {targets}", shorten(suite, 100)),
        _ => summary.run.clone(),
    }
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

/// Whether the run has ended, and did not pass.
fn is_incomplete(run: &Run) -> bool {
    run.summary.verdict.is_some_and(|verdict| verdict != Verdict::Passed)
}

fn introduction(run: &Run, conclusion: &Conclusion) -> Markup {
    let summary = &run.summary;
    let by = match summary.multibeam.as_str() {
        "" => String::new(),
        version => format!(", Multibeam {version}"),
    };
    html! {
        p {
            @if let Some(verdict) = summary.verdict { (badge(state(verdict), &verdict.to_string())) (conclusion.caveat()) " " }
            @else { (badge(State::Missing, "unfinished")) " " }
            (visible(&summary.run))
            @if !summary.started.is_zero() { ", started " (clock_with_date(&summary.started)) }
            @if let Some(ended) = &summary.ended { ", took " (span(ended.since(&summary.started))) }
            (visible(&by))
        }
        @for resumed in &summary.resumed { p { "Resumed " (clock_with_date(resumed)) "." } }
        @if let Some(by) = &summary.cancelled_by { p { (visible(&compat::cancelled(by))) } }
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
