//! Renders the HTML report of a run.

mod budget;
pub mod certificate;
mod clusters;
mod failures;
pub mod formatting;
mod losses;
mod omissions;
mod plugins;
mod targets;
#[cfg(test)]
mod tests;
mod times;

use std::collections::{BTreeMap, BTreeSet};

use formatting::{count, format_date_time, join_with_and, render_message};
use multibeam_ginkgo::report::GoTime;
use multibeam_html::{Markup, Page, State, badge, html, short_duration};
use multibeam_model::outcome::Verdict;
use multibeam_reader::groups::{Failure, FailureGroup, GroupKey};
use multibeam_reader::{ReportedRunStatus, TargetRunStatus};
use multibeam_run_format::plugins::PluginJson;
use multibeam_run_format::summary::{Summary, describe_failures_outside_of_specs, resumed_suffix};
use multibeam_text::{escape_unprintable, shorten, to_sentence};

use crate::clusters::ClusterBreakdown;
use crate::input::ReportInput;
use crate::stored;
use crate::timeline::executions;
use crate::triage::triage_document;

/// CSS specific to this report.
const STYLE: &str = include_str!("page/style.css");

/// The maximum number of failures that get links in the timeline. This bounds the page size, since each link in a chart
/// repeats its spec's name.
const MAX_LINKS: usize = 500;

/// With more clusters than this, the headline counts them instead of naming them.
const MAX_NAMED_CLUSTERS: usize = 6;

/// The link to the details of each spec's first failure, by its name.
type FailureLinks<'a> = BTreeMap<&'a str, String>;

/// Renders the HTML report of a run.
pub fn render_report(run: &ReportInput) -> String {
    let ReportInput { summary, plugins, by_cluster, .. } = run;
    let causes = run.results.failure_groups();
    let targets = &run.results.targets;
    let ran: Vec<_> =
        targets.iter().map(|target| executions(target, MAX_LINKS / targets.len())).collect();
    let mut links = FailureLinks::new();
    for Failure { target, test, .. } in
        causes.iter().flat_map(|group| &group.failures).take(MAX_LINKS)
    {
        links.entry(&test.name).or_insert_with(|| format!("#{}", targets[*target].anchor(test)));
    }
    let name = &display_name(run);
    let losses = losses::section(run, summary);
    let empty = html! {};
    let (certificate_line, certificate_section, certificate_footnote) =
        if certificate::is_certification_run(run) {
            (empty.clone(), certificate::section(run, &links), empty)
        } else {
            (certificate::short_answer(run), empty, certificate::short_section(run, &links))
        };
    let times = times::section(run, &ran);
    let triage = triage_document(summary).markup();
    let omissions = omissions::section(run);
    let other_bytes =
        [&certificate_section, &triage, &certificate_footnote, &losses, &omissions, &times]
            .iter()
            .map(|part| part.0.len())
            .sum();
    Page::new(&format!("{name}: {}", run.summary.run))
        .heading(name)
        .style(STYLE)
        .wide()
        .introduction(html! { (headline(run, summary, plugins)) (certificate_line) (introduction(run, summary)) (clusters::concentrated_failures(by_cluster)) (failures::known_cause_links(summary, &causes)) })
        .section("certificate", "Can this be certified?", certificate_section)
        .section("triage", "Flakes and known failures", triage)
        .section("failures", failures_title(&causes), failures::section(run, summary, &causes, &ran, other_bytes))
        .section("losses", "Problems during the run", losses)
        .section("skipped", "Skipped specs and unmatched filters", omissions)
        .section("times", "Timeline", times)
        .section("targets", "Targets", targets::section(run, summary))
        .section("clusters", "Clusters", ClusterBreakdown::table(by_cluster).markup())
        .section("plugins", "Plugins", plugins::section(run, plugins))
        .section("certificate", "Certification", certificate_footnote)
        .render()
}

/// The run's name. An unnamed run is described by its suite.
fn display_name(run: &ReportInput) -> String {
    let summary = &run.summary;
    if !["", "run"].contains(&summary.name.as_str()) {
        return summary.name.clone();
    }
    let suite = run.results.targets.iter().find_map(|target| target.suites.first());
    let suite = suite.map(|suite| suite.suite_description.as_str()).filter(|text| !text.is_empty());
    match (suite, run.record()) {
        (Some(suite), Some(_)) => shorten(suite, 100).to_string(),
        _ => summary.run.clone(),
    }
}

fn failures_title(causes: &[FailureGroup<'_>]) -> &'static str {
    if causes.is_empty() {
        "Flaky tests"
    } else if causes.iter().all(|cause| cause.key == GroupKey::Interrupted) {
        "Interrupted specs"
    } else {
        "Failures"
    }
}

/// The verdict, the counts, the clusters, and the time: `446 specs passed · clusters a and b · took 10m25s`.
fn headline(run: &ReportInput, summary: &Summary<'_>, plugins: &[Vec<PluginJson>]) -> Markup {
    let targets = &summary.targets;
    let counts = summary.counts();
    let has_only_specs = run.recorded_targets().iter().any(|target| target.suite.is_some())
        && plugins.iter().all(Vec::is_empty);
    let noun = if has_only_specs { "spec" } else { "test" };
    let mut text = format!("{} passed", count(counts.passed as usize, noun));
    for (label, number) in counts.labeled() {
        let label =
            if label == "not run" && summary.verdict.is_none() { "remaining" } else { label };
        if number > 0 && label != "passed" {
            text += &format!(", {number} {label}");
        }
    }
    let other_failures = describe_failures_outside_of_specs(targets);
    text += &other_failures;
    if targets.len() > 1 {
        text += &format!(" · {}", count(targets.len(), "target"));
    }
    text += &match &used_clusters(run)[..] {
        [] => String::new(),
        [only] => format!(" · cluster {only}"),
        many if many.len() > MAX_NAMED_CLUSTERS => format!(" · {} clusters", many.len()),
        several => format!(" · clusters {}", join_with_and(several)),
    };
    if let Some(took) = summary.verdict.and(summary.elapsed()) {
        text += &format!(" · took {}{}", short_duration(took), resumed_suffix(summary.is_resumed));
    }
    let counts_look_passed = [counts.failed, counts.interrupted, counts.lost, counts.not_run]
        == [0; 4]
        && other_failures.is_empty();
    html! {
        p.headline {
            (badge(verdict_badge_state(summary.verdict), &summary.outcome_text()))
            @match summary.verdict_caveat().as_str() { "" => " ", caveat => { (caveat) " · " } }
            (escape_unprintable(&text))
        }
        @if counts_look_passed && summary.verdict.is_some_and(|verdict| verdict != Verdict::Passed) {
            p { "No " (noun) " failed, but the run did not pass. See below for the reason." }
        }
    }
}

/// The clusters on which a suite or a plugin ran. Other tools do not record them.
fn used_clusters(run: &ReportInput) -> Vec<String> {
    let mut clusters = BTreeSet::new();
    let Some(record) = run.record() else { return Vec::new() };
    for target in &record.targets {
        clusters.extend(target.sessions.iter().map(|session| session.cluster.clone()));
        if record.has_only_plugins(target) {
            clusters.extend(target.clusters.iter().cloned());
        }
    }
    clusters.into_iter().collect()
}

fn introduction(run: &ReportInput, summary: &Summary<'_>) -> Markup {
    let targets = summary.targets.iter().zip(&run.results.targets);
    html! {
        @if let Some(remark) = summary.state_explanation() { p { (render_message(&to_sentence(&remark))) } }
        @for (target, results) in targets.filter(|(target, _)| target.verdict == Some(Verdict::Passed)) {
            @if let TargetRunStatus::Incomplete(reason) = results.status_with(ReportedRunStatus::Passed) {
                p { strong { (escape_unprintable(&target.name)) ": " } (escape_unprintable(&reason.to_string())) ", so a gate is inconclusive." }
            }
        }
        @if let Some(record) = run.record() {
            @if let Some(by) = &record.cancelled_by { p { (escape_unprintable(&stored::describe_cancellation(by))) } }
            @if let Some(other) = &record.rerun_of { p { "Repeats the failures of run " (escape_unprintable(other)) "." } }
        }
        p.muted {
            "Run " (escape_unprintable(&summary.run))
            @if let Some(record) = run.record() {
                ", started " (format_date_time(&record.started))
                @for resumed in &record.resumed { ", resumed " (format_date_time(resumed)) }
                ", seed " (record.seed)
                @if !record.multibeam.is_empty() { ", Multibeam " (escape_unprintable(&record.multibeam)) }
            } @else if summary.started.0 != 0 {
                ", started " (format_date_time(&GoTime::from_unix_nanos(summary.started.0)))
            }
        }
    }
}

/// The badge state for a verdict.
fn verdict_badge_state(verdict: Option<Verdict>) -> State {
    match verdict {
        Some(Verdict::Passed) => State::Passed,
        Some(Verdict::Failed) => State::Failed,
        Some(Verdict::Incomplete) => State::Interrupted,
        Some(Verdict::Environment) => State::Lost,
        None => State::Missing,
    }
}
