//! Compares the planned schedule with the actual times, for the timeline in the HTML report. A group is a single spec
//! or an Ordered container, and a session is one Ginkgo run on one cluster.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use multibeam_html::{Column, Markup, html, table};
use multibeam_model::spec_text::collapse_white_space;
use multibeam_model::timeline::PlannedSpan;
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_text::escape_unprintable;

use super::{MAX_LISTED_SPECS, TargetSession, linked_name};
use crate::input::ReportInput;
use crate::page::formatting::format_duration;
use crate::timeline::SpecExecution;

const MILLISECOND: i64 = 1_000_000;

/// A spec is late if it takes at least this much longer than planned.
const MIN_OVERRUN: i64 = 1000 * MILLISECOND;

/// The planned start and end of each group, in nanoseconds since 1970, by process number.
pub(super) type PlannedTimes = BTreeMap<u32, Vec<(i64, i64)>>;

/// The planned schedule for a session's target and cluster.
pub(super) fn for_session(run: &ReportInput, entry: &TargetSession<'_>) -> PlannedTimes {
    let mut plan = PlannedTimes::new();
    let record = run.recorded_targets().iter().find(|record| record.name == entry.target.name);
    let Some(started) = record.and_then(|record| record.started) else { return plan };
    let to_nanos =
        |ms: u32| timestamp_from_go(&started).0.saturating_add(i64::from(ms) * MILLISECOND);
    for group in planned_groups(run, &entry.target.name)
        .filter(|group| group.cluster == entry.session.cluster)
    {
        plan.entry(group.process)
            .or_default()
            .push((to_nanos(group.from_ms), to_nanos(group.to_ms)));
    }
    plan
}

/// The planned groups of a target; none if the plan was mostly based on guessed durations.
fn planned_groups<'a>(
    run: &'a ReportInput,
    target: &'a str,
) -> impl Iterator<Item = &'a PlannedSpan> {
    let summary = run.recorded_targets().iter().find(|summary| summary.name == target);
    let is_guess = summary.and_then(|summary| summary.planned).is_some_and(|plan| plan.is_guess());
    run.timeline.planned.iter().filter(move |group| !is_guess && group.target == target)
}

/// The specs that exceeded their planned duration the most.
pub(super) fn late_specs_table(run: &ReportInput, ran: &[Vec<SpecExecution>]) -> Markup {
    let mut late = Vec::new();
    for (summary, ran) in run.summary.targets.iter().zip(ran) {
        let ran: BTreeMap<String, &SpecExecution> =
            ran.iter().map(|ran| (collapse_white_space(&ran.name), ran)).collect();
        for group in planned_groups(run, &summary.name) {
            let specs =
                group.specs.iter().filter_map(|spec| ran.get(&collapse_white_space(spec)).copied());
            let specs: Vec<&SpecExecution> = specs.collect();
            let actual: i64 = specs.iter().map(|ran| ran.to - ran.from).sum();
            let planned = i64::from(group.to_ms.saturating_sub(group.from_ms)) * MILLISECOND;
            if actual - planned >= MIN_OVERRUN {
                late.push((actual, planned, specs, &summary.name));
            }
        }
    }
    if late.is_empty() {
        return html! {};
    }
    late.sort_by_key(|(actual, planned, ..)| Reverse(actual - planned));
    let rows = html! {
        @for (actual, planned, specs, target) in late.iter().take(MAX_LISTED_SPECS) {
            tr {
                th scope="row" {
                    (linked_name(specs[0])) @if specs.len() > 1 { " (and " (specs.len() - 1) " more)" }
                }
                td.number { (format_duration(*actual)) }
                td.number { (format_duration(*planned)) }
                td { (escape_unprintable(target)) }
            }
        }
    };
    let columns = [
        Column::Text("Spec"),
        Column::Number("Duration"),
        Column::Number("Estimated"),
        Column::Text("Target"),
    ];
    table("Specs that took longer than estimated", &columns, &rows)
}
