//! The section of the HTML report that lists each target's verdict, counts, labels, suite, and duration.

use std::time::Duration;

use multibeam_pages::{Column, Markup, badge, escape_unprintable, html, short_duration, table};
use multibeam_results::TargetJson;
use multibeam_results::run_json::ForecastJson;
use multibeam_results::summary::Summary;
use multibeam_text::internal::capitalize_first;

use super::verdict_badge_state;
use crate::input::Run;

pub(super) fn section(run: &Run, summary: &Summary<'_>) -> Markup {
    let count_columns = summary.counts().columns();
    let rows = html! {
        @for (index, (target_json, target)) in run.summary.targets.iter().zip(&run.targets).enumerate() {
            tr {
                th.short scope="row" { (escape_unprintable(&target_json.name)) }
                td { (badge(verdict_badge_state(summary.status.targets[index].verdict), &summary.target_outcome_text(index))) }
                @for column in &count_columns { td.number { (summary.targets[index].counts.count_for_column(column)) } }
                td { (escape_unprintable(&format_labels(target_json))) }
                td { (escape_unprintable(target.version.as_deref().unwrap_or_default())) }
                td { (escape_unprintable(&describe_suite(target_json))) }
                td { (actual_and_estimated_time(target_json.planned)) }
            }
        }
    };
    let titles = Vec::from_iter(count_columns.iter().map(|column| capitalize_first(column)));
    let columns = (["Target", "Verdict"].map(Column::Text).into_iter())
        .chain(titles.iter().map(|title| Column::Number(title)))
        .chain(["Labels", "Kubernetes", "Suite", "Time"].map(Column::Text));
    table("Results by target", &Vec::from_iter(columns), &rows)
}

fn format_labels(target: &TargetJson) -> String {
    let labels = target.labels.iter().map(|(key, value)| format!("{key}={value}"));
    labels.collect::<Vec<_>>().join(", ")
}

fn describe_suite(target: &TargetJson) -> String {
    let Some(suite) = &target.suite else { return String::new() };
    format!("Ginkgo {}, {}", suite.ginkgo, suite.arguments.join(" "))
}

fn actual_and_estimated_time(planned: Option<ForecastJson>) -> String {
    let Some(planned) = planned else { return String::new() };
    let time = |seconds| short_duration(Duration::try_from_secs_f64(seconds).unwrap_or_default());
    if planned.is_guess() {
        return planned.actual_seconds.map(time).unwrap_or_default();
    }
    let expected = format!("estimated {}", time(planned.expected_seconds));
    match planned.actual_seconds {
        Some(actual) => format!("{}, {expected}", time(actual)),
        None => expected,
    }
}
