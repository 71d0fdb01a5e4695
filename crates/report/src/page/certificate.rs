//! Whether the results prove conformance.

use std::collections::BTreeMap;

use multibeam_pages::{Column, Markup, State, badge, html, table, verdict, visible};

use super::Links;
use super::words::list;
use crate::input::{Answer, Certificate, Problem, Run};

/// So many mistakes of a kind are listed.
const MOST_FINDINGS: usize = 100;

pub(super) fn section(run: &Run, links: &Links<'_>) -> Markup {
    if run.targets.iter().all(|target| target.certificate.is_none()) {
        return html! {
            p { "No conformance test ran, so there is nothing to certify." }
            (others(run))
        };
    }
    let nothing = nothing();
    let targets = run.summary.targets.iter().zip(&run.targets);
    let targets: Vec<(&str, &Certificate)> = targets
        .map(|(summary, target)| (&*summary.name, target.certificate.as_ref().unwrap_or(&nothing)))
        .collect();
    let (answer, words) = whole(run, &targets);
    let rows = html! {
        @for (name, certificate) in &targets {
            tr {
                th.short scope="row" { (visible(name)) }
                td { (self::answer(certificate.answer)) }
                td { (visible(&certificate.release)) }
                td.number {
                    @match certificate.passed {
                        Some(0) if certificate.required == 0 => "none",
                        Some(passed) => { (passed) " of " (certificate.required) },
                        None => "unknown",
                    }
                }
            }
        }
    };
    let columns = [
        Column::Text("Target"),
        Column::Text("Certifiable"),
        Column::Text("Release"),
        Column::Number("Required tests passed"),
    ];
    html! {
        (verdict(answer, &words))
        (table("What each target proves", &columns, &rows))
        @for (name, certificate) in &targets {
            @for (at, problem) in certificate.problems.iter().enumerate() {
                (one((targets.len() > 1).then_some(name), problem, at == 0, links))
            }
        }
        (others(run))
    }
}

/// What a target proves in which no conformance test ran.
fn nothing() -> Certificate {
    Certificate {
        answer: Answer::No,
        release: String::new(),
        required: 0,
        passed: Some(0),
        problems: Vec::new(),
        listed: BTreeMap::new(),
    }
}

/// The answer for the whole run.
fn whole(run: &Run, targets: &[(&str, &Certificate)]) -> (State, String) {
    let of = |answer: Answer| -> Vec<String> {
        let names = targets.iter().filter(|(_, certificate)| certificate.answer == answer);
        names.map(|(name, _)| (*name).to_owned()).collect()
    };
    let (yes, unknown, no) = (of(Answer::Yes), of(Answer::Unknown), of(Answer::No));
    if yes.len() == targets.len() {
        return match run.summary.not_certifiable.is_empty() || run.commands.is_none() {
            true => (State::Passed, "Yes. All required tests passed.".to_owned()),
            false => (
                State::Flaky,
                "All required tests passed, but something else prevents a certificate.".to_owned(),
            ),
        };
    }
    if yes.is_empty() && no.is_empty() {
        return (State::Missing, "That cannot be told from these results.".to_owned());
    }
    if yes.is_empty() && unknown.is_empty() {
        return (State::Failed, "No.".to_owned());
    }
    let mut parts = Vec::new();
    for (word, names) in [("Yes for", yes), ("No for", no), ("Unknown for", unknown)] {
        if !names.is_empty() {
            parts.push(format!("{word} {}", list(&names)));
        }
    }
    (State::Failed, parts.join(". ") + ".")
}

fn answer(answer: Answer) -> Markup {
    match answer {
        Answer::Yes => badge(State::Passed, "yes"),
        Answer::Unknown => badge(State::Missing, "unknown"),
        Answer::No => badge(State::Failed, "no"),
    }
}

/// Only the first problem of a target is open. The others mostly follow from it.
fn one(target: Option<&str>, problem: &Problem, is_first: bool, links: &Links<'_>) -> Markup {
    let number = problem.findings.len();
    html! {
        details open[is_first && problem.counts && number <= 10] {
            summary {
                @if let Some(target) = target { (visible(target)) ": " }
                (visible(&problem.title)) " (" (number) ")"
                @if !problem.counts { span.muted { " does not prevent a certificate" } }
            }
            ul.problems {
                @for finding in problem.findings.iter().take(MOST_FINDINGS) {
                    li { (linked(finding, links)) }
                }
                @if number > MOST_FINDINGS {
                    li { "and " (number - MOST_FINDINGS) " more; " code { "multibeam verify" } " lists all" }
                }
            }
            @if !problem.advice.is_empty() { p.muted { "What to do: " (visible(&problem.advice)) } }
        }
    }
}

/// A finding, with a link if it is the name of something that failed.
fn linked(finding: &str, links: &Links<'_>) -> Markup {
    match links.get(finding) {
        Some(link) => html! { a href=(link) { (visible(finding)) } },
        None => html! { (visible(finding)) },
    }
}

/// What the run itself says.
fn others(run: &Run) -> Markup {
    let summary = &run.summary;
    let reasons = &summary.not_certifiable;
    html! {
        @if !reasons.is_empty() {
            p { "What prevents a certificate, according to the run:" }
            ul.problems { @for reason in reasons { li { (visible(reason)) } } }
        }
        @if !summary.notes.is_empty() {
            p { "What reviewers may ask about:" }
            ul.problems { @for note in &summary.notes { li { (visible(note)) } } }
        }
    }
}
