//! The summary of a run in Markdown, for a ticket or a job of GitHub Actions, and the annotations of such a job. Both put
//! the reasons for a failed run first.

use multibeam_html::State;
use multibeam_html::document::{Block, Document, Phrase};
use multibeam_html_report::clusters::ClusterBreakdown;
use multibeam_html_report::commands::Commands;
use multibeam_html_report::findings::HtmlReport;
use multibeam_html_report::triage::triage_document;
use multibeam_model::outcome::Verdict;
use multibeam_reader::groups::{Failure, FailureGroup};
use multibeam_run_format::Conclusion;
use multibeam_run_format::summary::{RunState, Summary};
use multibeam_shards::Shard;
use multibeam_text::Style;
use multibeam_text::github::{escape_message, escape_property};
use multibeam_text::message::excerpt;
use multibeam_text::{Role, count};
use multibeam_text::{fit_to_width, sanitize_line, sanitize_lines, truncate_to_bytes};

use super::summary::targets_table;
use crate::failures::{Failures, results_from_status};
use crate::setup::setup_blocks;
use crate::summary::ALL_IN_REPORT;

/// How many errors GitHub shows for a step.
const MAX_ANNOTATIONS: usize = 10;

/// The width limit for a name or a message line.
const MAX_COLUMNS: usize = 400;
/// How many lines of a message an annotation has.
const MESSAGE_LINES: usize = 12;

/// The size limit for a cause or a note.
const MAX_TEXT_BYTES: usize = 2000;

/// The summary in Markdown: the verdict, the causes and failures, flakes and known failures, and the counts.
pub fn summary_markdown(summary: &Summary<'_>, report: &HtmlReport, commands: &Commands) -> String {
    let mut blocks = vec![Block::Verdict(State::Missing, Phrase::words(headline(summary, report)))];
    blocks.extend(summary.state_explanation().map(|remark| Block::note(Role::Plain, remark)));
    for (target, cause) in incomplete_targets(summary) {
        blocks.push(Block::Paragraph(
            Role::Warn,
            Phrase::words("not everything ran in ").quote(target).and(": ").quote(cause),
        ));
    }
    let targets: Vec<_> =
        targets_table(summary).iter().map(|line| line.paint(Style::PLAIN)).collect();
    blocks.push(Block::Details(String::new(), targets.join("\n")));
    if let Some(run) = &summary.record {
        blocks.extend(setup_blocks(run, &report.results));
    }
    blocks.extend(ClusterBreakdown::table(&report.by_cluster).blocks);
    blocks.extend(triage_document(summary).blocks);
    let fallback = results_from_status(summary, &report.results);
    blocks.extend(
        Failures::new(summary, fallback.as_ref().unwrap_or(&report.results), Some(commands), None)
            .with_plain_commands()
            .blocks(),
    );
    if let Some(run) = &summary.record {
        blocks.push(Block::names(run.notes.iter().map(ToString::to_string)));
        let words =
            Phrase::words("all details are in `index.html` of run ").quote(&run.run).and(".");
        blocks.push(Block::Paragraph(Role::Plain, words));
    }
    Document { blocks, rest: ALL_IN_REPORT }.markdown()
}

/// Workflow commands that annotate the job with its failures, known failures last. The annotations are errors, or
/// warnings if the job passes.
pub fn job_annotations(summary: &Summary<'_>, report: &HtmlReport) -> String {
    let conclusion = summary.conclusion.as_ref();
    let level = if conclusion.is_some_and(Conclusion::has_passed) { "warning" } else { "error" };
    let known_failure_report =
        conclusion.and_then(|conclusion| conclusion.triage().known_failures.as_ref());
    let known_failures = || {
        known_failure_report.iter().flat_map(|known_failure_report| &known_failure_report.matched)
    };
    let incomplete = incomplete_targets(summary)
        .map(|(target, cause)| (format!("Not everything ran in {target}"), cause));
    let fallback = results_from_status(summary, &report.results);
    let failures = Failures::new(summary, fallback.as_ref().unwrap_or(&report.results), None, None);
    let groups = failures.groups();
    let causes = groups.iter().filter_map(|group| {
        let cause = group.cause.as_ref()?;
        let title = format!("{} ({})", cause.headline(), count(group.by_test().count(), "spec"));
        let lines: Vec<_> =
            cause.proof.iter().chain([&cause.advice]).map(|line| escape_and_fit(line)).collect();
        Some((escape_and_fit(&title), lines.join("\n")))
    });
    let mut failing: Vec<_> = groups.iter().flat_map(FailureGroup::by_test).collect();
    failing.sort_by_key(|failures| known_failures().any(|note| note.spec == failures[0].test.name));
    let failing = failing.into_iter().map(|of_test| {
        let Failure { test, attempt, .. } = of_test[0];
        let mut lines = vec![excerpt(&attempt.message(), MESSAGE_LINES, MAX_COLUMNS)];
        lines.extend(
            attempt
                .failures
                .iter()
                .filter(|failure| !failure.location.is_empty())
                .take(1)
                .map(|failure| format!("at {}", failure.place())),
        );
        lines.extend(failures.whereabouts(of_test));
        (escape_and_fit(&test.title()), sanitize_lines(&lines.join("\n")))
    });
    let mut annotations: Vec<_> =
        causes.chain(incomplete).chain(failing).take(MAX_ANNOTATIONS).collect();
    if annotations.is_empty() && summary.verdict != Some(Verdict::Passed) {
        let record = summary.record.as_ref();
        let have_tests_passed = record.is_some_and(|run| run.verdict == Some(Verdict::Passed));
        let reasons = match conclusion {
            Some(conclusion) if have_tests_passed => conclusion.reasons(),
            _ => record
                .iter()
                .flat_map(|run| &run.not_certifiable)
                .map(ToString::to_string)
                .collect(),
        };
        annotations.push((
            headline(summary, report),
            sanitize_lines(truncate_to_bytes(&reasons.join("\n"), MAX_TEXT_BYTES)),
        ));
    }
    let format_annotation = |(title, text): &(String, String)| {
        format!("::{level} title={}::{}\n", escape_property(title), escape_message(text))
    };
    annotations.iter().map(format_annotation).collect()
}

fn headline(summary: &Summary<'_>, report: &HtmlReport) -> String {
    let shard =
        report.results.targets.first().and_then(|target| Shard::from_labels(&target.labels));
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
    summary.targets.iter().filter(|target| target.verdict != Some(Verdict::Passed)).filter_map(
        |target| {
            Some((
                escape_and_fit(&target.name),
                sanitize_line(truncate_to_bytes(
                    &target.cause.as_ref()?.to_string(),
                    MAX_TEXT_BYTES,
                )),
            ))
        },
    )
}

fn escape_and_fit(text: &str) -> String {
    fit_to_width(&sanitize_line(text), MAX_COLUMNS)
}
