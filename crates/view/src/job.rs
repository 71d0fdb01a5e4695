//! The summary and the annotations of a job on GitHub. They say what the summary in a terminal says, but begin with
//! why the run did not pass.

use std::fmt::Write as _;

use multibeam_model::github::{data, property};
use multibeam_model::markdown::{block, code};
use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_results::summary::{RunState, Summary};
use multibeam_results::{Conclusion, RunJson};
use multibeam_runner::shards::Shard;
use multibeam_text::{clean, clean_lines, cut, fit};

use super::failed::{MAX_CAUSES, MAX_FAILURES, MESSAGE_LINES, Reported, describe, excerpt, title};
use super::failures::{Failing, by_spec};
use super::summary::table;
use crate::style::Style;

/// How many errors GitHub shows for a step.
const MAX_ANNOTATIONS: usize = 10;

/// Most columns of a name, or of a line of a message.
const MAX_COLUMNS: usize = 400;

/// Most bytes of a cause or a note.
const MAX_TEXT: usize = 2000;

/// GitHub drops a summary of more than 1 MiB. This leaves room for the lines that end it.
const MAX_SUMMARY: usize = 900 << 10;

/// A run, with what its reports say about failures.
#[derive(Debug)]
pub struct JobView<'a> {
    /// The run's `run.json`.
    pub run: &'a RunJson,
    /// The last status of the run.
    pub status: &'a RunStatus,
    /// What the run's reports say about its failures.
    pub reported: &'a Reported,
}

/// The summary in Markdown, with sections on flakes and known failures.
#[doc(hidden)]
#[must_use]
pub fn markdown(run: &RunJson, summary: &Summary<'_>, reported: &Reported) -> String {
    let mut parts = vec![format!("## {}\n", headline(run, summary))];
    parts.extend(summary.remark().map(|remark| code(&line(&remark)) + "\n"));
    for (title, more) in causes(reported) {
        parts.push(format!("**Cause:** {}\n\n{}", code(&title), block("text", &more)));
    }
    for (target, cause) in incomplete(summary) {
        parts.push(format!("**Not everything ran in {}:** {}\n", code(&target), code(&cause)));
    }
    let sections = summary.conclusion.iter().flat_map(Conclusion::sections);
    parts.extend(sections.map(|section| crate::triage::markdown(&section)));
    let failing = by_spec(summary);
    if !failing.is_empty() {
        parts.push(format!("### {}\n", title(summary, &failing)));
    }
    for one in failing.iter().take(MAX_FAILURES) {
        let (name, reason) =
            (code(&line(one.spec)), block("text", &reason(summary, reported, one)));
        parts.push(format!("**{}** {name}\n\n{reason}", one.state));
    }
    if failing.len() > MAX_FAILURES {
        parts.push(format!("And {} more, all in the HTML report.\n", failing.len() - MAX_FAILURES));
    }
    let targets = Vec::from_iter(table(summary).iter().map(|line| line.paint(Style::PLAIN)));
    parts.push(block("text", &targets.join("\n")));
    parts.extend(run.notes.iter().map(|note| format!("- {}\n", code(&clean(cut(note, MAX_TEXT))))));
    let mut out = String::new();
    for part in parts {
        if out.len() + part.len() <= MAX_SUMMARY {
            let _ = writeln!(out, "{part}");
        }
    }
    if run.targets.is_empty() {
        return out;
    }
    out + &format!("All details are in `index.html` of run {}.\n", code(&clean(&run.run)))
}

/// The annotations, with known failures last. A job that passes gets warnings instead.
#[doc(hidden)]
#[must_use]
pub fn annotations(run: &RunJson, summary: &Summary<'_>, reported: &Reported) -> String {
    let conclusion = summary.conclusion.as_ref();
    let level = if conclusion.is_some_and(Conclusion::has_passed) { "warning" } else { "error" };
    let notes = conclusion.and_then(|conclusion| conclusion.triage().notes.as_ref());
    let known = || notes.iter().flat_map(|notes| &notes.known);
    let incomplete = incomplete(summary)
        .map(|(target, cause)| (format!("Not everything ran in {target}"), cause));
    let mut failing = by_spec(summary);
    failing.sort_by_key(|one| known().any(|note| note.spec == one.spec));
    let failures = failing.iter().map(|one| (line(one.spec), reason(summary, reported, one)));
    let mut errors =
        Vec::from_iter(causes(reported).chain(incomplete).chain(failures).take(MAX_ANNOTATIONS));
    if errors.is_empty() && summary.verdict != Some(Verdict::Passed) {
        let reasons = match conclusion.filter(|_| run.verdict == Some(Verdict::Passed)) {
            Some(conclusion) => conclusion.reasons(),
            None => run.not_certifiable.clone(),
        };
        errors.push((headline(run, summary), clean_lines(cut(&reasons.join("\n"), MAX_TEXT))));
    }
    let error = |(title, text): &(String, String)| {
        format!("::{level} title={}::{}\n", property(title), data(text))
    };
    errors.iter().map(error).collect()
}

/// The known causes, each with its proof and what to do.
fn causes(reported: &Reported) -> impl Iterator<Item = (String, String)> {
    reported.causes.iter().take(MAX_CAUSES).map(describe).map(|(title, more)| {
        (line(&title), Vec::from_iter(more.iter().map(|text| line(text))).join("\n"))
    })
}

fn headline(run: &RunJson, summary: &Summary<'_>) -> String {
    let shard = run.targets.first().and_then(|target| Shard::of(&target.labels));
    let what = shard.map_or("The run".to_owned(), |shard| format!("Shard {shard}"));
    let link = match summary.verdict {
        Some(Verdict::Passed | Verdict::Failed) => "",
        None if summary.state == RunState::Died => "",
        None if summary.state == RunState::Unknown => "'s state is",
        _ => " is",
    };
    format!("{what}{link} {}{}", summary.outcome(), summary.caveat())
}

/// The targets in which specs were not run, and why.
fn incomplete(summary: &Summary<'_>) -> impl Iterator<Item = (String, String)> {
    let targets = summary.status.targets.iter().zip(&summary.targets);
    targets.filter(|(target, _)| target.verdict != Some(Verdict::Passed)).filter_map(
        |(target, own)| {
            Some((line(&target.name), clean(cut(&own.cause.as_ref()?.to_string(), MAX_TEXT))))
        },
    )
}

/// The message of a failure, its place in the source, and its targets.
fn reason(summary: &Summary<'_>, reported: &Reported, one: &Failing<'_>) -> String {
    let reason = reported.reason(one);
    let mut lines = excerpt(reason.map_or(one.message, |reason| &reason.message), MESSAGE_LINES);
    let place = reason.map(|reason| &reason.place).filter(|place| !place.is_empty());
    lines.extend(place.map(|place| format!("at {place}")));
    if summary.targets.len() > 1 {
        let names = one.targets.iter().map(|at| summary.status.targets[*at].name.as_str());
        lines.push(format!("in {}", Vec::from_iter(names).join(", ")));
    }
    Vec::from_iter(lines.iter().map(|text| line(text))).join("\n")
}

fn line(text: &str) -> String {
    fit(&clean(text), MAX_COLUMNS)
}
