//! The HTML table of the history: a row for each test, and a column for each run.

use super::*;
use crate::digest::TestNews;

/// In so many of the newest runs, each result has a cell of its own.
const SINGLE: usize = 30;

/// How many specs of a target get a row only because they have stopped running.
const MAX_STOPPED_ROWS: usize = 100;

/// The tests of all targets that did not always pass, and the durations of the others.
pub(super) fn tests(grid: &Grid<'_>, all: &News, link: Link<'_>) -> Markup {
    let mut targets = Vec::from_iter(grid.series.iter().zip(&all.digest.targets).enumerate());
    targets.sort_by_key(|(_, (series, _))| {
        (all.objections_to(&series.name).next().is_none(), series.is_stale)
    });
    html! {
        (filter("test", "Show only tests and targets with", ".tests .test"))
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
        @for (at, (series, news)) in targets {
            @let stopped = all.gaps.stopped_in(&series.name).into_iter().map(|(_, name)| name);
            (one_target(at, series, all, &news.tests, &stopped.take(MAX_STOPPED_ROWS).collect(), link))
        }
    }
}

fn one_target(
    at: usize,
    series: &Series<'_>,
    all: &News,
    news: &[TestNews],
    stopped: &BTreeSet<&str>,
    link: Link<'_>,
) -> Markup {
    let objections = || all.objections_to(&series.name);
    let gating = BTreeSet::from_iter(
        objections().flat_map(|objection| &objection.tests).map(String::as_str),
    );
    let is_unknown = objections().any(|objection| objection.verdict == Verdict::Unknown);
    let kind = |row: &Row<'_>| news.iter().find(|entry| entry.test == row.name);
    // In a broken run almost every test fails, and none of that counts.
    let has_failed = |row: &&Row<'_>| {
        let mut runs = series.runs.iter().enumerate().filter(|(_, run)| run.counts());
        runs.any(|(at, _)| row.sign(at) > Sign::Passed)
    };
    let (mut shown, steady): (Vec<&Row<'_>>, Vec<&Row<'_>>) =
        series.tests.iter().partition(|row| has_failed(row) || stopped.contains(row.name));
    shown.sort_by_key(|row| {
        let kind = kind(row).map_or(u8::MAX, |entry| entry.kind as u8);
        (!gating.contains(row.name), kind, std::cmp::Reverse(row.flakes), row.name)
    });
    let runs = &series.runs[..series.runs.len().min(MAX_RUNS)];
    let dates: Vec<String> = runs.iter().map(|run| date(run.column.started)).collect();
    let mut columns =
        vec![Heading::Text("Test"), Heading::Text("Results"), Heading::Text("Duration")];
    columns.extend(dates.iter().map(|date| Heading::Turned(date)));
    let rows = html! {
        tr class=[is_unknown.then_some("gate")] {
            th scope="row" { "Whole run" }
            td { (series.good()) " of " (series.ended()) " good" (gate_mark(is_unknown)) }
            td {}
            @for run in runs { (whole_run(run, link)) }
        }
        @for row in &shown { (test(at, series, row, (kind(row), stopped.contains(row.name), gating.contains(row.name)), runs, link)) }
    };
    let labels: Vec<String> =
        series.labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let always = format!("{} never failed", count(steady.len(), "test"));
    html! {
        div.tests data-group={ (visible(&series.name)) " " (visible(&labels.join(" "))) } {
            h3 id={ "target-" (at) } tabindex="-1" {
                (visible(&series.name)) " " span.muted { (visible(&labels.join(" "))) }
                @if all.retired.contains(&series.name) { " " (badge(Look::Missing, "retired")) }
            }
            (table(&format!("Tests of {} that did not always pass", series.name), &columns, &rows))
            @if !steady.is_empty() {
                (more(&always, &passing(series, &steady)))
            }
        }
    }
}

fn gate_mark(fails_gate: bool) -> Markup {
    html! { @if fails_gate { " " strong { "fails the gate" } } }
}

/// The tests that never failed. Their durations can still tell something.
fn passing(series: &Series<'_>, tests: &[&Row<'_>]) -> Markup {
    let rows = html! {
        @for row in tests {
            tr.test data-sig=(sig(row.name)) data-seconds=(newest_seconds(series, row)) {
                th scope="row" data-find { (visible(row.name)) }
                td { (durations(seconds(series, row).take(FEW_POINTS))) }
            }
        }
    };
    let columns = [Heading::Text("Test"), Heading::Text("Duration")];
    table(&format!("Tests of {} that never failed", series.name), &columns, &rows)
}

/// The durations of a test, the newest first.
fn seconds(series: &Series<'_>, row: &Row<'_>) -> impl Iterator<Item = Option<f64>> {
    (0..series.runs.len()).map(|run| row.seconds(run).map(f64::from))
}

fn newest_seconds(series: &Series<'_>, row: &Row<'_>) -> String {
    format!("{:.3}", seconds(series, row).flatten().next().unwrap_or_default())
}

fn whole_run(run: &Head<'_>, link: Link<'_>) -> Markup {
    let look = match run.state {
        RunState::Running => Look::Running,
        RunState::Good => Look::Passed,
        RunState::Failed => Look::Failed,
        RunState::Incomplete(_) if run.ended_failed() => Look::Failed,
        RunState::Incomplete(_) => Look::Interrupted,
        RunState::Broken(_) => Look::Lost,
    };
    cell(look, link(run.column, None).as_deref())
}

fn test(
    target: usize,
    series: &Series<'_>,
    row: &Row<'_>,
    (news, has_stopped, fails_gate): (Option<&TestNews>, bool, bool),
    runs: &[Head<'_>],
    link: Link<'_>,
) -> Markup {
    let failed = (0..series.runs.len()).filter(|at| row.sign(*at) == Sign::Failed);
    let failed = failed.filter(|at| series.runs[*at].counts());
    let message =
        failed.clone().next().and_then(|run| row.kind_of_message(run)).unwrap_or_default();
    let said = match news {
        Some(news) if has_stopped => format!("{}; no longer runs", words::test(news)),
        Some(news) => words::test(news),
        None if has_stopped => "no longer runs".to_owned(),
        None if row.flakes == 0 => "failed in earlier runs".to_owned(),
        None => format!("failed {} of {} times", row.flakes, row.results),
    };
    let share = 100.0 * row.flakes as f64 / row.results.max(1) as f64;
    let look = match news.map(|entry| entry.kind) {
        _ if fails_gate => Look::Failed,
        Some(Kind::Failing) if !series.is_stale => Look::Failed,
        Some(Kind::New | Kind::Flaky) => Look::Flaky,
        Some(Kind::Mended) => Look::Passed,
        Some(Kind::Failing | Kind::Old | Kind::Known) => Look::Skipped,
        None => Look::Missing,
    };
    html! {
        tr.test.gate[fails_gate] id={ "test-" (target) "-" (place(series, row.name).unwrap_or_default()) }
            data-failures=(failed.clone().count()) data-sig=(sig(row.name)) data-message=(visible(message))
            data-flakes=(format!("{share:.1}")) data-seconds=(newest_seconds(series, row))
        {
            th scope="row" data-find { (visible(row.name)) }
            td data-find { (badge(look, &said)) (gate_mark(fails_gate)) }
            td { (durations(seconds(series, row))) }
            (results(row, runs, link))
        }
    }
}

/// The results of a test. In older runs, equal ones side by side are one wide cell, unless they have a link: that
/// keeps the page of a long history small.
fn results(row: &Row<'_>, runs: &[Head<'_>], link: Link<'_>) -> Markup {
    let look = |sign| match sign {
        Sign::Nothing => Look::Missing,
        Sign::Skipped => Look::Skipped,
        Sign::Interrupted => Look::Interrupted,
        Sign::Passed => Look::Passed,
        Sign::Retried => Look::Flaky,
        Sign::Failed => Look::Failed,
    };
    let signs: Vec<Sign> = row.signs().take(runs.len()).collect();
    let mut at = 0;
    let (newest, older) = signs.split_at(signs.len().min(SINGLE));
    let older = older.chunk_by(|a, b| a == b && *a != Sign::Failed);
    let parts = newest.chunks(1).chain(older).map(|part| {
        let from = at;
        at += part.len();
        (from, part)
    });
    html! {
        @for (from, part) in parts {
            @match part {
                [Sign::Failed] => {
                    @let look = if runs[from].counts() { Look::Failed } else { Look::Lost };
                    (cell(look, link(runs[from].column, Some(row.name)).as_deref()))
                }
                [sign] => (cell(look(*sign), None)),
                _ => td class=(look(part[0]).class()) colspan=(part.len()) {
                    i { (look(part[0]).word()) " " (words::times(part.len())) }
                },
            }
        }
    }
}
