//! A plan as an HTML page that needs no other files.

use std::borrow::Cow;

use maud::{Markup, html};
use multibeam_forecast::{
    Bar as Execution, ClusterScenario, MORE_PROCESSES, TargetForecast, TargetScenario,
};
use multibeam_pages::{Bar, Column, Kind, Lane, Page, Row, Timeline, table, visible};

use super::{NO_TIME, PlanView};
use crate::terminal::{count, short};

/// The whole page.
pub(crate) fn page(planned: &PlanView<'_>) -> String {
    let (mut targets, mut guessed) = (Vec::new(), Vec::new());
    for ((id, scenario), target) in planned.scenario.targets().zip(&planned.forecast.targets) {
        let kind = if planned.guessed.contains(&id) { &mut guessed } else { &mut targets };
        kind.push((scenario, target));
    }
    let times = html! {
        @if !targets.is_empty() { (figures(planned, &targets)) }
        @for (of, _) in &guessed { p { "The time of " (visible(&of.name)) " is " (NO_TIME) "." } }
    };
    let page = Page::new(&format!("Plan of {}", planned.run.name))
        .introduction(html! { p { (planned.assumptions()) } })
        .section("targets", "How long it takes", times);
    if !guessed.is_empty() {
        return page.render();
    }
    page.section("timeline", "What runs when", html! { (timeline(planned)) })
        .section("critical", "Critical path", critical(planned, &targets))
        .render()
}

fn figures(planned: &PlanView<'_>, targets: &[(&TargetScenario, &TargetForecast)]) -> Markup {
    let more = format!("With {MORE_PROCESSES} more processes on each");
    let columns = ["Expected", "Best case", "With one more cluster", &more].map(Column::Number);
    let columns = [&[Column::Text("Target")], &columns[..]].concat();
    let rows = html! {
        @for (scenario, target) in targets {
            tr {
                th.short scope="row" { (visible(&scenario.name)) }
                td.number { (planned.expected(scenario, target)) }
                td.number { (short(target.limit)) }
                td.number { (short(target.with_cluster)) }
                td.number { (short(target.with_processes)) }
            }
        }
    };
    table("Estimated duration by target", &columns, &rows)
}

/// One row for each process of each cluster.
fn timeline<'a>(planned: &'a PlanView<'_>) -> Timeline<'a> {
    let critical = |bar: &Execution| {
        planned.forecast.targets.iter().flat_map(|target| &target.critical).any(|one| one == bar)
    };
    let bar = |bar: &&Execution| Bar {
        from: bar.from,
        to: bar.to,
        kind: if bar.serial { Kind::Serial } else { Kind::Parallel },
        is_critical: critical(bar),
        text: Cow::Owned(planned.name(bar)),
        link: None,
    };
    let lane = |(id, cluster): (_, &'a ClusterScenario)| {
        let processes = planned.processes(id);
        let memory = (processes * planned.process_memory) >> 20;
        let processes = count(usize::try_from(processes).unwrap_or(usize::MAX), "process");
        let rows = planned.rows(id).into_iter().zip(1..);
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
        end: planned.forecast.course.end(),
        lanes: planned.scenario.clusters().map(lane).collect(),
    }
}

/// The specs that decide when a target ends.
fn critical(planned: &PlanView<'_>, targets: &[(&TargetScenario, &TargetForecast)]) -> Markup {
    let cluster = |bar: &Execution| {
        planned.scenario.clusters.get(bar.cluster.0 as usize).map_or("", |cluster| &cluster.name)
    };
    let rows = html! {
        @for (scenario, target) in targets {
            @for bar in &target.critical {
                tr {
                    th scope="row" { (visible(&planned.name(bar))) }
                    td.number { (short(bar.length())) }
                    td.number { (short(bar.from)) }
                    td.short { (visible(cluster(bar))) @if bar.serial { ", alone" } }
                    td { (visible(&scenario.name)) }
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
