//! The HTML table of the history: a row for each test, and a column for each run.

use super::*;
use crate::digest::TestDigest;
use multibeam_model::judgement::Evidence;
use multibeam_reader::message::mask_variable_parts;
use multibeam_reader::test::title;
use multibeam_text::message::headline;

/// In this many of the newest runs, equal results are never merged into one cell.
const UNMERGED_RUNS: usize = 30;

/// The maximum number of rows per target for specs that have stopped running.
const MAX_STOPPED_ROWS: usize = 100;

/// For each target, a table of the tests that did not always pass, and the durations of the other tests.
pub(super) fn render_test_tables(
    grid: &Grid<'_>,
    report: &GateReport,
    link: ReportUrlLookup<'_>,
) -> Markup {
    let mut targets: Vec<_> = grid.series.iter().zip(&report.digest.targets).enumerate().collect();
    targets.sort_by_key(|(_, (series, _))| {
        (report.blockers_for(&series.name).next().is_none(), series.is_stale)
    });
    html! {
        (filter_input("test", "Show only tests and targets with", ".tests .test"))
        p.order.on-screen hidden[true] {
            label for="order" { "Order or group by" }
            select #order {
                @for (key, name) in [
                    ("", "urgency"), ("failures", "failures"), ("flakes", "flakes"), ("name", "name"),
                    ("sig", "SIG"), ("message", "message"), ("seconds", "duration"),
                ] {
                    option value=(key) { (name) }
                }
            }
        }
        @for (index, (series, digest)) in targets {
            @let stopped = report.gaps.stopped_specs_in(&series.name).into_iter().map(|(_, name)| name);
            (target_table(index, series, report, &digest.tests, &stopped.take(MAX_STOPPED_ROWS).collect(), link))
        }
    }
}

/// The table of one target. Tests that fail the CI gate (`multibeam grid --gate`) come first. Tests that never failed
/// go in a separate collapsed table. `stopped` names the specs that no longer run.
fn target_table(
    index: usize,
    series: &Series<'_>,
    report: &GateReport,
    digests: &[TestDigest],
    stopped: &BTreeSet<&str>,
    link: ReportUrlLookup<'_>,
) -> Markup {
    let blockers = || report.blockers_for(&series.name);
    let tests_failing_gate: BTreeSet<_> =
        blockers().flat_map(|blocker| &blocker.tests).map(String::as_str).collect();
    let is_inconclusive = blockers().any(|blocker| blocker.verdict == Evidence::Gap);
    let kind = |row: &Row<'_>| digests.iter().find(|entry| entry.id() == row.id());
    // Ignore broken runs, in which most tests failed because of the environment. Outcomes greater than `Passed` are
    // failures and retries.
    let has_failed = |row: &&Row<'_>| {
        let mut runs = series.runs.iter().enumerate().filter(|(_, run)| run.is_counted());
        runs.any(|(index, _)| row.outcome_at(index) > CellOutcome::Passed)
    };
    let (mut shown, never_failed): (Vec<&Row<'_>>, Vec<&Row<'_>>) =
        series.tests.iter().partition(|row| has_failed(row) || stopped.contains(row.name));
    shown.sort_by_key(|row| {
        let kind = kind(row).map_or(u8::MAX, |entry| entry.kind as u8);
        (!tests_failing_gate.contains(row.name), kind, std::cmp::Reverse(row.flakes), row.name)
    });
    let runs = &series.runs[..series.runs.len().min(MAX_RUNS)];
    let dates: Vec<String> = runs.iter().map(|run| format_date_time(run.column.started)).collect();
    let mut columns =
        vec![Heading::Text("Test"), Heading::Text("Results"), Heading::Text("Duration")];
    columns.extend(dates.iter().map(|date| Heading::Turned(date)));
    let rows = html! {
        tr class=[is_inconclusive.then_some("gate")] {
            th scope="row" { "Whole run" }
            td { (series.good_run_count()) " of " (series.ended_run_count()) " good" (gate_mark(is_inconclusive)) }
            td {}
            @for index in 0..runs.len() { (run_state_cell(series, index, link)) }
        }
        @for row in &shown { (test_row(index, series, row, (kind(row), stopped.contains(row.name), tests_failing_gate.contains(row.name)), runs, link)) }
    };
    let labels: Vec<String> =
        series.labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let summary = format!("{} never failed", count(never_failed.len(), "test"));
    html! {
        div.tests data-group={ (escape_unprintable(&series.name)) " " (escape_unprintable(&labels.join(" "))) } {
            h3 id={ "target-" (index) } tabindex="-1" {
                (escape_unprintable(&series.name)) " " span.muted { (escape_unprintable(&labels.join(" "))) }
                @if report.retired_targets.contains(&series.name) { " " (badge(CellState::Missing, "retired")) }
            }
            (table(&format!("Tests of {} that did not always pass", series.name), &columns, &rows))
            @if !never_failed.is_empty() {
                (collapsible(&summary, &never_failed_table(series, &never_failed)))
            }
        }
    }
}

fn gate_mark(fails_gate: bool) -> Markup {
    html! { @if fails_gate { " " strong { "fails the gate" } } }
}

/// The tests that never failed, listed for their durations.
fn never_failed_table(series: &Series<'_>, tests: &[&Row<'_>]) -> Markup {
    let rows = html! {
        @for row in tests {
            tr.test data-sig=(sig(row.name)) data-seconds=(newest_seconds(series, row)) {
                th scope="row" { (escape_unprintable(&title(row.name, row.occurrence))) }
                td { (duration_sparkline(durations_in_seconds(series, row).take(SHORT_SPARKLINE_POINTS))) }
            }
        }
    };
    let columns = [Heading::Text("Test"), Heading::Text("Duration")];
    table(&format!("Tests of {} that never failed", series.name), &columns, &rows)
}

/// The durations of a test, the newest first.
fn durations_in_seconds(series: &Series<'_>, row: &Row<'_>) -> impl Iterator<Item = Option<f64>> {
    (0..series.runs.len()).map(|run| row.seconds(run).map(f64::from))
}

fn newest_seconds(series: &Series<'_>, row: &Row<'_>) -> String {
    format!("{:.3}", durations_in_seconds(series, row).flatten().next().unwrap_or_default())
}

fn run_state_cell(series: &Series<'_>, index: usize, link: ReportUrlLookup<'_>) -> Markup {
    let run = &series.runs[index];
    let state = match run.state {
        RunState::Running => CellState::Running,
        RunState::Good => CellState::Passed,
        RunState::Flaky => CellState::Flaky,
        RunState::Failed => CellState::Failed,
        RunState::Incomplete(_) if run.ended_failed() => CellState::Failed,
        RunState::Incomplete(_) => CellState::Interrupted,
        RunState::Broken(_) => CellState::Lost,
    };
    let mut flakes = series.tests.iter().filter(|row| {
        run.state == RunState::Flaky && row.outcome_at(index) == CellOutcome::Retried
    });
    let url = flakes.next().map_or_else(|| link(run.column), |row| test_url(row, index, run, link));
    state_cell(state, url.as_deref())
}

fn test_row(
    target: usize,
    series: &Series<'_>,
    row: &Row<'_>,
    (digest, has_stopped, fails_gate): (Option<&TestDigest>, bool, bool),
    runs: &[ColumnHeader<'_>],
    link: ReportUrlLookup<'_>,
) -> Markup {
    let failed =
        (0..series.runs.len()).filter(|index| row.outcome_at(*index) == CellOutcome::Failed);
    let failed = failed.filter(|index| series.runs[*index].is_counted());
    let message = failed.clone().next().map_or_else(String::new, |run| match row.cause(run) {
        Some(cause) => cause.title.clone(),
        None => mask_variable_parts(row.message(run).unwrap_or_default()),
    });
    let cause = digest.and_then(|digest| digest.cause.as_ref());
    let description = match digest {
        Some(digest) if has_stopped => format!("{}; no longer runs", words::describe_test(digest)),
        Some(digest) => words::describe_test(digest),
        None if has_stopped => "no longer runs".to_owned(),
        None if row.flakes == 0 => "failed in earlier runs".to_owned(),
        None => format!("flaky: failed {} of {} times", row.flakes, row.results),
    };
    let flake_percent = 100.0 * row.flakes as f64 / row.results.max(1) as f64;
    let state = if fails_gate {
        CellState::Failed
    } else {
        match digest.map(|entry| entry.kind) {
            Some(TestClassification::Failing) if !series.is_stale => CellState::Failed,
            Some(TestClassification::New | TestClassification::Flaky) => CellState::Flaky,
            Some(TestClassification::Mended) => CellState::Passed,
            Some(
                TestClassification::Failing | TestClassification::Old | TestClassification::Known,
            ) => CellState::Skipped,
            None => CellState::Missing,
        }
    };
    html! {
        tr.test.gate[fails_gate] id={ "test-" (target) "-" (series.row(row.id()).map_or(0, |(index, _)| index)) }
            data-failures=(failed.clone().count()) data-sig=(sig(row.name)) data-message=(escape_unprintable(&message))
            data-flakes=(format!("{flake_percent:.1}")) data-seconds=(newest_seconds(series, row))
        {
            th scope="row" { (escape_unprintable(&title(row.name, row.occurrence))) }
            td {
                (badge(state, &description)) (gate_mark(fails_gate))
                @if let Some(cause) = cause { div.muted { "Cause: " (escape_unprintable(&cause.title)) } }
                @if let Some(flake) = digest.filter(|digest| digest.kind == TestClassification::Flaky) {
                    div.muted { (escape_unprintable(&headline(&flake.message))) }
                }
            }
            td { (duration_sparkline(durations_in_seconds(series, row))) }
            (result_cells(row, runs, link))
        }
    }
}

/// The result cells of a test. In older runs, adjacent equal results are merged into one wide cell, to keep the page
/// small. Failures and flakes are never merged, because each links to its run's report.
fn result_cells<'a>(row: &Row<'a>, runs: &[ColumnHeader<'a>], link: ReportUrlLookup<'_>) -> Markup {
    let state = |outcome| match outcome {
        CellOutcome::Nothing => CellState::Missing,
        CellOutcome::Skipped => CellState::Skipped,
        CellOutcome::Interrupted => CellState::Interrupted,
        CellOutcome::Passed => CellState::Passed,
        CellOutcome::Retried => CellState::Flaky,
        CellOutcome::Failed => CellState::Failed,
    };
    let outcomes: Vec<CellOutcome> = row.outcomes().take(runs.len()).collect();
    let mut index = 0;
    let (newest, older) = outcomes.split_at(outcomes.len().min(UNMERGED_RUNS));
    let older = older.chunk_by(|a, b| a == b && *a <= CellOutcome::Passed);
    let parts = newest.chunks(1).chain(older).map(|part| {
        let from = index;
        index += part.len();
        (from, part)
    });
    html! {
        @for (from, part) in parts {
            @match part {
                [outcome @ (CellOutcome::Failed | CellOutcome::Retried)] => {
                    @let state = if runs[from].is_counted() { state(*outcome) } else { CellState::Lost };
                    (state_cell(state, test_url(row, from, &runs[from], link).as_deref()))
                }
                [outcome] => (state_cell(state(*outcome), None)),
                _ => td class=(state(part[0]).class()) colspan=(part.len()) {
                    i { (state(part[0]).label()) " " (words::format_times(part.len())) }
                },
            }
        }
    }
}
