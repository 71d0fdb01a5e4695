//! The section of the HTML report on infrastructure problems: lost attempts (spec executions that ended without a
//! result), specs that were not run, and refused workers.

use std::collections::BTreeSet;

use multibeam_html::{Column, Markup, State, badge, html, table};
use multibeam_model::spec_text::collapse_white_space;
use multibeam_reader::evidence::describe_lost_files;
use multibeam_reader::{NoResultCause, Outcome, TargetRun};
use multibeam_run_format::run_json::LostAttemptJson;
use multibeam_run_format::summary::{Summary, TargetSummary};
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_text::{escape_unprintable, to_sentence};

use super::formatting::{count, format_time, render_message};
use crate::input::ReportInput;

/// How many lost attempts are listed for each target.
const MAX_LOSSES: usize = 200;

pub(super) fn section(run: &ReportInput, summary: &Summary<'_>) -> Markup {
    let targets = summary.targets.iter().zip(&run.results.targets).enumerate();
    let parts: Vec<Markup> = targets
        .map(|(index, (target, results))| {
            target_losses(run, run.recorded_targets().get(index), target, results)
        })
        .filter(|part| !part.0.is_empty())
        .collect();
    html! {
        @for problem in run.record().into_iter().flat_map(RunJson::own_problems) { p { (render_message(&to_sentence(&problem.to_string()))) } }
        @for part in &parts { (part) }
        @for (target, results) in run.summary.targets.iter().zip(&run.results.targets) {
            @if let Some(lost) = &results.evidence.lost_files {
                p { strong { (escape_unprintable(&target.name)) ": " } (escape_unprintable(&describe_lost_files(lost))) }
            }
        }
    }
}

fn target_losses(
    run: &ReportInput,
    record: Option<&TargetJson>,
    target: &TargetSummary,
    results: &TargetRun,
) -> Markup {
    // Until a target finishes, specs that have not run are still queued.
    let not_run = target.verdict.map_or(0, |_| target.counts.not_run as usize);
    html! {
        @if not_run > 0 || target.cause.is_some() {
            p {
                strong { (escape_unprintable(&target.name)) ": " }
                @if not_run > 0 { (count(not_run, "spec")) " not run. " }
                @if let Some(cause) = &target.cause { "Reason: " (render_message(&cause.to_string())) "." }
            }
        }
        @if let Some(record) = record.filter(|record| !record.lost_attempts.is_empty()) { (lost_attempts_table(run, record, results)) }
        @for refused in record.iter().flat_map(|record| &record.refused_workers).filter(|refused| !target.is_caused_by(&refused.reason)) {
            p {
                strong { (escape_unprintable(&target.name)) ": " }
                "worker " (escape_unprintable(&refused.worker)) " on " (escape_unprintable(&refused.cluster)) " was refused: "
                (render_message(&refused.reason))
            }
        }
    }
}

fn lost_attempts_table(run: &ReportInput, target: &TargetJson, results: &TargetRun) -> Markup {
    let not_run =
        results.specs().filter(|test| test.outcome == Outcome::Skipped(NoResultCause::Unknown));
    let not_run: BTreeSet<_> = not_run.map(|test| collapse_white_space(&test.name)).collect();
    let is_waiting = |lost: &LostAttemptJson| {
        lost.specs.iter().any(|spec| not_run.contains(&collapse_white_space(spec)))
    };
    let loss_count = target.lost_attempts.len();
    let rows = html! {
        @for lost in target.lost_attempts.iter().take(MAX_LOSSES) {
            tr {
                th scope="row" { @for spec in &lost.specs { (escape_unprintable(spec)) " " } }
                td {
                    @if lost.last { (badge(State::Lost, "no retries left")) }
                    @else if is_waiting(lost) { (badge(State::Missing, "not retried")) } @else { (badge(State::Skipped, "retried")) }
                }
                td { @if let Some(loss) = run.timeline.lost_attempts.get(&lost.attempt) { (format_time(loss.to.0)) } }
                td { (escape_unprintable(lost.cluster.as_deref().unwrap_or_default())) " " (escape_unprintable(&lost.process)) }
                td { (escape_unprintable(&lost.worker)) }
                td {
                    (escape_unprintable(lost.cause.get(..lost.cause.floor_char_boundary(600)).unwrap_or_default()))
                    @if let Some((_, message)) = lost.excused_failure() {
                        details { summary { "The failure during the outage" } pre { @for line in message.lines() { (escape_unprintable(line)) "\n" } } }
                    }
                }
            }
        }
    };
    let caption = if loss_count > MAX_LOSSES {
        format!("{}: {loss_count} lost attempts, the first {MAX_LOSSES} of them", target.name)
    } else {
        format!("{}: {}", target.name, count(loss_count, "lost attempt"))
    };
    let columns =
        ["Specs", "Outcome", "When (UTC)", "Process", "Worker", "Reason"].map(Column::Text);
    table(&caption, &columns, &rows)
}
