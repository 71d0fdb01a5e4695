//! The section of the HTML report that lists each target's verdict, counts, labels, suite, and duration.

use multibeam_html::{Column, Markup, badge, html, short_duration, table};
use multibeam_reader::TargetRun;
use multibeam_run_format::TargetJson;
use multibeam_run_format::summary::{Summary, TargetSummary};
use multibeam_text::{capitalize_first, escape_unprintable};

use super::verdict_badge_state;
use crate::input::ReportInput;

pub(super) fn section(run: &ReportInput, summary: &Summary<'_>) -> Markup {
    let count_columns = summary.counts().columns();
    let rows = html! {
        @for (index, (target_summary, target)) in summary.targets.iter().zip(&run.results.targets).enumerate() {
            tr {
                th.short scope="row" { (escape_unprintable(&target.name)) }
                td { (badge(verdict_badge_state(target_summary.verdict), &summary.target_outcome_text(index))) }
                @for column in &count_columns { td.number { (target_summary.counts.count_for_column(column)) } }
                td { (escape_unprintable(&format_labels(target))) }
                td { (escape_unprintable(target.version.as_deref().unwrap_or_default())) }
                td { (escape_unprintable(&run.recorded_targets().get(index).map(describe_suite).unwrap_or_default())) }
                td { (actual_and_estimated_time(target_summary)) }
            }
        }
    };
    let titles: Vec<_> = count_columns.iter().map(|column| capitalize_first(column)).collect();
    let columns: Vec<_> = (["Target", "Verdict"].map(Column::Text).into_iter())
        .chain(titles.iter().map(|title| Column::Number(title)))
        .chain(["Labels", "Kubernetes", "Suite", "Time"].map(Column::Text))
        .collect();
    table("Results by target", &columns, &rows)
}

fn format_labels(target: &TargetRun) -> String {
    let labels = target.labels.iter().map(|(key, value)| format!("{key}={value}"));
    labels.collect::<Vec<_>>().join(", ")
}

fn describe_suite(target: &TargetJson) -> String {
    let Some(suite) = &target.suite else { return String::new() };
    format!("Ginkgo {}, {}", suite.ginkgo, suite.arguments.join(" "))
}

fn actual_and_estimated_time(target: &TargetSummary) -> String {
    match target.estimated_and_actual {
        Some((estimated, took)) => {
            format!("estimated {}, took {}", short_duration(estimated), short_duration(took))
        }
        None => target.elapsed.map(short_duration).unwrap_or_default(),
    }
}
