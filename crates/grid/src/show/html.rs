//! Writes the grid as HTML: the verdict with its reasons, tests × runs, and then the details.

mod address;
mod rows;

use std::collections::BTreeSet;
use std::time::Duration;

pub use address::{address, encoded};
use multibeam_compare::show::gaps;
use multibeam_model::spec_text::sig;
use multibeam_pages::{
    Column as Heading, Markup, Page, State as Look, badge, card, cell, code, filter, html, more,
    short, sparkline, table, verdict, visible,
};
use multibeam_text::internal::sentence;
use multibeam_text::list;

use super::words::{self, count, date};
pub use crate::compat::page;
use crate::digest::{Cause, Kind, TargetNews, Verdict};
use crate::gate::Objection;
use crate::grid::Grid;
use crate::news::News;
use crate::results::{Column, Sign};
use crate::series::{Head, Row, RunState, Series, Status};

const STYLE: &str = include_str!("html/grid.css");
const SCRIPT: &str = include_str!("html/order.js");

/// How many runs are shown, the newest first.
const MAX_RUNS: usize = 200;

/// How many tests of a cause are shown without a click.
const FEW_TESTS: usize = 5;

/// How many reasons of the verdict are shown without a click.
const FEW_REASONS: usize = 3;

/// How many points a small chart has.
const POINTS: usize = 60;

/// How many points the chart of a test has that never failed. There are many such tests.
const FEW_POINTS: usize = 15;

/// Finds the page of a run, and in it the place of a test.
pub type Link<'a> = &'a dyn Fn(&Column, Option<&str>) -> Option<String>;

impl News {
    /// The whole page, which needs no other files.
    #[must_use]
    pub fn page(&self, grid: &Grid<'_>, link: Link<'_>) -> String {
        let digest = &self.digest;
        let state = match digest.verdict {
            Verdict::Passed => Look::Passed,
            Verdict::Failed => Look::Failed,
            Verdict::Unknown => Look::Lost,
        };
        let runs = grid.series.iter().flat_map(|series| &series.runs).map(|run| &run.column.run);
        let runs: BTreeSet<&String> = runs.collect();
        let scope = format!(
            "{} of {}, as of {}.",
            count(runs.len(), "run"),
            count(grid.series.len(), "target"),
            date(grid.now)
        );
        let introduction = html! {
            (verdict(state, &sentence(&self.sentence())))
            (objections(&self.objections))
            p { (scope) }
        };
        // However many causes there are, what has stopped running is near the top.
        let (first, others) = digest.causes.split_at(digest.causes.len().min(1));
        let cards = html! {
            (causes(grid, first, 1, link))
            (gaps::cards(&self.gaps, true))
            (causes(grid, others, 2, link))
        };
        Page::new("Test history")
            .wide()
            .style(STYLE)
            .script(SCRIPT)
            .introduction(introduction)
            .section("tests", "Tests", rows::tests(grid, self, link))
            .section(
                "news",
                "What is new",
                html! { @if !cards.0.is_empty() { div.news { (cards) } } },
            )
            .section("targets", "Targets", targets(grid, self, link))
            .section("gaps", "Other specs that do not run", gaps::background(&self.gaps))
            .section("legend", "How to read this", legend(grid))
            .render()
    }
}

fn objections(all: &[Objection]) -> Markup {
    let items = |some: &[Objection]| {
        html! {
            ul.reasons {
                @for one in some { li { strong { (visible(&one.target)) } ": " (visible(&one.message)) ". " span.muted { (sentence(one.hint)) } } }
            }
        }
    };
    let (shown, rest) = all.split_at(all.len().min(FEW_REASONS));
    html! {
        @if !shown.is_empty() { (items(shown)) }
        @if !rest.is_empty() { (more(&count(rest.len(), "more reason"), &items(rest))) }
    }
}

fn causes(grid: &Grid<'_>, causes: &[Cause], first_number: usize, link: Link<'_>) -> Markup {
    html! {
        @for (cause, number) in causes.iter().zip(first_number..) {
            @let how = if cause.steady { "consistently" } else { "for the first time" };
            @let fails = if cause.tests.len() == 1 { "fails" } else { "fail" };
            @let what = format!("{} {fails} {how}", count(cause.tests.len(), "test"));
            @let heading = match &cause.explanation {
                Some(explanation) => format!("{what}: {explanation}"),
                None => what,
            };
            @let look = if cause.steady { Look::Failed } else { Look::Flaky };
            (card(&format!("cause-{number}"), look, &heading, &html! {
                @if let Some(support) = &cause.support {
                    p { (visible(&sentence(support))) " Failing: " (visible(&list(&cause.targets))) "." }
                }
                @let items = |tests: &[String]| html! {
                    ul { @for test in tests { li { a href=[failure(grid, cause, test, link)] { (visible(test)) } } } }
                };
                @let (shown, rest) = cause.tests.split_at(cause.tests.len().min(FEW_TESTS));
                (items(shown))
                @if !rest.is_empty() { (more(&count(rest.len(), "more test"), &items(rest))) }
                @if !cause.message.is_empty() { (code("Example message", &cause.message)) }
            }))
        }
    }
}

/// The address of the newest failure of a test: on the page of its run, or else in its row.
fn failure(grid: &Grid<'_>, cause: &Cause, test: &str, link: Link<'_>) -> Option<String> {
    let mut failing =
        grid.series.iter().enumerate().filter(|(_, series)| cause.targets.contains(&series.name));
    failing.find_map(|(at, series)| {
        let (run, row) = (series.newest()?, place(series, test)?);
        let address =
            || link(series.runs[run].column, Some(test)).unwrap_or(format!("#test-{at}-{row}"));
        (series.tests[row].sign(run) == Sign::Failed).then(address)
    })
}

/// The place of a test among those of a series.
fn place(series: &Series<'_>, test: &str) -> Option<usize> {
    series.tests.binary_search_by(|row| row.name.cmp(test)).ok()
}

fn targets(grid: &Grid<'_>, all: &News, link: Link<'_>) -> Markup {
    let rows = html! {
        @for (at, (series, news)) in grid.series.iter().zip(&all.digest.targets).enumerate() {
            (target(at, series, news, all, link))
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

fn target(at: usize, series: &Series<'_>, news: &TargetNews, all: &News, link: Link<'_>) -> Markup {
    let lost = all.lost_in(&series.name);
    let run = |at: Option<usize>| match at.map(|at| series.runs[at].column) {
        Some(column) => html! {
            @match link(column, None) {
                Some(address) => a href=(address) { (visible(&column.run)) },
                None => (visible(&column.run)),
            }
            br; span.muted { (date(column.started)) }
        },
        None => html! { span.muted { "none" } },
    };
    let look = match series.status {
        Status::Passing => Look::Passed,
        Status::Flaky => Look::Flaky,
        Status::Failing => Look::Failed,
        Status::Broken => Look::Lost,
        Status::Stale | Status::Unknown => Look::Missing,
    };
    html! {
        tr {
            th.short scope="row" { a href={ "#target-" (at) } { (visible(&series.name)) } }
            td {
                (badge(look, &all.status(news)))
                @if lost > 0 { " " (badge(Look::Interrupted, &format!("{lost} stopped"))) }
            }
            td.number { (series.good()) " of " (series.ended()) }
            td.run { (run(series.newest())) @if let Some(why) = &news.unclear { br; (visible(why)) } }
            td.run { (run(series.last_good)) }
            td { @for change in &news.changes { (visible(&words::change(change))) br; } }
            td.number { (durations(series.runs.iter().map(|run| run.column.seconds))) }
        }
    }
}

/// A chart of durations; the newest comes first.
fn durations(seconds: impl Iterator<Item = Option<f64>>) -> Markup {
    let mut values: Vec<Option<f64>> = seconds.take(POINTS).collect();
    values.reverse();
    let known = || values.iter().flatten().copied();
    let Some(newest) = known().last() else { return html! {} };
    let least = known().fold(f64::INFINITY, f64::min);
    let most = known().fold(0.0, f64::max);
    let text = |seconds: f64| match seconds {
        ..0.9995 => format!("{:.0}ms", (seconds * 1e3).max(1.0)),
        _ => short(Duration::try_from_secs_f64(seconds.max(1.0)).unwrap_or_default()),
    };
    let label = format!("{} to {}, the newest on the right", text(least), text(most));
    html! {
        (sparkline(&label, &values)) " " (text(newest))
    }
}

fn legend(grid: &Grid<'_>) -> Markup {
    let rules = grid.rules;
    let signs = [
        (Look::Passed, "passed"),
        (Look::Failed, "failed"),
        (Look::Flaky, "passed after failed attempts"),
        (Look::Lost, "in a broken run"),
        (Look::Interrupted, "interrupted or incomplete"),
        (Look::Running, "running"),
        (Look::Skipped, "skipped"),
        (Look::Missing, "no result"),
    ];
    html! {
        p.signs { @for (look, meaning) in signs { (badge(look, meaning)) } }
        p {
            "The newest run is on the left. A test fails consistently after " (count(rules.failures, "failure"))
            " in a row, until it passes " (words::times(rules.passes)) " in a row. Other failures are flaky: "
            (badge(Look::Flaky, "3 of 40")) " means that 3 of 40 results were failures. Results during a consistent "
            "failure do not count for that. In older runs, a line means the same result as the previous cell."
        }
        p {
            "A run is broken if more than half of its tests failed, not counting known failures, or none has a result. Its results do not "
            "count for the tests. A run is incomplete if tests are missing, or it failed outside of them. A run "
            "is good if it is complete and nothing failed in it, except for known failures."
        }
    }
}
