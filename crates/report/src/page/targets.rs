//! The section of a run's page with the targets in numbers, and what ran there.

use std::time::Duration;

use multibeam_pages::{Column, Markup, badge, html, short, table, visible};
use multibeam_results::TargetJson;
use multibeam_results::run_json::PlannedJson;
use multibeam_results::summary::Summary;
use multibeam_text::internal::capital;

use super::state;
use crate::input::Run;

pub(super) fn section(run: &Run, summary: &Summary<'_>) -> Markup {
    let shown = summary.counts().columns();
    let rows = html! {
        @for (index, (files, target)) in run.summary.targets.iter().zip(&run.targets).enumerate() {
            tr {
                th.short scope="row" { (visible(&files.name)) }
                td { (badge(state(summary.status.targets[index].verdict), &summary.outcome_of(index))) }
                @for word in &shown { td.number { (summary.targets[index].counts.get(word)) } }
                td { (visible(&labels(files))) }
                td { (visible(target.version.as_deref().unwrap_or_default())) }
                td { (visible(&suite(files))) }
                td { (planned(files.planned)) }
            }
        }
    };
    let titles = Vec::from_iter(shown.iter().map(|word| capital(word)));
    let columns = (["Target", "Verdict"].map(Column::Text).into_iter())
        .chain(titles.iter().map(|title| Column::Number(title)))
        .chain(["Labels", "Kubernetes", "Suite", "Time"].map(Column::Text));
    table("Results by target", &Vec::from_iter(columns), &rows)
}

fn labels(target: &TargetJson) -> String {
    let labels = target.labels.iter().map(|(key, value)| format!("{key}={value}"));
    labels.collect::<Vec<_>>().join(", ")
}

fn suite(target: &TargetJson) -> String {
    let Some(suite) = &target.suite else { return String::new() };
    format!("Ginkgo {}, {}", suite.ginkgo, suite.arguments.join(" "))
}

fn planned(planned: Option<PlannedJson>) -> String {
    let Some(planned) = planned else { return String::new() };
    let time = |seconds| short(Duration::try_from_secs_f64(seconds).unwrap_or_default());
    if planned.is_guess() {
        return planned.actual_seconds.map(time).unwrap_or_default();
    }
    let expected = format!("estimated {}", time(planned.expected_seconds));
    match planned.actual_seconds {
        Some(actual) => format!("{}, {expected}", time(actual)),
        None => expected,
    }
}
