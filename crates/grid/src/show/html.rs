//! Renders the test history as HTML: the CI gate's verdict with its reasons, the grid of tests × runs, and then the
//! details.

mod rows;
mod urls;

use super::document::document;
use crate::new_failures::NewFailureGroup;
use multibeam_compare::FailingSpec;
use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_compare::show::gaps;
use multibeam_html::{
    Column as Heading, Markup, Page, State as CellState, badge, collapsible, filter_input, html,
    short_duration, sparkline, state_cell, table,
};
use multibeam_model::spec_text::sig;
use multibeam_text::{count, escape_unprintable};
pub use urls::relative_url;

use super::words;
use super::words::format_date_time;
use crate::digest::{TargetDigest, TestClassification};
use crate::gate_report::GateReport;
use crate::grid::Grid;
use crate::results::{CellOutcome, Column};
use crate::series::{ColumnHeader, Row, RunState, Series, Status};

const STYLE: &str = include_str!("html/grid.css");
const SCRIPT: &str = include_str!("html/order.js");

/// How many runs are shown, the newest first.
const MAX_RUNS: usize = 200;

const SPARKLINE_POINTS: usize = 60;

/// Tests that never failed get shorter sparklines, because there are many of them.
const SHORT_SPARKLINE_POINTS: usize = 15;

/// Returns the URL of a run's HTML report.
pub type ReportUrlLookup<'a> = &'a dyn Fn(&Column) -> Option<String>;

impl GateReport {
    /// Renders the grid as a self-contained HTML page.
    pub fn render_html(&self, grid: &Grid<'_>, link: ReportUrlLookup<'_>) -> String {
        let runs = grid.series.iter().flat_map(|series| &series.runs).map(|run| &run.column.run);
        let runs: BTreeSet<&String> = runs.collect();
        let scope = format!(
            "{} of {}, as of {}.",
            count(runs.len(), "run"),
            count(grid.series.len(), "target"),
            format_date_time(grid.now)
        );
        let introduction = html! { (document(self.verdict()).markup()) p { (scope) } };
        let cards =
            document(self.news(&|group, spec| failure_url(grid, group, spec, link))).markup();
        Page::new("Test history")
            .wide()
            .style(STYLE)
            .script(SCRIPT)
            .introduction(introduction)
            .section("tests", "Tests", rows::render_test_tables(grid, self, link))
            .section(
                "news",
                "What is new",
                html! { @if !cards.0.is_empty() { div.news { (cards) } } },
            )
            .section("targets", "Targets", targets_table(grid, self, link))
            .section(
                "gaps",
                "Other specs that do not run",
                document(gaps::other_gaps(&self.gaps)).markup(),
            )
            .section("legend", "How to read this", legend(grid))
            .render()
    }
}

/// A link to a test's newest failure. It points into the run's HTML report if there is one, and otherwise to the test's
/// row on this page.
fn failure_url(
    grid: &Grid<'_>,
    group: &NewFailureGroup,
    spec: &FailingSpec,
    link: ReportUrlLookup<'_>,
) -> Option<String> {
    let mut failing =
        grid.series.iter().enumerate().filter(|(_, series)| group.targets.contains(&series.name));
    failing.find_map(|(index, series)| {
        let run = series.newest_finished_index()?;
        let (number, row) = series.row((&spec.spec, spec.occurrence))?;
        let url = || {
            test_url(row, run, &series.runs[run], link).unwrap_or(format!("#test-{index}-{number}"))
        };
        (row.outcome_at(run) == CellOutcome::Failed).then(url)
    })
}

/// The URL of a test's failed attempt in the report of a run.
fn test_url<'a>(
    row: &Row<'a>,
    run: usize,
    header: &ColumnHeader<'a>,
    link: ReportUrlLookup<'_>,
) -> Option<String> {
    let (column, anchor) = row.place_in_report(run, header)?;
    Some(format!("{}#{anchor}", link(column)?))
}

fn targets_table(grid: &Grid<'_>, report: &GateReport, link: ReportUrlLookup<'_>) -> Markup {
    let rows = html! {
        @for (index, (series, digest)) in grid.series.iter().zip(&report.digest.targets).enumerate() {
            (target_row(index, series, digest, report, link))
        }
    };
    let columns = [
        Heading::Text("Target"),
        Heading::Text("Status"),
        Heading::Number("Good runs"),
        Heading::Text("Newest run"),
        Heading::Text("Last good run"),
        Heading::Text("What has changed"),
        Heading::Number("Duration"),
    ];
    table("The status of each target, by its newest runs", &columns, &rows)
}

fn target_row(
    index: usize,
    series: &Series<'_>,
    digest: &TargetDigest,
    report: &GateReport,
    link: ReportUrlLookup<'_>,
) -> Markup {
    let stopped_spec_count = report.lost_spec_count(&series.name);
    let run = |index: Option<usize>| match index.map(|index| series.runs[index].column) {
        Some(column) => html! {
            @match link(column) {
                Some(url) => a href=(url) { (escape_unprintable(&column.run)) },
                None => (escape_unprintable(&column.run)),
            }
            br; span.muted { (format_date_time(column.started)) }
        },
        None => html! { span.muted { "none" } },
    };
    let state = match series.status {
        Status::Passing => CellState::Passed,
        Status::Flaky => CellState::Flaky,
        Status::Failing => CellState::Failed,
        Status::Broken => CellState::Lost,
        Status::Stale | Status::Unknown => CellState::Missing,
    };
    html! {
        tr {
            th.short scope="row" { a href={ "#target-" (index) } { (escape_unprintable(&series.name)) } }
            td {
                (badge(state, &report.target_status_label(digest)))
                @if stopped_spec_count > 0 { " " (badge(CellState::Interrupted, &format!("{stopped_spec_count} stopped"))) }
            }
            td.number { (series.good_run_count()) " of " (series.ended_run_count()) }
            td.run { (run(series.newest_finished_index())) @if let Some(reason) = &digest.unclear { br; (escape_unprintable(reason)) } @if let Some(rerun) = &digest.rerun { br; (escape_unprintable(&words::describe_rerun(rerun))) } }
            td.run { (run(series.last_good)) }
            td { @for change in &digest.changes { (escape_unprintable(&words::describe_change(change))) br; } }
            td.number { (duration_sparkline(series.runs.iter().map(|run| run.column.seconds))) }
        }
    }
}

/// A sparkline of durations. `seconds` is sorted newest first.
fn duration_sparkline(seconds: impl Iterator<Item = Option<f64>>) -> Markup {
    let mut values: Vec<Option<f64>> = seconds.take(SPARKLINE_POINTS).collect();
    values.reverse();
    let measured = || values.iter().flatten().copied();
    let Some(newest) = measured().last() else { return html! {} };
    let min = measured().fold(f64::INFINITY, f64::min);
    let max = measured().fold(0.0, f64::max);
    let text = |seconds: f64| match seconds {
        ..0.9995 => format!("{:.0}ms", (seconds * 1e3).max(1.0)),
        _ => short_duration(Duration::try_from_secs_f64(seconds.max(1.0)).unwrap_or_default()),
    };
    let label = format!("{} to {}, the newest on the right", text(min), text(max));
    html! {
        (sparkline(&label, &values)) " " (text(newest))
    }
}

fn legend(grid: &Grid<'_>) -> Markup {
    let rules = grid.rules;
    let symbols = [
        (CellState::Passed, "passed"),
        (CellState::Failed, "failed"),
        (CellState::Flaky, "passed after failed attempts"),
        (CellState::Lost, "in a broken run"),
        (CellState::Interrupted, "interrupted or incomplete"),
        (CellState::Running, "running"),
        (CellState::Skipped, "skipped"),
        (CellState::Missing, "no result"),
    ];
    html! {
        p.signs { @for (state, meaning) in symbols { (badge(state, meaning)) } }
        p {
            "The newest run is on the left. A test fails consistently after " (count(rules.failures, "failure"))
            " in a row, until it passes " (words::format_times(rules.passes)) " in a row. Other failures are flaky: "
            (badge(CellState::Flaky, "3 of 40")) " means that 3 of 40 results were failures. Results during a consistent "
            "failure do not count for that. In older runs, a line means the same result as the previous cell."
        }
        p {
            "A run is broken if more than half of its tests failed, not counting known failures, or none has a result. Its results do not "
            "count for the tests. A run is incomplete if tests are missing, or it failed outside of them. A run "
            "is good if it is complete and nothing failed in it, except for known failures."
        }
    }
}
