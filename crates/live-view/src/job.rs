//! The job summary and annotations for GitHub Actions. Both show the same information as the terminal summary, but put
//! the reasons for a failed run first.

use std::fmt::Write as _;

use multibeam_model::outcome::Verdict;
use multibeam_run_format::summary::{RunState, Summary};
use multibeam_run_format::{Conclusion, RunJson};
use multibeam_shards::Shard;
use multibeam_text::github::{escape_message, escape_property};
use multibeam_text::markdown::{code, code_block};
use multibeam_text::{fit_to_width, sanitize_line, sanitize_lines, truncate_to_bytes};

use super::failed::{
    MAX_CAUSES, MAX_FAILURES, MESSAGE_LINES, RunFailureDetails, describe_cause, failures_title,
    message_excerpt,
};
use super::failures::{FailingSpec, failures_by_spec};
use super::summary::targets_table;
use crate::style::Style;

/// How many errors GitHub shows for a step.
const MAX_ANNOTATIONS: usize = 10;

/// The width limit for a name or a message line.
const MAX_COLUMNS: usize = 400;

/// The size limit for a cause or a note.
const MAX_TEXT_BYTES: usize = 2000;

/// GitHub drops a summary of more than 1 MiB. This limit leaves space for the closing line.
const MAX_SUMMARY_BYTES: usize = 900 << 10;

/// The summary in Markdown, with sections on flakes and known failures.
pub fn job_summary_markdown(
    run: &RunJson,
    summary: &Summary<'_>,
    details: &RunFailureDetails,
) -> String {
    let mut parts = vec![format!("## {}\n", headline(run, summary))];
    parts.extend(summary.state_explanation().map(|remark| code(&escape_and_fit(&remark)) + "\n"));
    for (title, body) in causes(details) {
        parts.push(format!("**Cause:** {}\n\n{}", code(&title), code_block("text", &body)));
    }
    for (target, cause) in incomplete_targets(summary) {
        parts.push(format!("**Not everything ran in {}:** {}\n", code(&target), code(&cause)));
    }
    let sections = summary.conclusion.iter().flat_map(Conclusion::display_sections);
    parts.extend(sections.map(|section| crate::triage::markdown(&section)));
    let failing = failures_by_spec(summary);
    if !failing.is_empty() {
        parts.push(format!("### {}\n", failures_title(summary, &failing)));
    }
    for entry in failing.iter().take(MAX_FAILURES) {
        let (name, reason) = (
            code(&escape_and_fit(entry.spec)),
            code_block("text", &failure_text(summary, details, entry)),
        );
        parts.push(format!("**{}** {name}\n\n{reason}", entry.state));
    }
    if failing.len() > MAX_FAILURES {
        parts.push(format!("And {} more, all in the HTML report.\n", failing.len() - MAX_FAILURES));
    }
    let targets =
        Vec::from_iter(targets_table(summary).iter().map(|line| line.paint(Style::PLAIN)));
    parts.push(code_block("text", &targets.join("\n")));
    parts.extend(run.notes.iter().map(|note| {
        format!(
            "- {}\n",
            code(&sanitize_line(truncate_to_bytes(&note.to_string(), MAX_TEXT_BYTES)))
        )
    }));
    let mut out = String::new();
    for part in parts {
        if out.len() + part.len() <= MAX_SUMMARY_BYTES {
            let _ = writeln!(out, "{part}");
        }
    }
    if run.targets.is_empty() {
        return out;
    }
    out + &format!("All details are in `index.html` of run {}.\n", code(&sanitize_line(&run.run)))
}

/// Workflow commands that annotate the job with its failures, known failures last. The annotations are errors, or
/// warnings if the job passes.
pub fn job_annotations(
    run: &RunJson,
    summary: &Summary<'_>,
    details: &RunFailureDetails,
) -> String {
    let conclusion = summary.conclusion.as_ref();
    let level = if conclusion.is_some_and(Conclusion::has_passed) { "warning" } else { "error" };
    let known_failure_report =
        conclusion.and_then(|conclusion| conclusion.triage().known_failures.as_ref());
    let known_failures = || {
        known_failure_report.iter().flat_map(|known_failure_report| &known_failure_report.matched)
    };
    let incomplete = incomplete_targets(summary)
        .map(|(target, cause)| (format!("Not everything ran in {target}"), cause));
    let mut failing = failures_by_spec(summary);
    failing.sort_by_key(|entry| known_failures().any(|note| note.spec == entry.spec));
    let failures = failing
        .iter()
        .map(|entry| (escape_and_fit(entry.spec), failure_text(summary, details, entry)));
    let mut annotations =
        Vec::from_iter(causes(details).chain(incomplete).chain(failures).take(MAX_ANNOTATIONS));
    if annotations.is_empty() && summary.verdict != Some(Verdict::Passed) {
        let reasons = match conclusion.filter(|_| run.verdict == Some(Verdict::Passed)) {
            Some(conclusion) => conclusion.reasons(),
            None => run.not_certifiable.iter().map(ToString::to_string).collect(),
        };
        annotations.push((
            headline(run, summary),
            sanitize_lines(truncate_to_bytes(&reasons.join("\n"), MAX_TEXT_BYTES)),
        ));
    }
    let format_annotation = |(title, text): &(String, String)| {
        format!("::{level} title={}::{}\n", escape_property(title), escape_message(text))
    };
    annotations.iter().map(format_annotation).collect()
}

/// The title and the text (evidence and advice) of each known cause.
fn causes(details: &RunFailureDetails) -> impl Iterator<Item = (String, String)> {
    details.causes.iter().take(MAX_CAUSES).map(describe_cause).map(|(title, body)| {
        (
            escape_and_fit(&title),
            Vec::from_iter(body.iter().map(|text| escape_and_fit(text))).join("\n"),
        )
    })
}

fn headline(run: &RunJson, summary: &Summary<'_>) -> String {
    let shard = run.targets.first().and_then(|target| Shard::from_labels(&target.labels));
    let subject = shard.map_or("The run".to_owned(), |shard| format!("Shard {shard}"));
    let verb = match summary.verdict {
        Some(Verdict::Passed | Verdict::Failed) => "",
        None if summary.state == RunState::Died => "",
        None if summary.state == RunState::Unknown => "'s state is",
        _ => " is",
    };
    format!("{subject}{verb} {}{}", summary.outcome_text(), summary.verdict_caveat())
}

/// The targets in which specs were not run, and why.
fn incomplete_targets(summary: &Summary<'_>) -> impl Iterator<Item = (String, String)> {
    let targets = summary.status.targets.iter().zip(&summary.targets);
    targets.filter(|(target, _)| target.verdict != Some(Verdict::Passed)).filter_map(
        |(target, target_summary)| {
            Some((
                escape_and_fit(&target.name),
                sanitize_line(truncate_to_bytes(
                    &target_summary.cause.as_ref()?.to_string(),
                    MAX_TEXT_BYTES,
                )),
            ))
        },
    )
}

/// A failure's message, source location, and targets.
fn failure_text(
    summary: &Summary<'_>,
    details: &RunFailureDetails,
    entry: &FailingSpec<'_>,
) -> String {
    let reason = details.reason(entry);
    let mut lines =
        message_excerpt(reason.map_or(entry.message, |reason| &reason.message), MESSAGE_LINES);
    let location = reason.map(|reason| &reason.place).filter(|location| !location.is_empty());
    lines.extend(location.map(|location| format!("at {location}")));
    if summary.targets.len() > 1 {
        let names = entry.targets.iter().map(|index| summary.status.targets[*index].name.as_str());
        lines.push(format!("in {}", Vec::from_iter(names).join(", ")));
    }
    Vec::from_iter(lines.iter().map(|text| escape_and_fit(text))).join("\n")
}

fn escape_and_fit(text: &str) -> String {
    fit_to_width(&sanitize_line(text), MAX_COLUMNS)
}
