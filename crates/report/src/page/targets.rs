//! The section of a run's page with the targets in numbers, and what ran there.

use std::time::Duration;

use multibeam_model::SpecState;
use multibeam_pages::{Column, Markup, badge, html, short, table, visible};
use multibeam_results::TargetJson;
use multibeam_results::run_json::PlannedJson;

use super::state;
use crate::input::Run;

pub(super) fn section(run: &Run) -> Markup {
    let rows = html! {
        @for (summary, target) in run.summary.targets.iter().zip(&run.targets) {
            @let count = |state| summary.specs.as_ref().and_then(|specs| specs.states.get(&state)).copied();
            tr {
                th.short scope="row" { (visible(&summary.name)) }
                td { @if let Some(verdict) = summary.verdict { (badge(state(verdict), &verdict.to_string())) } }
                td.number { (count(SpecState::Passed).unwrap_or_default()) }
                td.number { (failed(summary)) }
                td.number { (count(SpecState::Skipped).unwrap_or_default()) }
                td { (visible(&labels(summary))) }
                td { (visible(target.version.as_deref().unwrap_or_default())) }
                td { (visible(&suite(summary))) }
                td { (planned(summary.planned)) }
            }
        }
    };
    let columns = [
        Column::Text("Target"),
        Column::Text("Verdict"),
        Column::Number("Passed"),
        Column::Number("Failed"),
        Column::Number("Skipped"),
        Column::Text("Labels"),
        Column::Text("Kubernetes"),
        Column::Text("Suite"),
        Column::Text("Time"),
    ];
    table("Results by target", &columns, &rows)
}

fn failed(target: &TargetJson) -> u32 {
    let states = target.specs.iter().flat_map(|specs| &specs.states);
    states.filter(|(state, _)| state.is_failure()).map(|(_, number)| number).sum()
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
