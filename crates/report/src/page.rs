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
use multibeam_model::status::RunStatus;
use multibeam_pages::{Markup, Page, State, badge, html, visible};
use multibeam_reader::roster::Omissions;
use multibeam_reader::{End, Stated};
use multibeam_results::Conclusion;
use multibeam_results::plugins::PluginJson;
use multibeam_results::summary::{RunState, Summary};
use multibeam_results::triage::Triage;
use multibeam_text::internal::sentence;
use multibeam_text::shorten;

use crate::causes::{Cause, Kind, causes};
use crate::clusters::ByCluster;
use crate::compat;
pub use crate::compat::{page, page_with_plugins};
use crate::input::Run;
use words::{clock_with_date, count, list, prose, span};

/// What only this page needs.
const STYLE: &str = include_str!("page/style.css");

/// How many failures are linked to. Each link in a chart repeats the name of its spec.
const MAX_LINKS: usize = 500;

/// Links to the parts of the page that are about a failure, by its name.
type Links<'a> = BTreeMap<&'a str, String>;

/// What is known of the targets besides [`Run::targets`], by their index.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct Details {
    /// What did not run.
    pub omissions: Vec<Omissions>,
    /// The list of required tests and its source; empty if there is none.
    pub lists: Vec<String>,
}

/// The whole page of results that have no files besides their reports.
#[doc(hidden)]
#[must_use]
pub fn render_alone(run: &Run, plugins: &[Vec<PluginJson>], details: &Details) -> String {
    let run = &*run.with_ends();
    let (files, watched) = (&run.summary, RunStatus::default());
    let summary = Summary::stored(files, RunState::of_files(files), &watched)
        .concluded(Some(Conclusion::new(files, Triage::default())));
    render(run, plugins, &summary, details, &run.by_cluster())
}

/// The whole page of a run with these plugins in each of its targets.
#[doc(hidden)]
#[must_use]
pub fn render(
    run: &Run,
    plugins: &[Vec<PluginJson>],
    summary: &Summary<'_>,
    details: &Details,
    by_cluster: &[ByCluster],
) -> String {
    let causes = causes(run);
    let mut links = Links::new();
    for (member, number) in causes.iter().flat_map(|cause| &cause.members).zip(1..=MAX_LINKS) {
        // If it has several causes in several targets, the first one is linked.
        links.entry(member.name).or_insert_with(|| format!("#{}", id(number)));
    }
    let (name, losses, none) = (&name(run), losses::section(run, summary), html! {});
    let (first, last) = if certificate::is_wanted(run) {
        (certificate::section(run, &details.lists, &links), none)
    } else {
        (none, certificate::aside(run, &links))
    };
    let times = times::section(run, &links);
    let triage = summary.conclusion.as_ref().map(triage::section).unwrap_or_default();
    let omissions = omissions::section(run, &details.omissions);
    let others =
        [&first, &triage, &last, &losses, &omissions, &times].iter().map(|part| part.0.len()).sum();
    Page::new(&format!("{name}: {}", run.summary.run))
        .heading(name)
        .style(STYLE)
        .wide()
        .introduction(html! { (introduction(run, summary)) (clusters::findings(by_cluster)) (failures::known(summary, &causes)) })
        .section("triage", "Flakes and known failures", triage)
        .section("certificate", "Can this be certified?", first)
        .section("failures", &title(summary, &causes), failures::section(run, summary, &causes, others))
        .section("losses", "Lost, cancelled, and omitted", losses)
        .section("skipped", "What did not run", omissions)
        .section("times", "Timeline", times)
        .section("targets", "Targets", targets::section(run, summary))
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

fn title(summary: &Summary<'_>, causes: &[Cause<'_>]) -> String {
    let failing = causes.iter().filter(|cause| cause.kind != Kind::Cancelled);
    match failing.map(|cause| cause.members.len()).sum::<usize>() {
        0 if has_not_passed(summary) => format!("The run is {}", summary.outcome()),
        0 => "Nothing failed".to_owned(),
        n => count(n, "failure"),
    }
}

/// Whether the run has a verdict, and did not pass.
fn has_not_passed(summary: &Summary<'_>) -> bool {
    summary.verdict.is_some_and(|verdict| verdict != Verdict::Passed)
}

fn introduction(run: &Run, summary: &Summary<'_>) -> Markup {
    let files = &run.summary;
    let by = match files.multibeam.as_str() {
        "" => String::new(),
        version => format!(", Multibeam {version}"),
    };
    html! {
        p {
            (badge(state(summary.verdict), &summary.outcome())) (summary.caveat()) " "
            (visible(&files.run))
            @if !files.started.is_zero() { ", started " (clock_with_date(&files.started)) }
            @if let Some(ended) = &files.ended { ", took " (span(ended.since(&files.started))) }
            (visible(&by))
        }
        @if let Some(remark) = summary.remark() { p { (prose(&sentence(&remark))) } }
        @for (target, read) in files.targets.iter().zip(&run.targets).filter(|(of, _)| of.verdict == Some(Verdict::Passed)) {
            @if let End::Incomplete(reason) = read.reported.outcomes.end(Stated::Passed) {
                p { strong { (visible(&target.name)) ": " } (visible(&reason.to_string())) ", so a gate is inconclusive." }
            }
        }
        @for resumed in &files.resumed { p { "Resumed " (clock_with_date(resumed)) "." } }
        @if let Some(by) = &files.cancelled_by { p { (visible(&compat::cancelled(by))) } }
        @if let Some(other) = &files.rerun_of { p { "Repeats the failures of run " (visible(other)) "." } }
    }
}

/// How a verdict is shown.
fn state(verdict: Option<Verdict>) -> State {
    match verdict {
        Some(Verdict::Passed) => State::Passed,
        Some(Verdict::Failed) => State::Failed,
        Some(Verdict::Incomplete) => State::Interrupted,
        Some(Verdict::Environment) => State::Lost,
        None => State::Missing,
    }
}
