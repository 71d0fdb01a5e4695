//! The output of `multibeam plan --html`: a self-contained HTML report.

use std::borrow::Cow;

use maud::{Markup, html};
use multibeam_forecast::{
    ClusterScenario, GroupExecution as Execution, TargetForecast, TargetScenario,
    WHAT_IF_EXTRA_PROCESSES,
};
use multibeam_html::{Bar, BarKind, Column, Lane, Page, Row, Timeline, table};
use multibeam_text::escape_unprintable;

use super::{PlanView, unknown_time_text};
use crate::terminal::{count, short_duration};

/// Renders the report. If a target's spec durations are mostly guesses, its estimate, the timeline, and the critical
/// path are omitted.
pub(crate) fn render_report(plan: &PlanView<'_>) -> String {
    let mut estimated = Vec::new();
    let mut guessed = Vec::new();
    for ((id, scenario), target) in plan.scenario.targets().zip(&plan.forecast.targets) {
        let list = if plan.guessed_targets.contains(&id) { &mut guessed } else { &mut estimated };
        list.push((scenario, target));
    }
    let times = html! {
        @if !estimated.is_empty() { (estimates_table(plan, &estimated)) }
        @for (guessed_target, _) in &guessed { p { "The time of " (escape_unprintable(&guessed_target.name)) " is " (unknown_time_text()) "." } }
    };
    let page = Page::new(&format!("Plan of {}", plan.run.name))
        .introduction(html! { p { (plan.assumptions()) } })
        .section("targets", "How long it takes", times);
    if !guessed.is_empty() {
        return page.render();
    }
    page.section("timeline", "What runs when", html! { (timeline(plan)) })
        .section("critical", "Critical path", critical_path_table(plan, &estimated))
        .render()
}

/// A table of each target's expected duration, its lower bound (`limit`), and its duration with one more cluster or
/// more processes.
fn estimates_table(plan: &PlanView<'_>, targets: &[(&TargetScenario, &TargetForecast)]) -> Markup {
    let more_processes_title = format!("With {WHAT_IF_EXTRA_PROCESSES} more processes on each");
    let columns = ["Expected", "Best case", "With one more cluster", &more_processes_title]
        .map(Column::Number);
    let columns = [&[Column::Text("Target")], &columns[..]].concat();
    let rows = html! {
        @for (scenario, target) in targets {
            tr {
                th.short scope="row" { (escape_unprintable(&scenario.name)) }
                td.number { (plan.expected_time_text(scenario, target)) }
                td.number { (short_duration(target.limit)) }
                td.number { (short_duration(target.with_cluster)) }
                td.number { (short_duration(target.with_processes)) }
            }
        }
    };
    table("Estimated duration by target", &columns, &rows)
}

/// A chart of the simulated run (`Forecast::course`), with a lane for each cluster and a row for each suite process.
fn timeline<'a>(plan: &'a PlanView<'_>) -> Timeline<'a> {
    let is_critical = |bar: &Execution| {
        plan.forecast.targets.iter().flat_map(|target| &target.critical).any(|other| other == bar)
    };
    let bar = |bar: &&Execution| Bar {
        from: bar.from,
        to: bar.to,
        kind: if bar.serial { BarKind::Serial } else { BarKind::Parallel },
        is_critical: is_critical(bar),
        text: Cow::Owned(plan.bar_name(bar)),
        link: None,
    };
    let lane = |(id, cluster): (_, &'a ClusterScenario)| {
        let processes = plan.peak_processes(id);
        let memory = (processes * plan.process_memory) >> 20;
        let processes = count(usize::try_from(processes).unwrap_or(usize::MAX), "process");
        let rows = plan.process_rows(id).into_iter().zip(1..);
        Lane {
            name: &cluster.name,
            note: format!("{processes}, {memory} MiB"),
            rows: rows
                .map(|(row, number): (_, u32)| Row {
                    name: number.to_string(),
                    bars: row.bars.iter().map(bar).collect(),
                    planned: Vec::new(),
                })
                .collect(),
            marks: Vec::new(),
        }
    };
    Timeline {
        id: "plan",
        label: "Planned timeline by cluster and process",
        end: plan.forecast.course.end(),
        lanes: plan.scenario.clusters().map(lane).collect(),
    }
}

/// The specs that decide when a target ends.
fn critical_path_table(
    plan: &PlanView<'_>,
    targets: &[(&TargetScenario, &TargetForecast)],
) -> Markup {
    let cluster = |bar: &Execution| {
        plan.scenario.clusters.get(bar.cluster.0 as usize).map_or("", |cluster| &cluster.name)
    };
    let rows = html! {
        @for (scenario, target) in targets {
            @for bar in &target.critical {
                tr {
                    th scope="row" { (escape_unprintable(&plan.bar_name(bar))) }
                    td.number { (short_duration(bar.length())) }
                    td.number { (short_duration(bar.from)) }
                    td.short { (escape_unprintable(cluster(bar))) @if bar.serial { ", alone" } }
                    td { (escape_unprintable(&scenario.name)) }
                }
            }
        }
    };
    let columns = [
        Column::Text("Spec"),
        Column::Number("Duration"),
        Column::Number("Starts after"),
        Column::Text("Cluster"),
        Column::Text("Target"),
    ];
    table("Specs on the critical path of each target", &columns, &rows)
}
